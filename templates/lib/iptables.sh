# shellcheck shell=sh
# remove_chains CHAINS [RULES [RUNNER]]: removes the chains of iptables whose names match CHAINS, the rules that lead to them, and the rules
# that match RULES. Both are extended regular expressions. All other rules stay in force. The command RUNNER runs
# another iptables than the host's: rules of the legacy back end and of nftables are invisible to each other.
remove_chains() (
    for family in ip ip6; do
        changes=$(${3:+"$3"} "${family}tables-save" 2>/dev/null | awk -v chains="^:?($1)$" -v rules=" -[jg] ($1)$|${2:-^$}" '
            /^\*/ { table = $0; deleted = flushed = removed = "" }
            /^:/ && $1 ~ chains { chain = substr($1, 2); flushed = flushed "-F " chain "\n"; removed = removed "-X " chain "\n" }
            $1 == "-A" && $2 !~ chains && $0 ~ rules { deleted = deleted "-D" substr($0, 3) "\n" }
            $1 == "COMMIT" && deleted flushed != "" { print table "\n" deleted flushed removed "COMMIT" }')
        [ -n "$changes" ] || continue
        printf '%s\n' "$changes" | ${3:+"$3"} "${family}tables-restore" --noflush || exit
        # Where iptables uses nftables, its first rule has made a table. One with more than empty built-in chains stays.
        frame='^[[:space:]]*(table .*|chain [A-Z]+ [{]|type .* policy accept;|[}])?$'
        for table in $(printf '%s\n' "$changes" | sed -n 's/^\*//p'); do
            content=$(nft list table "$family" "$table" 2>/dev/null) || continue
            printf '%s\n' "$content" | grep -qvE "$frame" || nft delete table "$family" "$table" || exit
        done
    done
)
