# shellcheck shell=sh disable=SC2086,SC2154 # lists are split at line breaks; records.sh sets $first and $newline
# Reads the state of units. Expects and preserves `set -f` and a newline as IFS.

# show_units PROPERTIES UNIT…: adds the units' state and these properties to $units, with an empty line after each unit. Exits unless
# systemd reports every unit, since a unit without a state would count as new, and be restarted.
show_units() {
    properties=Id,LoadState,ActiveState,SubState,UnitFileState,NeedDaemonReload$1
    shift
    [ $# -gt 0 ] || return 0
    shown=$(exec systemctl show -p "$properties,InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic" -- "$@")
    status=$?
    for line in $shown; do
        case $#:$line in 0:*) ;; *:Id=*) shift ;; esac
    done
    if [ "$status:$#" = 0:0 ]; then
        units=$units$shown$newline$newline
    else
        first /proc/1/comm
        # The plan explains that the host has another init system.
        if [ -n "$shown" ] || [ "$first" = systemd ]; then fail "systemd did not report the state of ${1:-all units}"; fi
    fi
}

# read_units UNIT…: sets $units to the state of the units. Only services have a `MainPID`, and the systemctl of Enterprise Linux 7 exits
# at the first unit that lacks a requested property.
read_units() {
    units='' services='' others=''
    for unit; do
        case $unit in *.service) services=$services$unit$newline ;; *) others=$others$unit$newline ;; esac
    done
    show_units ,MainPID $services
    show_units '' $others
}
