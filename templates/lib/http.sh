# shellcheck shell=bash disable=SC2034,SC2154 # functions return their results in variables
# HTTP requests. None uses a proxy.

# http_ask URL [DIR [HEADERS]]: sets $http_status and $http_body. Fails without a response in $HTTP_TIMEOUT seconds (default: 5).
# For https, DIR contains ca.pem, and optionally cert.pem and key.pem. HEADERS, each ending in CRLF, are sent only over plain
# HTTP, and never appear on a command line.
http_ask() {
    local from line response status='' tls_options place=${1#*://} timeout=${HTTP_TIMEOUT:-5}
    # In a UTF-8 locale, the `read` of bash 4.4 stops at the first character that is not ASCII.
    local authority=${place%%/*} path=/${place#*/} LC_ALL=C
    http_status='' http_body=''
    exec {from}< <(
        exec 2>/dev/null
        if [[ $1 == https:* ]]; then
            set_tls_options "$2"
            # For the curl of Enterprise Linux 7, this version is the only one. With TLS 1.3, it would send no certificate.
            exec curl -gsiN --tlsv1.2 --noproxy '*' --connect-timeout 2 -m "$timeout" "${tls_options[@]}" "$1"
        fi
        # Avoid curl, which costs as much as ten other programs. Some services read only once, and `echo` sends all lines in one
        # write only from its second call on.
        printf -v line 'GET %s HTTP/1.0\r\nHost: %s\r\n%s\r\n' "$path" "$authority" "${3-}"
        echo >/dev/null
        exec <>"/dev/tcp/${authority%:*}/${authority##*:}" && echo -n "$line" >&0 || exit
        IFS= read -r -N 1000000000 response
        printf %s "$response"
    )
    # A timeout makes `read` poll before each byte. Only the first byte needs one: curl has its own, and the other branch prints
    # a complete response.
    if read -r -u "$from" -t "$timeout" -N 1 response || { [ $? -le 128 ] || kill $!; false; }; then
        IFS=$' \r' read -r -u "$from" line status _
        [[ $response$line == HTTP/* && $status == [0-9][0-9][0-9] ]] && while IFS=$'\r' read -r -u "$from" line; do
            [ -n "$line" ] || { http_status=$status && break; }
        done
    fi
    if [ -n "$http_status" ]; then
        IFS= read -r -u "$from" -N 1000000000 http_body || :
        # Removing a pattern that does not match would take several seconds for 100 kB in bash 4.
        [[ ${http_body: -1} != $'\n' ]] || http_body=${http_body:0:-1}
    fi
    exec {from}<&-
    [ -n "$http_status" ]
}

# http_get ADDRESS:PORT PATH [DIR]: prints the body of a 200 response. Returns 22 for a 4xx, and 1 for any other failure. If DIR
# contains ca.pem, it tries TLS and then plain HTTP, since only some hosts use TLS during a rollout. It sends no passwords.
http_get() {
    { [ -s "${3-}/ca.pem" ] && http_ask "https://$1$2" "$3"; } || http_ask "http://$1$2"
    case $http_status in
    200) printf %s "$http_body" ;;
    4*) return 22 ;;
    *) return 1 ;;
    esac
}

# set_tls_options DIR: sets the array $tls_options for curl and etcdctl.
set_tls_options() {
    tls_options=(--cacert "$1/ca.pem")
    [ ! -s "$1/cert.pem" ] || tls_options+=(--cert "$1/cert.pem" --key "$1/key.pem")
}

# curl_bodies SERVICE ARGUMENT…: makes all requests with one curl, and passes the responses to `print_bodies`. curl's own timeout
# applies to each request, and $HTTP_TOTAL to all together.
curl_bodies() {
    local fields said
    said=$(exec ${HTTP_TOTAL:+timeout --foreground "$HTTP_TOTAL"} curl -gs --tlsv1.2 --noproxy '*' -m "${HTTP_TIMEOUT:-8}" \
        -w $'\036%{http_code}\036' "${@:2}") || [ $? != 124 ] || said=''
    split_fields "$said" $'\036'
    print_bodies "$1" "${fields[@]}"
}

# print_bodies SERVICE BODY STATUS…: prints the bodies of successful responses. Returns 4 if all are "not found". Any other status
# makes the query unknown. If curl included headers, $http_head starts with them.
print_bodies() {
    local service=$1 body bodies=()
    shift
    while :; do
        body=${1-}
        if [[ $body == HTTP/* ]]; then http_head=${body:0:1024} body=${body#*$'\r\n\r\n'}; fi
        [[ -n $body || ${2-} != 200 || $1 != HTTP/* ]] || no_answer "$service gives an empty answer" || return
        case ${2:-000} in
        2??) bodies+=("$body") ;;
        404) ;;
        000) no_answer "$service does not answer" || return ;;
        *) no_answer "$service answers with status $2: $body" || return ;;
        esac
        shift 2
        [ $# -gt 0 ] || break
    done
    [ ${#bodies[@]} -gt 0 ] || return 4
    printf '%s\n' "${bodies[@]}"
}
