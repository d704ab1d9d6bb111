//! The agent's reservations, compared with `mesos_agent_resources`.

use crate::role_scripts::{Place, fact, host};

/// A checkpointed `Resource` that a framework has reserved, as Mesos 0.28.2 writes it.
fn reserved(name: &str, value: &[u8]) -> Vec<u8> {
    let head = [0x0a, u8::try_from(name.len()).unwrap()];
    let message = [&head, name.as_bytes(), value, b"\x32\x02db\x42\x0a\x0a\x08marathon"].concat();
    [&u32::try_from(message.len()).unwrap().to_le_bytes(), &message[..]].concat()
}

#[test]
#[ignore = "needs python3"]
fn resources_must_cover_the_reservations() {
    let place = Place::new();
    place.make("mesos/meta/resources");
    let disk = reserved("disk", &[&b"\x10\x00\x1a\x09\x09"[..], &10_f64.to_le_bytes()].concat());
    let port = reserved("ports", b"\x10\x01\x22\x0a\x0a\x08\x08\x98\xf2\x01\x10\x98\xf2\x01");
    fs_err::write(place.path("mesos/meta/resources/resources.info"), [&disk[..], &disk, &port].concat())
        .unwrap();
    for (resources, uncovered) in [
        ("cpus = 1", "none"),
        ("disk = 20, ports = '[80-80,31000-32000]'", "none"),
        ("disk = 19", "disk 20"),
        ("'disk(prod)' = 100", "disk 10"),
        ("ports = '[20000-30999]'", "ports 31000"),
    ] {
        let agent = host("a1", &format!("mesos_agent_resources = {{ {resources} }}"), |_| ());
        assert_eq!(place.says(&fact(&agent, "mesos_agent_uncovered_reservation")), uncovered, "{resources}");
    }
}

#[test]
fn a_host_without_python_gives_no_verdict() {
    let place = Place::new();
    place.make("mesos/meta/resources");
    fs_err::write(place.path("mesos/meta/resources/resources.info"), reserved("disk", b"")).unwrap();
    let agent = host("a1", "mesos_agent_resources = { disk = 5 }", |_| ());
    let script = fact(&agent, "mesos_agent_uncovered_reservation");
    assert_eq!(place.says(&format!("(PATH=/nowhere\n{script}\n) 2>/dev/null; echo $?")), "127");
}
