//! The election that a new role or user of Marathon needs.

use config::desired::Setting;

use crate::role_scripts::{Place, host, master};

const OPTIONS: &str = "marathon_options = { mesos_role = 'db', mesos_user = 'nobody' }";

fn setting(vars: &str) -> Option<Setting> {
    let settings = host("m1", vars, |_| ()).units.into_iter().flat_map(|unit| unit.settings);
    { settings }.find(|setting| setting.name.as_str() == "marathon-registration")
}

/// The address of a master that lists Marathon with this role, or no framework.
fn listing(role: Option<&str>) -> String {
    let framework = |role| format!(r#"{{"name":"marathon","active":true,"role":"{role}","user":"nobody"}}"#);
    let state = format!(r#"{{"frameworks":[{}]}}"#, role.map(framework).unwrap_or_default());
    master(&[("/state", &state), ("/health", "ok")])
}

/// Runs a script of the setting, with these addresses for the three masters.
fn run(place: &Place, setting: &Setting, script: &str, masters: [&str; 3]) -> (bool, String) {
    let mut script = setting.script(script).replace("/etc/calico-mesos-install", "/var/lib");
    for (number, address) in (1..).zip(masters) {
        script = script.replace(&format!("10.0.0.{number}:5050"), address);
    }
    place.run(&script)
}

#[test]
fn only_the_elected_master_restarts_and_only_while_the_others_have_a_quorum() {
    let (place, setting) = (Place::new(), setting(OPTIONS).unwrap());
    place.program("systemctl", r#"echo "$@""#);
    let [follower, old, new] = [None, Some("*"), Some("db")].map(listing);
    let write = |masters| run(&place, &setting, &setting.write, masters);
    assert_eq!(write([&follower, &old, &follower]), (true, String::new()));
    assert_eq!(write([&new, &follower, &follower]), (true, String::new()));

    let (succeeded, said) = write([&old, &follower, "127.0.0.1:1"]);
    assert!(!succeeded && said.starts_with("the elected master must restart, but too few"), "{said}");
    let (succeeded, said) = write([&old, &follower, &follower]);
    assert!(
        !succeeded && said.starts_with("restart mesos-master.service\nMarathon has registered with role=*")
    );
}

#[test]
fn an_inactive_framework_is_not_taken_for_the_new_registration() {
    let (place, setting) = (Place::new(), setting(OPTIONS).unwrap());
    place.program("systemctl", r#"echo "$@""#);
    let state = r#"{"frameworks":[{"name":"marathon","active":false,"role":"*","user":"nobody"}]}"#;
    let (recovered, new) = (master(&[("/state", state)]), listing(Some("db")));
    let result = run(&place, &setting, &setting.write, [&recovered, &new, &listing(None)]);
    assert_eq!(result, (true, "restart mesos-master.service".to_owned()));
}

#[test]
fn the_elected_master_restarts_to_drop_a_role() {
    let (place, setting) = (Place::new(), setting("marathon_options.mesos_role = ''").unwrap());
    place.program("systemctl", r#"echo "$@""#);
    let [follower, old, new] = [None, Some("db"), Some("*")].map(listing);
    let (_, said) = run(&place, &setting, &setting.write, [&old, &new, &follower]);
    assert!(said.starts_with("restart mesos-master.service"), "{said}");
}

#[test]
fn an_election_is_planned_for_a_change_and_after_an_interrupted_run() {
    assert!(setting("marathon_options = { mesos_role = '', mesos_user = '' }").is_none());
    let (place, setting) = (Place::new(), setting(OPTIONS).unwrap());
    let read = |role| run(&place, &setting, &setting.read, [&listing(role); 3]).1;
    let remember = |value: &str| fs_err::write(place.path("marathon-registration"), value).unwrap();
    assert_eq!(read(None), "role=db user=nobody", "the master is new");
    remember("user=nobody\n");
    assert_eq!(read(None), "user=nobody");
    remember("role=db user=nobody\n");
    assert_eq!([read(None), read(Some("db"))], [&*setting.wanted; 2]);
    assert_eq!(read(Some("*")), "role=* user=nobody");
}
