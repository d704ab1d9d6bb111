# shellcheck shell=sh
# Prints one line per run record, oldest first: the run's name, and the record in base64.
# $1: the state directory. Only a damaged record can reach the size limit.
for record in "$1/runs"/*.json; do
    [ -f "$record" ] || continue
    name=${record##*/}
    printf '%s %s\n' "${name%.json}" "$(head -c 4194304 <"$record" | base64 -w0)"
done
