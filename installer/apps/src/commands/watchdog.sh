# shellcheck shell=bash
# Sends a request if the run that holds this host's lock ends while a record of its unfinished work exists.
# $1: the lock, $2: the record, $3: the input of the request's command, the rest: that command.
trap '' HUP
while [ -e "$2" ]; do
    if flock -n "$1" true; then
        printf %s "$3" | "${@:4}"
        exit
    fi
    sleep 1
done </dev/null >/dev/null 2>&1 &
