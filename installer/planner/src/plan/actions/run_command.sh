# shellcheck shell=sh
# Runs the operator's command before a reboot. If it fails, the host is not rebooted, and its units are started again.
# $1: the command, the rest: the units that were stopped when the host was drained.
command=$1
shift
bash -c "$command" </dev/null 2>&1 && exit
status=$?
[ $# = 0 ] || systemctl start -- "$@" 2>&1
exit "$status"
