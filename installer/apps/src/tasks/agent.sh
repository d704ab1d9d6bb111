# shellcheck shell=bash
# Sets up and removes what probes need on an agent. A function that fails prints the reason.

# make_image NAME: creates an empty image, so that no registry is needed. Its containers mount the host's programs.
make_image() {
    docker inspect --type=image "$1" >/dev/null 2>&1 || tar -cT /dev/null | docker import - "$1" >/dev/null
}

# remove_image NAME: also removes the image's containers, which Mesos would keep for hours.
remove_image() {
    docker inspect --type=image "$1" >/dev/null 2>&1 || return 0
    docker ps -aq --filter "ancestor=$1" | xargs -r docker rm -f >/dev/null && docker rmi "$1" >/dev/null
}

has_network() { docker network inspect "$1" >/dev/null 2>&1; }

# require_network NAME: fails early if the network is missing, since Marathon would retry the probe until the timeout.
require_network() {
    has_network "$1" || { echo "Docker has no network $1: run apply first" && false; }
}

make_network() {
    has_network "$1" || docker network create --driver calico --ipam-driver calico "$1" >/dev/null
}

remove_network() { ! has_network "$1" || docker network rm "$1" >/dev/null; }

# calico_key PATH [CURL OPTION...]
calico_key() {
    curl --noproxy '*' -sS -m 5 "${@:2}" "http://$(sed -n 's/^ETCD_AUTHORITY=//p' /etc/sysconfig/calico)/v2/keys/calico/v1/$1?recursive=true"
}

# remove_netgroup NAME: removes the netgroup's profile, which calico-mesos creates but never removes.
remove_netgroup() { calico_key "policy/profile/ng_$1" -X DELETE >/dev/null; }

# endpoints: prints Calico's records of this host's containers.
endpoints() { calico_key "host/$HOSTNAME/workload"; }
