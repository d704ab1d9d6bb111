//! etcd's members, users and backup.

use config::resolve::{Ensemble, ListedMember};

use super::harness::{ETCD, Host, INVENTORY};

const ETCDCTL: &str = "etcdctl --endpoints https://10.0.0.1:2379 --cacert /etc/etcd/tls/ca.pem \
                       --cert /etc/etcd/tls/cert.pem --key /etc/etcd/tls/key.pem";

fn member(inventory: &str) -> Host {
    let host = Host::new("m1", inventory);
    host.start_etcd();
    host.put("/site/key", "of others");
    host
}

/// Begins a membership change in which m1 stays.
fn change_members(host: &mut Host, change: impl FnOnce(&mut Ensemble)) {
    host.configure(INVENTORY, |cluster| {
        let ensemble = cluster.ensembles.get_mut("etcd").unwrap();
        ensemble.old = vec!["m1".parse().unwrap()];
        ensemble.change = "change".to_owned();
        change(ensemble);
    });
}

/// Adds a member that needs no process, because it has no vote.
fn add_learner(host: &Host) {
    host.wait_for(&format!("{ETCDCTL} member add m2 --learner --peer-urls=https://10.0.0.2:2380"));
}

fn member_id(host: &Host, address: &str) -> String {
    host.sh(&format!("{ETCDCTL} member list | grep -F {address}:2380 | cut -d , -f 1"))
}

#[test]
#[ignore = "needs root and etcd"]
fn only_the_leaving_member_is_removed() {
    let mut host = member(INVENTORY);
    add_learner(&host);
    let id = member_id(&host, "10.0.0.2");
    let leaving = ListedMember { id: id.clone(), address: "10.0.0.2".to_owned() };
    let removed = ListedMember { id: "8e9e05c52164694d".to_owned(), address: "10.0.0.3".to_owned() };
    change_members(&mut host, |ensemble| ensemble.leaving = vec![removed, leaving]);
    host.check("etcd/members.write", &[&format!("member:{id}")]);
}

#[test]
#[ignore = "needs root and etcd"]
fn only_the_member_that_has_moved_gets_a_new_address() {
    let mut host = member(INVENTORY);
    add_learner(&host);
    let id = member_id(&host, "10.0.0.1");
    host.sh(&format!("{ETCDCTL} member update {id} --peer-urls=https://localhost:2380"));
    change_members(&mut host, |ensemble| ensemble.moved = ensemble.old.clone());
    host.check("etcd/address.write", &[&format!("member:{id}")]);
}

#[test]
#[ignore = "needs root and etcd"]
fn etcd_starts_from_the_backup_of_a_membership_change() {
    let mut host = member(INVENTORY);
    change_members(&mut host, |_| ());
    host.file("/var/lib/calico-mesos-install/backup/etcd-earlier/member", "of another change");
    let backup = "/var/lib/calico-mesos-install/backup/etcd-change";
    host.check("etcd/backup.write", &[&format!("file:{backup}/")]);

    let url = "http://127.0.0.1:3379";
    host.sh(&format!(
        "/opt/etcd/etcd --data-dir={backup} --enable-v2 --listen-peer-urls=http://127.0.0.1:3380 \
         --listen-client-urls={url} --advertise-client-urls={url} >/var/log/copy 2>&1 &"
    ));
    host.wait_for(&format!("curl -fsS -m 10 {url}/v2/keys/site/key | grep 'of others'"));
}

#[test]
#[ignore = "needs root and etcd"]
fn users_follow_the_inventory_except_those_of_a_retiring_agent_and_of_the_site() {
    let mut host = member(&format!("{INVENTORY}etcd_clients = ['old:/old/*', 'site:/old/*']"));
    host.write("etcd/users.write").unwrap();
    assert_eq!(host.sh(&format!("curl -fsS {ETCD}/v2/auth/enable")), r#"{"enabled":true}"#);

    host.sh(&format!(
        r#"put() {{ curl -fsS -X PUT {ETCD}/v2/auth/$1 -d "$2"; }}
        put roles/readers '{{"role": "readers"}}' && put roles/unused '{{"role": "unused"}}' &&
            put users/monitor '{{"user": "monitor", "password": "p", "roles": ["readers"]}}'"#
    ));
    host.put("/calico/bgp/v1/host/a2/ip_addr_v4", "10.0.0.12");
    let one_agent = INVENTORY.replace("{1..2}", "1").replace("{11..12}", "11");
    let retiring = "[[hosts]]\nname = 'a2'\naddress = '10.0.0.12'\nroles = []\n";
    host.configure(&format!("{one_agent}etcd_clients = ['site:/site/*']\n{retiring}"), |_| ());
    host.check("etcd/users.write", &["user:old", "role:old-", "user:site", "role:site-"]);
    let records = host.records();
    assert!(records.contains_key("user:a2") && records["user:site"].contains("/site/*"), "{records:?}");
    assert!(records.values().all(|record| !record.contains("/old/")), "{records:?}");
}

#[test]
#[ignore = "needs root and etcd"]
fn former_users_are_listed_while_authentication_is_off_and_the_sites_v3_users_stay() {
    let mut host = member(&format!("{INVENTORY}etcd_clients = ['old:/old/*']"));
    host.write("etcd/users.write").unwrap();
    host.sh(&format!(
        "for user in old monitor; do {ETCDCTL} user add $user --no-password; done &&
            {ETCDCTL} auth disable && curl -fsS -X DELETE {ETCD}/v2/auth/enable"
    ));

    host.configure(INVENTORY, |_| ());
    assert_eq!(host.read("etcd/users.write").unwrap(), "off old?");
    host.write("etcd/users.write").unwrap();
    assert_eq!(host.sh(&format!("{ETCDCTL} user list")), "m1\nmonitor\nroot");
}
