# shellcheck shell=sh
# Runs a command once the session has closed standard input. It runs again later, when an election is over, and when the run's last
# request has arrived. Prints a NUL byte first.
#   $1    the size of the command's input, with which standard input begins
#   rest  the command
trap '' HUP PIPE
input=$(head -c "$1" && echo .) || exit
shift
printf '\0'
# The heartbeat detects a peer that vanished without closing the connection.
{ while sleep 15 >/dev/null; do echo . || exit; done; } </dev/null 2>/dev/null &
cat >/dev/null
kill $!
exec >/dev/null 2>&1
for pause in 0 20; do
    sleep "$pause"
    printf %s "${input%.}" | "$@"
done
