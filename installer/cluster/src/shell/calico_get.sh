# shellcheck shell=sh
# calico_get KEY: prints etcd's answer for a key or folder below /calico, and nothing if it does not exist. Fails after any other
# answer, or none. It asks where the host's calico-node does, and costs a tenth of a start of calicoctl.
calico_get() (
    authority='' scheme=http tls=/etc/calico/tls
    while IFS='=' read -r name value; do
        case $name in
        ETCD_AUTHORITY) authority=$value ;;
        ETCD_SCHEME) scheme=$value ;;
        esac
    done </etc/sysconfig/calico || exit
    answer=$(curl -sS --noproxy '*' -m 8 --cacert $tls/ca.pem --cert $tls/cert.pem --key $tls/key.pem \
        "$scheme://$authority/v2/keys/calico/$1") || exit
    case $answer in
    *'"action":"get"'*) printf '%s\n' "$answer" ;;
    *'"errorCode":100'[,\}]*) ;;
    *) echo "etcd answers: $answer" >&2 && exit 1 ;;
    esac
)
