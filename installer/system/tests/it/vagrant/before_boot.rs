//! What `vagrant up` decides and refuses before the first machine boots.

use tempfile::TempDir;

use crate::vagrant::{TOOL, apart, text};
use system::upstream::Upstream;

/// Runs the triggers before `up` with VirtualBox, on a computer whose `uname` is in the arguments, and prints the machines.
const UP: &str = r##"
require "vagrant"
Etc.define_singleton_method(:uname) { %i[sysname machine version].zip(ARGV).to_h }
env = Vagrant::Environment.new(cwd: ".", ui_class: Vagrant::UI::Basic)
env.machine_names.each do |name|
  config = env.vagrantfile.machine_config(name, :virtualbox, env.boxes, nil, false)[:config]
  machine = Struct.new(:env, :provider_name, :ui, :box, :id).new(env, :virtualbox, env.ui, :downloaded)
  config.trigger.before_triggers.select { |trigger| trigger.command == :up }.each { |trigger| trigger.ruby_block.call(env, machine) }
  address = config.vm.networks.assoc(:private_network).last[:ip]
  memory = config.vm.get_provider_config(:virtualbox).customizations.map(&:last).find { |words| words.include?("--memory") }.last
  puts "boots #{name} #{address} #{memory}"
rescue Vagrant::Errors::VagrantError => error
  abort error.message
end
"##;

const LINUX: [&str; 3] = ["Linux", "x86_64", "#1 SMP"];
pub(super) const MAC: [&str; 3] = ["Darwin", "x86_64", "root:xnu-7195.60.75~1/RELEASE_X86_64"];

pub(super) fn up(directory: &TempDir, computer: [&str; 3], settings: &[(&str, &str)]) -> String {
    let mut ruby = apart("/usr/bin/ruby", directory);
    text(&ruby.args(["-e", UP]).args(computer).envs(settings.iter().copied()).output().unwrap())
}

#[track_caller]
fn refused(computer: [&str; 3], settings: &[(&str, &str)], reasons: &[&str]) {
    let said = up(&tempfile::tempdir().unwrap(), computer, settings);
    assert!(!said.contains("boots") && reasons.iter().all(|reason| said.contains(reason)), "{said}");
}

pub(super) fn create(directory: &TempDir, machines: &[&str]) {
    for name in machines {
        let machine = directory.path().join(format!("machines/{name}/virtualbox"));
        fs_err::create_dir_all(&machine).unwrap();
        fs_err::write(machine.join("id"), name).unwrap();
    }
}

#[test]
fn a_mac_runs_nothing_itself_and_its_first_machine_gets_the_memory_to_build() {
    assert_eq!(
        up(&tempfile::tempdir().unwrap(), MAC, &[]),
        "boots master-1 192.168.61.101 4096\nboots agent-1 192.168.61.102 2048\nboots agent-2 192.168.61.103 2048\n"
    );
    // With packages that lack the tool's own, it still compiles the tool.
    let directory = tempfile::tempdir().unwrap();
    let packages = directory.path().join("dist");
    fs_err::create_dir_all(packages.join("0.28/el8/x86_64")).unwrap();
    fs_err::write(packages.join("0.28/el8/x86_64/build.json"), "{}").unwrap();
    let said = up(&directory, MAC, &[("CLUSTER_PACKAGES", packages.to_str().unwrap())]);
    assert!(said.contains("boots master-1 192.168.61.101 4096\n"), "{said}");
    refused(MAC, &[("CLUSTER_PROVISION_FROM", "host")], &["the tool runs on Linux only"]);
    refused(MAC, &[("CLUSTER_DISTRO", "el7")], &["this box cannot compile the tool"]);
}

#[test]
fn arm_is_refused_also_under_rosetta() {
    let version = "root:xnu-7195.60.75~1/RELEASE_ARM64_T8101";
    for computer in
        [["Linux", "aarch64", "#1 SMP"], ["Darwin", "arm64", version], ["Darwin", "x86_64", version]]
    {
        refused(computer, &[("CLUSTER_PROVISION_FROM", "guest")], &["this computer has an Arm CPU"]);
    }
}

#[test]
fn existing_machines_keep_their_addresses() {
    let old = tempfile::tempdir().unwrap();
    create(&old, &["master-1", "agent-1", "agent-2"]);
    let said = up(&old, MAC, &[]);
    assert!(said.contains("`vagrant destroy agent-1 agent-2 master-1`") && !said.contains("boots"), "{said}");

    // The format of release 0.8.0.
    let recorded = r#"{"subnet": "172.24.197", "places": {"master-1": 101, "agent-1": 102, "agent-2": 103}}"#;
    fs_err::write(old.path().join("addresses.json"), recorded).unwrap();
    assert!(up(&old, MAC, &[]).contains("boots agent-2 172.24.197.103"));
    let grown = up(&old, MAC, &[("CLUSTER_MASTERS", "3")]);
    assert!(grown.contains("agent-2 172.24.197.103") && grown.contains("master-2 172.24.197.104"), "{grown}");

    let new = tempfile::tempdir().unwrap();
    let first = up(&new, MAC, &[]);
    create(&new, &["master-1"]);
    assert_eq!(up(&new, MAC, &[]), first);
}

#[test]
fn linux_needs_its_programs_and_the_sources_of_its_cluster_before_a_machine_boots() {
    let upstream = Upstream::without(&[
        "docker",
        "calico-libnetwork-image",
        "marathon-lb-image",
        "marathon-lb115-image",
    ]);
    let (data, directory) = (upstream.data(), tempfile::tempdir().unwrap());
    let cache = data.with_file_name("cache");
    let with = |setting| {
        [
            ("CLUSTER_TOOL", TOOL),
            ("CALICO_MESOS_INSTALL_DATA", data.as_str()),
            ("CALICO_MESOS_INSTALL_CACHE", cache.as_str()),
            ("no_proxy", "127.0.0.1"),
            setting,
        ]
    };
    refused(
        LINUX,
        &with(("PATH", "/nowhere")),
        &["skopeo", "rpmbuild", "podman", "apt-get install", "`vagrant up`"],
    );
    assert_eq!(upstream.downloads(), [""; 0]);

    let said = up(&directory, LINUX, &with(("CLUSTER_CONTAINERIZERS", "")));
    assert!(said.contains("boots master-1 192.168.61.101 2048"), "{said}");
    assert_eq!(said.matches("sources are available locally").count(), 1, "{said}");
    refused(LINUX, &with(("CLUSTER_CONTAINERIZERS", "mesos,docker")), &["--source calico-libnetwork-image="]);
}
