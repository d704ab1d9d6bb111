//! The facts about what undoes the tool's work at a boot, full file systems, and the size of packets.

use crate::role_scripts::{Place, host};

/// The script of an agent's fact; empty if it is not asked for.
fn script(name: &str, vars: &str) -> String {
    let facts = host("a1", vars, |_| {}).facts;
    facts
        .iter()
        .find(|fact| fact.name.as_str() == name)
        .map(|fact| fact.script.to_string())
        .unwrap_or_default()
}

/// The value of an agent's fact on a host with these files below `/etc` and `/var/lib`.
fn with_files(name: &str, vars: &str, files: &[(&str, &str)]) -> String {
    let place = Place::new();
    let root = place.0.path().to_str().unwrap().to_owned();
    for (path, text) in files {
        let path = place.path(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, text).unwrap();
    }
    let script = script(name, vars).replace(" /etc/", &format!(" {root}/"));
    // The pattern for tmpfiles.d names the file as its lines do.
    place.says(&script.replace(&format!(" +{root}/"), " +/etc/")).replace(&root, "")
}

#[test]
fn cloud_init_replaces_the_hosts_file_by_its_last_setting() {
    let (on, off) = ("manage_etc_hosts: True\n", "manage_etc_hosts: localhost # not: true\n");
    let [main, part, user] =
        ["cloud/cloud.cfg", "cloud/cloud.cfg.d/9.cfg", "cloud/instance/cloud-config.txt"];
    for (files, found) in [
        (&[(main, on)][..], "/cloud/cloud.cfg"),
        (&[(main, on), (part, off)], "none"),
        (&[(main, off), (user, "manage_etc_hosts: 'template'")], "/cloud/instance/cloud-config.txt"),
        (&[(main, "# manage_etc_hosts: true")], "none"),
        (&[(main, on), ("cloud/cloud-init.disabled", "")], ""),
    ] {
        assert_eq!(with_files("host_cloud_hosts", "", files), found, "{files:?}");
    }
    assert_eq!(with_files("host_cloud_hosts", "name_resolution = \"dns\"", &[(main, on)]), "");
}

#[test]
fn other_programs_replace_the_hosts_file() {
    for (file, text, is_found) in [
        ("systemd/system/a.service", "ExecStart=/bin/cp /etc/hosts.site /etc/hosts", true),
        ("rc.local", "echo 127.0.0.1 localhost >/etc/hosts", true),
        ("tmpfiles.d/a.conf", "L+ /etc/hosts - - - - /run/hosts", true),
        ("hosts", "# This file is managed by Puppet", true),
        ("rc.local", "echo 10.0.0.9 db >> /etc/hosts; cp /etc/hosts /root/; echo >/etc/hosts.allow", false),
        ("hosts", "127.0.0.1 localhost", false),
    ] {
        let found = if is_found { format!("/{file}") } else { "none".to_owned() };
        assert_eq!(with_files("host_hosts_writer", "", &[(file, text)]), found, "{text}");
    }
}

#[test]
fn only_later_files_switch_forwarding_off() {
    for (file, is_later) in
        [("sysctl.conf", true), ("sysctl.d/99-cis.conf", true), ("sysctl.d/60-gce.conf", false)]
    {
        let found = if is_later { format!("/{file}") } else { "none".to_owned() };
        assert_eq!(with_files("forwarding_off_at_boot", "", &[(file, "net.ipv4.ip_forward = 0\n")]), found);
    }
}

#[test]
fn a_file_system_is_full_without_inodes_too() {
    for (inodes, found) in [("9000 10 8990", "none"), ("0 0 0", "none"), ("9000 9000 0", "/x has 0")] {
        let place = Place::new();
        place.program("df", &format!("echo title; echo d {inodes} 1% /x"));
        assert_eq!(place.says(&script("host_full_file_system", "")), found);
    }
}

#[test]
fn the_tunnel_needs_20_bytes_of_the_interface() {
    let with = |value: &str| {
        format!("ip_pool_ipip = true\ncalico_node_environment = {{ FELIX_IPINIPMTU = {value} }}")
    };
    for (vars, mtu, found) in [
        ("ip_pool_ipip = true", 1400, "1380"),
        ("ip_pool_ipip = true", 1460, "fits"),
        (&with("1380"), 1400, "fits"),
        (&with("\"8981\""), 1500, "1480"),
        ("", 1400, ""),
    ] {
        let place = Place::new();
        place.program("ip", &format!("echo '2: eth0 <UP> mtu {mtu} qdisc noqueue'"));
        assert_eq!(place.says(&script("calico_largest_mtu", vars)), found, "{vars}");
    }
}
