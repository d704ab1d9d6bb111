//! Marathon's health check, against canned answers.

use cluster::desired::Probe;

use crate::{Place, host};

/// Every request runs under `timeout`, which ends with the address and the path of a master.
const ANSWERS: &str = r#"printf 'HTTP/1.0 200 OK\r\n\r\n'
case $5$6 in
'') echo '{"frameworkId":"f","mesos_leader_ui_url":"http://m4:5050/"}' ;;
*/state) echo '{"leader":"master@10.0.0.9:5050"}' ;;
10.0.0.9:5050/state-summary) echo '{"frameworks":[{"id":"f","active":ACTIVE}]}' ;;
*) echo '{"frameworks":[]}' ;;
esac"#;

#[test]
fn marathon_may_be_registered_with_a_leaving_master() {
    let (place, host) = (Place::new(), host("m1", "", |_| ()));
    let unit = host.units.iter().find(|unit| unit.name.as_str() == "marathon.service").unwrap();
    let script = unit.health.iter().find_map(|check| match &check.probe {
        Probe::Script { script, .. } => Some(script.to_string()),
        _ => None,
    });
    let script = format!("{}\n{}", include_str!("../../src/shell/http_get.sh"), script.unwrap());
    for (active, expected) in [("true", "working as: leader"), ("false", "is not registered")] {
        place.program("timeout", &ANSWERS.replace("ACTIVE", active));
        let said = place.says(&script);
        assert!(said.contains(expected), "{said}");
    }
}
