# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# Calico's address pools. A pool is divided into blocks of 64 addresses. Each block records its owner as `affinity`, and the owner
# has a key for it, a *claim*, which makes it allocate from the block and announce it (pycalico/ipam.py).

# awk_with_networks PROGRAM [NAME=VALUE…]: runs awk with the function `within(ADDRESS OR NETWORK, NETWORK)`.
awk_with_networks() {
    awk 'function first(net,    part) { split(net, part, "[./]"); return ((part[1] * 256 + part[2]) * 256 + part[3]) * 256 + part[4] }
        function size(net,    part) { return split(net, part, "/") == 2 ? 2 ^ (32 - part[2]) : 1 }
        function within(inner, outer) { return first(inner) >= first(outer) && first(inner) + size(inner) <= first(outer) + size(outer) }
        '"$1" "${@:2}"
}

# stored_pools: prints `pool NETWORK IPIP MASQUERADE DISABLED IPAM` for each pool. An option with its default value has no key
# (`IPPool.to_json` in pycalico/datastore_datatypes.py).
stored_pools() {
    calico_objects v1/ipam/v4/pool '/node/nodes/*' 'pool . /cidr /ipip /masquerade /disabled /ipam'
}

# stored_blocks: prints `block NETWORK AFFINITY ALLOCATION…` for each block.
stored_blocks() {
    calico_objects ipam/v2/assignment/ipv4/block '/node/nodes/*' 'block . /cidr /affinity /allocations/*'
}

# stored_claims: prints `claim NETWORK HOST` for each claim.
stored_claims() {
    local keys key
    keys=$(calico_tree ipam/v2/host | json_field '/node/nodes/*/nodes/*/nodes/*/nodes/*/key') || return
    split_lines "$keys"
    for key in "${lines[@]}"; do
        [[ ! $key =~ /([^/]+)/ipv4/block/([0-9.]+)-([0-9]+)$ ]] || echo "claim ${BASH_REMATCH[2]}/${BASH_REMATCH[3]} ${BASH_REMATCH[1]}"
    done
}

# used_addresses: prints `container ADDRESS HOST` and `tunnel ADDRESS HOST` for each address in use.
used_addresses() {
    local rows
    rows=$(calico_tree v1/host | json_rows 'tunnel /node/nodes/*/nodes/*/nodes/* /key /value' \
        'container /node/nodes/*/nodes/*/nodes/*/nodes/*/nodes/*/nodes/* /key /value') || return
    printf '%s\n' "$rows" | awk -F '\t' '
        { split($2, key, "/") }
        $1 == "tunnel" && key[7] == "IpInIpTunnelAddr" { print $1, $3, key[5] }
        $1 == "container" && match($3, /"ipv4_nets": *\[[^]]*/) {
            count = split(substr($3, RSTART, RLENGTH), word, "\"")
            for (i = 4; i < count; i += 2) print $1, word[i], key[5]
        }'
}

# pool_users OLD NEW: prints the containers and Docker networks that would stop working if the new pool replaced the old one.
# shellcheck disable=SC2016 # a program of awk
pool_users() {
    local addresses networks=''
    addresses=$(used_addresses) || return
    # The driver finds the pool of such a network by its exact CIDR (`request_address` in driver_plugin.py).
    if unit_runs docker.service; then
        networks=$(ask_docker /networks | json_rows 'network /* /Name /IPAM/Driver /IPAM/Config/*/Subnet') || return
    fi
    printf '%s\n' "$addresses" "$networks" | sort -k 1,1 -k 3 | awk_with_networks '
        function add(user) { if (++count <= 5) users = users (count > 1 ? ", " : "") user }
        $1 == "container" && within($2, old) && !within($2, new) { sub("/32", "", $2); add($2 " on " $3) }
        $1 == "network" && $3 == "calico" && $4 == old { add("the Docker network " $2) }
        END { if (count) print "the previous pool " old " is still used by " users (count > 5 ? " and " count - 5 " more" : "") }
    ' old="$1" new="$2"
}

# overlapping_pools REPLACED NEW: describes the `stored_pools` on standard input that overlap with the new one, except for the networks
# in REPLACED. Once the new pool is stored, writing it again harms no other.
# shellcheck disable=SC2016 # a program of awk
overlapping_pools() {
    awk_with_networks '
        $2 == new { is_stored = 1 }
        NF && !index(" " replaced " ", " " $2 " ") && (within(new, $2) || within($2, new)) {
            options = ($3 == "-" ? "" : ", ipip") ($4 == "true" ? ", nat-outgoing" : "")
            found = found (found ? " and " : "") $2 (options ? " (" substr(options, 3) ")" : "")
        }
        END { if (found && !is_stored) print new " overlaps with the existing pool " found ", which no earlier run on this host declared" }
    ' replaced="$1" new="$2"
}

# pool_obstacle OLD NEW [REPLACED]: prints why the new pool cannot be stored. OLD may be empty. REPLACED lists the networks of the
# pools that will be deleted, by default OLD.
pool_obstacle() {
    local pools
    pools=$(stored_pools) || return
    printf '%s\n' "$pools" | overlapping_pools "${3-$1}" "$2"
    [[ -z $1 || $1 == "$2" ]] || pool_users "$1" "$2"
}

# block_repairs [POOL]: prints the steps that make blocks, claims and pools consistent, as lines `STEP BLOCK [HOST]`. With POOL, no
# block of another pool is deleted.
block_repairs() {
    local state addresses
    once stored_pools && state=$shared && once stored_blocks && state+=$'\n'$shared$'\n'$(stored_claims) || return
    [ -n "$(decide_block_repairs "$state" "${1-}")" ] || return 0
    addresses=$(used_addresses) || return
    decide_block_repairs "$state"$'\n'"$addresses" "${1-}"
}

# `calicoctl pool remove` and `node remove` leave blocks without an owner, which both plugins fail to parse (`from_etcd_result` in
# pycalico/block.py of 0.12.0). A host also keeps allocating from a claimed block that is in no pool.
# shellcheck disable=SC2016 # a program of awk
decide_block_repairs() {
    printf '%s\n' "$1" | awk_with_networks '
        function is_pooled(block,    pool) { for (pool in pools) if (within(block, pool)) return 1; return 0 }
        function block_of(address,    part) { split(address, part, "[./]"); return part[1] "." part[2] "." part[3] "." (part[4] - part[4] % 64) "/26" }
        $2 !~ /^[0-9.\/]+$/ || $3 !~ /^[A-Za-z0-9._:-]+$/ { next }
        $1 == "pool" { pools[$2] }
        $1 == "block" { blocks[$2]; exists[$2]; owner[$2] = substr($3, 6) }
        $1 == "claim" { blocks[$2]; claims[$2] = claims[$2] " " $3 }
        $1 == "container" || $1 == "tunnel" && is_pooled($2) { user[block_of($2)] = $3 }
        END {
            for (block in blocks) {
                count = split(claims[block], claimant, " ")
                host = owner[block] != "" ? owner[block] : count ? claimant[1] : user[block]
                if (!is_pooled(block) && user[block] == "") host = ""
                for (i = 1; i <= count; i++) if (claimant[i] != host) print "unclaim", block, claimant[i]
                if (!(block in exists)) { if (host != "") print "create", block, host }
                else if (host == "") { if (own == "" || within(block, own) || !is_pooled(block)) print "delete", block }
                else if (owner[block] == "") {
                    if (!count && is_pooled(block)) print "claim", block, host
                    print "assign", block, host
                }
            }
        }' own="${2-}"
}
