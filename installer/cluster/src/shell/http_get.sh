# shellcheck shell=sh
# http_get ADDRESS:PORT PATH [FOLDER]: prints the body of an answer with status 200. Fails with 22 if the request is refused (4xx),
# and with another status after other answers or none. If the folder has a ca.pem, TLS is tried first, with its cert.pem and
# key.pem if any: while a change is rolled out, only some hosts use it. No passwords are sent.
http_get() (
    own=
    [ ! -s "${3:-}/cert.pem" ] || own=$3
    secure() { curl -si --noproxy '*' --connect-timeout 2 -m 5 --cacert "$3/ca.pem" ${own:+--cert "$own/cert.pem" --key "$own/key.pem"} "https://$1$2"; }
    # shellcheck disable=SC2016 # the inner shell expands it
    plain() { timeout 5 bash -c 'exec 3<>"/dev/tcp/${0%:*}/${0##*:}" && printf "GET %s HTTP/1.0\r\n\r\n" "$1" >&3 && exec cat <&3' "$@"; }
    { [ -s "${3:-}/ca.pem" ] && answer=$(secure "$@"); } || answer=$(plain "$@" 2>/dev/null) || exit
    case ${answer#* } in
    200*) printf %s "$answer" | sed -n '/^\r$/,${//!p}' ;;
    4*) exit 22 ;;
    *) exit 1 ;;
    esac
)
