# shellcheck shell=bash
# Starts the containers again that a restart of Docker stops. $1: the state directory.
# Each line of the note is `ID START_TIME NAME`. A container with another start time has run since, so someone else has stopped it.
note=$1/pending/containers

ask_daemon() { timeout "$1" docker -H unix:///var/run/docker.sock "${@:2}" </dev/null; }

# note_containers NAME…: notes the running containers in the order of their starts, except tasks and those with these names. A daemon
# that does not respond must not prevent its own restart.
note_containers() {
    local ids found id started name task='^/mesos-.*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
    systemctl is-active -q docker.service && ids=$(ask_daemon 20 ps -q --no-trunc) && [ -n "$ids" ] || return 0
    # shellcheck disable=SC2086 # several IDs
    found=$(ask_daemon 20 inspect --type container --format '{{.Id}} {{.State.StartedAt}} {{.Name}}' $ids | sort -k 2)
    while read -r id started name; do
        [[ -z $id || $name =~ $task || " $* " == *" ${name#/} "* ]] && continue
        mkdir -p -- "${note%/*}" && echo "$id $started ${name#/}" >>"$note" || return
    done <<<"$found"
}

# start_containers: tries each noted container once, and keeps those in the note that do not start. Sets $errors.
start_containers() {
    local all id started name state left=''
    errors=$'Docker does not respond\n'
    [ -e "$note" ] || return 0
    # With docker.socket, a request would start the daemon.
    systemctl is-active -q docker.service && all=$(ask_daemon 60 ps -aq --no-trunc) || return
    errors=''
    while read -r id started name; do
        [[ $all == *"$id"* ]] || continue
        if state=$(ask_daemon 60 inspect --type container --format '{{.State.Running}} {{.State.StartedAt}}' "$id" 2>&1); then
            [ "$state" = "false $started" ] || continue
            ! state=$(ask_daemon 60 start "$id" 2>&1) || continue
        fi
        left+="$id $started $name"$'\n' errors+="$name does not start: ${state%%$'\n'*}"$'\n'
    done <"$note"
    [ -n "$left" ] || { rm -f -- "$note" && return; }
    printf %s "$left" >"$note.new" && mv -f -- "$note.new" "$note"
    return 1
}

# await_containers SECONDS: a container may need another one, or Calico's driver.
await_containers() {
    local deadline=$((SECONDS + $1))
    until start_containers; do
        [ $SECONDS -lt $deadline ] || { echo "${errors}Start or remove these containers by hand." >&2 && return 1; }
        sleep 2
    done
}
