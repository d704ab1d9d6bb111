# shellcheck shell=bash disable=SC2154 # `once` sets $shared
# was_listening ADDRESS PORT PATH: like `listens`, with one socket list per batch. That is too stale for sending a password.
was_listening() {
    local shared
    once listening_sockets && listens "$1" "$2" "$3" "$shared"
}

listening_sockets() { exec ss -ltne; }
