//! What would fail only after the services have stopped refuses a restore beforehand.

use facts::{Answer, Question};
use planner::restore::Restoration;

use super::{INVENTORY, Site};

#[test]
fn a_strict_registry_refuses_a_restore() {
    for is_strict in [true, false] {
        let inventory = format!("{INVENTORY}\nvars.mesos_master_flags.registry_strict = {is_strict}");
        let mut site = Site::of(&inventory, |_| {});
        site.bench.skip.remove("membership");
        match is_strict {
            true => assert!(site.refusal(&[]).contains("`registry_strict` would shut down all agents")),
            false => assert!(site.restore(&[]).unwrap().all_well()),
        }
    }
}

#[test]
fn the_data_of_all_roles_must_fit_before_any_service_stops() {
    let mut site = Site::new();
    site.bench.skip.remove("disk-space");
    let host = site.bench.cluster.host("m2").unwrap();
    let demand = Restoration::new(&site.bench.cluster, &site.archive, "run").demand(host).unwrap();
    let Question::Script(script) = demand.question() else { panic!("it is no script") };

    let output = std::process::Command::new("bash").args(["-c", &script]).output().unwrap().stdout;
    assert_eq!(demand.findings(&host.name, &Answer::Bytes(output)), [], "this machine has room");

    // The tool's directory is on device 1, and each of the three roles has as much data. Sizes are in MiB.
    let measure = |own_free: u64, device: u8, free: u64, used: u64| {
        let data = format!("\n{device} {} {}", free << 10, used << 10).repeat(3);
        site.bench.hosts.host("m2").lines.insert(script.clone(), format!("1 {} 0{data}", own_free << 10));
    };
    measure(500, 2, 9000, 200);
    let refusal = site.refusal(&[]);
    assert!(
        refusal.ends_with("-install has 500.0 MiB free, but the restore needs up to 728.0 MiB"),
        "{refusal}"
    );
    measure(500, 2, 1, 0);
    assert!(site.refusal(&[]).contains("has 1.0 MiB free"));
    for (own_free, device, free) in [(500, 1, 500), (800, 2, 1)] {
        measure(own_free, device, free, 200);
        assert!(site.restore(&[]).unwrap().all_well());
    }
}
