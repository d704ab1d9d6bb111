# shellcheck shell=sh
# Reloads a unit, or restarts it if it cannot reload. $1: the state directory, $2: the unit.
systemctl reload-or-restart -- "$2" || exit
rm -f -- "$1/pending/$2"
