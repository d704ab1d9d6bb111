# shellcheck shell=sh
# remove_chains CHAINS [RULES [RUNNER]]: removes the iptables chains whose names match CHAINS, the rules that jump to them, and
# the rules that match RULES. Both are extended regular expressions. RUNNER is a command that runs an iptables other than the
# host's, since the legacy and nftables backends cannot see each other's rules.
remove_chains() (
    for family in ip ip6; do
        changes=$(${3:+"$3"} "${family}tables-save" 2>/dev/null | awk -v chains="^:?($1)$" -v rules=" -[jg] ($1)$|${2:-^$}" '
            /^\*/ { table = $0; deleted = flushed = removed = "" }
            /^:/ && $1 ~ chains { chain = substr($1, 2); flushed = flushed "-F " chain "\n"; removed = removed "-X " chain "\n" }
            $1 == "-A" && $2 !~ chains && $0 ~ rules { deleted = deleted "-D" substr($0, 3) "\n" }
            $1 == "COMMIT" && deleted flushed != "" { print table "\n" deleted flushed removed "COMMIT" }')
        [ -n "$changes" ] || continue
        printf '%s\n' "$changes" | ${3:+"$3"} "${family}tables-restore" --noflush || exit
        # The nftables backend creates a table with the first rule. Delete it if only empty built-in chains remain.
        frame='^[[:space:]]*(table .*|chain [A-Z]+ [{]|type .* policy accept;|[}])?$'
        for table in $(printf '%s\n' "$changes" | sed -n 's/^\*//p'); do
            content=$(nft list table "$family" "$table" 2>/dev/null) || continue
            printf '%s\n' "$content" | grep -qvE "$frame" || nft delete table "$family" "$table" || exit
        done
    done
)
