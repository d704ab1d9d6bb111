//! Marathon's health check, against canned answers.

use config::desired::Probe;

use crate::role_scripts::{Place, follower, host, master};

#[test]
fn marathon_may_be_registered_with_a_leaving_master() {
    let (place, host) = (Place::new(), host("m1", "", |_| ()));
    let unit = host.units.iter().find(|unit| unit.name.as_str() == "marathon.service").unwrap();
    let script = unit.health.iter().find_map(|check| match &check.probe {
        Probe::Script { script, .. } => Some(script.replace("10.0.0.", "127.0.0.").replace(":5050", ":1")),
        _ => None,
    });
    let info = r#"{"frameworkId":"f","version":"1.1.5","marathon_config":{"mesos_leader_ui_url":"http://m4:5050/"}}"#;
    let marathon = master(&[("/v2/info", info)]);
    let script = script.unwrap().replace("8080", marathon.split_once(':').unwrap().1);
    for (frameworks, expected) in [
        (r#"{"id":"g","active":false},{"active":true,"id":"f"}"#, "working as: leader\nversion: 1.1.5"),
        (r#"{"id":"g","active":true},{"id":"f","active":false}"#, "is not registered"),
    ] {
        let leaving = master(&[("/state-summary", &format!(r#"{{"frameworks":[{frameworks}]}}"#))]);
        let said = place.says(&script.replace("127.0.0.2:1", &follower(Some(&leaving))));
        assert!(said.contains(expected), "{said}");
    }
}
