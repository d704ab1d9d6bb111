# shellcheck shell=sh
# listens ADDRESS PORT PATH [SOCKETS]: whether the port has listeners, and all belong to root or the owner of PATH. While a
# service restarts, any local user or task can bind its port. SOCKETS is saved output of `ss -ltne`.
# shellcheck disable=SC3043 # all supported shells have `local`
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
    # A listener on the exact address takes precedence over one on the wildcard address.
    [ -n "$own$all" ] || return
    for user in ${own:-$all}; do
        [ "$user" = 0 ] || [ "$user" = "$(exec stat -L -c %u -- "$3")" ] || return
    done
}
