# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# Calico's BGP configuration in etcd, and BIRD's sessions. Calico ignores unknown fields, so the entries that come from the inventory
# carry two more: `inventory`, which is `declared` until the host has a session and then `established`; and `before`, the value that
# was set by hand, which returns when the inventory drops the entry.

# host_bgp_peers: prints `ADDRESS AS INVENTORY BEFORE` for each of this host's own peers.
host_bgp_peers() {
    read_node_settings || return
    calico_objects "bgp/v1/host/$node_name/peer_v4" '/node/nodes/*' '- . /ip /as_num /inventory /before'
}

# store_bgp_peer ADDRESS AS INVENTORY BEFORE: `-` omits a field. The AS is a string, since confd prints large numbers with an exponent.
store_bgp_peer() {
    local value="\"ip\": \"$1\", \"as_num\": \"$2\""
    [ "$3" = - ] || value+=", \"inventory\": \"$3\""
    [ "$4" = - ] || value+=", \"before\": \"$4\""
    put_calico "bgp/v1/host/$node_name/peer_v4/$1" "{$value}"
}

# read_declared_peers: sets $declared_peers to the words `ADDRESS=AS` of the peers from the inventory, and $unconfirmed_peers to `yes`
# if no run has seen them established.
# shellcheck disable=SC2034
read_declared_peers() {
    local line
    declared_peers='' unconfirmed_peers=''
    once host_bgp_peers || return
    split_lines "$shared"
    for line in "${lines[@]}"; do
        split_fields "$line"
        [ "${fields[2]}" = - ] || declared_peers+="${declared_peers:+ }${fields[0]}=${fields[1]}"
        [ "${fields[2]}" != declared ] || unconfirmed_peers=yes
    done
}

# bgp_entries DIRECTORY: prints `KEY VALUE` for the keys below a directory of /calico/bgp/v1.
bgp_entries() {
    calico_tree "bgp/v1/$1" | json_rows '- /node/nodes/* /key /value' '- /node/nodes/*/nodes/* /key /value' \
        '- /node/nodes/*/nodes/*/nodes/* /key /value'
}

# stored_mesh: prints `on` or `off`.
stored_mesh() {
    local row
    row=$(calico_objects bgp/v1/global/node_mesh /node '- . /enabled') || return
    if [ "$row" = false ]; then echo off; else echo on; fi
}

# configured_sessions: prints `ADDRESS KIND AS` for each session that confd derives from etcd (bird.cfg.mesh.template of 0.20.0).
# The kind is `mesh` or `peer`.
configured_sessions() {
    local global hosts mesh_is_off='"enabled": *false'
    read_node_settings && global=$(bgp_entries global) || return
    if [[ $global =~ $mesh_is_off ]]; then hosts=$(bgp_entries "host/$node_name"); else hosts=$(bgp_entries host); fi || return
    printf '%s\n' "$global" "$hosts" | awk -F '\t' -v own="$node_name" '
        { depth = split($1, key, "/") }
        key[depth] == "as_num" { number[depth == 6 ? "" : key[6]] = $2 }
        key[depth] == "ip_addr_v4" && key[6] != own && $2 != "-" { address[++count] = $2; host[count] = key[6] }
        key[depth - 1] == "peer_v4" && (key[5] == "global" || key[6] == own) {
            sub(/.*"as_num": *"?/, "", $2)
            sub(/[^0-9].*/, "", $2)
            print key[depth], "peer", $2
        }
        END { for (i = 1; i <= count; i++) print address[i], "mesh", number[host[i] in number ? host[i] : ""] }'
}

# bgp_sessions: prints `ADDRESS (KIND, AS NUMBER): STATE` for each configured session. The state is `Established`, or BIRD's state
# and last error. If a neighbour is configured twice, BIRD starts only one of the two.
bgp_sessions() {
    local configured shown
    configured=$(configured_sessions) || return
    shown=$(/usr/local/libexec/calico-mesos-install/in-node birdcl -s /var/run/calico/bird.ctl show protocols all 2>&1)
    printf '%s\n' "$shown" "$configured" | awk '
        NR == 1 { missing = /^BIRD / ? "BIRD has not loaded this session" : "BIRD does not respond: " $0 }
        $2 == "BGP" { state = $4; for (i = 6; i <= NF; i++) state = state " " $i }
        $1 $2 == "Neighboraddress:" { address = $3 }
        $1 $2 == "NeighborAS:" && states[address, $3] != "Established" { states[address, $3] = state ~ /^up .*Established/ ? "Established" : state }
        $2 == "mesh" || $2 == "peer" { print $1 " (" $2 ", AS " $3 "): " (states[$1, $3] == "" ? missing : states[$1, $3]) }'
}

# count_sessions [ONLY [EXCEPT]]: sets $sessions_up to the number of established sessions, and $sessions_down to a description of
# the others. Both arguments are words `ADDRESS=AS` that select peers.
count_sessions() {
    local sessions line
    sessions_up=0 sessions_down=''
    sessions=$(bgp_sessions) || return
    split_lines "$sessions"
    for line in "${lines[@]}"; do
        [[ (-z ${1-} || " $1" == *" ${line%% *}="*) && " ${2-}" != *" ${line%% *}="* ]] || continue
        if [[ $line == *': Established' ]]; then
            sessions_up=$((sessions_up + 1))
        elif [ ${#sessions_down} -lt 300 ]; then
            sessions_down+=${sessions_down:+; }$line
        fi
    done
}
