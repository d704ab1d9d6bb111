# shellcheck shell=bash disable=SC2034 # functions return their results in variables
# Finds processes through their units, since process names are not unique.

# unit_runs UNIT: whether a unit has a main process. Sets $main_pid.
unit_runs() {
    local end=$'\n' units=${UNITS-} before
    main_pid=''
    [[ $end$units$end == *"${end}Id=$1$end"* ]] || units=$(exec systemctl show -p Id,MainPID -- "$1") ||
        [[ $units == *Id=* ]] || no_answer "systemd does not report the state of $1" || return
    # A unit's properties come in any order, followed by an empty line.
    units=$end$end$units$end$end
    before=${units%%"Id=$1$end"*}
    units=${before##*"$end$end"}${units:${#before}}
    [[ ${units%%"$end$end"*} =~ MainPID=([1-9][0-9]*) ]] && main_pid=${BASH_REMATCH[1]}
}

# main_process UNIT: prints the main PID. Fails if the unit is not running.
main_process() {
    unit_runs "$1" && echo "$main_pid"
}

# arguments_of UNIT: prints the main process's arguments, one per line. Its configuration files may have changed since it started.
arguments_of() {
    local argument
    unit_runs "$1" || return
    while IFS= read -r -d '' argument; do printf '%s\n' "$argument"; done 2>/dev/null <"/proc/$main_pid/cmdline"
}

# runs_with UNIT PREFIX: whether an argument of the main process starts with PREFIX. Sets $option_value to the remainder.
runs_with() {
    local argument
    option_value=''
    unit_runs "$1" || return
    while IFS= read -r -d '' argument; do
        [[ $argument != "$2"* ]] || { option_value=${argument#"$2"} && return 0; }
    done 2>/dev/null <"/proc/$main_pid/cmdline"
    return 1
}
