# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# The cluster's nftables table.

# firewall_state: prints `loaded`, `modified`, `flushed` or `missing`. Call it with `once`.
firewall_state() {
    local now loaded=''
    now=$(exec nft list table inet calico-mesos-install 2>/dev/null) || { echo missing && return; }
    # The executors' ports change with the tasks.
    [[ $now != *'chain executors {'* ]] || now=$(exec sed '/chain executors {/,/}/d' <<<"$now")
    [ ! -e /run/cluster-firewall.loaded ] || loaded=$(</run/cluster-firewall.loaded)
    if [[ $now == "$loaded" ]]; then
        echo loaded
    elif [ "$(count_filters "$now")" -lt "$(count_filters "$loaded")" ]; then
        echo flushed
    else
        echo modified
    fi
}

# count_filters LISTING: counts the rules that lead to a rejection. Unlike their text, that does not depend on nft's version.
count_filters() {
    printf '%s\n' "$1" | grep -cwE 'reject|goto'
}
