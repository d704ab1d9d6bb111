//! `scripts/quickstart --release 0.28` from nothing, in a copy of the scripts, with placeholders for upstream's files.
//!
//! Placeholders cannot run, so the script gets a tool that plans in place of `apply`, and skips `verify`.
//! The test of the guides runs those two on the same inventory.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use camino::{Utf8Path, Utf8PathBuf};
use system::subnet::Subnet;
use system::upstream::Upstream;

use system::TOOL;

/// A checkout in which nothing has run yet. Its lab is deleted at the end of the test in any case.
struct Checkout {
    directory: tempfile::TempDir,
    subnet: Subnet,
    upstream: Upstream,
}

impl Checkout {
    fn new(gone: &[&str]) -> Self {
        let mut upstream = Upstream::without(gone);
        let has_cgroups_v1 = Utf8Path::new("/sys/fs/cgroup/freezer").exists();
        upstream.change_packages(|name, recipe| {
            // The test installs nothing on this machine, and must run with either version of cgroups.
            recipe.remove("build_requires");
            recipe.remove("prefers");
            for (_, source) in recipe["sources"].as_table_mut().unwrap() {
                source.as_table_mut().unwrap().remove("exclude_with");
            }
            if name == "mesos" && !has_cgroups_v1 {
                recipe.insert("supports".to_owned(), vec!["cgroup-v2"].into());
            }
        });
        let directory = tempfile::Builder::new().prefix("quickstart-").tempdir().unwrap();
        let mut copy = Command::new("cp");
        copy.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        assert!(copy.args(["-r", "scripts", "specs"]).arg(directory.path()).status().unwrap().success());
        let checkout = Self { directory, subnet: Subnet::claim(), upstream };
        checkout.program("apt-get", "");
        // It would take most of the time.
        checkout.program("rpmlint", "");
        checkout.program("cargo", "install -D bin/tool target/debug/calico-mesos-install");
        let tool =
            format!(r#"case $1 in apply) '{TOOL}' plan "$2" ;; verify) ;; *) exec '{TOOL}' "$@" ;; esac"#);
        checkout.program("tool", &tool);
        checkout
    }

    fn path(&self, name: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.directory.path()).unwrap().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs_err::read_to_string(self.path(name)).unwrap()
    }

    /// Puts a script at the front of the search path.
    fn program(&self, name: &str, script: &str) {
        fs_err::create_dir_all(self.path("bin")).unwrap();
        let file = self.path("bin").join(name);
        fs_err::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs_err::set_permissions(file, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Runs the script, and returns whether it succeeded and what it printed.
    fn quickstart(&self, more: &[&str]) -> (bool, String) {
        let output = Command::new(self.path("scripts/quickstart"))
            .args([
                "--release",
                "0.28",
                "--data",
                self.upstream.data().as_str(),
                "--subnet",
                &self.subnet.cidr(),
            ])
            .args(["--cache", "cache", "--lock", "sources.lock"])
            .args(more)
            .env("PATH", format!("{}:{}", self.path("bin"), std::env::var("PATH").unwrap()))
            .env("no_proxy", format!("127.0.0.1,{}", std::env::var("no_proxy").unwrap_or_default()))
            .current_dir(&self.directory)
            .output()
            .unwrap();
        (output.status.success(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
    }

    /// Runs the script, which must stop for this reason before it builds a package or creates a host.
    #[track_caller]
    fn stops_early(&self, more: &[&str], reason: &str) {
        let (succeeded, said) = self.quickstart(more);
        assert!(!succeeded && said.contains(reason), "no {reason:?} in\n{said}");
        let mut files = walkdir::WalkDir::new(self.path("dist")).into_iter().flatten();
        let built =
            files.find(|file| file.path().extension().is_some_and(|end| end == "log" || end == "rpm"));
        assert!(built.is_none() && !self.path(".lab").exists(), "{built:?}\n{said}");
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        let _ = Command::new(TOOL).args(["lab", "down"]).current_dir(&self.directory).output();
    }
}

#[test]
fn from_nothing_it_locks_builds_and_boots_a_cluster_with_the_defaults() {
    // The cluster has no load balancer.
    let checkout = Checkout::new(&["marathon-lb-image", "marathon-lb115-image"]);
    let (succeeded, said) = checkout.quickstart(&[]);
    assert!(succeeded && said.contains("trusted on first download") && said.contains("3 booted"), "{said}");
    assert!(said.contains("calico-mesos-install lab down"), "it does not say what to try next:\n{said}");
    let lock = checkout.read("sources.lock");
    for source in ["calico_mesos", "mesosphere/marathon:", "calico/node:", "calico/node-libnetwork:"] {
        assert!(lock.contains(source), "no {source} in\n{lock}");
    }
    let passwords = "the passwords are in";
    assert!(said.contains(&format!("{passwords} {}", checkout.path(".lab/secrets.toml"))), "{said}");
    assert!(checkout.read(".lab/secrets.toml").contains("marathon_secret"));

    let mut lab: toml::Table = checkout.read(".lab/inventory.toml").parse().unwrap();
    assert_eq!(
        Vec::from_iter(lab.keys().collect::<BTreeSet<_>>()),
        ["access", "cluster", "hosts", "packages", "ssh"]
    );
    let this_machine = checkout.subnet.address(1);
    assert_eq!(lab["access"], toml::toml! { from = [this_machine] }.into());

    // An existing lab continues with its own inventory, here one without secrets.
    lab["access"] = toml::toml! { secrets = false }.into();
    fs_err::remove_file(checkout.path(".lab/secrets.toml")).unwrap();
    lab["cluster"]["containerizers"] = vec!["mesos"].into();
    fs_err::write(checkout.path(".lab/inventory.toml"), lab.to_string()).unwrap();
    let (succeeded, said) = checkout.quickstart(&["--offline"]);
    assert!(succeeded && said.contains(": 0 built") && said.contains("3 already running"), "{said}");
    assert!(!said.contains(passwords), "{said}");
    assert_eq!(checkout.read(".lab/inventory.toml"), lab.to_string());
    assert_eq!(checkout.read("sources.lock"), lock);
}

#[test]
fn a_missing_source_stops_it_before_anything_is_compiled() {
    // `sources lock` fetches the first. The release pins the second.
    for source in ["calico-node-image", "net-modules"] {
        Checkout::new(&[source]).stops_early(&[], &format!("--source {source}="));
    }
}

#[test]
fn an_unfit_machine_is_refused_before_anything_is_downloaded() {
    let mut checkout = Checkout::new(&[]);
    checkout.stops_early(&["--subnet", "127.0.0.0/24"], "choose another subnet with --subnet");

    let profile =
        checkout.read("specs/distros/debian12.toml").replace("\"autoreconf\"", "\"absent-program\"");
    let distros = checkout.upstream.data().join("specs/distros");
    fs_err::create_dir(&distros).unwrap();
    fs_err::write(distros.join("debian12.toml"), profile).unwrap();
    checkout.upstream.change_packages(|_, recipe| {
        recipe.insert("build_requires".to_owned(), vec!["autoconf"].into());
    });
    checkout.stops_early(&[], "absent-program");

    checkout.program("uname", "echo aarch64");
    checkout.program("cargo", "exit 1");
    checkout.stops_early(&[], "this machine's architecture is aarch64");
    assert_eq!(checkout.upstream.downloads(), [""; 0]);
}
