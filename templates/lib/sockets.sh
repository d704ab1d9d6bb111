# shellcheck shell=bash disable=SC2154 # `once` sets $shared
# was_listening ADDRESS PORT PATH: `listens` at the beginning of the gathering. That is not recent enough for sending a password.
was_listening() {
    local shared
    once listening_sockets && listens "$1" "$2" "$3" "$shared"
}

listening_sockets() { exec ss -ltne; }
