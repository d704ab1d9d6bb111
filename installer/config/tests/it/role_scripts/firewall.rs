//! The scripts that load and watch the nftables table.

use std::process::Command;

use config::desired::firewall::{ADDRESSES_FILE, RULES_FILE};
use config::desired::{DesiredHost, Probe};
use data::Data;
use model::HostPath;

use crate::role_scripts::{Place, fact};

const CONTROL: &str = "/usr/local/libexec/calico-mesos-install/firewall";

fn master_of(agents: usize) -> DesiredHost {
    let inventory = format!(
        "cluster = {{ name = 'demo', release = 'lab', containerizers = ['mesos', 'docker'] }}
        access.firewall = 'nftables'
        hosts = [
            {{ name = 'm', address = '10.0.0.1', roles = ['master'] }},
            {{ name = 'a{{1..{agents}}}', address = '10.1.0.{{1..{agents}}}', roles = ['agent'] }},
        ]"
    );
    testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap().remove(0)
}

fn relocated(place: &Place, script: &str) -> String {
    let moves = [(RULES_FILE, "rules"), (ADDRESSES_FILE, "addresses"), ("/run/cluster-firewall", "state")];
    moves
        .iter()
        .fold(script.to_owned(), |text, (from, to)| text.replace(from, place.path(to).to_str().unwrap()))
}

/// A directory with the firewall's files, in which `firewall` is a program.
fn installed(host: &DesiredHost) -> Place {
    let place = Place::new();
    for (path, name) in [(RULES_FILE, "rules"), (ADDRESSES_FILE, "addresses"), (CONTROL, "control")] {
        let content = &host.files[&path.parse::<HostPath>().unwrap()].content;
        fs_err::write(place.path(name), relocated(&place, content)).unwrap();
    }
    place.program("firewall", &format!("exec bash {} \"$@\"", place.path("control").display()));
    place
}

#[track_caller]
fn assert_fits_old_versions(transaction: &str) {
    let commands = transaction.lines().filter(|line| line.starts_with("add ") || line.starts_with("delete "));
    let commands: Vec<_> = commands.map(|line| line.split(" inet ").next().unwrap()).collect();
    assert_eq!(commands, ["add table", "delete table"], "nft before 0.9.7 cannot add elements afterwards");
    assert!(transaction.contains("elements = {"), "{transaction}");
    let names = transaction.lines().filter_map(|line| line.trim().strip_prefix("set ")?.split(' ').next());
    assert_eq!(names.map(str::len).max(), Some(15), "the limit of Linux 3.10");
}

#[test]
fn the_transaction_fits_old_versions_of_nft_and_linux() {
    for agents in [3, 250] {
        let place = installed(&master_of(agents));
        // nft 0.8 needs a regular file.
        place.program("nft", r#"[ "$1" != -f ] || { [ -f "$2" ] && cat "$2"; }"#);
        let transaction = place.says("firewall load");
        assert_fits_old_versions(&transaction);
        let of_agents = transaction.split("set ").find(|set| set.contains("_mesos-agent {")).unwrap();
        assert_eq!(of_agents.split('}').next().unwrap().matches("\n10.").count(), agents);
    }
}

#[test]
fn nft_gets_nothing_if_a_file_is_missing() {
    for file in ["rules", "addresses"] {
        let place = installed(&master_of(3));
        place.program("nft", "echo nft was called");
        fs_err::remove_file(place.path(file)).unwrap();
        let (is_loaded, output) = place.run("firewall load");
        assert!(!is_loaded && !output.contains("nft was called"), "{file}: {output}");
    }
}

#[test]
fn the_trial_has_the_shape_of_the_transaction_and_shows_the_error() {
    let place = Place::new();
    let trial = place.path("trial");
    place.program("nft", &format!("cat >{}; echo 'x:1:1: Error: Out of range' >&2; exit 1", trial.display()));
    let script = relocated(&place, &fact(&master_of(3), "firewall_obstacle"));
    assert_eq!(place.says(&script), "nft reports: Out of range");
    assert_fits_old_versions(&fs_err::read_to_string(trial).unwrap());
}

#[test]
fn the_kernel_of_enterprise_linux_7_is_no_obstacle_while_nft_is_missing() {
    let place = Place::new();
    fs_err::write(place.path("osrelease"), "3.10.0-1160.el7.x86_64\n").unwrap();
    let script = relocated(&place, &fact(&master_of(3), "firewall_obstacle"));
    let script = script.replace("/proc/sys/kernel/osrelease", place.path("osrelease").to_str().unwrap());
    assert_eq!(place.says(&format!("PATH=/nowhere\n{script}")), "none");
}

#[test]
#[ignore = "needs root and nft"]
fn a_table_that_has_lost_rules_is_unhealthy() {
    let host = master_of(3);
    let place = installed(&host);
    let unit = host.units.iter().find(|unit| Some(&unit.name) == host.firewall_unit()).unwrap();
    let Probe::Script { script, contains } = &unit.health[0].probe else { unreachable!() };
    for (change, is_healthy) in [
        ("list tables", true),
        ("add rule inet calico-mesos-install input counter", true),
        ("flush chain inet calico-mesos-install input", false),
        ("flush table inet calico-mesos-install", false),
        ("flush ruleset", false),
    ] {
        let load = format!("{} load", place.path("bin/firewall").display());
        let all = format!("{load} && {load} && nft {change} || exit\n{}", relocated(&place, script));
        let output = Command::new("unshare").args(["--net", "bash", "-c", &all]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stdout).contains(contains), is_healthy, "{change}");
    }
}
