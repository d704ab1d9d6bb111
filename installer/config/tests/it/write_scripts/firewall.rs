//! The cluster's nftables table.

use super::harness::{Host, INVENTORY};

#[test]
#[ignore = "needs root and nft"]
fn the_table_is_replaced_whole_or_not_at_all_and_other_tables_stay() {
    let host = Host::new("m1", &format!("{INVENTORY}[access]\nfirewall = 'nftables'\n"));
    host.program(
        "systemctl",
        r#"[ "$1" = reload-or-restart ] && $(sed -n 's/^ExecReload=//p' "/etc/systemd/system/$2") 2>/run/journal"#,
    );
    host.program("journalctl", "cat /run/journal");
    let of_site = host.sh("nft 'add table inet site; add chain inet site input' && nft list table inet site");
    host.check("cluster-firewall/table.write", &[]);
    assert_eq!(host.sh("nft list table inet site"), of_site);

    let loaded = host.sh("nft list ruleset");
    host.sh("nft flush table inet calico-mesos-install");
    host.check("cluster-firewall/table.write", &[]);
    assert_eq!(host.sh("nft list ruleset"), loaded);

    host.sh("truncate -s -20 /etc/nftables/calico-mesos-install.nft");
    let error = host.write("cluster-firewall/table.write").expect_err("the rules are truncated");
    assert!(error.contains("Error: syntax error"), "{error}");
    assert_eq!(host.sh("nft list ruleset"), loaded);
}
