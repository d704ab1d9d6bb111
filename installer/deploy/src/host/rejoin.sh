# shellcheck shell=sh
# After a run reconnects, waits for the command that it started through work.sh, and prints the result.
# $1: the state directory, $2: the command's ID, $3: the seconds between heartbeats, which are empty lines.
# Prints `ended STATUS` and the command's output, or `none` if there is no result. lock.sh reports a killed command.
work=$1/work
exec 8>>"$work.lock" || exit
until flock -w "$3" 8; do echo; done
if [ "$(sed -n 2p -- "$work.what" 2>/dev/null)" != "$2" ] || [ ! -s "$work.status" ]; then echo none; exit 0; fi
echo "ended $(head -n 1 -- "$work.status")"
tail -c 65536 -- "$work.out" && tail -c 65536 -- "$work.err" >&2 &&
    rm -f -- "$work.what" "$work.out" "$work.err" "$work.status"
