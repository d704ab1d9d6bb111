# shellcheck shell=bash disable=SC2154 # the caller sets $pending and $names, and `find_agent_work_dir` sets $work
# Prints what runs on a host, as lines `KIND BASE64`. A kind whose program fails is left out.

item() { echo "$1 $(head -c 4194304 | base64 -w0)"; }

ask_daemon() { timeout 8 docker -H unix:///var/run/docker.sock "$@"; }

property() { systemctl show -p "$2" -- "$1" | cut -d = -f 2-; }

# containers: describes those that run, and those that a run has noted.
containers() {
    local running all ids
    local format='{"Id":{{json .Id}},"Name":{{json .Name}},"Image":{{json .Config.Image}},"State":{{json .State}},'
    format+='"HostConfig":{{json .HostConfig}},"NetworkSettings":{{json .NetworkSettings}}}'
    running=$(ask_daemon ps -q --no-trunc) && all=$(ask_daemon ps -aq --no-trunc) || return
    ids=$(grep -xFf <(echo "$running" && grep -ohs '[0-9a-f]\{64\}' "$pending"/{containers,baseline}) <<<"$all")
    # shellcheck disable=SC2086 # several IDs
    [ -z "$ids" ] || ask_daemon inspect --type container --format "$format" $ids
}

# clients: the `docker` commands that run, as `PID PARENT IS_TASK WORD…`. PARENT is 0 unless it is a shell.
clients() {
    local file pid parent task
    # shellcheck disable=SC2013 # the paths contain no spaces
    for file in $(grep -lsxE 'docker(-current|-latest)?' /proc/[0-9]*/comm); do
        pid=${file//[!0-9]/} task=no
        parent=$(parent_of "$pid")
        [[ /proc/$parent/exe -ef /bin/sh || /proc/$parent/exe -ef /bin/bash ]] || parent=0
        ! is_task "$pid" || task=yes
        echo "$pid $parent $task $(tr '\0\n' '  ' <"/proc/$pid/cmdline")"
    done
}

live_restore() {
    local option='--live-restore(=true|[" ]|$)'
    ! ask_daemon info | grep -q 'Live Restore Enabled: true' || echo enabled
    ! grep -qszE -- "^$option" "/proc/$(property docker.service MainPID)/cmdline" || echo option
    ! grep -rqsE -- "$option|\"live-restore\" *: *true" "${pending%/*}/original" || echo original
}

# listeners: prints `PORT PROGRAM CONTAINER_ID…`, without the ports of tasks.
listeners() {
    local address users port process='"([^"]*)",(pid=)?([0-9]+)'
    ss -ltnp | while read -r _ _ _ address _ users; do
        port=${address##*:}
        [[ $users =~ $process ]] || { echo "$port kernel" && continue; }
        set -- "${BASH_REMATCH[1]//[![:alnum:]._-]/_}" "${BASH_REMATCH[3]}"
        is_task "$2" || echo "$port $1 $(grep -os '[0-9a-f]\{64\}' "/proc/$2/cgroup" | sort -u | tr '\n' ' ')"
    done
}

# crashes: the cluster's daemons that a fault has ended since the baseline was stored. systemd restarts them, which hides it.
crashes() {
    local unit since
    # Tested without a filter, because systemd 219 also fails if no entry matches.
    journalctl -q -n 1 >/dev/null || return
    since=$(date -r "$pending/baseline" '+%F %T')
    for unit in zookeeper etcd mesos-master marathon mesos-slave; do
        ! journalctl -q -o cat --since "$since" _PID=1 "UNIT=$unit.service" | grep -qE 'status=[0-9]+/(ABRT|SEGV|BUS|ILL)' || echo "$unit"
    done
}

# With docker.socket, a request would start the daemon.
if systemctl is-active -q docker.service; then
    for event in Exit Enter; do date -d "$(property docker.service "Active${event}Timestamp")" +%s || echo 0; done | item docker
    # A container may be removed between the two requests.
    if found=$(containers) || found=$(containers); then item containers <<<"$found"; fi
    if [ -n "$found" ]; then
        live_restore | item live-restore
        clients | item clients
        systemctl show -p Id,ActiveState,UnitFileState,MainPID,Restart,Requires,BindsTo,PartOf,ExecStart '*.service' | item units
        echo /sys/class/net/cali* | item interfaces
    fi
fi
if systemctl is-active -q mesos-slave.service; then
    find_agent_work_dir
    readlink "${work:-/tmp/mesos}/meta/slaves/latest" | item agent
fi
! command -v ss >/dev/null || listeners | item listeners
item ephemeral-ports </proc/sys/net/ipv4/ip_local_port_range
for name in $names; do timeout 2 getent ahostsv4 "$name" | sed "s/ .*/ $name/"; done | item addresses
[ ! -e "$pending/containers" ] || item stopped <"$pending/containers"
if [ -e "$pending/baseline" ]; then
    item baseline <"$pending/baseline"
    if found=$(crashes); then printf %s "$found" | item crashed; fi
fi
echo end
