//! The last lines of `status` and of a first `apply`.

use calico_mesos_install::commands::{Cli, Command};
use calico_mesos_install::report::{HostStatus, count_services, show_addresses};
use clap::Parser as _;
use config::desired::Probe;
use data::Data;
use deploy::event::Service;

#[test]
fn status_counts_services_and_mentions_what_else_is_wrong() {
    let service = |healthy: &bool| Service {
        log: Vec::new(),
        name: "a.service".parse().unwrap(),
        state: "active".to_owned(),
        version: None,
        healthy: *healthy,
        problem: None,
    };
    let host = |health: &[bool]| {
        (
            "h".parse().unwrap(),
            Ok(HostStatus { services: health.iter().map(service).collect(), drift: Ok(0) }),
        )
    };
    assert_eq!(count_services(&[host(&[true])], 0), "1 service healthy, 0 unhealthy");
    let hosts = [host(&[true, false]), host(&[true]), ("x".parse().unwrap(), Err("refused".into()))];
    assert_eq!(
        count_services(&hosts, 2),
        "2 services healthy, 1 unhealthy, 1 host unreachable, 2 changes pending"
    );
}

#[test]
fn web_interfaces_are_shown_as_others_reach_them() {
    let text = r#"
        cluster = { name = "t", release = "lab", containerizers = ["mesos"] }
        packages = { repo = "dist" }
        vars = { marathon_port = 8081 }
        hosts = [
            { name = "m1", address = "10.0.0.1", listen = "172.16.0.1", roles = ["master"] },
            { name = "m2", address = "10.0.0.2", roles = ["marathon"] },
            { name = "a1", address = "10.0.0.11", roles = ["agent"] },
        ]
    "#;
    let (cluster, _) = testkit::fixtures::resolve(text, &Data::built_in());
    let mut hosts = testkit::fixtures::rendered(text, &Data::built_in()).unwrap();
    assert_eq!(
        show_addresses(&cluster, &hosts),
        "Mesos: http://10.0.0.1:5050\nMarathon: http://10.0.0.1:8081, http://10.0.0.2:8081\n"
    );
    assert_eq!(show_addresses(&cluster, &hosts[2..]), "", "only the hosts of the run");

    let mut checks = hosts[0].units.iter_mut().flat_map(|unit| &mut unit.health);
    checks.find(|check| check.port == 5050).unwrap().probe =
        Probe::Https { path: "/".to_owned(), contains: None, directory: "/etc/tls".parse().unwrap() };
    assert_eq!(
        show_addresses(&cluster, &hosts[..1]),
        "Mesos: https://10.0.0.1:5050\nMarathon: http://10.0.0.1:8081\n"
    );
}

#[test]
fn the_next_command_reaches_the_same_hosts_with_the_same_roles() {
    let cli = Cli::parse_from(["tool", "apply", "my site.toml", "-yK", "--roles=own", "--limit=!a1"]);
    let Command::Apply(args) = &cli.command else { panic!("not `apply`") };
    assert_eq!(
        args.next_command(&cli.common),
        "calico-mesos-install verify 'my site.toml' --roles own --limit '!a1' -K"
    );
}
