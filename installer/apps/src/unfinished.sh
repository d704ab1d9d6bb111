# shellcheck shell=bash disable=SC2154 # the caller sets $unfinished
# The records of temporary changes on a host, in the directory $unfinished.

list_records() {
    for record in "$unfinished"/*.json; do
        [ ! -f "$record" ] || cat -- "$record" || return
    done
}

# store_record NAME TEXT: the record is complete, and survives a power loss, before the change is made.
store_record() (
    umask 077
    mkdir -p -- "$unfinished" && printf '%s\n' "$2" | dd of="$unfinished/.$1" conv=fsync status=none &&
        mv -fT -- "$unfinished/.$1" "$unfinished/$1" || exit
    for directory in "$unfinished" "${unfinished%/*}"; do dd if=/dev/null conv=fsync status=none 1<"$directory" || exit; done
)

remove_record() { rm -f -- "$unfinished/$1"; }

# remove_if_started NAME UNIT: a unit that is disabled was stopped for good.
remove_if_started() {
    if systemctl is-active -q -- "$2" || ! systemctl is-enabled -q -- "$2"; then remove_record "$1"; fi
}
