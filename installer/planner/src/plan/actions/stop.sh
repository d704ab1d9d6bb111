# shellcheck shell=sh
# Stops and disables a unit, even if its file no longer exists. $1: the state directory, $2: the unit, $3: its cleanup script,
# $4: a command to try first, whose status 77 keeps the unit running.
(eval "${4-}") </dev/null
[ $? != 77 ] || exit 1
systemctl stop -- "$2" || exit
# Otherwise the next run would undo the drain that has stopped the unit.
for record in "$1"/unfinished/stopped-*.json; do
    ! grep -qsF "\"$2\"" "$record" || rm -f -- "$record" || exit
done
(eval "${3-}") </dev/null || exit
if [ "$(systemctl show -p UnitFileState -- "$2")" != UnitFileState= ]; then systemctl disable -- "$2" || exit; fi
systemctl reset-failed -- "$2" 2>/dev/null
rm -f -- "$1/pending/$2"
