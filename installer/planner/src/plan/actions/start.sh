# shellcheck shell=sh
# start: starts or restarts a unit. A unit that systemd has given up on gets another chance, and one that is just
# starting reads its files again. $1: the state folder, $2: the unit.
state=$1 unit=$2
start() {
    systemctl reset-failed -- "$unit" 2>/dev/null
    systemctl restart -- "$unit" || exit
    rm -f -- "$state/pending/$unit"
}
