# shellcheck shell=sh
# listens ADDRESS PORT PATH [SOCKETS]: whether only root or the owner of the path listens there. While a service is restarting, any
# user of the host can listen on its port, a task for example. SOCKETS is an earlier output of `ss -ltne`.
# shellcheck disable=SC3043 # every shell of a host has `local`
listens() {
    local IFS own='' all='' line user options=$-
    IFS='
'
    set -f
    for line in ${4-$(ss -ltne "sport = :$2" 2>/dev/null)}; do
        # Root's sockets have no `uid:`.
        user=0
        case $line in *uid:*) user=${line#*uid:} user=${user%% *} ;; esac
        case $line in
        *" $1:$2 "* | *" [::ffff:$1]:$2 "* | *" ::ffff:$1:$2 "*) own=$own$user$IFS ;;
        *" *:$2 "* | *" 0.0.0.0:$2 "* | *" [::]:$2 "* | *" :::$2 "*) all=$all$user$IFS ;;
        esac
    done
    case $options in *f*) ;; *) set +f ;; esac
    # Connections go to the listener of their address, or else to that of all addresses.
    [ -n "$own$all" ] || return
    for user in ${own:-$all}; do
        [ "$user" = 0 ] || [ "$user" = "$(exec stat -L -c %u -- "$3")" ] || return
    done
}
