# shellcheck shell=bash disable=SC2154 # the caller sets $records
# The records of unfinished work on a host, in the directory $records.

list_records() {
    for record in "$records"/*.json; do
        [ ! -f "$record" ] || cat -- "$record" || return
    done
}

load_record() { [ ! -e "$records/$1" ] || { head -c 1000000 -- "$records/$1" && echo; }; }

sync_directory() { dd if=/dev/null conv=fsync status=none 1<"$1"; }

# store_record NAME TEXT: the record is complete, and survives a power loss, before the change is made.
store_record() (
    umask 077
    mkdir -p -- "$records" && printf '%s\n' "$2" | dd of="$records/.$1" conv=fsync status=none &&
        mv -fT -- "$records/.$1" "$records/$1" || exit
    sync_directory "$records" && sync_directory "${records%/*}"
)

remove_record() { [ ! -e "$records/$1" ] || { rm -f -- "$records/$1" && sync_directory "$records"; }; }

# remove_if_started NAME UNIT: a disabled unit that the receipt does not list was stopped for good.
remove_if_started() {
    if systemctl is-active -q -- "$2" || ! { systemctl is-enabled -q -- "$2" || grep -qsF "\"$2\"" "${records%/*}/receipt.json"; }; then
        remove_record "$1"
    fi
}

# store_entry NAME TEXT KEPT: a host without a receipt is not yet, or no longer, the tool's.
store_entry() {
    [ -e "${records%/*}/receipt.json" ] || return 0
    store_record "$1" "$2" || return
    entries=("$records"/*.json)
    [ "${#entries[@]}" -le "$3" ] || rm -f -- "${entries[@]:0:${#entries[@]}-$3}"
}

# list_entries [CONDITION]...: the conditions are those of find.
list_entries() { [ ! -d "$records" ] || find "$records" -name '[!.]*.json' "$@" -exec cat -- {} +; }

# list_recent_entries LINE: adds LINE if a run holds the host's lock.
list_recent_entries() { list_entries -mmin -70 && { [ ! -d "$records" ] || flock -sn "${records%/*}/lock" true || echo "$1"; }; }
