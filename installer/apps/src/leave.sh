# shellcheck shell=sh
# Has a service end its tasks and leave its cluster, and keeps systemd from starting it again. $1: the unit, $2: the longest
# time in seconds.
main=$(systemctl show -p MainPID -- "$1" | cut -d = -f 2)
if [ "${main:-0}" -gt 0 ] && kill -s USR1 "$main"; then
    waited=0
    while kill -0 "$main" 2>/dev/null; do
        if [ "$waited" -ge "$2" ]; then echo "after $2 s it still ends its tasks" >&2; exit 1; fi
        sleep 1
        waited=$((waited + 1))
    done
fi
systemctl stop -- "$1"
