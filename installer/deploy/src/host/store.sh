# shellcheck shell=sh
# Stores the receipt and run records. Only root can write to the state directory. Requires prune.sh.

# store PATH SIZE: atomically replaces a file with the next SIZE bytes of standard input, and syncs it to survive a power loss.
store() {
    new=${1%/*}/.new mask=$(umask)
    umask 077
    [ -d "${1%/*}" ] || mkdir -p -- "${1%/*}" || return
    said=$(LC_ALL=C exec dd of="$new" bs="$2" count=1 iflag=fullblock conv=fsync 2>&1) || said="failed: $said"
    umask "$mask"
    case $said in
    '1+0 records in'*) mv -fT -- "$new" "$1" && dd if=/dev/null conv=fsync status=none 1<"${1%/*}" && return ;;
    failed*) printf '%s: cannot write the file: %s\n' "$1" "${said#failed: }" | head -n 1 >&2 ;;
    *) printf '%s: the upload is incomplete\n' "$1" >&2 ;;
    esac
    rm -f -- "$new"
    return 1
}

# remember STATE RUN KEPT SIZE UPLOADS: stores a run record. Then deletes all but the newest KEPT records, and the uploads that no
# remaining record needs.
remember() {
    store "$1/runs/$2.json" "$4" || return
    kept=0
    # Sort by age: after a clock is set back, the names are out of order. The new record is always kept.
    # shellcheck disable=SC2012 # run names have no spaces
    for record in $(cd "$1/runs" && exec ls -t -- *.json); do
        kept=$((kept + 1))
        [ "$kept" -le "$3" ] || [ "$record" = "$2.json" ] || rm -f -- "$1/runs/$record" || return
    done
    prune "$1" "$5" ''
}
