# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# Requests to etcd.

# ask_etcd URL [CURL ARGUMENT…]: prints a v2 API response, or returns 4 for "not found". For https, it uses the certificates in
# $ETCD_TLS if set, otherwise the member's, otherwise the host's client certificates.
ask_etcd() {
    local folder=${ETCD_TLS:-/etc/etcd/tls} tls_options=()
    [ -n "${ETCD_TLS-}" ] || [ -s "$folder/ca.pem" ] || folder=/etc/calico/tls
    if [ $# = 1 ]; then
        HTTP_TIMEOUT=${HTTP_TIMEOUT:-8} http_ask "$1" "$folder"
        print_bodies etcd "$http_body" "$http_status"
    else
        [[ $1 != https:* ]] || set_tls_options "$folder"
        curl_bodies etcd "${tls_options[@]}" "$@"
    fi
}

# ask_any_member URL,… PATH: calls `http_ask` with the host's client certificates on each member until one responds, for up to ten
# seconds. Sets $answering_member to that member's URL.
ask_any_member() {
    local end=$((SECONDS + 10)) asked limit left
    # The first round skips dead members quickly, and the second waits for a busy one.
    for limit in 3 10; do
        asked=' '
        for answering_member in ${1//,/ }; do
            left=$((end - SECONDS))
            [[ $asked != *" $answering_member "* && $left -gt 0 ]] || continue
            asked+="$answering_member "
            HTTP_TIMEOUT=$((left < limit ? left : limit)) http_ask "$answering_member$2" /etc/calico/tls && return
        done
    done
    return 1
}

# etcd_ctl URL ARGUMENT…: runs etcdctl with the v3 API, on a member's host.
etcd_ctl() {
    local tls_options=()
    [[ $1 != https:* ]] || set_tls_options /etc/etcd/tls
    ETCDCTL_API=3 NO_PROXY='*' etcdctl "${tls_options[@]}" --endpoints="$1" "${@:2}"
}
