# shellcheck shell=bash
# Prints the cluster's programs as lines `KIND BASE64`. Each process starts with a line `unit`, `stray`, `container` or `process`.

# item KIND: prints up to 256 KiB of its input.
item() { echo "$1 $(head -c 262144 | base64 -w0)"; }

# is_service PID: whether it is a unit's main process, or the child of its start script. Sets $unit and $main.
is_service() {
    local line
    unit='' main=''
    while read -r line; do
        [[ ! $line =~ ^[0-9]+:(name=systemd)?:.*/system\.slice/(.*/)?([^/]+\.service)$ ]] || unit=${BASH_REMATCH[3]}
    done <"/proc/$1/cgroup"
    [ -n "$unit" ] && main=$(systemctl show -p MainPID -- "$unit") || return
    main=${main#*=}
    [ "$main" != "$1" ] || return 0
    [[ /proc/$main/exe -ef /bin/sh || /proc/$main/exe -ef /bin/bash ]] && grep -qx "PPid:.$main" "/proc/$1/status"
}

# is_trusted PID: whether root or a supervisor has started it. Any user can run the same programs, with forged settings.
is_trusted() { grep -qE "^(Uid:.0.0.0.0|PPid:.${main:-none})\$" "/proc/$1/status"; }

# is_fork PID: a daemon's child has the same arguments until it starts its own program.
is_fork() { [ "$(sha256sum <"/proc/$1/cmdline")" = "$(sha256sum <"/proc/$(parent_of "$1")/cmdline")" ]; }

# edited FILE: prints the name of a file that has changed since $unit started.
edited() {
    local since
    [ -n "$unit" ] && since=$(systemctl show -p ExecMainStartTimestamp -- "$unit") && since=$(date -d "${since#*=}" +%s) || return
    find -H "$1" -newermt "@$((since + 1))" | item edited
}

docker_api() { curl -s -m 8 --noproxy '*' --unix-socket /var/run/docker.sock "http://docker$1"; }

# is_contained PID: whether the process is in one of the site's containers, which excludes tasks. Sets $container.
is_contained() {
    [[ $(<"/proc/$1/cgroup") =~ .*docker[-/]([0-9a-f]{64}) ]] && ! grep -qz ^MESOS_SANDBOX= "/proc/$1/environ" &&
        container=$(docker_api "/containers/${BASH_REMATCH[1]}/json") && [[ $container == *'"Id"'* ]]
}

# zookeeper PID FILE
zookeeper() (
    cd "/proc/$1/cwd" && [ -f "$2" ] || exit
    directory=$(sed -n 's/^ *dataDir *= *\([^[:space:]]*\).*/\1/p' "$2")
    { cat "$2" && echo && sed -n '1s/^[0-9]\+$/myid=&/p' "$directory/myid"; } | item configuration
    edited "$2"
)

# docker_daemon PID
docker_daemon() {
    local program name
    program=$(readlink "/proc/$1/exe")
    rpm -qf --qf '%{NAME}=%{VERSION}\n' "${program% (deleted)}" /usr/bin/dockerd | item package
    edited /etc/docker/daemon.json
    for name in calico-node calico-libnetwork; do
        docker_api "/containers/$name/json" | item "$name"
    done
    docker_api /containers/json | grep -o '"IPAddress":"[0-9.]\+"' | cut -d '"' -f 4 | item container-addresses
}

# connections PID: the remote ends of its connections. Masters list each other nowhere, but their replicas are connected.
connections() {
    find "/proc/$1/fd" -lname 'socket:*' -printf '%l\n' |
        awk 'NF == 1 { own[$1]; next } $4 == "01" && ("socket:[" $10 "]") in own { print $3 }' - /proc/net/tcp | item connections
}

item hostname </proc/sys/kernel/hostname
timeout 5 getent ahostsv4 "$(</proc/sys/kernel/hostname)" | awk 'NR == 1 { print $3 }' | item canonical-name
item hosts </etc/hosts
iptables-save | grep '^:FORWARD DROP' | item forward-policy
systemctl show-environment | item environment
ip -o -4 addr show | item addresses
ip -4 route show | grep -E ' dev (docker0|cali[0-9a-f]+) ' | cut -d ' ' -f 1 | item container-routes
programs='(^|/)(mesos-(master|slave|agent)|etcd|dockerd(-current)?|(haproxy|marathon|mesos-dns)[^/]*)$'
programs+='|^(daemon|mesosphere\.marathon\.Main)$|^org\.apache\.zookeeper\.server\.'
others=0
# shellcheck disable=SC2013 # the paths contain no spaces
for file in $(grep -lszE "$programs" /proc/[0-9]*/cmdline); do
    pid=${file//[!0-9]/} words=()
    if is_service "$pid"; then
        echo "$unit" | item unit
    elif is_contained "$pid"; then
        echo "$container" | item container
        item arguments <"$file"
        item environment <"/proc/$pid/environ"
        continue
    elif is_trusted "$pid" && ! is_task "$pid" && ! is_fork "$pid"; then
        echo "$unit" | item stray
    else
        # Any user can start these, so their number is limited.
        [ $((others += 1)) -le 200 ] || continue
        head -c 4000 "$file" | item process
        is_task "$pid" || is_fork "$pid" || stat -c %U "/proc/$pid" | item user
        continue
    fi
    while IFS= read -r -d '' word; do words+=("$word"); done <"$file"
    item arguments <"$file"
    item environment <"/proc/$pid/environ"
    readlink "/proc/$pid/cwd" | item directory
    stat -c %U "/proc/$pid" | item user
    awk '/^Max open files/ { print $4 }' "/proc/$pid/limits" | item open-files
    case "${words[*]} " in
    *' org.apache.zookeeper.server.'*) zookeeper "$pid" "${words[${#words[@]} - 1]}" ;;
    *'mesos-master '*) connections "$pid" ;;
    *dockerd* | *docker*' daemon '*) docker_daemon "$pid" ;;
    esac
done
echo end
