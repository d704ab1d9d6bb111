# shellcheck shell=sh disable=SC2086,SC2154 # lists are split at line breaks; records.sh sets $tab and $newline
# Reports the mounts that data directories depend on, as records (records.sh). Expects and preserves `set -f` and a newline as
# IFS.

# declared_mounts: sets $declared to the mount points in /etc/fstab and in the operator's mount units, except for `/`.
declared_mounts() {
    declared=''
    while IFS=" $tab" read -r device target _ || [ -n "$target" ]; do
        case $device in '#'*) continue ;; esac
        case $target in /?*) declared=$declared$target$newline ;; esac
    done 2>/dev/null </etc/fstab
    set +f
    for unit in /etc/systemd/system/*.mount; do
        [ -f "$unit" ] || continue
        while IFS='= ' read -r key target; do
            case $key:$target in Where:/?*) declared=$declared$target$newline ;; esac
        done <"$unit"
    done
    set -f
    case $declared in *\\040*) declared=$(printf %s "$declared" | sed 's/\\040/ /g') ;; esac
    [ -z "$declared" ] || declared=$(exec realpath -m -- $declared)
}

# mounts DIRECTORY…: adds `mount DIRECTORY MOUNT-POINT STATE` for each mount at or above a directory, and for each declared one below it.
mounts() {
    # Each line has the mount's root within its file system, and its mount point.
    table=$(exec cut -d ' ' -f 4,5 --output-delimiter="$tab" /proc/self/mountinfo) || survived cut || return 0
    case $table in *\\040*) table=$(printf %s "$table" | sed 's/\\040/ /g') ;; esac
    table=$newline$table$newline
    declared_mounts
    reals=$(exec realpath -m -- "$@") || survived realpath
    for real in $reals; do
        point=$real
        while [ -n "$point" ]; do
            case $table in
            *"$newline/$tab$point$newline"*) record mount "$1" "$point" disk ;;
            *"$tab$point$newline"*) record mount "$1" "$point" bind ;;
            esac
            point=${point%/*}
        done
        for point in $declared; do
            case $real/ in
            "$point"/*) kind=disk ;;
            *) case $point in "$real"/*) kind=below ;; *) continue ;; esac ;;
            esac
            case $table in *"$tab$point$newline"*) ;; *) kind=missing ;; esac
            record mount "$1" "$point" $kind
        done
        shift
    done
}
