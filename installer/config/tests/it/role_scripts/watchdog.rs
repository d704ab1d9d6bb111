//! What Marathon's watchdog takes for a missing leader.

use data::Data;

use crate::role_scripts::{Place, master};

#[test]
fn a_busy_leader_is_not_taken_for_a_missing_one() {
    let watchdog = Data::built_in().text("templates/marathon-watchdog/watchdog").unwrap();
    let (functions, _) = watchdog.text().split_once("\nwhile ").unwrap();
    for (answer, is_missing) in [
        ("HTTP/1.1 503 Could not determine the current leader", true),
        ("HTTP/1.1 503 Service Unavailable\r\n\r\n<pre>Could not determine the current leader</pre>", true),
        ("HTTP/1.1 503 Too many concurrent requests! Allowed: 5.", false),
        ("pong", false),
    ] {
        let marathon = master(&[("/ping", answer)]);
        let (address, port) = marathon.split_once(':').unwrap();
        let script = format!("{functions}\naddress={address} port={port} login=\nknows_no_leader");
        assert_eq!(Place::new().run(&script).0, is_missing, "{answer}");
    }
}
