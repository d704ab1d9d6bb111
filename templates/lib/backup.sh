# shellcheck shell=bash
# For the scripts in `[backup]` and `[restore]` of the built-in roles.

# as_user USER COMMAND…: runs a command as USER in the current directory, even if USER cannot access its parents. Root must not
# work in a service's directories, where the service's user could redirect it with a symlink.
as_user() {
    setpriv --reuid="$(id -u "$1")" --regid="$(id -g "$1")" --clear-groups "${@:2}"
}

# copy_etcd_data URL DATA_DIR WAL_DIR TIMEOUT: copies the running member's data to the current directory.
# `etcdctl snapshot save` covers only v3 keys. The v2 keys are in the *.snap files and the log, and `etcdctl backup` would drop
# log entries. etcd can start from snapshots, database and log if they are copied in that order, as it does after a crash.
copy_etcd_data() {
    mkdir -p member/snap member/wal && chown -R etcd: . || return
    as_user etcd find "$2/member/snap" -name '*.snap' -exec cp -t member/snap {} + || return
    etcd_ctl "$1" --command-timeout="$4" snapshot save member/snap/db || return
    # Remove the SHA-256 digest that `snapshot save` appends to the database.
    truncate -s -32 member/snap/db && chown etcd: member/snap/db || return
    # A quorum read goes through the log, which then records on disk that everything in the database is committed.
    ask_etcd "$1/v2/keys/?quorum=true" >/dev/null || return
    as_user etcd cp "$3"/*.wal member/wal
}

# found_etcd_cluster URL: converts the copy in the current directory to a single-member cluster, which also proves it usable.
found_etcd_cluster() {
    local options=(--force-new-cluster)
    if [[ $1 == https:* ]]; then
        options+=(--client-cert-auth --trusted-ca-file=/etc/etcd/tls/ca.pem --enable-grpc-gateway=false)
        options+=(--cert-file=/etc/etcd/tls/cert.pem --key-file=/etc/etcd/tls/key.pem)
    fi
    with_private_etcd "$1" switch_etcd_rights_off "${options[@]}"
}

# Permissions are tied to the current host names, and would lock out new hosts. A restore re-enables them through `etcd-users`.
switch_etcd_rights_off() {
    local enabled
    enabled=$(ask_etcd "$1/v2/auth/enable" | json_field /enabled) || return
    [ "$enabled" = false ] || ask_etcd "$1/v2/auth/enable" -X DELETE || return
    etcd_ctl "$1" auth disable
}

# with_private_etcd URL FUNCTION [OPTION…]: runs etcd on the data in the current directory, and calls the function with the URL.
# Both run in a private network namespace, isolated from the running member and its peers. /proc is remounted because `setpriv`
# with libcap-ng up to 0.7.10 looks itself up there.
with_private_etcd() {
    unshare --net --pid --fork --mount-proc bash -c "$(declare -f); \"\$@\"" bash run_private_etcd "$@"
}

run_private_etcd() {
    local url=$1 address=${1#*://} server
    ip link set lo up && ip address replace "${address%:*}/32" dev lo || return
    # If memory runs out, the kernel should kill this copy rather than the running member.
    echo 1000 >/proc/self/oom_score_adj
    setpriv --reuid="$(id -u etcd)" --regid="$(id -g etcd)" --clear-groups \
        etcd --data-dir=. --enable-v2 --quota-backend-bytes=-1 --listen-peer-urls=http://127.0.0.1:2380 \
        --listen-client-urls="$url" --advertise-client-urls="$url" "${@:3}" >etcd.log 2>&1 &
    server=$!
    until (ask_etcd "$url/v2/keys/?quorum=true") >/dev/null 2>&1; do
        if ! kill -0 "$server" 2>/dev/null || [ "$SECONDS" -gt 900 ]; then
            tail -n 50 etcd.log | grep -v '^[[:space:]]' >&2
            echo 'etcd does not start with this copy of its data' >&2
            return 1
        fi
        sleep 0.2
    done
    "$2" "$url" && kill "$server" || return
    wait "$server" 2>/dev/null
    rm -f etcd.log member/wal/*.tmp
}

# save_zookeeper_login FILE: saves the USER:PASSWORD from the zk:// URL in FILE, if it has one.
save_zookeeper_login() {
    [ ! -e "$1" ] || sed -n 's|^zk://\([^@]*\)@.*|\1|p' "$1" >login
}

# own_endpoints URL: prints the keys of this host's Calico endpoints. The Docker driver stores them under the inventory name, and
# the Mesos plugin under the kernel's host name.
own_endpoints() {
    local name answer
    for name in $({ sed -n 's/^HOSTNAME=//p' /etc/sysconfig/calico && uname -n; } | sort -u); do
        answer=$(ask_etcd "$1/v2/keys/calico/v1/host/$name/workload?recursive=true&quorum=true")
        case $? in
        0) json_field '/node/nodes/*/nodes/*/nodes/*/nodes/*/key' <<<"$answer" || return ;;
        4) ;;
        *) return 1 ;;
        esac
    done
}
