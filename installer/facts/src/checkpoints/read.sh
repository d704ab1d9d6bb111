# shellcheck shell=bash disable=SC2154 # `find_agent_work_dir` sets $work
# Reads an agent's checkpoints (src/slave/paths.cpp of 0.28.2), so the agent need not run. A task's directory is
# WORK/meta/slaves/AGENT/frameworks/FRAMEWORK/executors/EXECUTOR/runs/CONTAINER/tasks/TASK.
shopt -s nullglob
find_agent_work_dir
agents=${work:-/tmp/mesos}/meta/slaves
agent=$(readlink "$agents/latest")
agent=${agent##*/}
printf 'now %(%s)T\nagent %s\n' -1 "$agent"

# has_executor DIRECTORY
has_executor() {
    local pid=''
    read -r pid 2>/dev/null <"${1%/tasks/*}/pids/forked.pid"
    [[ -n $pid && -d /proc/$pid && ! -e ${1%/tasks/*}/executor.sentinel ]]
}

# describe DIRECTORY: prints the task's status updates. An executor exits a second after its task, so an agent that is down misses
# the last one. The executor's output and Docker still have the result.
describe() {
    local run=${1%/tasks/*} of_agent=${1##*/meta/slaves/} output
    echo "task $1"
    echo "updates $(head -c 1048576 -- "$1/task.updates" | base64 -w0)"
    ! has_executor "$1" || echo executor
    output=${run/\/meta\/slaves\///slaves/}/stdout
    [[ ! -f $output || -L $output ]] || timeout 2 tail -n 1 -- "$output" | sed -n 's/^\(Command .\{1,80\}\) (pid: [0-9]*)$/output \1/p'
    # With docker.socket, a request would start the daemon.
    [ -z "${has_docker=$(systemctl is-active -q docker.service && echo yes)}" ] ||
        timeout 5 docker -H unix:///var/run/docker.sock inspect --type container \
            -f 'container {{.State.ExitCode}} {{.State.OOMKilled}}' "mesos-${of_agent%%/*}.${run##*/}" 2>/dev/null
}

# running: a task has its first update once it runs.
running() {
    local task
    for task in "$agents/$agent"/frameworks/*/executors/*/runs/*/tasks/*; do
        if [[ $task != */runs/latest/* && -s $task/task.updates ]] && has_executor "$task"; then printf 'task %s\nexecutor\n' "$task"; fi
    done
}

# changed SECONDS DIRECTORY…: describes the tasks that have a newer update, or no executor.
changed() {
    local task updated since=$1
    shift
    updated=$(find "${@/%//task.updates}" -newermt "@$((since - 1))" 2>/dev/null)
    for task; do
        if [[ $updated == *"$task/"* ]] || ! has_executor "$task"; then describe "$task"; fi
    done
}

# ended PREFIX COUNT: describes the latest tasks whose IDs have this prefix and whose executors have exited. Only the agent's log
# is sure to show that a task of the Mesos containerizer ran out of memory.
ended() {
    local file count=0
    while IFS= read -r file && [ "$count" -lt "$2" ]; do
        has_executor "${file%/*}" || { describe "${file%/*}" && count=$((count + 1)); }
    done < <(find "$agents" -path "*/executors/$1*" -name task.updates -printf '%T@ %p\n' | sort -rn | cut -d ' ' -f 2-)
    [ "$count" = 0 ] || timeout 10 journalctl -q -o cat -u mesos-slave.service -n 50000 |
        sed -n 's/.* OOM detected for container \([0-9a-f-]*\)$/out-of-memory \1/p'
}
