//! The defaults for VirtualBox and libvirt, which the tests cannot run, against what is published about the box.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use build::{Distro, Release};
use data::Data;
use ipnet::Ipv4Net;
use system::defaults::differences_from_init;

use crate::vagrant::{TOOL, apart, text};

/// The boxes with the `VERSION_ID` of their os-release and the version of control groups that they boot with. That is the
/// distribution's default: `bootloader` in http/almalinux-N.vagrant-x86_64.ks of github.com/AlmaLinux/cloud-images adds no option
/// for them.
const BOXES: [(&str, &str, u8); 2] = [("almalinux/8", "8.10", 1), ("almalinux/9", "9.7", 2)];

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
    let (_, version, control_groups) = BOXES.into_iter().find(|(known, ..)| *known == name).unwrap();
    assert_eq!(control_groups, 1, "the check `control-groups` would exclude every agent");

    let data = Data::built_in();
    let os_release = format!("ID=almalinux\nID_LIKE='rhel centos fedora'\nVERSION_ID={version}\n");
    let distro = Distro::recognise(&data, &os_release).unwrap();
    assert_eq!(distro.id, profile);

    let path = |name: &str| directory.path().join(name);
    fs_err::write(path("inventory.toml"), inventory).unwrap();
    let key =
        Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(path("key")).status();
    assert!(key.unwrap().success());
    let validated = Command::new(TOOL).arg("validate").arg(path("inventory.toml")).output().unwrap();
    assert!(validated.status.success(), "{}", text(&validated));
    let inventory: toml::Table = inventory.parse().unwrap();
    assert_eq!(
        differences_from_init(&inventory),
        [
            r#"access.from = ["192.168.61.1"]"#,
            r#"cluster.containerizers = ["mesos"]"#,
            "vars.docker_log_max_size is not set",
            "vars.docker_only_mesos_dns is not set",
            r#"vars.ip_pool = "192.168.128.0/17""#,
        ]
    );
    let pool: Ipv4Net = inventory["vars"]["ip_pool"].as_str().unwrap().parse().unwrap();
    for network in NETWORKS.map(|network| network.parse::<Ipv4Net>().unwrap()) {
        assert!(
            !pool.contains(&network) && !network.contains(&pool),
            "the check `ip-pool` refuses {network}"
        );
    }
}

#[test]
fn machines_of_an_earlier_release_get_no_new_settings() {
    let directory = tempfile::tempdir().unwrap();
    crate::vagrant::before_boot::create(&directory, &["master-1"]);
    let mut ruby = apart("ruby", &directory);
    let said = text(&ruby.args(["-e", DEFAULTS]).env("CLUSTER_SUBNET", "192.168.61").output().unwrap());
    assert!(said.contains("roles = [\"agent\"]") && !said.contains("[access]"), "{said}");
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
    for (version, manager, purposes) in
        [("7", "yum", "packages"), ("8.10", "dnf", "tool packages"), ("9.7", "dnf", "packages")]
    {
        let os_release = format!("ID=almalinux\nID_LIKE='rhel centos fedora'\nVERSION_ID={version}\n");
        fs_err::write(path("os-release"), &os_release).unwrap();
        fs_err::write(path(manager), "#!/bin/sh\necho \"$@\"\n").unwrap();
        fs_err::set_permissions(path(manager), std::fs::Permissions::from_mode(0o755)).unwrap();
        let mut setup = Command::new("/bin/sh");
        setup.args(["-c", &script, "guest-setup"]).args(purposes.split(' '));
        let installed = text(&setup.env("PATH", directory.path()).current_dir(&directory).output().unwrap());
        assert_eq!(installed.contains("cargo"), purposes.contains("tool"), "{installed}");

        let distro = Distro::recognise(&data, &os_release).unwrap();
        let release = Release::load(&data, "0.28").unwrap().on(&distro);
        let needed = release.packages.values().flat_map(|recipe| &recipe.build_requires).map(String::as_str);
        let needed = needed.chain(["rpmbuild", "createrepo_c", "tar", "cpio", "git"]);
        for package in needed.map(|name| distro.build_requires[name].package.as_str()).chain(["skopeo"]) {
            assert!(installed.split_whitespace().any(|word| word == package), "no {package} in\n{installed}");
        }
    }
}
