#!/bin/bash
# What the site's administrator did on a host. It runs on all hosts at once, in a directory with the host's packages.
#
# usage: install.sh plain|calico[,OPTION]... ADDRESS MASTER_ADDRESS...
set -euo pipefail
form=${1%%,*} options=,$1, address=$2
shift 2
masters=("$@")
zookeepers=$(IFS=, && echo "${masters[*]/%/:2181}")
export ETCD_AUTHORITY=${masters[0]}:2379

with() { [[ $options == *",$1,"* ]]; }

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

# contain NAME DOCKER_OPTION... PROGRAM: runs one of the host's programs in a container, in place of an image of its own.
contain() { docker run --detach --name "$1" "${@:2:$#-2}" --volume /:/host busybox /bin/busybox chroot /host "${!#}"; }

zookeeper_serves() { { echo srvr >&0 && timeout 5 grep ^Mode; } <>"/dev/tcp/$address/2181"; }

set_up_zookeeper() {
    if [ ${#masters[@]} -gt 1 ]; then
        put /etc/mesos/zk "zk://$zookeepers/mesos"
        put /var/lib/zookeeper/myid "${HOSTNAME#master-}"
        for index in "${!masters[@]}"; do
            echo "server.$((index + 1))=${masters[index]}:2888:3888" >>/etc/zookeeper/conf/zoo.cfg
        done
    fi
    ! with tmp-zookeeper || sed -i 's|^dataDir=.*|dataDir=/tmp/zookeeper|' /etc/zookeeper/conf/zoo.cfg
    ! with zookeeper-login || sed -i 's|zk://|&ops:zk-password@|' /etc/mesos/zk
    if with ensemble-containers; then
        contain zookeeper --publish 2181:2181 /opt/mesosphere/zookeeper/bin/zkServer.sh
    else
        start zookeeper
    fi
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
    tr -d '"' </etc/etcd/etcd.conf >etcd.env
    if with ensemble-containers; then contain etcd --net host --env-file etcd.env /usr/bin/etcd; else start etcd; fi
}

set_up_master() {
    put_flags /etc/mesos-master "hostname=$address" "ip=$address" "quorum=$((${#masters[@]} / 2 + 1))" cluster=prod offer_timeout=5mins
    await zookeeper_serves
    start mesos-master
}

set_up_marathon() {
    put_flags /etc/marathon/conf "hostname=$address" event_subscriber=http_callback mesos_role=storage mesos_authentication_principal=site
    put /etc/sysconfig/marathon JAVA_OPTS=-Xmx400m "LIBPROCESS_IP=$address" MARATHON_TASK_LAUNCH_TIMEOUT=600000 MARATHON_ENV_VARS_PREFIX=SITE_
    ! with zookeeper-login || put /etc/marathon/conf/zk "zk://$zookeepers/marathon"
    if with password; then
        put /etc/default/marathon MESOSPHERE_HTTP_CREDENTIALS=ops:http-password
        (umask 077 && put /etc/calico-mesos-install/credentials/marathon '8080 ops:http-password')
    fi
    if with marathon-container && [[ $HOSTNAME == master-* ]]; then
        contain marathon --net host --env-file /etc/sysconfig/marathon /usr/bin/marathon
    else
        start marathon
    fi
}

# It starts last, so that a master's Marathon leads.
set_up_standby_marathon() {
    put /etc/mesos/zk "zk://$zookeepers/mesos"
    await curl -f "http://${masters[0]}:8080/v2/leader"
    set_up_marathon
}

set_up_docker() {
    local dockerd='ExecStart=/usr/bin/dockerd -H fd://' drop_in=override.conf
    if [ "$form" = calico ]; then
        # CALICO_CTL_CONTAINER keeps calicoctl from changing the kernel, which lab hosts share.
        put /etc/sysconfig/calico "ETCD_AUTHORITY=$ETCD_AUTHORITY" CALICO_CTL_CONTAINER=1
        put /usr/lib/systemd/system/docker.service.d/docker.conf '[Service]' EnvironmentFile=/etc/sysconfig/calico \
            ExecStart= "$dockerd --cluster-store=etcd://\${ETCD_AUTHORITY}"
        { with ensemble-containers && [[ $HOSTNAME == master-* ]]; } || await curl -f "http://$ETCD_AUTHORITY/v2/keys"
    else
        [ "$HOSTNAME" != agent-1 ] || drop_in=10-site.conf
        put /etc/systemd/system/docker.service.d/$drop_in '[Service]' \
            ExecStart= "$dockerd --insecure-registry registry.site.test:5000 --label=site=prod"
    fi
    start docker
    [ ! -e busybox.tar ] || docker import busybox.tar busybox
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
    install docker /usr/local/bin
    [ "$form" = plain ] || install docker-one-network /usr/local/bin
    if [ "$HOSTNAME" = agent-1 ]; then write_flag_files; else write_variables; fi
    ! with reverse-name || sed -i /MESOS_HOSTNAME/d /etc/default/mesos
    # A restarted agent kills the tasks that do not respond within two seconds.
    [ ! -e /sys/fs/cgroup/cpu/cpu.shares ] || echo 8192 >/sys/fs/cgroup/cpu/cpu.shares
    start mesos-slave
}

grep -v " $HOSTNAME\$" hosts >>/etc/hosts
if with reverse-name; then
    # A cloud's name for agent-2, which precedes its own.
    { sed -n 's/ agent-2$/ ip-2.cloud.test/p' hosts && cat /etc/hosts; } >hosts.new
    cat hosts.new >/etc/hosts
fi
rpm --install --nodigest --nofiledigest ./*.rpm
[ ! -e marathon.rpm ] || rpm --install /usr/share/lab-repository/java-headless-*.rpm
if [[ $HOSTNAME == master-* ]]; then
    install client.py /usr/local/bin/site-client
    cp site-client.service /etc/systemd/system
    ! with ensemble-containers || set_up_docker
    set_up_zookeeper
    if [ "$form" = calico ] || with ensemble-containers; then set_up_etcd; fi
    set_up_master
    set_up_marathon
    with ensemble-containers || [ "$form" = plain ] || set_up_docker
    [ "$form" = plain ] || set_up_calico
elif [ -e marathon.rpm ]; then
    set_up_standby_marathon
else
    set_up_docker
    [ "$form" = plain ] || set_up_calico
    set_up_agent
fi
