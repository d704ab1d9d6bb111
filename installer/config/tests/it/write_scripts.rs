//! The scripts that change a cluster's data, as the tool sends them, against real etcd and ZooKeeper.

mod balancer;
mod calico;
mod etcd;
mod firewall;
mod harness;
mod left_hosts;
mod mesos;
mod routing;
mod volume_gate;
mod zookeeper;

#[test]
fn every_write_script_is_checked() {
    let files = fs_err::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/write_scripts")).unwrap();
    let paths = files.map(|file| file.unwrap().path()).filter(|path| path.is_file());
    let tests: String = paths.map(|path| fs_err::read_to_string(path).unwrap()).collect();
    let code: String = tests.lines().map(str::trim).filter(|line| !line.starts_with("//")).collect();

    let roles = config::roles::Catalogue::load(&data::Data::built_in()).unwrap();
    let settings = roles.iter().flat_map(|role| &role.units).flat_map(|unit| &unit.settings);
    let (checked, unchecked): (Vec<&str>, Vec<&str>) = settings
        .map(|setting| setting.write.as_str())
        .partition(|template| code.contains(&format!(".check(\"{template}\"")));
    assert!(!checked.is_empty());
    assert!(unchecked.is_empty(), "add a test to write_scripts/ that calls `Host::check` for {unchecked:?}");
}
