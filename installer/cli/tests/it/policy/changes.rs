//! From a stored policy to changes, and back to tables.

use std::sync::Arc;

use data::Data;
use model::diagnostic::commas;
use policy::{Applied, DesiredPolicy, Group, Kind, Profile, Stored, import};
use serde_json::{Value, json};

use crate::policy::inventory;

fn desired(lines: &str) -> DesiredPolicy {
    let hosts = testkit::fixtures::rendered(&inventory(lines), &Data::built_in()).unwrap();
    let [policy] = hosts.into_iter().filter_map(|host| host.policy).collect::<Vec<_>>().try_into().unwrap();
    Arc::unwrap_or_clone(policy)
}

/// What the program prints for a cluster whose rules were written by hand.
fn answer() -> String {
    let profile = |id: &str, inbound: Value, tasks: &[&str]| {
        let rules = json!({ "id": id, "inbound_rules": inbound, "outbound_rules": [{ "action": "allow" }] });
        json!({ "rules": rules.to_string(), "tags": json!([id]).to_string(), "tasks": tasks })
    };
    let to_db = json!([{ "action": "allow", "protocol": "tcp", "src_tag": "ng_web", "dst_ports": [5432, "6000:6010"] }]);
    let profiles = json!({
        "ng_db": profile("ng_db", to_db, &["192.168.0.7 on a2"]),
        "ng_v1.2": profile("ng_v1.2", json!([{ "src_tag": "5592" }, { "src_net": "10.1.2.3/8" }]), &[]),
        "ng_odd": profile("ng_odd", json!([{ "action": "allow", "src_selector": "a == 'b'" }]), &[]),
        "5592": profile("5592", json!([{ "action": "allow", "src_tag": "5592" }]), &[]),
        "default_a1": profile("default_a1", json!([]), &[]),
        "x\n[vars]": {},
    });
    json!({ "policy": { "profiles": profiles, "networks": { "5592": "shop" }, "unusable": { "br": "it is a bridge" } } }).to_string()
}

fn stored() -> Stored {
    Stored::parse(&answer()).unwrap()
}

#[test]
fn imported_tables_change_nothing() {
    let tables = import(&stored(), &Kind::ALL.into());
    insta::assert_snapshot!(tables);
    let parsed: toml::Table = tables.parse().unwrap();
    let lines: String = parsed.iter().map(|(kind, groups)| format!("{kind} = {groups}\n")).collect();
    assert_eq!(desired(&lines).change(&Applied::new(), Some(&stored())), Default::default());
}

#[test]
fn a_change_shows_its_rules_and_connections() {
    let (stored, desired) = (
        stored(),
        desired(
            r#"netgroups.db.inbound = ["allow tcp from netgroup web to ports 6000:6011", "allow udp from hosts m1"]
            netgroups.web.outbound = ["deny to cidr 172.16.0.0/12", "allow"]
            netgroups.odd.inbound = []
            networks.shop = {}"#,
        ),
    );
    let change = desired.change(&Applied::new(), Some(&stored));
    let effects: String =
        change.effects(&stored.policy, &desired.site).iter().map(|effect| format!("{effect}\n")).collect();
    insta::assert_snapshot!(change.diff(&stored) + &effects);
}

#[test]
fn a_change_lists_the_rules_that_it_removes() {
    let earlier = desired("networks.shop = {}").applied(&Applied::new(), None);
    let change =
        desired("netgroups.db.inbound = []\nnetgroups.odd.inbound = []").change(&earlier, Some(&stored()));
    let removed = change.removed_rules(&stored());
    assert!(
        removed.iter().any(|rule| rule.starts_with("netgroup odd: ") && rule.contains("src_selector")),
        "{removed:?}"
    );
    assert_eq!(
        Vec::from_iter(removed.iter().filter(|rule| !rule.starts_with("netgroup odd"))),
        [
            "netgroup db: inbound allow tcp from netgroup web to ports 5432,6000:6010",
            "network shop: inbound allow from network shop",
            "network shop: outbound allow"
        ]
    );
}

#[test]
fn a_permission_that_moves_is_written_before_it_is_taken_away() {
    let moved = desired(
        "netgroups.db.inbound = []\nnetgroups.web.inbound = ['allow from netgroup web', 'allow tcp']",
    );
    let written = moved.change(&Applied::new(), Some(&stored())).written;
    assert_eq!(commas(written.iter().map(|(group, _)| group.name())), "web, db");
}

#[test]
fn only_declared_groups_are_taken_back_and_not_from_under_their_tasks() {
    let (stored, nothing) = (stored(), desired(""));
    assert_eq!(nothing.question(&Applied::new()), None, "an inventory without a policy costs no request");
    let created =
        desired("netgroups.db = {}\nnetworks.shop = {}\nnetworks.gone = {}").applied(&Applied::new(), None);
    let change = desired("networks.br = {}").change(&created, Some(&stored));
    assert_eq!(commas(&change.removed), "netgroup db, network shop");
    assert_eq!(
        Vec::from_iter(change.obstacles(&stored).into_iter().map(|obstacle| obstacle.seen)),
        [
            "the netgroup db would be removed, but tasks still use it: 192.168.0.7 on a2",
            "the network br cannot be managed: it is a bridge"
        ]
    );
    let db = Group::new(Kind::Netgroup, "db").unwrap();
    for keeps_db in
        [DesiredPolicy { is_rollback: true, ..nothing }, desired("vars.calico_profiles = ['ng_db']")]
    {
        let change = keeps_db.change(&created, Some(&stored));
        assert_eq!(change.written, [(db.clone(), Profile::initial(&db))]);
        assert_eq!(commas(&change.removed), "network shop");
    }
}

#[test]
fn no_answer_is_not_an_empty_policy() {
    for answer in ["", "{}", r#"{"error": "no leader"}"#, "python3: not found", &answer()[..200]] {
        assert!(Stored::parse(answer).is_err(), "{answer}");
    }
}

#[test]
fn fuzzed_answers_are_refused_or_give_valid_tables() {
    let desired = desired("netgroups.db = {}\nnetworks.shop.inbound = []");
    testkit::fuzz::feed("stored policies", &[answer().as_bytes()], |bytes| {
        let Ok(stored) = Stored::parse(&String::from_utf8_lossy(bytes)) else { return };
        import(&stored, &Kind::ALL.into()).parse::<toml::Table>().unwrap();
        desired.change(&Applied::new(), Some(&stored)).effects(&stored.policy, &desired.site);
    });
}
