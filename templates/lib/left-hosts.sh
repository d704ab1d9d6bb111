# shellcheck shell=bash disable=SC2154 # the library and the scripts' inputs set these variables
# Hosts that have left Calico, as an etcd member sees them. $RETIRED_HOSTS are in the inventory, and are neither agents nor nodes.
# Only copies of earlier releases' scripts call `still_runs` and `former_hosts`.

# still_runs ADDRESS [PORT...]: whether the host has an agent on Mesos' default port, or is up and connected to one of these local ports.
# BIRD is not probed: a second connection from a peer's address resets its BGP session.
still_runs() {
    local error port
    error=$(connect_once "$1" 5051) && return
    for port in "${@:2}"; do
        [[ -n $port && $(ss -tn state established "sport = :$port" dst "$1") == *"$1"* ]] || continue
        # The connections of a dead host stay listed for minutes, and firewalld's rejection looks like a dead host.
        [[ $error == *refused* ]] || connect_once "$1" 22 >/dev/null
        return
    done
    return 1
}

# connect_once ADDRESS PORT: prints the error if the connection fails.
connect_once() {
    # shellcheck disable=SC2016 # the inner shell expands them
    LC_ALL=C timeout 3 bash -c ': <>"/dev/tcp/$0/$1"' "$1" "$2" 2>&1
}

# former_hosts LINES: prints `NAME ADDRESS` for those of `left_records` that this cluster has had. Other nodes may share its etcd.
former_hosts() {
    local name address
    # Each probe takes processes, so the next run gets the rest of a long list.
    printf '%s\n' "$1" | head -n 100 | while read -r name address _; do
        [ -n "$name" ] || continue
        # The `left-hosts` check refuses to revoke the certificate of a running host, unless the operator means to lock it out.
        if [[ " $RETIRED_HOSTS $DELETED_HOSTS " == *" $name "* ]]; then
            echo "$name $address"
        elif [ -n "$(written_before "$address ${name}[ \\\"]")" ]; then
            still_runs "$address" "${MEMBER##*:}" || echo "$name $address" &
        fi
    done | sort
}

# is_retiring ENDPOINT USER ROLES: whether an etcd user that is no longer wanted must stay until its host has stopped its node.
# The setting `former-agents` deletes it then.
is_retiring() {
    local record
    [[ " $RETIRED_HOSTS " == *" $2 "* && " $wanted " != *" $2 "* && $3 != *'"role":"root"'* ]] &&
        record=$(ask_etcd "$1/v2/keys/calico/bgp/v1/host/$2") && printf %s "$record" | json_field /node/key >/dev/null
}
