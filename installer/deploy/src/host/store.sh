# shellcheck shell=sh
# Stores the receipt and the records of runs. Only root can write in the state folder. Requires prune.sh.

# store PATH SIZE: replaces a file by the next bytes of standard input. Later runs rely on it, so it is whole even after a power cut.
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

# remember STATE RUN KEPT SIZE UPLOADS: stores the record of a run. Then deletes the oldest records beyond the number to be kept, with
# the uploads that only they need.
remember() {
    store "$1/runs/$2.json" "$4" || return
    kept=0
    # By age, not by name: after a clock was set back, the newest record is not the last by name. The new one stays in any case.
    # shellcheck disable=SC2012 # run names have no blanks
    for record in $(cd "$1/runs" && exec ls -t -- *.json); do
        kept=$((kept + 1))
        [ "$kept" -le "$3" ] || [ "$record" = "$2.json" ] || rm -f -- "$1/runs/$record" || return
    done
    prune "$1" "$5" ''
}
