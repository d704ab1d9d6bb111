# shellcheck shell=bash
# Calico's data in etcd.

# read_node_settings: sets $node_name, $node_address, $node_as and $node_etcd from the environment file of the host's node.
# shellcheck disable=SC2034
read_node_settings() {
    local name value scheme=http authority=''
    node_as=''
    while IFS='=' read -r name value; do
        case $name in
        ETCD_SCHEME) scheme=$value ;;
        ETCD_AUTHORITY) authority=$value ;;
        HOSTNAME) node_name=$value ;;
        IP) node_address=$value ;;
        AS) node_as=$value ;;
        esac
    done 2>/dev/null </etc/sysconfig/calico
    node_etcd=$scheme://$authority
    [ -n "$authority" ] || no_answer 'Calico is not installed'
}

# ask_calico KEY [CURL ARGUMENT…]: `ask_etcd` for a key below /calico, at the address that the host's node uses.
ask_calico() {
    read_node_settings && ETCD_TLS=/etc/calico/tls ask_etcd "$node_etcd/v2/keys/calico/$1" "${@:2}"
}

# put_calico KEY VALUE
put_calico() {
    ask_calico "$1" -X PUT --data-urlencode "value=$2" >/dev/null
}

# delete_calico KEY: succeeds if the key is missing.
delete_calico() {
    ask_calico "$1" -X DELETE >/dev/null || [ $? = 4 ]
}

# calico_tree DIRECTORY: prints etcd's response for everything below a directory, or `{}` if it is missing.
calico_tree() {
    ask_calico "$1?recursive=true&sorted=true" || { [ $? = 4 ] && echo '{}'; }
}

# calico_objects KEY PATH ROW: `json_rows ROW` for the JSON in the values of the etcd nodes at PATH; nothing if the key is missing.
calico_objects() {
    local values
    values=$(ask_calico "$1?sorted=true") || { [ $? = 4 ]; return; }
    values=$(printf %s "$values" | json_field "$2/value") || return
    [ -z "$values" ] || printf %s "$values" | json_rows "$3"
}

# calico_keys DIRECTORY: prints the keys in a directory below /calico, or nothing if it is missing.
calico_keys() {
    local answer
    answer=$(ask_calico "$1") || { [ $? = 4 ]; return; }
    printf %s "$answer" | json_field '/node/nodes/*/key'
}

# endpoint_keys: prints the keys of this host's endpoints, one per line: …/workload/ORCHESTRATOR/WORKLOAD/endpoint/ID. Call it
# with `once`.
endpoint_keys() {
    local host
    read -r host </proc/sys/kernel/hostname
    { ask_calico "v1/host/$host/workload?recursive=true" || { [ $? = 4 ] && echo '{}'; }; } |
        json_field '/node/nodes/*/nodes/*/nodes/*/nodes/*/key'
}

# left_records COMMAND…: prints Calico's hosts that are not among the lines `NAME ADDRESS` of standard input, each with its address
# and the host that has it now. The command gets the path of a request as a further argument. Each record makes its host a BGP
# peer of all others (`create_host` in pycalico/datastore.py).
left_records() {
    local records
    records=$("$@" '/v2/keys/calico/bgp/v1/host?recursive=true&sorted=true' </dev/null) || { [ $? = 4 ]; return; }
    records=$(printf %s "$records" | json_rows '- /node/nodes/*/nodes/* /key /value') || return
    awk '!/\t/ { known[$1]; at[$2] = $1; next }
        split($1, key, "/") == 7 && key[7] == "ip_addr_v4" && !(key[6] in known) && key[6] $2 ~ /^[A-Za-z0-9._-]*$/ {
            print key[6], ($2 ~ /^[0-9.]*$/ ? $2 : ""), ($2 == "-" ? "" : at[$2])
        }' - <(printf '%s\n' "$records")
}

# hosts_left_in URL: `left_records` of the etcd at this URL, for the words `NAME ADDRESS…` in $CALICO_HOSTS.
hosts_left_in() {
    local url=$1
    # shellcheck disable=SC2317 # it is passed on
    ask_there() { HTTP_TIMEOUT=4 ask_etcd "$url$1"; }
    # shellcheck disable=SC2086 # names and addresses
    left_records ask_there < <(printf '%s %s\n' $CALICO_HOSTS)
}

# hosts_left_in_member ADDRESS:PORT DATA_DIR: the same for this host's etcd member. Returns 3 if it is not running.
hosts_left_in_member() {
    local authority=$1 scheme=http
    was_listening "${authority%:*}" "${authority##*:}" "$2" || return 3
    # In a run that enables or disables TLS, the member still has the old setting.
    [ ! -s /etc/etcd/tls/ca.pem ] || scheme=https
    hosts_left_in "$scheme://$authority"
}

# name_left_hosts LINES: formats the output of `left_records` for a message.
# shellcheck disable=SC2154 # set by `split_lines` and `split_fields`
name_left_hosts() {
    local line names=''
    split_lines "$1"
    for line in "${lines[@]}"; do
        split_fields "$line" ' '
        names+="${names:+, }${fields[0]}${fields[1]:+ (${fields[1]})}"
    done
    echo "${names:-none}"
}
