#!/bin/bash
# What the site's administrator did on a host. It runs on all hosts at once, in a directory with the host's packages.
#
# usage: install.sh plain|calico ADDRESS MASTER_ADDRESS...
set -euo pipefail
form=$1 address=$2
shift 2
masters=("$@")
zookeepers=$(IFS=, && echo "${masters[*]/%/:2181}")
export ETCD_AUTHORITY=${masters[0]}:2379

# put FILE LINE...
put() {
    mkdir -p "${1%/*}"
    printf '%s\n' "${@:2}" >"$1"
}

# put_flags DIRECTORY NAME=VALUE...
put_flags() {
    for flag in "${@:2}"; do put "$1/${flag%%=*}" "${flag#*=}"; done
}

await() {
    local deadline=$((SECONDS + 180))
    until "$@" &>/dev/null; do
        [ $SECONDS -lt $deadline ] || { echo "timed out waiting for: $*" >&2 && exit 1; }
        sleep 0.3
    done
}

start() { systemctl enable --quiet --now "$@"; }

zookeeper_serves() { { echo srvr >&0 && timeout 5 grep ^Mode; } <>"/dev/tcp/$address/2181"; }

set_up_zookeeper() {
    if [ ${#masters[@]} -gt 1 ]; then
        put /etc/mesos/zk "zk://$zookeepers/mesos"
        put /var/lib/zookeeper/myid "${HOSTNAME#master-}"
        for index in "${!masters[@]}"; do
            echo "server.$((index + 1))=${masters[index]}:2888:3888" >>/etc/zookeeper/conf/zoo.cfg
        done
    fi
    start zookeeper
}

set_up_etcd() {
    local name=default members='' clustering=()
    if [ ${#masters[@]} -gt 1 ]; then
        name=etcd${HOSTNAME#master-}
        for index in "${!masters[@]}"; do members+=",etcd$((index + 1))=http://${masters[index]}:2380"; done
        # The timeouts are tripled, since all hosts share the machine's CPUs.
        clustering=("ETCD_INITIAL_CLUSTER=${members#,}" ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
            "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$address:2380" ETCD_HEARTBEAT_INTERVAL=300 ETCD_ELECTION_TIMEOUT=3000)
    fi
    put /etc/etcd/etcd.conf "ETCD_NAME=$name" 'ETCD_DATA_DIR="/var/lib/etcd/default.etcd"' ETCD_ENABLE_V2=true \
        'ETCD_LISTEN_CLIENT_URLS="http://0.0.0.0:2379"' "ETCD_ADVERTISE_CLIENT_URLS=\"http://$address:2379\"" "${clustering[@]}"
    start etcd
}

set_up_master() {
    put_flags /etc/mesos-master "hostname=$address" "ip=$address" "quorum=$((${#masters[@]} / 2 + 1))" cluster=prod offer_timeout=5mins
    put_flags /etc/marathon/conf "hostname=$address" event_subscriber=http_callback mesos_role=storage mesos_authentication_principal=site
    put /etc/sysconfig/marathon JAVA_OPTS=-Xmx400m "LIBPROCESS_IP=$address" MARATHON_TASK_LAUNCH_TIMEOUT=600000 MARATHON_ENV_VARS_PREFIX=SITE_
    await zookeeper_serves
    start mesos-master marathon
}

set_up_docker() {
    local dockerd='ExecStart=/usr/bin/dockerd -H fd://' drop_in=override.conf
    if [ "$form" = calico ]; then
        # CALICO_CTL_CONTAINER keeps calicoctl from changing the kernel, which lab hosts share.
        put /etc/sysconfig/calico "ETCD_AUTHORITY=$ETCD_AUTHORITY" CALICO_CTL_CONTAINER=1
        put /usr/lib/systemd/system/docker.service.d/docker.conf '[Service]' EnvironmentFile=/etc/sysconfig/calico \
            ExecStart= "$dockerd --cluster-store=etcd://\${ETCD_AUTHORITY}"
        await curl -f "http://$ETCD_AUTHORITY/v2/keys"
    else
        [ "$HOSTNAME" != agent-1 ] || drop_in=10-site.conf
        put /etc/systemd/system/docker.service.d/$drop_in '[Service]' \
            ExecStart= "$dockerd --insecure-registry registry.site.test:5000 --label=site=prod"
    fi
    start docker
}

set_up_calico() {
    cp site-forwarding.service /etc/systemd/system
    start site-forwarding
    install calicoctl /usr/bin
    cp calico.service calico-libnetwork.service /usr/lib/systemd/system
    [ "$HOSTNAME" != master-1 ] || calicoctl pool add 192.168.10.0/24 --nat-outgoing
    for image in calico-*.tar; do docker load --quiet --input "$image"; done
    # A node that finds no pool creates the default one.
    await curl -f "http://$ETCD_AUTHORITY/v2/keys/calico/v1/ipam/v4/pool/192.168.10.0-24"
    start calico calico-libnetwork
    await curl -f "http://$ETCD_AUTHORITY/v2/keys/calico/v1/host/$HOSTNAME/bird_ip"
    await curl -f -X POST --unix-socket /run/docker/plugins/calico.sock http://localhost/Plugin.Activate
    if [ "$HOSTNAME" = master-1 ]; then
        docker network create --driver calico --ipam-driver calico --subnet 192.168.10.0/24 backend
        for master in "${masters[@]}"; do calicoctl profile backend rule add inbound allow tcp from cidr "$master/32" to ports 80; done
    fi
}

# The layout of Mesosphere's guide. The work directory is Mesos' default, /tmp/mesos.
write_flag_files() {
    put /etc/mesos/zk "zk://$zookeepers/mesos"
    put_flags /etc/mesos-slave "hostname=$address" "ip=$address" containerizers=mesos,docker gc_delay=2days \
        executor_registration_timeout=10mins attributes/rack=a 'resources=ports:[30000-32000]'
    [ "$form" = plain ] || put /etc/mesos-slave/docker /usr/local/bin/docker-one-network
}

# The layout of the Ansible role ansible-mesos.
write_variables() {
    rm -r /etc/mesos*
    put /etc/default/mesos LOGS=/var/log/mesos 'ULIMIT="-n 8192"' "IP=\"$address\"" "ZK=\"zk://$zookeepers/mesos\"" 'CLUSTER="prod"' \
        "export MESOS_HOSTNAME=\"$HOSTNAME\"" 'export MESOS_ATTRIBUTES="rack:b"' 'export MESOS_GC_DELAY="2days"'
    put /etc/default/mesos-slave "export MESOS_MASTER=\"zk://$zookeepers/mesos\"" 'export MESOS_PORT=5051' \
        'export MESOS_CONTAINERIZERS="docker,mesos"' 'export MESOS_WORK_DIR="/var/mesos"'
    [ "$form" = plain ] || echo 'export MESOS_DOCKER=/usr/local/bin/docker-one-network' >>/etc/default/mesos-slave
}

set_up_agent() {
    docker import busybox.tar busybox
    install docker /usr/local/bin
    [ "$form" = plain ] || install docker-one-network /usr/local/bin
    if [ "$HOSTNAME" = agent-1 ]; then write_flag_files; else write_variables; fi
    # A restarted agent kills the tasks that do not respond within two seconds.
    [ ! -e /sys/fs/cgroup/cpu/cpu.shares ] || echo 8192 >/sys/fs/cgroup/cpu/cpu.shares
    start mesos-slave
}

grep -v " $HOSTNAME\$" hosts >>/etc/hosts
rpm --install --nodigest --nofiledigest ./*.rpm
if [[ $HOSTNAME == master-* ]]; then
    rpm --install /usr/share/lab-repository/java-headless-*.rpm
    install client.py /usr/local/bin/site-client
    cp site-client.service /etc/systemd/system
    set_up_zookeeper
    [ "$form" = plain ] || set_up_etcd
    set_up_master
fi
[ ! -e docker-ce.rpm ] || set_up_docker
[ "$form" = plain ] || set_up_calico
[[ $HOSTNAME == master-* ]] || set_up_agent
