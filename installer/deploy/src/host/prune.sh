# shellcheck shell=sh
# prune STATE UPLOADS NEEDED: deletes the uploads that neither the record of a run nor NEEDED contains. NEEDED are
# digests separated by blanks. An incomplete upload is kept only if NEEDED contains it.
prune() {
    digests='' recorded=''
    for upload in "$2"/*; do
        digest=${upload##*/}
        digests="${digests:+$digests
}${digest%%.*}"
    done
    for record in "$1"/runs/*.json; do :; done
    # Nothing is deleted because the records cannot be read.
    [ ! -e "$record" ] || recorded=$(LC_ALL=C exec grep -aohsF -e "$digests" -- "$1"/runs/*.json) || [ $? = 1 ] || return 0
    for upload in "$2"/*; do
        # Roles keep folders there.
        [ ! -d "$upload" ] || continue
        digest=${upload##*/}
        digest=${digest%%.*}
        case " $3 " in *" $digest "*) continue ;; esac
        case $upload in *.part) ;; *) case $recorded in *"$digest"*) continue ;; esac ;; esac
        rm -f -- "$upload" || return
    done
}
