//! `init --import`.

use std::collections::BTreeSet;

use super::{Edits, MASTER, imported, read, site};
use data::Data;
use facts::running::Program;
use planner::import::{Options, SiteHost, import};

#[test]
fn a_master_leads_to_all_hosts_by_their_names() {
    let peers = read(MASTER).other_hosts(false);
    let named = BTreeSet::from_iter(
        peers.iter().filter_map(|it| Some((it.name.as_ref()?.as_str(), it.address.as_str()))),
    );
    assert_eq!(named, [("agent-1", "10.0.0.11"), ("agent-2", "10.0.0.12"), ("master-1", "10.0.0.1")].into());
}

#[test]
fn the_inventory_keeps_what_runs() {
    insta::assert_snapshot!(imported(&site(&[]), false).text);
}

#[test]
fn calico_only_adds_etcd_and_leaves_mesos_to_the_site() {
    let without_calico = [
        ("/usr/bin/etcd", "/usr/bin/other"),
        ("Running", "Stopped"),
        (r"--cluster-store=etcd://10.0.0.1:2379\u0000", ""),
    ];
    insta::assert_snapshot!(imported(&site(&without_calico), true).text);
}

#[test]
fn credentials_are_listed_without_their_values() {
    let site = site(&[
        ("MARATHON_ENV_VARS_PREFIX=SITE_", "MESOSPHERE_HTTP_CREDENTIALS=ops:hunter2"),
        (r"--event_subscriber\u0000http_callback", r"--ssl_keystore_password\u0000hunter2"),
        ("zk://localhost", "zk://ops:hunter2@localhost"),
        ("-Xmx400m", "-Djavax.net.ssl.keyStorePassword=hunter2"),
        ("MESOS_PORT=5051", r"http_proxy=ops:a/hunter2@proxy:3128\u0000REGISTRY_AUTH=ops:hunter2"),
        ("--gc_delay=2days", r#"--executor_environment_variables={\"DB_PASS\":\"hunter2\"}"#),
        ("MESOS_GC_DELAY=2days", "https_proxy=http://ops:hunter2@proxy"),
    ]);
    assert!(!format!("{site:?}").contains("hunter2"));
    let text = imported(&site, false).text;
    for setting in ["http_credentials", "ssl_keystore_password", "zk", "$JAVA_OPTS", "$https_proxy"] {
        assert!(text.contains(&format!("`{setting}` has a credential")), "{setting}: {text}");
    }
    assert!(!text.contains("redacted"), "{text}");
    assert!(imported(&site, true).text.contains("Marathon has a password"));
}

/// The inventory if a program on the master has further settings.
fn with_settings(program: Program, settings: [(&str, &str); 2]) -> String {
    let (mut site, mut running) = (site(&[]), read(MASTER));
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned()));
    running.services.get_mut(&program).unwrap().settings.extend(settings);
    site.hosts[0] = SiteHost::new(running, "master-1").unwrap();
    imported(&site, false).text
}

#[test]
fn dockers_proxy_and_bridge_address_are_kept() {
    let text = with_settings(Program::Docker, [("$NO_PROXY", "localhost"), ("bip", "172.17.42.1/16")]);
    assert!(text.contains(r#"NO_PROXY = "localhost""#) && text.contains("--bip=172.17.42.1/16"), "{text}");
    assert!(!text.contains("cannot express"), "{text}");
    for (address, is_option) in [("172.31.0.1/24", false), ("172.31.0.7/24", true)] {
        let text = with_settings(Program::Docker, [("label", "a=b"), ("bip", address)]);
        assert!(text.contains(r#"docker_bridge_network = "172.31.0.0/24""#), "{text}");
        assert_eq!(text.contains("--bip"), is_option, "{text}");
    }
}

#[test]
fn another_cluster_store_is_not_dropped_silently() {
    for (store, is_lost) in
        [("zk://10.0.0.1:2181", true), ("etcd://10.0.0.1:2379/site", true), ("etcd://10.0.0.1:2379", false)]
    {
        let text = with_settings(Program::Docker, [("cluster-store", store), ("label", "a=b")]);
        assert_eq!(text.contains("cannot express docker's `cluster-store`"), is_lost, "{text}");
    }
}

#[test]
fn marathons_public_name_and_loopback_address_are_not_dropped_silently() {
    let text =
        with_settings(Program::Marathon, [("hostname", "apps.example"), ("http_address", "127.0.0.1")]);
    for setting in ["hostname", "http_address"] {
        assert!(text.contains(&format!("cannot express marathon's `{setting}`")), "{text}");
    }
    let text = with_settings(Program::Marathon, [("hostname", "10.0.0.1"), ("http_address", "0.0.0.0")]);
    assert!(!text.contains("cannot express"), "{text}");
}

#[test]
fn the_user_of_tasks_a_limit_from_the_unit_and_a_registry_in_tmp_are_kept() {
    let edits = [
        (r#""marathon.service"],"#, r#""marathon.service"], ["user", "apps"],"#),
        (r#""mesos-master.service"],"#, r#""mesos-master.service"], ["open-files", "16384"],"#),
        (r"ULIMIT=-n 8192\u0000", ""),
        ("/var/lib/mesos", "/tmp/mesos"),
    ];
    let text = imported(&site(&edits), false).text;
    for line in
        [r#"mesos_user = "apps""#, "mesos_open_files = 16384", r#"mesos_master_work_dir = "/tmp/mesos""#]
    {
        assert!(text.contains(&format!("{line}\n")), "{line}: {text}");
    }
    assert!(text.contains("# Warning: master-1: Marathon runs as `apps`"), "{text}");
    assert!(!imported(&site(&edits), true).text.contains("Marathon runs as"));
}

#[test]
fn text_stays_text_and_invalid_settings_become_warnings() {
    let edits = [
        ("SITE_", r#"a\" # \\ é"#),
        ("offer_timeout=5mins", r"offer_timeout=5\n[[hosts]]\u001b"),
        ("--gc_delay", "--no_such_flag"),
    ];
    let text = imported(&site(&edits), false).text;
    let (cluster, _) = testkit::fixtures::resolve(&text, &Data::built_in());
    assert_eq!(cluster.hosts[0].vars.get("marathon_options").unwrap()["env_vars_prefix"], r#"a" # \ é"#);
    assert!(cluster.hosts.len() == 3 && !text.contains('\u{1b}'));
    for lost in ["mesos-master's `offer_timeout`", "mesos-agent's `no_such_flag`"] {
        assert!(text.contains(&format!("cannot express {lost}")), "{text}");
    }
}

#[test]
fn routing_that_is_not_imported_is_named() {
    for (edit, warning) in [
        (("64511", "65001"), "AS numbers and mesh are not imported"),
        ((r#"enabled\": true"#, r#"enabled\": false"#), "AS numbers and mesh are not imported"),
        (("masquerade", "disabled"), "the disabled pool 192.168.10.0/24 stays unmanaged"),
    ] {
        let warnings = imported(&site(&[edit]), false).warnings.concat();
        assert!(warnings.contains(warning), "{warnings}");
    }
}

#[test]
fn unread_hosts_and_missing_masters_are_errors() {
    let mut site = site(&[("--quorum=1", "--quorum=2")]);
    site.unread.push("cannot read agent-3: timeout".into());
    let imported = imported(&site, false);
    assert_eq!(imported.errors.len(), 2, "{imported:?}");
    assert!(imported.text.contains("# Error: cannot read agent-3: timeout\n# Error: masters are missing"));
}

#[test]
fn the_release_follows_the_version_of_mesos() {
    let with = |version: &str, calico_only: bool| {
        import(
            &site(&[("0.28.2", version)]),
            &Options { calico_only, ..Options::default() },
            &Data::built_in(),
        )
    };
    assert!(with("0.27.0", false).unwrap().text.contains("release = \"0.27\""));
    assert!(with("1.0.1", true).unwrap().text.contains("release = \"0.28\""));
    for version in ["0.25.0", "0.28.3", "1.0.1"] {
        assert!(with(version, false).unwrap_err().message.starts_with("cannot take over Mesos"));
    }
}

#[test]
fn zookeepers_own_peer_ports_are_read() {
    let running = read(&MASTER.replace("initLimit=10", "server.1=zk1:2889:3889"));
    let zookeeper = &running.services[&Program::ZooKeeper];
    assert_eq!(
        ["peer port", "election port"].map(|name| zookeeper.value(name)),
        [Some("2889"), Some("3889")]
    );
}

#[test]
fn etcds_own_port_and_log_directory_are_kept() {
    let own = r"ETCD_WAL_DIR=/srv/log/wal\u0000ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:4001";
    let text = imported(&site(&[("ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379", own)]), false).text;
    assert!(
        text.contains("etcd_client_port = 4001") && text.contains(r#"etcd_wal_dir = "/srv/log""#),
        "{text}"
    );
}

#[test]
fn the_network_isolator_is_left_to_its_role() {
    let text =
        imported(&site(&[("posix/mem", "posix/mem,com_mesosphere_mesos_NetworkIsolator")]), false).text;
    assert!(text.contains("posix/mem") && !text.contains("NetworkIsolator"), "{text}");
}

#[test]
fn each_host_keeps_its_fully_qualified_name() {
    let edits = [
        (r#""master-1"],"#, r#""master-1"], ["canonical-name", "master-1.example.org"],"#),
        (r#""agent-1"],"#, r#""agent-1"], ["canonical-name", "agent-1.lab.example.org"],"#),
        (r#""agent-2"],"#, r#""agent-2"], ["canonical-name", "agent-20.example.org"],"#),
    ];
    for calico_only in [false, true] {
        let text = imported(&site(&edits), calico_only).text;
        let hosts = testkit::fixtures::rendered(&text, &Data::built_in()).unwrap();
        let blocks = hosts.iter().flat_map(|host| host.blocks.values());
        assert_eq!(
            Vec::from_iter(blocks.filter_map(|block| block.content.parts()[0].lines().next())),
            [
                "10.0.0.1 master-1.example.org master-1",
                "10.0.0.11 agent-1.lab.example.org agent-1",
                "10.0.0.1 master-1"
            ]
        );
    }
}

#[test]
fn an_agent_that_gets_calico_is_exempted_from_dockers_forward_policy() {
    let drops = (r#"["addresses","#, r#"["forward-policy", ":FORWARD DROP [0:0]"], ["addresses","#);
    let without_calico = ("Running", "Stopped");
    let count = |edits: Edits<'_>| imported(&site(edits), false).text.matches("calico-forwarding").count();
    assert_eq!([count(&[drops, without_calico]), count(&[drops]), count(&[without_calico])], [2, 0, 0]);
}

#[test]
fn the_network_isolator_stays_in_the_list_if_it_is_the_only_one() {
    let isolator = r"--isolation=com_mesosphere_mesos_NetworkIsolator\u0000--gc_delay";
    let text = imported(&site(&[("--gc_delay", isolator)]), false).text;
    assert!(!text.contains("cannot express"), "{text}");
    let hosts = testkit::fixtures::rendered(&text, &Data::built_in()).unwrap();
    let flag = &hosts[1].files[&"/etc/mesos-slave/isolation".parse::<model::HostPath>().unwrap()];
    assert_eq!(flag.content.trim(), "com_mesosphere_mesos_NetworkIsolator");
}

#[test]
fn the_tools_own_launcher_is_not_imported() {
    let is_imported = |directory: &str| {
        let flags = format!(r"--launcher_dir={directory}\u0000--gc_delay");
        imported(&site(&[("--gc_delay", &flags)]), false).text.contains("launcher_dir")
    };
    assert_eq!(["/opt/mesos", "/run/mesos-launcher"].map(is_imported), [true, false]);
}

#[test]
fn a_sites_agent_keeps_a_name_from_a_reverse_lookup() {
    let first_line = |edits: Edits<'_>, calico_only: bool| {
        let text = imported(&site(edits), calico_only).text;
        let hosts = testkit::fixtures::rendered(&text, &Data::built_in()).unwrap();
        hosts[2].blocks.values().flat_map(|block| block.content.parts()[0].lines()).next().unwrap().to_owned()
    };
    let (no_flag, renamed) =
        (("MESOS_HOSTNAME=", "OTHER="), (r#""hostname": "agent-2""#, r#""hostname": "ip-12.cloud""#));
    assert_eq!(first_line(&[no_flag, renamed], true), "10.0.0.12 ip-12.cloud");
    for (edits, calico_only) in [(&[no_flag][..], true), (&[renamed], true), (&[no_flag, renamed], false)] {
        assert_eq!(first_line(edits, calico_only), "10.0.0.1 master-1");
    }
}

#[test]
fn calico_only_is_not_advised_for_several_masters_of_mesos_1() {
    for calico_only in [false, true] {
        let site = site(&[("0.28.2", "1.0.1"), ("--quorum=1", "--quorum=2")]);
        let error = import(&site, &Options { calico_only, ..Options::default() }, &Data::built_in());
        assert_eq!(error.unwrap_err().message, "cannot import Mesos 1.0.1 with several masters");
    }
}
