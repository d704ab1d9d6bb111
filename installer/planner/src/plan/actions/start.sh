# shellcheck shell=sh
# start [SOCKET]: starts or restarts a unit. `reset-failed` clears systemd's start limit, and `restart` makes a unit that is already
# starting reread its files. $1: the state directory, $2: the unit.
state=$1 unit=$2
start() {
    systemctl reset-failed -- "$unit" 2>/dev/null
    systemctl restart -- "$unit" "$@" || exit
    rm -f -- "$state/pending/$unit"
}
