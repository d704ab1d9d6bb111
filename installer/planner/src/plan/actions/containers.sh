# shellcheck shell=bash
# Ensures that the containers which run before a restart of Docker run again. $1: the state directory.
# Each line of the note is `ID START_TIME NAME IMAGE [UNIT]`. Once a run has reported a container, its line has no IMAGE: the
# operator may then remove it, or start and stop it.
note=$1/pending/containers
# The seconds for which a container must have run. One that finds a stale PID file exits at once.
steady=5
# The status with which stop.sh does not stop its unit.
refused=77

ask_daemon() { timeout "$1" docker -H unix:///var/run/docker.sock "${@:2}" </dev/null; }

list_running() {
    local ids format='{{.State.StartedAt}} {{.Id}} {{.Name}} {{.Config.Image}} {{.State.Restarting}} {{json .HostConfig}}'
    ids=$(ask_daemon 20 ps -q --no-trunc) || return
    # shellcheck disable=SC2086 # several IDs
    [ -z "$ids" ] || ask_daemon 20 inspect --type container --format "$format" $ids
}

# note_containers IS_KNOWN IS_LIVE NAME[=UNIT]…: notes the running containers in the order of their starts. It omits tasks, and the
# NAMEs without a unit. IS_KNOWN: Docker responded to the plan; otherwise the restart may be what repairs it. IS_LIVE: live-restore.
note_containers() {
    local found id started name image restarting config unit lines='' lost='' given=" ${*:3} "
    local task='^mesos-.*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
    systemctl is-active -q docker.service || return 0
    # A container may be removed between the two requests.
    if ! found=$(list_running) && ! found=$(list_running); then
        [ "$1" = true ] || return 0
        echo 'Docker keeps running, because it does not list the containers that its restart would stop. Run the command again.' >&2
        return $refused
    fi
    while read -r started id name image restarting config; do
        name=${name#/} unit=''
        [[ -z $id || $restarting == true || $name =~ $task || $given == *" $name "* ]] && continue
        if [[ $given == *" $name="* ]]; then unit=${given#*" $name="}; fi
        [[ -n $unit || $2 == true || $config != *'"AutoRemove":true'* ]] || lost+=" $name"
        lines+="$id $started $name $image ${unit%% *}"$'\n'
    done < <(sort <<<"$found")
    if [ -n "$lost" ]; then
        echo "Docker keeps running, because its restart would delete these containers, which have \`--rm\`:$lost." >&2
        echo 'Let them finish, and run the command again.' >&2
        return $refused
    fi
    [ -n "$lines" ] || return 0
    mkdir -p -- "${note%/*}" && touch -- "$note" || return $refused
    { awk -v lines="${lines//$'\n'/ }" '!index(lines, $1 " ")' "$note" && printf %s "$lines"; } >"$note.new" &&
        mv -f -- "$note.new" "$note" || return $refused
}

# find_container ID NAME [IMAGE]: prints the ID of that container in $all, or of its successor: a unit creates a new one, whose name
# Docker may choose. A task is no successor, nor is a container in $claimed, or one with the name of another line.
find_container() {
    awk -v id="$1" -v name=",$2," -v image="${3-}" -v claimed="$claimed" '
        NR == FNR { noted[$1]; names[$3]; next }
        $1 == id { same = $1 }
        index("," $2 ",", name) { named = $1 }
        $3 == image && !($1 in noted) && !($2 in names) && $2 !~ /^mesos-/ && !index(claimed, " " $1 " ") && !alike { alike = $1 }
        END { print named ? named : alike ? alike : same }' "$note" - <<<"$all"
}

# start_containers: starts each noted container that has not run since, so no command runs twice. Sets $errors for those that are
# not running steadily, $reported to their lines for the note, and $may_change if waiting can help.
start_containers() {
    local all id started name image unit now state running restarting since until status problem kept='' claimed=' '
    errors='' reported='' may_change=''
    [ -e "$note" ] || return 0
    errors=$'Docker does not respond\n' reported=$(<"$note")$'\n' may_change=yes
    # With docker.socket, a request would start the daemon.
    systemctl is-active -q docker.service && all=$(ask_daemon 60 ps -a --no-trunc --format '{{.ID}} {{.Names}} {{.Image}}') || return
    errors='' reported='' may_change=''
    while read -r id started name image unit; do
        now=$(find_container "$id" "$name" "${unit:+$image}") problem='' state=''
        claimed+="$now "
        if [ -n "$now" ] && ! state=$(ask_daemon 60 inspect --type container --format \
            '{{.State.Running}} {{.State.Restarting}} {{.State.StartedAt}} {{.State.FinishedAt}} {{.State.ExitCode}}' "$now" 2>&1); then
            problem="cannot be inspected: ${state%%$'\n'*}" state="- - $started" may_change=yes
        fi
        read -r running restarting since until status <<<"$state"
        [[ -n $image || $now:$since == "$id:$started" ]] || continue
        if [ -n "$problem" ]; then
            :
        elif [ "$running:$restarting" = true:false ] && { [ -z "$unit" ] || systemctl is-active -q -- "$unit" </dev/null; }; then
            [ $(($(date +%s) - $(date -d "$since" +%s))) -ge $steady ] || problem='has only just started' may_change=yes
        elif [ -n "$unit" ]; then
            problem="is not running: see \`systemctl status $unit\`" may_change=yes
        elif [ -z "$now" ]; then
            problem="no longer exists; a new \`docker_data_dir\` or \`docker_storage_driver\` hides the earlier containers"
        elif [ "$restarting" = true ]; then
            problem="keeps exiting: see \`docker logs $name\`" may_change=yes
        elif [ "$now:$since" = "$id:$started" ]; then
            may_change=yes problem="has not run since Docker's restart" image=${image:--}
            state=$(ask_daemon 60 start "$id" 2>&1) || problem="does not start: ${state%%$'\n'*}"
        elif [[ $status != 0 || $(($(date -d "$until" +%s) - $(date -d "$since" +%s))) -lt $steady ]]; then
            # Otherwise it was a job, which ran again and has finished.
            problem="exited with status $status after its start: see \`docker logs $name\`"
        fi
        kept+="$id $started $name $image $unit"$'\n'
        [ -z "$problem" ] || errors+="the container $name $problem"$'\n'
        [[ -z $problem || -z $now || -n $unit ]] || reported+="$now $since $name"$'\n'
    done <"$note"
    save_note "$kept" && [ -z "$errors" ]
}

save_note() {
    [ -n "$1" ] || { rm -f -- "$note" && return; }
    printf %s "$1" >"$note.new" && mv -f -- "$note.new" "$note"
}

# await_containers SECONDS: a container may need another one, or Calico's driver.
await_containers() {
    local unit deadline=$((SECONDS + $1))
    # A unit that requires Docker follows its restart, but not its stop and start.
    [ ! -e "$note" ] || while read -r _ _ _ _ unit; do
        [ -z "$unit" ] || systemctl start --no-block -- "$unit" </dev/null
    done <"$note"
    until start_containers; do
        if [[ -z $may_change || $SECONDS -ge $deadline ]]; then
            save_note "$reported"
            echo "${errors}Start or remove these containers by hand." >&2
            return 1
        fi
        sleep 2
    done
    save_note ''
}
