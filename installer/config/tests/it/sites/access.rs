//! Access settings that do not have the intended effect.

use super::{SMALL, cluster, diagnostics, file};

fn with(access: &str) -> String {
    format!("{SMALL}[access]\n{access}")
}

#[test]
fn settings_that_protect_nothing_get_a_note() {
    let notes = |access| cluster(&with(access)).notes.to_string();
    for (access, note) in [
        ("from = ['0.0.0.0/0']", "can run commands as root"),
        ("from = ['0.0.0.0/1', '128.0.0.0/1']", "can run commands as root"),
        ("clients.mesos_agent_port = ['0.0.0.0/0']", "is open to every address"),
        ("clients.marathon_lb_http_port = ['10.30.0.5']", "stays open to everyone"),
    ] {
        assert!(notes(access).contains(note), "{access}: {}", notes(access));
    }
    assert_eq!(notes("from = ['10.0.0.0/8']\nclients.marathon_port = ['everyone']"), "");
    assert_eq!(notes("from = ['0.0.0.0/0']\nfirewall = 'external'"), "");
}

#[test]
fn the_help_suggests_what_was_meant() {
    for (access, help) in [
        ("firewall = true", r#"write `firewall = "nftables"`"#),
        ("clients.5050 = ['10.30.0.5']", "the port's variable, `mesos_master_port`"),
    ] {
        let found = diagnostics(&with(access));
        assert!(found.contains(help), "{access}: {found}");
    }
}

#[test]
fn a_hardened_master_leaves_its_work_directory_open_for_an_agents_sandboxes() {
    let text =
        SMALL.replace("[vars]", "[vars]\nmesos_hardening = true\nmesos_master_work_dir = '/data/mesos'");
    let unit = file(&text, "m1", "/etc/systemd/system/mesos-master.service.d/private-logs.conf").unwrap();
    assert!(unit.contains("\nExecStartPre=/bin/sh -c 'umask 022 && mkdir -p /data/mesos'\n"), "{unit}");
}
