//! The scripts that read Calico's settings and Docker's registration, against answers in etcd's form.

use cluster::desired::Probe;

use crate::{Place, host};

const MISSING: &str = r#"{"errorCode":100,"message":"Key not found","cause":"/calico","index":7}"#;
const REFUSED: &str = r#"{"errorCode":110,"message":"The request requires user authentication","index":0}"#;

/// Whether a script succeeds if etcd answers like this, and what it prints.
fn read(script: &str, wanted: &str, answer: &str) -> (bool, String) {
    let place = Place::new();
    fs_err::write(place.path("calico"), "ETCD_AUTHORITY=127.0.0.1:379\n").unwrap();
    place.program("curl", &format!("printf %s '{answer}'"));
    place.run(&format!("wanted='{wanted}'\n{}", script.replace("/etc/sysconfig", "/var/lib")))
}

#[test]
fn the_pool_is_read_with_its_options_or_not_at_all() {
    let pool = |answer: &str| {
        read(include_str!("../../../../templates/calico-node/ip-pool.read"), "10.1.0.0/16 ipip", answer)
    };
    for (value, expected) in [
        (r#"{"cidr": "10.1.0.0/16"}"#, "10.1.0.0/16"),
        (r#"{"masquerade": true, "cidr": "10.1.0.0/16", "ipip": "tunl0"}"#, "10.1.0.0/16 ipip,nat-outgoing"),
        (r#"{"cidr":"10.1.0.0/16","masquerade":true}"#, "10.1.0.0/16 nat-outgoing"),
    ] {
        let answer = serde_json::json!({"action": "get", "node": {"value": value}});
        assert_eq!(pool(&answer.to_string()), (true, expected.to_owned()));
    }
    assert_eq!(pool(MISSING), (true, String::new()));
    assert!(!pool(REFUSED).0 && !pool("").0);
}

#[test]
fn profiles_are_found_by_their_whole_names() {
    let script = include_str!("../../../../templates/calico-node/profiles.read");
    let answer = r#"{"action":"get","node":{"nodes":[{"key":"/calico/v1/policy/profile/web-2","dir":true},{"dir":true,"key":"/calico/v1/policy/profile/db"}]}}"#;
    assert_eq!(read(script, "db web web-2", answer), (true, "db web-2".to_owned()));
    assert!(!read(script, "db", REFUSED).0);
}

#[test]
fn docker_is_unhealthy_if_a_working_etcd_does_not_hear_from_it() {
    let agent =
        "[[hosts]]\nname = 'a2'\naddress = '10.0.0.5'\nroles = ['agent']\ncontainerizers = ['docker']";
    let (place, host) = (Place::new(), host("a2", agent, |_| ()));
    let unit = host.units.iter().find(|unit| unit.name.as_str() == "docker.service").unwrap();
    let Probe::Script { script, .. } = &unit.health[0].probe else { panic!("{unit:?}") };
    for (key, uptime, is_healthy) in [
        (r#"{"action":"get"}"#, "2h0m1.5s", true),
        (MISSING, "1m2.5s", false),
        (MISSING, "512.5ms", true),
        ("", "", true),
    ] {
        let stats = format!(r#"{{"leaderInfo":{{"uptime":"{uptime}"}}}}"#);
        place.program(
            "curl",
            &format!("case $* in */nodes/10.0.0.5:2376) echo '{key}' ;; *) echo '{stats}' ;; esac"),
        );
        assert_eq!(place.says(&script.to_string()) == "it is not cut off", is_healthy, "{key} {uptime}");
    }
}
