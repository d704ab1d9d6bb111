# shellcheck shell=sh
# Makes the tool's two folders, takes the host's lock and keeps it until the session ends, which closes the input.
# $1: the folder for state, $2: who takes the lock, $3: the folder for uploads, $4: how many seconds a command may still
# take whose run is gone, $5: how many seconds to wait for another's lock, the rest: a command to run under the lock. Says
# `held` and, in base64, what a command of a lost run left to be read, then what the command says, and a NUL byte; or who holds
# the lock, and ends with 75 (EX_TEMPFAIL of sysexits.h). Needs confirm.sh.
umask 077
if [ ! -d "$1" ] || [ ! -d "$3" ]; then mkdir -p -- "$1" "$3" || exit 1; fi
exec 9>>"$1/lock" || exit 1
flock -w "$5" 9 || { cat -- "$1/holder" >&2; exit 75; }

# A command continues after its run has lost the connection, see work.sh.
said() {
    printf '%s' "\`$(head -n 1 -- "$1/work.what" 2>/dev/null | head -c 500)\`, started by $(head -n 1 -- "$1/holder" 2>/dev/null)"
    printf ', whose connection was lost, %s\n' "$2"
    tail -q -c 2000 -- "$1/work.out" "$1/work.err" 2>/dev/null | tail -n 12
}
exec 8>>"$1/work.lock" || exit 1
waited=0
until flock -w 1 8; do
    waited=$((waited + 1))
    if [ "$waited" -gt "$4" ]; then said "$1" 'is still running' >&2; exit 75; fi
    # Without output the session would be taken for dead.
    printf .
done
left=
if [ -f "$1/work.what" ]; then
    ended='was interrupted'
    if [ -s "$1/work.status" ]; then ended="kept running and exited with status $(head -n 1 -- "$1/work.status")"; fi
    left=$(said "$1" "$ended")
    rm -f -- "$1/work.what" "$1/work.out" "$1/work.err" "$1/work.status" || exit 1
fi
exec 8>&-

# Temporary files of a killed run. files.sh records their folders before it uses them.
if [ -f "$1/places" ]; then
    while read -r place; do rm -f -- "${place%/}"/.calico-mesos-install.* || exit 1; done <"$1/places"
    rm -f -- "$1/places" || exit 1
fi
for place in "$1"/block.*; do
    [ ! -f "$place" ] || rm -f -- "$place" || exit 1
done

# Decides about unconfirmed changes, see arm.sh. This connection proves them harmless, but only if they are in effect.
settle() {
    if [ -d "$1/guard/armed" ]; then
        # The same run has connected again, and confirms them after the last one.
        [ "$(cat -- "$1/holder")" != "$2" ] || return 0
        while read -r _ _ unit; do
            if [ -e "$1/pending/$unit" ] || ! systemctl is-active -q -- "$unit"; then sh "$1/guard/undo" "$1" >/dev/null 2>&1 9>&-; fi
        done <"$1/guard/armed/units"
    fi
    confirm "$1"
}
case $(settle "$1" "$2") in
undoing) echo 'the host itself, which is rolling back changes from an earlier run' >&2; exit 75 ;;
undone)
    left="${left:+$left
}the host rolled back unconfirmed changes from an earlier run"
    ;;
esac

printf '%s\n' "$2" >"$1/holder" || exit 1
[ -z "$left" ] || left=$(printf '%s' "$left" | base64 -w0)
printf 'held %s\n' "$left"
shift 5
[ $# = 0 ] || "$@" 9>&- || exit
printf '\0'
# The dots reveal a peer that vanished without closing the connection: it answers one of them with a
# reset, which ends the session.
{ while sleep 15 >/dev/null 2>&1; do echo . || exit; done; } 9>&- </dev/null 2>/dev/null &
cat >/dev/null
kill $!
