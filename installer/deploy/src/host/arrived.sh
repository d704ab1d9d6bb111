# shellcheck shell=sh
# arrived DIGEST FILE TARGET: renames a received file to TARGET if its SHA-256 digest matches. Otherwise deletes it and returns 65
# (EX_DATAERR). Requires has_digest.sh.
arrived() {
    if has_digest "$1" "$2"; then
        # World-readable, because a mirror serves it to other hosts.
        chmod 0644 -- "$2" && mv -f -- "$2" "$3"
        return
    fi
    rm -f -- "$2"
    return 65
}
