# shellcheck shell=sh
# enter FOLDER [make]: changes to a folder, so that root can then use names without a path (`./name`). These stay in
# the folder, even if a folder above is renamed or replaced by a link. A link on the way is followed only if no user
# but root could have created it. `make` creates missing folders.
# Sets `ours` and `above` to `yes` if only root can change the contents of the folder and of its parent, and `is_open` if
# every user can enter it. If the folder
# cannot be entered, `refused` contains the reason; it is empty if the folder does not exist.
# shellcheck disable=SC2034 # the scripts that this one is put before read them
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
            # The folder may be replaced by a link between the check and `cd`; then its parent is another one.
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
