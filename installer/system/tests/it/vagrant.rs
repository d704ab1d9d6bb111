//! A real `vagrant up` with the provider lxc: the box, the machines, the cluster, and no remains at the end.
//!
//! Needs root and the packages of `scripts/debian-packages.txt`.

mod before_boot;
mod changes;
mod defaults;
mod inside;
mod upload;

use std::process::{Command, Output};

use camino::{Utf8Path, Utf8PathBuf};
use system::subnet::Subnet;
use system::web_server::{Answer, Server};

use system::TOOL;

/// Runs Vagrant in the checkout's own folder, but with boxes, machines and packages elsewhere.
struct Vagrant {
    directory: Utf8PathBuf,
    home: Utf8PathBuf,
}

impl Vagrant {
    fn new() -> Self {
        let home = Utf8Path::new(env!("CARGO_TARGET_TMPDIR")).join("vagrant");
        let directory = Utf8Path::new(env!("CARGO_MANIFEST_DIR")).join("../../vagrant");
        let vagrant = Self { directory, home };
        // Removes what a killed test left.
        vagrant.end();
        fs_err::create_dir_all(vagrant.machines()).unwrap();
        vagrant
    }

    /// Vagrant's folder for its data about the machines.
    fn machines(&self) -> Utf8PathBuf {
        self.home.join("machines")
    }

    fn inventory(&self) -> Utf8PathBuf {
        self.machines().join("inventory.toml")
    }

    fn program(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(&self.directory)
            .env("VAGRANT_HOME", self.home.join("home"))
            .env("VAGRANT_DOTFILE_PATH", self.machines())
            .env("VAGRANT_CHECKPOINT_DISABLE", "1")
            .env("CLUSTER_TOOL", TOOL)
            .stdin(std::process::Stdio::null());
        command
    }

    /// Runs `vagrant …` with settings in the environment.
    fn run(&self, arguments: &[&str], settings: &[(&str, &str)]) -> Output {
        let started = self.program("vagrant").args(arguments).envs(settings.iter().copied()).output();
        started.unwrap_or_else(|error| panic!("vagrant: {error}\nRun scripts/setup, which installs it"))
    }

    /// Runs `vagrant …`, which must succeed, and returns what it printed.
    #[track_caller]
    fn ok(&self, arguments: &[&str], settings: &[(&str, &str)]) -> String {
        let output = self.run(arguments, settings);
        let said = text(&output);
        assert!(output.status.success(), "vagrant {arguments:?}: {}\n{said}", output.status);
        said
    }

    /// Removes all machines and files, as far as they exist.
    fn end(&self) {
        if self.home.exists() {
            let _ = self.run(&["destroy", "--force"], &[]);
            let _ = fs_err::remove_dir_all(&self.home);
        }
    }
}

impl Drop for Vagrant {
    fn drop(&mut self) {
        self.end();
    }
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// The resources of the machines on this one: containers by name, bridges and addresses.
fn traces(subnet: &Subnet) -> Vec<String> {
    let listed = |program: &str, arguments: &[&str]| {
        let output = Command::new(program).args(arguments).output().unwrap();
        String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let containers = listed("lxc-ls", &["-1"]).into_iter().filter(|name| name.starts_with("vagrant_"));
    let bridges =
        listed("ip", &["-brief", "address"]).into_iter().filter(|line| line.contains(&subnet.prefix));
    containers.chain(bridges).collect()
}

#[test]
fn vagrant_up_ends_with_a_verified_cluster_and_destroy_leaves_nothing() {
    let subnet = Subnet::claim();
    let before = traces(&subnet);
    let vagrant = Vagrant::new();
    let made = vagrant.program("./lxc-box").output().unwrap();
    assert!(made.status.success(), "lxc-box: {}", text(&made));

    // The machines get that box from a web server, with its checksum.
    let directory = vagrant.home.join("home/boxes/calico-mesos-VAGRANTSLASH-lab/0/lxc");
    let packed = Command::new("tar").args(["-cC", directory.as_str(), "."]).output().unwrap().stdout;
    fs_err::remove_dir_all(vagrant.home.join("home/boxes")).unwrap();
    let (server, checksum) = (Server::new(), model::Digest::of(&packed).to_string());
    let url = server.put("/lab.box", Answer::File(packed, "\"1\""));

    let dist = system::packages::packages();
    let settings = [
        // In CI, the tool generates secrets only where the inventory has their location.
        ("CI", "true"),
        ("no_proxy", "127.0.0.1"),
        ("CLUSTER_BOX_URL", url.as_str()),
        ("CLUSTER_BOX_CHECKSUM", checksum.as_str()),
        ("CLUSTER_SUBNET", subnet.prefix.as_str()),
        ("CLUSTER_AGENTS", "1"),
        ("CLUSTER_PACKAGES", dist.as_str()),
    ];
    let said = vagrant.ok(&["up", "--provider=lxc"], &settings);
    assert_eq!(said.matches("comparing box checksum").count(), 1, "{said}");
    assert!(said.contains("apply: 2 changed"), "{said}");
    assert!(said.contains("the cluster is ready"), "{said}");

    // Machines resolve each other's names, and their own name to an address outside the loopback network.
    for (host, then) in [("master-1", "true"), ("agent-1", "sudo systemctl stop mesos-slave")] {
        let said = vagrant.ok(&["ssh", host, "-c", &format!("getent hosts master-1 agent-1 && {then}")], &[]);
        for place in [101, 102] {
            assert!(said.contains(&format!("{} ", subnet.address(place))), "{host}: {said}");
        }
    }

    // `vagrant provision` runs `apply`: it repairs the cluster, with the settings of the first `vagrant up`.
    let said = vagrant.ok(&["provision"], &[]);
    assert!(said.contains("apply: 1 changed, 1 unchanged"), "{said}");

    // Provisioning inside the first machine, with the tool's own package: first a complete
    // installation, then no changes.
    let reset = Command::new(TOOL).args(["reset", "--yes", vagrant.inventory().as_str()]).output().unwrap();
    assert!(reset.status.success(), "{}", text(&reset));
    let inside = [("CLUSTER_PROVISION_FROM", "guest"), ("CLUSTER_TOOL", "")];
    let said = vagrant.ok(&["provision"], &inside);
    assert!(said.contains("apply: 2 changed") && said.contains("the cluster is ready"), "{said}");
    let uploading = "uploading";
    assert!(said.contains(uploading), "{said}");
    let said = vagrant.ok(&["provision"], &inside);
    assert!(said.contains("apply: 2 unchanged") && !said.contains(uploading), "{said}");
    let status = "cd cluster && calico-mesos-install status inventory.toml";
    let said = vagrant.ok(&["ssh", "master-1", "-c", status], &[]);
    assert!(said.contains("mesos-slave") && said.contains("services healthy, 0 unhealthy in"), "{said}");

    inside::the_first_machine_builds(&vagrant, &subnet.address(101));

    vagrant.ok(&["destroy", "--force"], &[]);
    assert_eq!(traces(&subnet), before);
    assert!(!vagrant.inventory().exists());
    fs_err::remove_dir_all(&vagrant.home).unwrap();
}

/// Prints the Vagrantfile's answer to each `NAME=VALUE`, in one process, because Vagrant takes seconds to start.
const DIAGNOSTICS: &str = r##"
require "vagrant"
ARGV.map { |setting| setting.split("=", 2) }.each do |name, value|
  ENV[name] = value
  Vagrant::Environment.new(cwd: ".", ui_class: Vagrant::UI::Silent).vagrantfile
  puts "#{name}=#{value} is taken"
rescue Vagrant::Errors::VagrantError => error
  puts error.message
ensure
  ENV.delete(name)
end
"##;

/// A program in the folder of the Vagrantfile, without access to existing machines.
fn apart(program: &str, directory: &tempfile::TempDir) -> Command {
    let mut command = Command::new(program);
    command
        .current_dir(Utf8Path::new(env!("CARGO_MANIFEST_DIR")).join("../../vagrant"))
        .env("VAGRANT_HOME", directory.path().join("home"))
        .env("VAGRANT_DOTFILE_PATH", directory.path())
        .env("VAGRANT_CHECKPOINT_DISABLE", "1");
    command
}

#[test]
fn settings_that_cannot_be_are_refused() {
    let cases = [
        ("CLUSTER_MASTERS=2", "CLUSTER_MASTERS is 2: expected a positive odd number"),
        ("CLUSTER_AGENTS=two", "CLUSTER_AGENTS is \"two\": expected an integer"),
        ("CLUSTER_AGENT=3", "unknown setting CLUSTER_AGENT: did you mean CLUSTER_AGENTS?"),
        ("CLUSTER_TOKEN=1", "CLUSTER_TOKEN=1 is taken"),
        ("CLUSTER_AGENT_MEMORY=2", "CLUSTER_AGENT_MEMORY is 2: expected at least 256 (MB)"),
        ("CLUSTER_BOX_CHECKSUM=abc", "CLUSTER_BOX_CHECKSUM is \"abc\": expected a SHA-256"),
        ("CLUSTER_CPUS=0", "CLUSTER_CPUS is 0: expected 1 or more"),
        ("CLUSTER_SUBNET=172.24.300", "CLUSTER_SUBNET is \"172.24.300\": expected the first three octets"),
        ("CLUSTER_CONTAINERIZERS=doker", "CLUSTER_CONTAINERIZERS is \"doker\": expected mesos, docker"),
        ("CLUSTER_PROVISION_FROM=gest", "CLUSTER_PROVISION_FROM is \"gest\": expected host or guest"),
    ];
    let directory = tempfile::tempdir().unwrap();
    let mut ruby = apart("ruby", &directory);
    let output =
        ruby.args(["-e", DIAGNOSTICS, "--"]).args(cases.map(|(setting, _)| setting)).output().unwrap();
    let said = text(&output);
    for (setting, remedy) in cases {
        assert!(said.contains(remedy), "{setting}: no {remedy:?} in\n{said}");
    }
}

#[test]
fn settings_that_name_what_is_not_there_are_refused_before_anything_is_made() {
    for (name, value, remedy) in [
        (
            "CLUSTER_LXC_RELEASE",
            "0.82",
            "CLUSTER_LXC_RELEASE is \"0.82\": expected one of 0.26, 0.27, 0.28, lab",
        ),
        ("CLUSTER_PACKAGES", "/nowhere", "the directory has no packages for release lab"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let mut up = apart("vagrant", &directory);
        let output = up.args(["up", "--provider=lxc"]).env(name, value).output().unwrap();
        let said = text(&output);
        assert!(!output.status.success() && said.contains(remedy), "no {remedy:?} in\n{said}");
        assert!(!said.contains("Importing") && !said.contains("settings.rb:"), "{said}");
    }
}

#[test]
fn a_missing_or_wrong_box_is_reported_before_the_tool_runs() {
    let server = Server::new();
    let (wrong, checksum) = (server.put("/wrong.box", Answer::File(b"x".to_vec(), "\"1\"")), "0".repeat(64));
    for (url, checksum, reason) in [
        ("", "", "run vagrant/lxc-box"),
        (&*format!("{}/gone.box", server.url), "", "404"),
        (&*wrong, &*checksum, "did not match"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let mut up = apart("vagrant", &directory);
        up.envs([("CLUSTER_BOX_URL", url), ("CLUSTER_BOX_CHECKSUM", checksum)]);
        up.envs([("CLUSTER_TOOL", "/bin/false"), ("no_proxy", "127.0.0.1")]);
        let output = up.args(["up", "--provider=lxc"]).output().unwrap();
        let said = text(&output);
        assert!(!output.status.success() && !said.contains("/bin/false"), "{said}");
        assert!(said.contains(reason) && said.contains("CLUSTER_BOX_URL"), "{said}");
    }
}

/// The settings that the Vagrantfile passes to VirtualBox, read by Vagrant itself, because there is
/// no hypervisor for a real test.
const VIRTUALBOX: &str = r##"
require "vagrant"
env = Vagrant::Environment.new(cwd: ".", ui_class: Vagrant::UI::Silent)
config = env.vagrantfile.machine_config(:"agent-1", :virtualbox, env.boxes, nil, false)[:config]
puts config.vm.box
puts config.vm.networks.map { |kind, network| "#{kind} #{network[:ip]}" }
puts config.vm.get_provider_config(:virtualbox).customizations.inspect
"##;

#[test]
fn virtualbox_gets_the_box_the_address_and_the_sizes_of_the_settings() {
    let machines = tempfile::tempdir().unwrap();
    let output = Command::new("ruby")
        .args(["-e", VIRTUALBOX])
        .current_dir(Utf8Path::new(env!("CARGO_MANIFEST_DIR")).join("../../vagrant"))
        .env("VAGRANT_HOME", machines.path().join("home"))
        .env("VAGRANT_DOTFILE_PATH", machines.path())
        .env("CLUSTER_BOX", "centos/7")
        .env("CLUSTER_AGENT_MEMORY", "4096")
        .output()
        .unwrap();
    let said = text(&output);
    assert!(output.status.success(), "{said}");
    for wanted in
        ["centos/7\n", "private_network 192.168.61.102\n", r#""--cpus", 2"#, r#""--memory", "4096""#]
    {
        assert!(said.contains(wanted), "no {wanted:?} in\n{said}");
    }
}
