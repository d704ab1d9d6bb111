# shellcheck shell=sh
# Removes the tool's own files from the host. Backups are kept, because their contents belong to others.
# $1: the state directory, $2: the upload directory.
for kept in /run/calico-mesos-install/sysctl/*; do
    [ ! -e "$kept" ] || sysctl -q -w "${kept##*/}=$(cat -- "$kept")" || exit
done
rm -rf /run/calico-mesos-install || exit
rm -rf -- "$1/pending" "$1/unfinished" "$1/launches" "$1/runs" "$1/original" "$1/passwords" "$1/transfer" "$2" || exit
[ ! -d "$1/unpackaged" ] || find "$1/unpackaged" -type d -empty -delete || exit
# Remember which remaining data directories the tool created, for a later installation.
sed -n 's|^ *"\(/.*\)": false,\{0,1\}$|\1|p' "$1/receipt.json" 2>/dev/null | while read -r folder; do
    [ ! -e "$folder" ] || printf '"%s": false\n' "$folder"
done >"$1/data" || exit
[ -s "$1/data" ] || rm -f -- "$1/data" || exit
rm -f -- "$1/requirements" "$1/receipt.json" "$1/.new" "$1/holder" "$1"/first-start-of-* || exit
rm -rf -- "$1/history"
