#!/bin/sh
# Lays out the node's image in the directory $2 around the program $1, with the paths and services of the real image.
set -eu
install -D -m 0755 "$1" "$2/sbin/start_runit"
cd "$2"
mkdir -p bin usr/bin usr/sbin run var/log etc/calico/confd/config
ln -s /run var/run
ln -s /sbin/start_runit cmd
ln -s /sbin/start_runit sbin/confd
ln -s /sbin/start_runit usr/bin/calico-felix
cp /usr/sbin/bird /usr/sbin/birdcl /usr/sbin/ip /usr/bin/runsv /usr/bin/runsvdir /usr/bin/sv /usr/bin/svlogd sbin/
cp /usr/sbin/bird sbin/bird6
cp /usr/sbin/ipset usr/sbin/
cp /usr/bin/pkill /usr/bin/pgrep usr/bin/
# An image of 2016 has no iptables that uses nftables.
cp /usr/sbin/xtables-legacy-multi sbin/xtables-multi
for name in iptables ip6tables; do
    for end in '' -save -restore; do ln -s xtables-multi "sbin/$name$end"; done
done
cp /bin/busybox bin/
for name in sh cat chmod date echo false grep kill ls mkdir mv ping ps rm sed sleep true; do ln -s busybox "bin/$name"; done
for name in awk cut env head nc sort tail tr wget xargs; do ln -s /bin/busybox "usr/bin/$name"; done
echo 'router id 127.0.0.1; protocol device {}' >etc/calico/confd/config/bird6.cfg

service() {
    mkdir -p "etc/service/$1/log"
    printf '#!/bin/sh\nexec 2>&1\n%s\n' "$2" >"etc/service/$1/run"
    printf '#!/bin/sh\nmkdir -p %s\nexec svlogd %s\n' "/var/log/calico/$1" "/var/log/calico/$1" >"etc/service/$1/log/run"
    chmod 0755 "etc/service/$1/run" "etc/service/$1/log/run"
}
for name in bird bird6; do
    service $name "exec $name -R -s /var/run/calico/$name.ctl -f -c /etc/calico/confd/config/$name.cfg"
done
service confd 'exec confd'
# A variable that is missing is passed on as an empty one.
# shellcheck disable=SC2016 # the service's shell has these variables
service felix 'FELIX_ETCDADDR=$ETCD_AUTHORITY FELIX_ETCDSCHEME=$ETCD_SCHEME exec calico-felix'
