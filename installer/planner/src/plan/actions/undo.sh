# shellcheck shell=sh
# Undoes unconfirmed changes (see arm.sh). $1: the state directory.
cd -- "$1/guard" || exit
[ -d undoing ] || mv -- armed undoing 2>/dev/null || exit 0
cd undoing || exit
while read -r path; do
    rm -rf -- "$path"
    if [ -e "files$path" ] || [ -L "files$path" ]; then cp -a -- "files$path" "$path"; fi
done <paths
while IFS= read -r line; do sysctl -q -w "$line"; done <sysctls
systemctl daemon-reload
if [ -e firewall ]; then firewall-cmd -q --reload; fi
# Do not wait for the units: at boot, they may be waiting for this one.
while read -r active enabled unit; do
    [ "$enabled" = enabled ] || systemctl disable -q -- "$unit"
    case $active in
    active | activating | reloading) systemctl --no-block restart -- "$unit" ;;
    *) systemctl --no-block stop -- "$unit" ;;
    esac
done <units
cd .. && mv -- undoing undone
