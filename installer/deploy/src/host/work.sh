# shellcheck shell=sh
# Runs a command that changes the host. If the connection is lost, the command continues, and its own lock keeps other runs out.
# Its output goes to files, and lock.sh passes any uncollected result to the next run.
#   $1    the state directory
#   $2    `apart` if the command must survive when sshd stops, otherwise `-`
#   $3    a description of the command, for messages
#   $4    the seconds between heartbeats, which are empty lines
#   $5    the command's ID, for rejoin.sh
#   $6    the size of standard input in bytes; the command starts only after all of it has arrived
#   rest  the command
work=$1/work apart=$2 what=$3 pause=$4 id=$5 size=$6
shift 6
exec 8>>"$work.lock" || exit
flock -w 10 8 || { echo "another command from this tool is still running on the host" >&2; exit 75; }
exec 3</dev/null
if [ "$size" != 0 ]; then
    (umask 077 && exec head -c "$size" >"$work.in") || exit
    arrived=$(stat -c %s -- "$work.in")
    exec 3<"$work.in" || exit
    [ "$arrived" = "$size" ] || { echo "the command's input is incomplete: connection lost" >&2; exit 74; }
fi
{ [ ! -e "$work.in" ] && [ ! -e "$work.status" ]; } || rm -f -- "$work.in" "$work.status" || exit
(umask 077 && printf '%s\n%s\n' "$what" "$id" >"$work.what" && : >"$work.out" && : >"$work.err") || exit

# When systemd stops sshd, it may kill everything started through it, so the command gets its own scope. The scope's default
# description would be the script, whose lines systemd would parse as settings.
scope=
if [ "$apart" = apart ] && systemd-run --quiet --scope -- true </dev/null >/dev/null 2>&1 8>&-; then
    scope='systemd-run --quiet --scope --description=calico-mesos-install --'
fi
# The shell holds the lock, and the command does not inherit it: a service started by the
# command would hold it forever.
# shellcheck disable=SC2016,SC2086 # the text is for the other shell; a scope is several words
setsid $scope sh -c '"$@" 8>&-; status=$?; echo "$status" >"$0.status"; exit "$status"' "$work" "$@" \
    <&3 3<&- >"$work.out" 2>"$work.err" &
worker=$!
exec 3<&-
# An open stream keeps the session open. So `sleep`, which outlives the loop, inherits none, and the loop exits with this shell.
{ while sleep "$pause" >/dev/null 2>&1 && kill -0 $$; do echo; done; } </dev/null 2>/dev/null 8>&- &
signs=$!
wait "$worker"
status=$?
# bash 4 reports a killed job on standard error, where it would look like the command's message.
exec 4>&2 2>/dev/null
# The heartbeat exits if the connection is lost. `echo` then fails, which keeps the result even if the command printed nothing.
kill "$signs" || echo || exit
# The files are deleted only after their contents were delivered.
{ [ ! -s "$work.out" ] || tail -c 65536 -- "$work.out"; } && { [ ! -s "$work.err" ] || tail -c 65536 -- "$work.err" >&4; } &&
    rm -f -- "$work.what" "$work.out" "$work.err" "$work.status" 2>&4
exit "$status"
