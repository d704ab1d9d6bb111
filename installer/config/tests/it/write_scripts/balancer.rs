//! The addresses at which marathon-lb finds Marathon.

use super::harness::{Host, INVENTORY};

#[test]
#[ignore = "needs root"]
fn the_running_container_gets_the_addresses_of_marathon() {
    let host = Host::new("m1", &INVENTORY.replacen(r#""master""#, r#""master", "marathon-lb""#, 1));
    host.file("/run/marathon-lb/hosts", "10.9.9.9 any-marathon\n");
    // Like the container's mount, the link would keep the old content of a replaced file.
    host.sh("ln /run/marathon-lb/hosts /run/marathon-lb/mounted");
    host.check("marathon-lb/marathons.write", &[]);
    let mounted = host.sh("cat /run/marathon-lb/mounted");
    assert!(mounted.contains(" any-marathon-5") && !mounted.contains("10.9.9.9"), "{mounted}");
}
