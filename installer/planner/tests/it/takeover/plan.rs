//! The overview and the checks of a takeover.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use super::{Edits, HOSTS, MASTER, answer, edited, imported, read, site};
use config::render::{self, Templates};
use data::Data;
use facts::running::Program;
use facts::{Facts, UnitFacts};
use planner::archive::Writer;
use planner::backup::{self, Candidate, Source};
use planner::checks::{self, Command, Input, Subject, Surroundings};
use planner::overview::Overview;
use planner::takeover::differences;

static INVENTORY: LazyLock<String> = LazyLock::new(|| imported(&site(&[]), false).text);

/// Plans the imported inventory with `edits`, after `change` to each host's facts.
fn planned<T>(edits: Edits<'_>, change: fn(&mut Facts), inspect: impl Fn(&Input<'_>) -> T) -> T {
    planned_on(&[], edits, change, inspect)
}

/// Like `planned`, after applying `recorded` to the hosts' recorded responses.
fn planned_on<T>(
    recorded: Edits<'_>,
    edits: Edits<'_>,
    change: fn(&mut Facts),
    inspect: impl Fn(&Input<'_>) -> T,
) -> T {
    let (mut text, data) = (edited(&INVENTORY, edits), Data::built_in());
    if edits.contains(&SECRETS) {
        text = text.replace("secrets = false", "#");
    }
    let (mut cluster, _) = testkit::fixtures::resolve(&text, &data);
    let mut desired = testkit::fixtures::rendered(&text, &data).unwrap();
    if edits.contains(&SECRETS) {
        for owner in ["marathon", "mesos_agent", "mesos_framework", "mesos_marathon", "mesos_zookeeper"] {
            cluster.secrets.insert(format!("{owner}_secret").parse().unwrap(), "generated".into());
        }
        desired = render::render(&cluster, &Templates::load(&data, &cluster.roles).unwrap()).unwrap();
    }
    let packages = testkit::fixtures::packages(&desired);
    let facts = HOSTS.map(|recording| {
        let running = read(&edited(recording, recorded));
        let unit = |program: &Program| (program.unit().parse().unwrap(), UnitFacts::running());
        let units = running.services.keys().map(unit).collect();
        let mut facts = Facts { units, running: Arc::new(running), ..Facts::of_bare_host() };
        change(&mut facts);
        facts
    });
    let plans = [0, 1, 2].map(|at| planner::plan::plan(&desired[at], &facts[at], Some(&packages)));
    let subjects = [0, 1, 2].map(|at| Subject {
        host: &cluster.hosts[at],
        desired: &desired[at],
        facts: &facts[at],
        plan: plans[at].as_ref(),
        packages: Some(&packages),
        answers: None,
    });
    let (surroundings, master) =
        (Surroundings::new(&cluster, &[].into()), serde_json::from_str(&edited(MASTER, recorded)).unwrap());
    let answers = subjects.map(|subject| {
        Vec::from_iter(
            surroundings.questions(&subject).iter().map(|asked| (asked.clone(), answer(&master, asked))),
        )
    });
    let hosts = [0, 1, 2].map(|at| Subject { answers: Some(&answers[at]), ..subjects[at] });
    inspect(&Input { cluster: &cluster, hosts: hosts.into(), missing: Vec::new() })
}

fn problems(input: &Input<'_>, check: &str) -> String {
    let findings = checks::run(input, Command::Apply, &BTreeSet::new()).into_iter();
    let problems = findings.filter(|finding| finding.name == check && !finding.ok);
    problems.map(|it| format!("{:?}: {} | {}\n", it.level, it.seen, it.remedy.unwrap())).collect()
}

fn add_file(facts: &mut Facts, path: &str, text: &str) {
    let file = facts::FileFacts {
        digest: Some(model::Digest::of(text)),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: model::Mode::PUBLIC,
        kind: "regular file".to_owned(),
        content: Some(text.into()),
    };
    facts.files.insert(path.parse().unwrap(), file.into());
}

/// With this edit, the cluster has secrets, and so Marathon has its own principal.
const SECRETS: (&str, &str) = ("marathon_options.mesos_authentication_principal", "#");

const NOBODY: (&str, &str) = ("marathon_options.mesos_user", "#");

#[test]
fn the_imported_inventory_loses_nothing() {
    planned(
        &[],
        |_| {},
        |input| {
            let all = input.hosts.iter().flat_map(|subject| differences(subject.desired, subject.facts));
            assert_eq!(Vec::from_iter(all.filter(|difference| difference.is_lost())), []);
            assert_eq!(problems(input, "takeover"), "");
        },
    );
}

#[test]
fn harmless_changes_are_only_listed_and_equal_hosts_share_a_row() {
    let edits = [
        ("mesos_agent_isolation", "#"),
        ("mesos_agent_flags.gc_delay", "#"),
        ("ip_pool", "#"),
        ("\"a\"", "\"c\""),
    ];
    let overview = planned(
        &edits,
        |_| {},
        |input| {
            assert_eq!(problems(input, "takeover"), "");
            Overview::of(input).unwrap()
        },
    );
    let rows = overview.settings.iter().map(|row| serde_json::to_string(row).unwrap() + "\n");
    insta::assert_snapshot!(String::from_iter(rows));
    assert!(overview.restarted_tasks["agent-1"].iter().any(|task| task.starts_with("pinned.")));
    let converted =
        overview.irreversible.keys().filter(|change| change.contains("changes to its data remain"));
    assert_eq!(converted.count(), 3, "{:?}", overview.irreversible);
}

#[test]
fn a_change_that_stops_an_application_is_refused() {
    let edits = [
        NOBODY,
        ("[vars]", "[vars]\nmarathon_zk_path = \"/other\"\netcd_data_dir = \"/srv/etcd\""),
        ("vars.mesos_agent_hostname", "#"),
        ("attributes.rack = \"b\"", ""),
        ("marathon_options.env_vars_prefix", "#"),
        ("marathon_options.mesos_role", "#"),
    ];
    insta::assert_snapshot!(planned(&edits, |_| {}, |input| problems(input, "takeover")));
}

#[test]
fn an_agent_keeps_the_ports_that_an_application_requires() {
    let fixed = [(
        r#""id": "/pinned","#,
        r#""id": "/pinned", "requirePorts": true, "portDefinitions": [{"port": 30500}],"#,
    )];
    let found =
        |range| planned_on(&fixed, &[("[30000-32000]", range)], |_| {}, |it| problems(it, "takeover"));
    assert_eq!(found("[30000-31000]"), "");
    let refusal = found("[31000-32000]");
    assert!(refusal.starts_with("Failed") && refusal.contains("/pinned"), "{refusal}");
}

#[test]
fn an_agent_keeps_the_isolator_that_an_application_uses() {
    let isolated = [
        ("posix/cpu,posix/mem", "posix/cpu,com_mesosphere_mesos_NetworkIsolator"),
        (r#""container": null, "ipAddress": null"#, r#""container": null, "ipAddress": {}"#),
    ];
    let isolate = |facts: &mut Facts| {
        if let Some(agent) = Arc::make_mut(&mut facts.running).services.get_mut(&Program::MesosAgent) {
            agent.settings.insert("isolation".to_owned(), agent.effective["isolation"].clone());
        }
    };
    let found = |edits: Edits<'_>| planned_on(&isolated, edits, isolate, |it| problems(it, "takeover"));
    assert_eq!(found(&[(r#"containerizers = ["docker"]"#, r#"containerizers = ["docker", "mesos"]"#)]), "");
    let refusal = found(&[]);
    assert!(refusal.starts_with("Failed") && refusal.contains("/worker"), "{refusal}");
}

#[test]
fn running_services_are_not_sent_to_an_empty_ensemble() {
    let without_ensembles = |facts: &mut Facts| {
        for program in [Program::ZooKeeper, Program::Etcd] {
            Arc::make_mut(&mut facts.running).services.remove(&program);
            facts.units.remove(program.unit());
            facts.values.insert(format!("{}_member", program.role()).parse().unwrap(), "empty".to_owned());
        }
    };
    let found = planned(&[], without_ensembles, |input| problems(input, "membership"));
    for role in ["zookeeper", "etcd"] {
        assert!(found.contains(&format!("Failed: all {role} members are new")), "{found}");
    }
}

#[test]
fn an_agent_is_not_sent_to_another_znode() {
    let edits = [("[vars]", "[vars]\nmesos_zk_path = \"/other\"")];
    let found = planned(&edits, |_| {}, |input| problems(input, "takeover"));
    assert!(found.contains("Failed: the change of mesos-agent's master"), "{found}");
}

#[test]
fn another_mesos_user_lists_its_applications_on_installed_hosts_too() {
    let warnings = |edits: Edits<'_>| {
        planned(
            edits,
            |facts| facts.running = Arc::default(),
            |input| {
                assert_eq!(Overview::of(input), None);
                problems(input, "marathon-framework")
            },
        )
    };
    assert!(warnings(&[NOBODY]).contains("will run as `nobody`: /db, /pinned, /worker |"));
    assert_eq!(warnings(&[]), "");
}

#[test]
fn a_plan_hides_the_sites_passwords_and_omits_a_proxy_that_stays() {
    let add_files = |facts: &mut Facts| {
        for (path, text) in [
            ("/etc/default/marathon", "MESOSPHERE_KEYSTORE_PASS=hunter2\n"),
            ("/etc/mesos/zk", "zk://ops:hunter2@localhost:2181/mesos\n"),
            ("/etc/systemd/system/docker.service.d/proxy.conf", "Environment=HTTP_PROXY=proxy\n"),
        ] {
            add_file(facts, path, text);
        }
        let docker = Arc::make_mut(&mut facts.running).services.get_mut(&Program::Docker).unwrap();
        docker.settings.extend(["$HTTP_PROXY", "$DROPPED"].map(|name| (name.to_owned(), "proxy".to_owned())));
    };
    planned(&[], add_files, |input| {
        let plan = serde_json::to_string(input.hosts[0].plan.unwrap()).unwrap();
        assert!(plan.contains("-MESOSPHERE_KEYSTORE_PASS=[redacted]") && !plan.contains("hunter2"));
        let overview = serde_json::to_string(&Overview::of(input)).unwrap();
        assert!(overview.contains("$DROPPED") && !overview.contains("$HTTP_PROXY"), "{overview}");
    });
}

#[test]
fn the_sites_calico_node_may_hold_its_port_only_in_the_unit_that_is_taken_over() {
    fn listen(facts: &mut Facts) {
        let process =
            facts::Process { id: 7, name: "bird".to_owned(), unit: Some("docker-1.scope".to_owned()) };
        let bird =
            facts::Listener { udp: false, address: "0.0.0.0".to_owned(), port: 179, process: Some(process) };
        facts.environment.listeners.push(bird);
        facts.answers = vec![facts::Answer::Nothing; 100];
    }
    assert_eq!(planned(&[], listen, |input| problems(input, "ports")), "");
    let without_unit = |facts: &mut Facts| {
        listen(facts);
        facts.units.remove("calico.service");
    };
    assert!(
        planned(&[], without_unit, |input| problems(input, "ports")).contains("docker rm -f calico-node")
    );
}

#[test]
fn a_risky_change_is_refused_if_marathon_does_not_list_its_applications() {
    let move_port = |facts: &mut Facts| {
        if let Some(marathon) = Arc::make_mut(&mut facts.running).services.get_mut(&Program::Marathon) {
            marathon.settings.insert("http_port".to_owned(), "8081".to_owned());
        }
    };
    let found = planned(&[NOBODY], move_port, |input| problems(input, "takeover"));
    assert!(found.starts_with("Failed: Marathon does not list its applications"), "{found}");
}

#[test]
fn a_backup_omits_an_etcd_that_the_takeover_adds_but_not_an_erased_one() {
    let omits_etcd = |input: &Input<'_>| {
        let Subject { host, desired, facts, .. } = input.hosts[0];
        let master = Candidate { host, desired, facts: Ok(facts), answers: &[] };
        let writer = Writer::for_stream(facts.clock).unwrap();
        let plan = backup::plan(input.cluster, &[master], Source::Services, &writer);
        plan.manifest.omitted.iter().any(|part| part.starts_with("etcd, "))
    };
    assert!(planned(&[], |facts| facts.units.retain(|unit, _| unit.as_str() != "etcd.service"), omits_etcd));
    assert!(!planned(&[], |facts| facts.units.clear(), omits_etcd));
    assert!(!planned(&[], |_| {}, omits_etcd));
}

#[test]
fn marathons_move_to_root_is_listed_unless_a_drop_in_keeps_its_user() {
    fn set_user(facts: &mut Facts) {
        if let Some(marathon) = Arc::make_mut(&mut facts.running).services.get_mut(&Program::Marathon) {
            marathon.user = Some("apps".to_owned());
        }
    }
    let with_drop_in = |facts: &mut Facts| {
        set_user(facts);
        add_file(facts, "/etc/systemd/system/marathon.service.d/user.conf", "User=apps\n");
    };
    let row = |input: &Input<'_>| {
        let row = Overview::of(input)?.settings.into_iter().find(|row| row.setting == "user")?;
        Some(format!("{} {} {}", row.program, row.running?, row.planned?))
    };
    assert_eq!(planned(&[], set_user, row).unwrap(), "marathon apps root");
    assert_eq!([planned(&[], with_drop_in, row), planned(&[], |_| {}, row)], [None, None]);
}

#[test]
fn a_password_is_replaced_but_not_dropped() {
    for (recorded, setting) in [
        (
            (
                "MARATHON_ENV_VARS_PREFIX=",
                r"MESOSPHERE_HTTP_CREDENTIALS=ops:hunter2\u0000MARATHON_ENV_VARS_PREFIX=",
            ),
            "marathon's `http_credentials`",
        ),
        (
            ("--event_subscriber", r"--http_credentials\u0000ops:hunter2\u0000--event_subscriber"),
            "marathon's `http_credentials`",
        ),
        (("--zk=zk://", "--zk=zk://ops:hunter2@"), "mesos-master's `zk`"),
        (("MESOS_MASTER=zk://", "MESOS_MASTER=zk://ops:hunter2@"), "mesos-agent's `master`"),
        (("--quorum=1", r"--quorum=1\u0000--credentials=/etc/site"), "mesos-master's `credentials`"),
        (("--quorum=1", r"--quorum=1\u0000--authenticate_slaves"), "mesos-master's `authenticate_slaves`"),
    ] {
        let found = |edits: Edits<'_>| planned_on(&[recorded], edits, |_| {}, |it| problems(it, "takeover"));
        let refusal = found(&[]);
        let expected = format!("Failed: the run would drop the password or access rule in {setting} | ");
        assert!(refusal.starts_with(&expected) && !refusal.contains("hunter2"), "{refusal}");
        assert_eq!(found(&[SECRETS]), "", "{setting}");
    }
}

#[test]
fn a_login_in_a_file_that_a_flag_refers_to_is_not_dropped() {
    let recorded = [
        ("--zk=zk://localhost:2181/mesos", "--zk=file:///etc/zk"),
        (r#""zk": "zk://"#, r#""zk": "zk://a:b@"#),
    ];
    let found = planned_on(&recorded, &[], |_| {}, |input| problems(input, "takeover"));
    assert!(found.contains("in mesos-master's `zk`"), "{found}");
}

#[test]
fn the_help_for_a_dropped_acl_or_variable_keeps_it() {
    let acls = [("--quorum=1", r"--quorum=1\u0000--acls=/etc/acls")];
    let line = r#"mesos_master_flags.acls = "/etc/acls""#;
    let found = |edits: Edits<'_>| planned_on(&acls, edits, |_| {}, |it| problems(it, "takeover"));
    assert!(found(&[]).contains(&format!("Keep it with `{line}`.")), "{}", found(&[]));
    assert_eq!(found(&[("[vars]", &format!("[vars]\n{line}"))]), "");

    let password = [("JAVA_OPTS=-Xmx400m", r"JAVA_OPTS=-Xmx400m\u0000MESOSPHERE_KEYSTORE_PASS=hunter2")];
    let found = |change| planned_on(&password, &[], change, |it| problems(it, "takeover"));
    assert!(found(|_| {}).contains("Put `MESOSPHERE_KEYSTORE_PASS=…` in a file"));
    let add_drop_in = |facts: &mut Facts| {
        add_file(facts, "/etc/systemd/system/marathon.service.d/key.conf", "EnvironmentFile=-/etc/key\n");
        add_file(facts, "/etc/key", "MESOSPHERE_KEYSTORE_PASS=hunter2\n");
    };
    assert_eq!(found(add_drop_in), "");
}

#[test]
fn an_unknown_layout_is_the_only_finding() {
    let credentials = ("--quorum=1", r"--quorum=1\u0000--credentials=/etc/site");
    for (recorded, reason) in [
        (
            &[("mesos-slave.service", "mesos-agent.service")][..],
            "not as mesos-slave.service on agent-1, agent-2",
        ),
        (&[("/opt/mesosphere/zookeeper", "/opt/zookeeper")], "zookeeper does not run from a known package"),
        (&[(r#"{"node":"#, r#"{"other":"#)], "etcd has none of Calico's records"),
        (&[credentials, ("--zk=zk://", "--zk=zk://ops:hunter2@")], "mesos-master has its own credentials"),
    ] {
        let findings =
            planned_on(recorded, &[], |_| {}, |it| checks::run(it, Command::Apply, &BTreeSet::new()));
        let [finding] = &findings[..] else { panic!("{findings:?}") };
        assert!(!finding.ok && finding.seen.contains(reason), "{finding:?}");
    }
}

#[test]
fn an_agent_that_stays_the_sites_needs_the_known_layout_too() {
    let hosts = "cluster = { name = 'prod', release = '0.28', containerizers = ['docker'] }
        access.firewall = 'host'
        tls.mode = 'off'
        hosts = [
            { name = 'master-1', address = '10.0.0.1', roles = ['etcd', 'site-mesos-master', 'site-marathon'] },
            { name = 'agent-{1..2}', address = '10.0.0.{2..3}', roles = ['site-mesos-agent'] },
        ]";
    let recorded = [("mesos-slave.service", "mesos-agent.service")];
    let found = planned_on(&recorded, &[(&INVENTORY, hosts)], |_| {}, |it| problems(it, "layout"));
    assert!(found.contains("not as mesos-slave.service on agent-1, agent-2"), "{found}");
}

#[test]
fn the_tasks_of_a_stopped_agent_are_listed_and_protected() {
    let stop = |facts: &mut Facts| {
        facts.units.remove("mesos-slave.service");
        facts.values.insert("docker_tasks".parse().unwrap(), "1 db.7".to_owned());
        let running = Arc::make_mut(&mut facts.running);
        running.services.remove(&Program::MesosAgent);
        running.tasks.clear();
    };
    let (overview, found) = planned(&[], stop, |it| (Overview::of(it).unwrap(), problems(it, "containers")));
    assert!(overview.restarted_tasks["agent-1"].contains("db.7"), "{overview:?}");
    assert!(found.contains("since their agent is stopped: db.7"), "{found}");
}

#[test]
fn a_stopped_marathon_keeps_its_password() {
    let stop = |facts: &mut Facts| {
        Arc::make_mut(&mut facts.running).services.remove(&Program::Marathon);
        add_file(facts, "/etc/default/marathon", "export MESOSPHERE_HTTP_CREDENTIALS=ops:hunter2\n");
    };
    assert!(planned(&[], stop, |it| problems(it, "takeover")).contains("marathon's `http_credentials`"));
    assert_eq!(planned(&[SECRETS], stop, |it| problems(it, "takeover")), "");
}

#[test]
fn zookeepers_data_in_tmp_is_refused_with_the_steps_to_move_it() {
    let in_tmp = [("dataDir=/var/lib", "dataDir=/tmp")];
    let steps = "`mv -T /tmp/zookeeper /var/lib/zookeeper`, set `dataDir=/var/lib/zookeeper`";
    assert!(imported(&site(&in_tmp), false).warnings.concat().contains(steps));
    let found = planned_on(&in_tmp, &[], |_| {}, |input| problems(input, "takeover"));
    assert!(found.starts_with("Failed") && found.contains(steps), "{found}");
}

#[test]
fn the_sites_docker_restarts_for_the_relay_and_its_outages_are_listed() {
    planned(
        &[],
        |_| {},
        |input| {
            let outages = Overview::of(input).unwrap().outages;
            assert!(
                outages.keys().any(|outage| outage.contains("Mesos-DNS has no task names")),
                "{outages:?}"
            );
            let (_, agents) =
                outages.iter().find(|(outage, _)| outage.ends_with("until Calico is back")).unwrap();
            assert_eq!(agents.len(), 2, "the master has no tasks");
            let mut plans = input.hosts.iter().map(|subject| subject.plan.unwrap());
            assert!(plans.all(|plan| plan.restarts().any(|unit| unit.as_str() == "docker.service")));
        },
    );
}
