# shellcheck shell=sh
# Creates the tool's directories, and holds the host's lock until the session closes standard input. Requires confirm.sh.
#   $1    the state directory
#   $2    a description of the lock holder
#   $3    the upload directory
#   $4    the seconds to wait for a command left by a disconnected run
#   $5    the seconds to wait for another run's lock
#   rest  a command to run under the lock
# Prints `held`, any uncollected result of a disconnected run in base64, the command's output, and a NUL byte. If the lock is
# taken, prints its holder and exits with 75 (EX_TEMPFAIL).
umask 077
if [ ! -d "$1" ] || [ ! -d "$3" ]; then mkdir -p -- "$1" "$3" || exit 1; fi
exec 9>>"$1/lock" || exit 1
flock -w "$5" 9 || { cat -- "$1/holder" >&2; exit 75; }

# Describes a command that kept running after its run lost the connection (see work.sh).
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
    # A heartbeat, so that the tool does not treat the session as dead.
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

# Delete the temporary files of a killed run. files.sh records their directories before using them.
if [ -f "$1/places" ]; then
    while read -r place; do rm -f -- "${place%/}"/.calico-mesos-install.* || exit 1; done <"$1/places"
    rm -f -- "$1/places" || exit 1
fi
for place in "$1"/block.*; do
    [ ! -f "$place" ] || rm -f -- "$place" || exit 1
done

# Confirms or undoes unconfirmed changes (see arm.sh). This connection proves them harmless only if they have taken effect.
settle() {
    if [ -d "$1/guard/armed" ]; then
        # The same run has reconnected, and will confirm its changes after the last one.
        [ "$(cat -- "$1/holder")" != "$2" ] || return 0
        while read -r _ _ unit; do
            if [ -e "$1/pending/$unit" ] || ! systemctl is-active -q -- "$unit"; then sh "$1/guard/undo" "$1" >/dev/null 2>&1 9>&-; fi
        done <"$1/guard/armed/units"
    fi
    confirm "$1"
}
[ ! -d "$1/guard" ] || case $(settle "$1" "$2") in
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
# The heartbeat detects a peer that vanished without closing the connection: the resulting TCP reset closes the session.
{ while sleep 15 >/dev/null 2>&1; do echo . || exit; done; } 9>&- </dev/null 2>/dev/null &
cat >/dev/null
kill $!
