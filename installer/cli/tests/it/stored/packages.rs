//! The repositories, locks and copied releases of 0.6.0 work without the packages that were added since, if the
//! inventory keeps those off.

use data::Data;
use repository::PackageSet;

use super::{Directory, path, text};

const BALANCER: &str = "\n[[hosts]]\nname = 'lb'\naddress = '172.24.197.110'\nroles = ['marathon-lb']\n";
const ADDED: [&str; 2] = ["marathon-lb115-image", "task-address-hook"];

fn earlier_inventory() -> String {
    let kept = "[vars]\nmarathon_lb_version = '1.3'\ntask_address_hook = false";
    text("0.6.0", "inventories/init.toml").replace("[vars]", kept) + BALANCER
}

#[test]
fn a_repository_has_all_that_its_inventory_installs() {
    let repository = PackageSet::open(&path("0.6.0", "")).unwrap();
    let hosts = testkit::fixtures::rendered(&earlier_inventory(), &Data::built_in()).unwrap();
    for package in hosts.iter().flat_map(|host| &host.packages).filter(|package| !package.provided) {
        assert!(repository.find(&package.name).is_some(), "{}", package.name);
    }
}

#[test]
fn only_a_new_inventory_with_a_new_release_needs_the_new_sources() {
    let directory = Directory::new();
    let needed = |inventory: &str, data: &[&str]| {
        directory.write("inventory.toml", inventory);
        let command = ["sources", "list", "--inventory", "inventory.toml", "--distro", "debian12"];
        let listed = directory.run(0, &[&command[..], data].concat());
        let names = ["marathon-lb-image"].into_iter().chain(ADDED);
        names.filter(|name| listed.contains(name)).collect::<Vec<_>>()
    };
    let new = directory.run(0, &["init"]) + BALANCER;
    assert_eq!(needed(&earlier_inventory(), &[]), ["marathon-lb-image"]);
    assert_eq!(needed(&new, &[]), ADDED);

    let mut copy: toml::Table =
        Data::built_in().text("specs/releases/0.28.toml").unwrap().text().parse().unwrap();
    copy["packages"].as_table_mut().unwrap().retain(|name, _| !ADDED.contains(&name));
    directory.write("site/specs/releases/0.28.toml", &copy.to_string());
    assert_eq!(needed(&earlier_inventory(), &["--data", "site"]), ["marathon-lb-image"]);
    assert_eq!(needed(&new, &["--data", "site"]), [""; 0]);
}

/// The cache is empty, so the command fails for the sources that an earlier one has.
#[test]
fn an_offline_cache_is_not_missing_the_new_sources() {
    let directory = Directory::new();
    directory.write("sources.lock", &text("0.6.0", "sources.lock"));
    let printed = directory.run(1, &["sources", "verify", "--release", "0.28", "--distro", "debian12"]);
    for expected in ["skipped marathon-lb115-image", "task-address-hook: verified"] {
        assert!(printed.contains(expected), "{printed}");
    }
}
