# shellcheck shell=sh
# Has a unit read its configuration again, by a restart if it cannot reload. $1: the state folder, $2: the unit.
systemctl reload-or-restart -- "$2" || exit
rm -f -- "$1/pending/$2"
