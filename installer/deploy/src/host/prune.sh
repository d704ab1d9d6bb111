# shellcheck shell=sh
# prune STATE UPLOADS NEEDED: deletes the uploads that are in neither a run record nor NEEDED, a space-separated list of digests.
# A partial upload is kept only if it is in NEEDED.
prune() {
    digests='' recorded=''
    for upload in "$2"/*; do
        digest=${upload##*/}
        digests="${digests:+$digests
}${digest%%.*}"
    done
    for record in "$1"/runs/*.json; do :; done
    # If the records cannot be read, delete nothing.
    [ ! -e "$record" ] || recorded=$(LC_ALL=C exec grep -aohsF -e "$digests" -- "$1"/runs/*.json) || [ $? = 1 ] || return 0
    for upload in "$2"/*; do
        # Skip directories: they belong to roles, and are not uploads.
        [ ! -d "$upload" ] || continue
        digest=${upload##*/}
        digest=${digest%%.*}
        case " $3 " in *" $digest "*) continue ;; esac
        case $upload in *.part) ;; *) case $recorded in *"$digest"*) continue ;; esac ;; esac
        rm -f -- "$upload" || return
    done
}
