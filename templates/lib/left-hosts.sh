# shellcheck shell=bash disable=SC2154 # the library and the scripts' inputs set these variables
# Hosts that have left Calico, as an etcd member sees them. $RETIRED_HOSTS are in the inventory, and are neither agents nor nodes.

# is_retiring ENDPOINT USER ROLES: whether an etcd user that is no longer wanted must stay until its host has stopped its node.
# The setting `former-agents` deletes it then.
is_retiring() {
    local record
    [[ " $RETIRED_HOSTS " == *" $2 "* && " $wanted " != *" $2 "* && $3 != *'"role":"root"'* ]] &&
        record=$(ask_etcd "$1/v2/keys/calico/bgp/v1/host/$2") && printf %s "$record" | json_field /node/key >/dev/null
}
