# shellcheck shell=bash disable=SC2034 # functions return their results in variables

# has_mesos_flag PID NAME: whether a Mesos process has a flag, as an option or in its environment. Sets $flag_value.
has_mesos_flag() {
    local source word
    for source in cmdline environ; do
        while IFS= read -r -d '' word; do
            case $source:$word in
            "cmdline:--$2="* | "environ:MESOS_${2^^}="*) flag_value=${word#*=} && return ;;
            esac
        done 2>/dev/null <"/proc/$1/$source"
    done
    return 1
}

# find_agent_work_dir: sets $work to the work directory of the running agent, or else to the configured one, if any. A caller that
# knows the agent's PID passes it in $agent_pid.
find_agent_work_dir() {
    local pid=${agent_pid-$(systemctl show -p MainPID mesos-slave.service 2>/dev/null)}
    pid=${pid##*MainPID=} work=''
    if has_mesos_flag "${pid:=0}" work_dir; then
        work=$flag_value
    elif has_mesos_flag "$pid" master; then
        # This is the agent itself rather than its start script, so it has the default (src/slave/flags.cpp of 0.28.2).
        work=/tmp/mesos
    else
        read -r work 2>/dev/null </etc/mesos-slave/work_dir
    fi
}
