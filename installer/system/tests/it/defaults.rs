//! Every inventory that users start from has the settings of `init`, except for the differences listed here. The tests of
//! Vagrant and of the quick start list their own.

use std::path::Path;
use std::process::Command;

use system::TOOL;
use system::defaults::differences_from_init;
use system::subnet::Subnet;
use testkit::page::{self, Page, root};

/// `init` writes these with the values that they have by default, so the examples leave them out.
const UNCHANGED_DEFAULTS: [&str; 5] = ["agents_at_once", "confirm_within", "drain", "forks", "max_failures"];

/// The examples have no load balancer.
const BALANCER_VARS: &str = "vars.marathon_lb_";

fn differences_of_example(inventory: &toml::Table) -> Vec<String> {
    let omitted = UNCHANGED_DEFAULTS.map(|key| format!("rollout.{key} is not set"));
    let matters = |line: &String| !omitted.contains(line) && !line.starts_with(BALANCER_VARS);
    differences_from_init(inventory).into_iter().filter(matters).collect()
}

#[test]
fn the_lab_only_adds_this_machine() {
    let (directory, subnet) = (tempfile::tempdir().unwrap(), Subnet::claim());
    let mut up = Command::new(TOOL);
    up.args(["lab", "up", "--like-init", "--dry-run", "--subnet", &subnet.cidr()]).current_dir(&directory);
    let inventory = toml::from_slice(&up.output().unwrap().stdout).unwrap();
    assert_eq!(differences_from_init(&inventory), [format!("access.from = [{:?}]", subnet.address(1))]);
}

#[test]
fn the_tutorial_only_adds_the_laptop() {
    let page = Page::read(Path::new("docs/tutorial.md")).section("3-describe-the-cluster");
    let directory = tempfile::tempdir().unwrap();
    let mut keygen = Command::new("ssh-keygen");
    keygen.args(["-q", "-t", "ed25519", "-N", "", "-f", "id_ed25519"]).current_dir(&directory);
    assert!(keygen.status().unwrap().success());
    for block in &page.blocks {
        for shown in block.shown() {
            page::run(&page, block, &shown, directory.path(), Path::new(TOOL).parent().unwrap());
        }
    }
    let inventory = fs_err::read_to_string(directory.path().join("inventory.toml")).unwrap();
    assert_eq!(differences_from_init(&inventory.parse().unwrap()), [r#"access.from = ["172.24.197.1"]"#]);
}

#[test]
fn the_team_example_only_leaves_docker_out() {
    let read = |file: &str| fs_err::read_to_string(root().join("docs/examples/team").join(file)).unwrap();
    for cluster in ["staging", "production"] {
        let mut inventory: toml::Table =
            serde_json::from_str(&read(&format!("{cluster}/hosts.json"))).unwrap();
        for file in ["common.toml", &format!("{cluster}/inventory.toml")] {
            for (name, value) in read(file).parse::<toml::Table>().unwrap() {
                let toml::Value::Table(table) = value else { continue };
                let merged = inventory.entry(name).or_insert_with(|| toml::Table::new().into());
                merged.as_table_mut().unwrap().extend(table);
            }
        }
        assert_eq!(
            differences_of_example(&inventory),
            [
                r#"cluster.containerizers = ["mesos"]"#,
                r#"tls.dir = "tls""#,
                "vars.docker_log_max_size is not set",
                "vars.docker_only_mesos_dns is not set",
                "vars.mesos_agent_docker_stop_delay is not set"
            ]
        );
    }
}
