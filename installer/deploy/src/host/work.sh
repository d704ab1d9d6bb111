# shellcheck shell=sh
# Runs a command that changes the host so that a lost connection neither cuts it off nor lets another run begin beside it.
# The command holds a lock of its own, writes into files instead of the connection, and an empty line every few seconds
# says that it is still at work. What was not heard stays here: lock.sh has the next run read it.
# $1: the folder for state, $2: `apart` for a command that must outlive sshd and all that belongs to it, else `-`, $3: what
# is done, for people, $4: seconds between two signs of life, $5: the command's id, for rejoin.sh, $6: the bytes of its input,
# the rest: the command. Its input is this script's, and it starts only when that has arrived whole.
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

# systemd may kill everything that was started through sshd when it stops that; a scope
# of its own protects the command. Its default description would be the script, whose lines systemd reads as settings.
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
# Open streams keep the session waiting. So the sleep, which outlives its loop, has none, and the loop ends if this shell is killed.
{ while sleep "$pause" >/dev/null 2>&1 && kill -0 $$; do echo; done; } </dev/null 2>/dev/null 8>&- &
signs=$!
wait "$worker"
status=$?
# bash 4 reports the end of a killed job on its standard error, where that would be taken for the command's message.
exec 4>&2 2>/dev/null
# The signs end by themselves if the connection is lost. The result must then stay, even if there is no output to fail on.
kill "$signs" || echo || exit
# The files are deleted only after their contents were delivered.
{ [ ! -s "$work.out" ] || tail -c 65536 -- "$work.out"; } && { [ ! -s "$work.err" ] || tail -c 65536 -- "$work.err" >&4; } &&
    rm -f -- "$work.what" "$work.out" "$work.err" "$work.status" 2>&4
exit "$status"
