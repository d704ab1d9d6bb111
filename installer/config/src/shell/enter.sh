# shellcheck shell=sh
# enter DIR [make]: changes to a directory, so that root can safely use relative names (`./name`), even if a parent is later
# renamed or replaced by a symlink. It follows only symlinks that only root could have created. `make` creates missing
# directories. It sets:
#   ours     `yes` if only root can change the directory's contents
#   above    the same for its parent
#   is_open  `yes` if every user can enter it
#   refused  on failure, the reason; empty if the directory does not exist
# shellcheck disable=SC2034 # the calling scripts read them
enter() {
    refused='cannot enter the directory' ours=yes above=yes is_open=yes links=0 rest=$1
    cd / || return
    while rest=${rest#"${rest%%[!/]*}"} && [ -n "$rest" ]; do
        part=${rest%%/*}
        rest=${rest#"$part"}
        case $part in
        .) continue ;;
        ..) cd .. || return; continue ;;
        esac
        if [ -L "$part" ]; then
            links=$((links + 1))
            refused="$(pwd -P)/$part in the path is a symbolic link in a directory that non-root users can write to"
            if [ "$ours" = no ] || [ "$links" -gt 40 ]; then return 1; fi
            rest=$(readlink -- "$part")$rest || return
            case $rest in /*) cd / || return ;; esac
            continue
        fi
        if [ ! -e "$part" ]; then
            if [ "${2-}" != make ]; then refused=''; return 1; fi
            mkdir -- "$part" || return
        fi
        if [ "$ours" = yes ]; then
            cd -P "./$part" || return
        else
            # If the directory is replaced by a symlink between the check and `cd`, its parent will differ.
            before=$(stat -c %d:%i .)
            cd -P "./$part" || return
            refused="$part in the path was replaced during the operation, in a directory that non-root users can write to"
            [ "$(stat -c %d:%i ..)" = "$before" ] || return 1
        fi
        above=$ours refused='cannot enter the directory'
        access=$(stat -c '%u %A' .)
        case $access in *x) ;; *) is_open=no ;; esac
        case $access in
        '0 '?????-??-?) ;;
        *) ours=no ;;
        esac
    done
}
