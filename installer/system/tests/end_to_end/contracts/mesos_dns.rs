//! Mesos-DNS, on `master-1` of the cluster of `balancer`.

use serde_json::Value;

use crate::harness::Lab;

pub(crate) fn holds(lab: &Lab) {
    it_refuses_requests_that_accept_only_json(lab);
    its_api_listens_where_httplistener_says(lab);
    it_exits_on_a_resolver_with_a_zone_or_a_duplicate(lab);
    it_answers_before_it_knows_any_name(lab);
    it_finds_a_master_by_name_and_serves_only_addresses(lab);
}

/// Agents list the masters by name.
fn it_finds_a_master_by_name_and_serves_only_addresses(lab: &Lab) {
    for name in ["master.mesos", "master0.mesos"] {
        let addresses = lab.on("agent-1", &format!("getent ahostsv4 {name} | cut -d ' ' -f 1 | sort -u"));
        assert_eq!(addresses, lab.address(101), "{name}");
    }
}

fn it_refuses_requests_that_accept_only_json(lab: &Lab) {
    for (accept, status) in [("application/json", "406"), ("application/json, */*", "200")] {
        let url = format!("http://{}:8123/v1/version", lab.address(101));
        let ask = format!("curl -s -o /dev/null -w '%{{http_code}}' -H 'Accept: {accept}' {url}");
        assert_eq!(lab.on("master-1", &ask), status, "{accept}");
    }
}

fn its_api_listens_where_httplistener_says(lab: &Lab) {
    let listening = lab.on("master-1", "ss -Hltn sport = :8123");
    assert!(listening.contains(&format!("{}:8123", lab.address(101))), "{listening}");
}

fn it_exits_on_a_resolver_with_a_zone_or_a_duplicate(lab: &Lab) {
    for resolvers in [r#""fe80::1%lo""#, r#""127.0.0.2", "127.0.0.2""#] {
        let config = format!(r#"{{"masters": ["127.0.0.1:1"], "resolvers": [{resolvers}]}}"#);
        let said =
            lab.on("master-1", &format!("echo '{config}' | mesos-dns -config=/dev/stdin 2>&1; [ $? = 1 ]"));
        assert!(said.contains("resolver"), "{said}");
    }
}

/// So a version in its answer is not enough for the health check.
fn it_answers_before_it_knows_any_name(lab: &Lab) {
    let leader =
        || serde_json::from_str::<Value>(&lab.http("master-1", 8123, "/v1/hosts/leader.mesos")).unwrap();
    assert_eq!(leader()[0]["ip"], lab.address(101));
    let file = "/etc/mesos-dns/config.json";
    let restart = "systemctl restart mesos-dns";
    // It asks the listed masters, here at a closed port.
    lab.on("master-1", &format!(r#"sed -i.right 's/:5053"/:1"/' {file}; {restart}"#));
    let ask = |path: &str| format!("curl -sSf http://{}:8123/v1/{path}", lab.address(101));
    lab.eventually_on("master-1", "its version", &format!("{} | grep Mesos-DNS", ask("version")));
    assert_eq!(leader()[0]["ip"], "");
    let status = lab.run("status", &[]).exit(1).to_string();
    assert!(status.contains("has not read the state of a Mesos master"), "{status}");

    lab.on("master-1", &format!("mv {file}.right {file}; {restart}"));
    let known = format!("{} | grep -F {}", ask("hosts/leader.mesos"), lab.address(101));
    lab.eventually_on("master-1", "the name of the leader", &known);
}
