use serde_json::{Value, json};

use super::*;

const TASK: &str = "mesos-S0.45c9bd77-02d7-11f2-86d0-0a36739994c3";

fn container(name: &str, host_config: Value, networks: Value) -> String {
    let state = json!({"Running": true, "Restarting": false, "ExitCode": 0, "StartedAt": "2027-01-01T00:00:00.5Z", "FinishedAt": "0001-01-01T00:00:00Z"});
    let inspected = json!({"Id": format!("id-{name}"), "Name": format!("/{name}"), "Image": "registry", "State": state, "HostConfig": host_config, "NetworkSettings": networks});
    format!("{inspected}\n")
}

fn parse(items: &[(&str, &str)]) -> Result<Workload, Explanation> {
    let lines = items.iter().map(|(kind, value)| format!("{kind} {}\n", BASE64_STANDARD.encode(value)));
    Workload::parse(&Answer::Bytes((String::from_iter(lines) + "end\n").into_bytes()))
}

#[test]
fn tasks_and_ephemeral_ports_are_left_out() {
    let published = json!({"Ports": {"80/tcp": [{"HostPort": "31000"}], "81/tcp": null}});
    let containers =
        container(TASK, json!({}), published) + &container("mesos-dns", json!({}), json!({"Ports": null}));
    let workload = parse(&[
        ("docker", "1\n2\n"),
        ("containers", &containers),
        (
            "listeners",
            "Address:Port kernel\n22 sshd\n53 mesos-dns id-mesos-dns\n31000 docker-proxy\n40000 java\n",
        ),
        ("ephemeral-ports", "32768\t60999\n"),
        ("agent", "/tmp/mesos/meta/slaves/1-S0\n"),
    ])
    .unwrap();
    let [dns] = &workload.containers[..] else { panic!("{workload:?}") };
    assert_eq!((dns.name.as_str(), &dns.ports), ("mesos-dns", &[53].into()));
    assert_eq!(Vec::from_iter(workload.ports.keys().copied()), [22, 53]);
    assert_eq!(workload.agent_id.as_deref(), Some("1-S0"));
}

#[test]
fn a_container_belongs_to_the_unit_that_starts_it() {
    let names = ["attached", "detached", "focused_turing", "registry", "of-a-job"];
    let containers = String::from_iter(names.map(|name| container(name, json!({}), json!({}))));
    let units = "Id=a.service\nActiveState=active\nMainPID=10\nRestart=on-failure\n\n\
        Id=b.service\nActiveState=active\nMainPID=0\nRequires=x docker.service\n\
        ExecStart={ path=/usr/bin/docker ; argv[]=/usr/bin/docker run -d --name detached registry ; }\n\n\
        Id=c.service\nActiveState=active\nMainPID=30\nRestart=always\n";
    let clients = "10 0 no docker run --rm --name=attached registry\n31 30 no /usr/bin/docker run registry\n\
        40 0 no docker start -a of-a-job\n";
    let workload =
        parse(&[("docker", ""), ("containers", &containers), ("units", units), ("clients", clients)])
            .unwrap();
    let launchers = workload
        .containers
        .iter()
        .map(|it| it.launcher.as_ref().map(|it| (it.unit.as_str(), it.returns_with_docker)));
    assert_eq!(
        Vec::from_iter(launchers),
        [Some(("a.service", false)), Some(("b.service", true)), Some(("c.service", true)), None, None]
    );
    assert!(workload.containers[0].removes_itself && !workload.containers[1].removes_itself);
}

#[test]
fn a_missing_response_is_not_an_empty_host() {
    assert!(parse(&[("docker", "1\n2\n")]).is_err());
    assert!(parse(&[("docker", ""), ("containers", &container("a;b", json!({}), json!({})))]).is_err());
    assert!(Workload::parse(&Answer::Bytes(b"agent \n".to_vec())).is_err());
    assert_eq!(parse(&[]), Ok(Workload::default()));
}
