//! The defaults for VirtualBox and libvirt, which the tests cannot run, against what is published about the box.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use build::{Distro, Release};
use data::Data;
use ipnet::Ipv4Net;

use crate::vagrant::before_boot::{MAC, create, up};
use crate::vagrant::{TOOL, apart, text};

/// The boxes with their os-release and the version of control groups that they boot with. That is the distribution's
/// default: `bootloader` in oracle-linux-image-tools/distr/ol8-slim/ol8-ks.cfg of github.com/oracle/oracle-linux adds no option
/// for them.
const BOXES: [(&str, &str, u8); 1] =
    [("calico-mesos/oraclelinux-8.10", "ID=ol\nID_LIKE=fedora\nVERSION_ID=8.10\n", 1)];

/// The networks that machines have besides the cluster's: VirtualBox's NAT, and that by which Vagrant manages those of libvirt.
const NETWORKS: [&str; 2] = ["10.0.2.0/24", "192.168.121.0/24"];

/// Prints the box, the profile and the inventory of the Vagrantfile. Fails if Vagrant's provider for VirtualBox would
/// refuse an address by default, or VirtualBox's own DHCP server hand it out.
const DEFAULTS: &str = r#"
require "vagrant"
env = Vagrant::Environment.new(cwd: ".", ui_class: Vagrant::UI::Silent)
config = env.vagrantfile.machine_config(:"agent-2", :virtualbox, env.boxes, nil, false)[:config]
cluster = config.vm.provisioners.last.config.cluster
require Vagrant.source_root.join("plugins/providers/virtualbox/action/network").to_s
network = VagrantPlugins::ProviderVirtualBox::Action::Network
cluster.machines.map(&:address).each do |address|
  abort "refused: #{address}" if network::HOSTONLY_DEFAULT_RANGE.none? { |range| range.include?(address) }
  abort "leased: #{address}" if IPAddr.new(network::DEFAULT_DHCP_SERVER_FROM_VBOX_INSTALL[:ip]).mask(24).include?(address)
end
puts config.vm.box, cluster.settings.distro
puts cluster.inventory(provider: :libvirt, packages: "dist", user: "vagrant") { "key" }
"#;

#[test]
fn box_profile_release_and_networks_of_the_defaults_fit_together() {
    let directory = tempfile::tempdir().unwrap();
    let output = apart("ruby", &directory).args(["-e", DEFAULTS]).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
    let said = String::from_utf8(output.stdout).unwrap();
    let [name, profile, inventory] = said.splitn(3, '\n').collect::<Vec<_>>()[..] else { panic!("{said}") };
    let (_, os_release, control_groups) = BOXES.into_iter().find(|(known, ..)| *known == name).unwrap();
    assert_eq!(control_groups, 1, "the check `control-groups` would exclude every agent");

    let data = Data::built_in();
    let distro = Distro::recognise(&data, os_release).unwrap();
    assert_eq!(distro.id, profile);

    let path = |name: &str| directory.path().join(name);
    fs_err::write(path("inventory.toml"), inventory).unwrap();
    let key =
        Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(path("key")).status();
    assert!(key.unwrap().success());
    let validated = Command::new(TOOL).arg("validate").arg(path("inventory.toml")).output().unwrap();
    assert!(validated.status.success(), "{}", text(&validated));
    let inventory: toml::Table = inventory.parse().unwrap();
    // Everything else is left to the tool's defaults.
    let expected = toml::toml! {
        access = { from = ["192.168.61.1"], secrets = "secrets.toml" }
        tls = { dir = "tls" }
        vars = { ip_pool = "192.168.128.0/17" }
    };
    let mut settings = inventory.clone();
    settings.retain(|table, _| !["cluster", "packages", "ssh", "hosts"].contains(&table));
    assert_eq!(settings, expected);
    assert_eq!(inventory["hosts"][1]["roles"].to_string(), r#"["agent"]"#);
    let pool: Ipv4Net = inventory["vars"]["ip_pool"].as_str().unwrap().parse().unwrap();
    for network in NETWORKS.map(|network| network.parse::<Ipv4Net>().unwrap()) {
        assert!(
            !pool.contains(&network) && !network.contains(&pool),
            "the check `ip-pool` refuses {network}"
        );
    }
}

/// Prints the box for a provider, with its address and checksum.
const BOX: &str = r#"
require "vagrant"
env = Vagrant::Environment.new(cwd: ".", ui_class: Vagrant::UI::Silent)
vm = env.vagrantfile.machine_config(:"master-1", ARGV.first.to_sym, env.boxes, nil, false)[:config].vm
print [vm.box, *vm.box_url, vm.box_download_checksum].join(" ").strip
"#;

#[test]
fn the_default_box_has_an_address_and_existing_machines_keep_theirs() {
    let chosen = |directory: &tempfile::TempDir, provider, settings: &[(&str, &str)]| {
        let mut ruby = apart("ruby", directory);
        text(&ruby.args(["-e", BOX, provider]).envs(settings.iter().copied()).output().unwrap())
    };
    let new = tempfile::tempdir().unwrap();
    let defaults = ["virtualbox", "libvirt"].map(|provider| (provider, chosen(&new, provider, &[])));
    for (provider, said) in &defaults {
        let [_, url, checksum] = said.split(' ').collect::<Vec<_>>()[..] else { panic!("{said}") };
        assert!(url.starts_with("https://") && url.contains(provider) && checksum.len() == 64, "{said}");
    }
    assert_eq!(chosen(&new, "virtualbox", &[("CLUSTER_BOX", "centos/7")]), "centos/7");
    let own = chosen(&new, "virtualbox", &[("CLUSTER_BOX_URL", "/srv/own.box")]);
    assert!(own.starts_with("calico-mesos/box-") && own.ends_with(" /srv/own.box"), "{own}");
    up(&new, MAC, &[]);
    create(&new, &["master-1"]);
    assert_eq!(chosen(&new, "virtualbox", &[]), defaults[0].1);

    let old = tempfile::tempdir().unwrap();
    up(&old, MAC, &[]);
    create(&old, &["master-1"]);
    fs_err::write(old.path().join("default-box"), "almalinux/8\n").unwrap();
    up(&old, MAC, &[]);
    assert_eq!(chosen(&old, "virtualbox", &[]), "almalinux/8");
}

/// Prints libvirt's name prefix and DHCP range, with a mock in place of vagrant-libvirt's configuration class.
const LIBVIRT: &str = r#"
require "vagrant"
Class.new(Vagrant.plugin("2")) do
  name "libvirt"
  config(:libvirt, :provider) { Class.new(Vagrant.plugin("2", :config)) { attr_accessor :default_prefix } }
  provider(:libvirt) { Vagrant.plugin("2", :provider) }
end
env = Vagrant::Environment.new(cwd: ".", ui_class: Vagrant::UI::Silent)
config = env.vagrantfile.machine_config(:"master-1", :libvirt, env.boxes, nil, false)[:config]
puts config.vm.get_provider_config(:libvirt).default_prefix
puts config.vm.networks.assoc(:private_network).last.values_at(:libvirt__dhcp_start, :libvirt__dhcp_stop, :ip).join(" ")
"#;

#[test]
fn libvirt_gets_unique_names_and_leases_no_address_of_a_machine() {
    let [first, second] = [(); 2].map(|()| {
        let directory = tempfile::tempdir().unwrap();
        text(&apart("ruby", &directory).args(["-e", LIBVIRT]).output().unwrap())
    });
    assert!(first.ends_with("\n192.168.61.2 192.168.61.100 192.168.61.101\n"), "{first}");
    assert_ne!(first, second);
}

#[test]
fn the_first_machine_installs_what_fetching_and_building_need() {
    let (data, directory) = (Data::built_in(), tempfile::tempdir().unwrap());
    let path = |name: &str| directory.path().join(name);
    let script =
        include_str!("../../../../../vagrant/guest-setup").replace("/etc/os-release", "./os-release");
    let clone = |version| format!("ID=almalinux\nID_LIKE='rhel centos fedora'\nVERSION_ID={version}\n");
    for (os_release, manager, purposes) in [
        (clone("7"), "yum", "packages"),
        (clone("8.10"), "dnf", "tool packages"),
        (clone("9.7"), "dnf", "packages"),
        (BOXES[0].1.to_owned(), "dnf", "tool packages"),
    ] {
        fs_err::write(path("os-release"), &os_release).unwrap();
        fs_err::write(path(manager), "#!/bin/sh\necho \"$@\"\n").unwrap();
        fs_err::set_permissions(path(manager), std::fs::Permissions::from_mode(0o755)).unwrap();
        let mut setup = Command::new("/bin/sh");
        setup.args(["-c", &script, "guest-setup"]).args(purposes.split(' '));
        let installed = text(&setup.env("PATH", directory.path()).current_dir(&directory).output().unwrap());
        assert_eq!(installed.contains("cargo"), purposes.contains("tool"), "{installed}");
        assert_eq!(installed.contains("ol8_codeready_builder"), os_release == BOXES[0].1, "{installed}");

        let distro = Distro::recognise(&data, &os_release).unwrap();
        let release = Release::load(&data, "0.28").unwrap().on(&distro);
        let needed = release.packages.values().flat_map(|recipe| &recipe.build_requires).map(String::as_str);
        let needed = needed.chain(["rpmbuild", "createrepo_c", "tar", "cpio", "git"]);
        for package in needed.map(|name| distro.build_requires[name].package.as_str()).chain(["skopeo"]) {
            assert!(installed.split_whitespace().any(|word| word == package), "no {package} in\n{installed}");
        }
    }
}
