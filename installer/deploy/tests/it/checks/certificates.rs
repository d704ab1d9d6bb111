//! The certificates of ensembles that are running.

use super::ensembles::some_file;
use super::{Bench, INVENTORY};
use facts::{FileFacts, UnitFacts};

#[test]
fn a_running_quorum_is_not_switched_to_tls_or_from_it_member_by_member() {
    let inventory = INVENTORY.replace(
        r#"{ name = "m1", address = "10.0.0.1", roles = ["master"] },"#,
        r#"{ name = "m{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },"#,
    );
    let with_tls = |bench: &mut Bench, unit: &str| {
        bench.facts("m1").files.insert("/etc/etcd/tls/ca.pem".parse().unwrap(), some_file().into());
        bench.facts("m1").units.insert(unit.parse().unwrap(), UnitFacts::running());
    };
    let mut bench = Bench::with(&inventory);
    with_tls(&mut bench, "etcd.service");
    insta::assert_snapshot!(bench.findings(), @"fail peer-tls m1: etcd.service is running with TLS between its members, and the run would restart it without TLS: members with and without TLS cannot form a quorum | Restore the `[tls]` settings that the members use, or first stop the service on all its hosts (`systemctl stop etcd.service`), as described in docs/tls.md; no task starts until the next run starts all members together.");
    let mut stopped = Bench::with(&inventory);
    with_tls(&mut stopped, "other.service");
    assert_eq!(stopped.findings(), "", "a quorum that is stopped starts as a whole");
    let mut single = Bench::new();
    with_tls(&mut single, "etcd.service");
    assert_eq!(single.findings(), "", "one member has no peers");
}

#[test]
fn a_single_server_with_tls_gets_its_first_peers() {
    let directory = tempfile::tempdir().unwrap();
    let three =
        INVENTORY.replace("\"m1\", address = \"10.0.0.1\"", "\"m{1..3}\", address = \"10.0.0.{1..3}\"");
    let mut bench = Bench::secured(&three, directory.path().to_str().unwrap());
    bench.facts("m1").units.insert("zookeeper.service".parse().unwrap(), UnitFacts::running());
    bench.fact("m1", "zookeeper_member", "member leader number=1");
    ["m2", "m3"].iter().for_each(|host| bench.fact(host, "zookeeper_member", "empty"));
    assert_eq!(bench.findings(), "");
    // With peers, it would have to change to TLS together with them.
    bench.fact("m1", "zookeeper_member", "member leader number=1 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
    bench.fact("m2", "zookeeper_member", "member follower number=2 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
    assert!(
        bench.findings().contains("fail peer-tls m1: zookeeper.service is running without TLS"),
        "{}",
        bench.findings()
    );
}

#[test]
fn a_new_authority_is_not_put_beside_the_one_that_services_trust() {
    let directory = tempfile::tempdir().unwrap();
    let authority = |name: &str| Bench::secured(INVENTORY, directory.path().join(name).to_str().unwrap());
    let ca = |bench: &Bench| bench.cluster.hosts[0].credentials.as_ref().unwrap().ca.clone();
    let etcd = "/etc/etcd/tls/ca.pem";
    let (old, mut new) = (ca(&authority("old")), authority("new"));
    let there =
        model::Interned::from(FileFacts { content: Some(old.pem.clone().into_bytes()), ..some_file() });
    new.facts("m1").files.insert(etcd.parse().unwrap(), there.clone());
    let found = new.findings().replace(&ca(&new).note, "THE NEW ONE");
    assert!(
        found.starts_with(&format!(
            "exclude tls-authority m1: {etcd} contains a different CA from the one that the run would \
         install: THE NEW ONE | Restore the CA directory"
        )),
        "{found}"
    );
    new.skip.insert("tls-authority");
    assert_eq!(new.findings(), "");
    let mut same = authority("old");
    same.facts("m1").files.insert(etcd.parse().unwrap(), there);
    assert_eq!(same.findings(), "");
}

#[test]
fn logs_keep_a_certificate_that_a_secret_file_has_too() {
    let directory = tempfile::tempdir().unwrap();
    let three =
        INVENTORY.replace("\"m1\", address = \"10.0.0.1\"", "\"m{1..3}\", address = \"10.0.0.{1..3}\"");
    let bench = Bench::secured(&three, directory.path().to_str().unwrap());
    let master = bench.desired.iter().find(|desired| desired.host.as_str() == "m1").unwrap();
    let redactor = facts::redact::Redactor::for_host(&bench.cluster, master, &bench.facts["m1"]);
    let file = |path: &str| &*master.files[&path.parse::<model::HostPath>().unwrap()].content;
    assert_eq!(redactor.redact(file("/etc/etcd/tls/cert.pem")), file("/etc/etcd/tls/cert.pem"));
    assert_eq!(redactor.redact(file("/etc/etcd/tls/key.pem").lines().nth(1).unwrap()), "[redacted]");
}

const WITH_EC_KEY: &str = "-----BEGIN CERTIFICATE-----
MIIBcTCCARegAwIBAgIUWMIJYgSm6EMBkmFdRcxz3C4CErkwCgYIKoZIzj0EAwIw
DTELMAkGA1UEAwwCbTEwIBcNMjcwMTA1MDI1OTMzWhgPMjEyNjEyMTIwMjU5MzNa
MA0xCzAJBgNVBAMMAm0xMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEEPmn1zXJ
HXOV/3PKQTg1caIOrhuWtBSggcAOrD62hcK3a7bBTjLx0kW/qQqAmlE7XHoAdKJ5
H5wveQB+nOaAraNTMFEwHQYDVR0OBBYEFCuBF/5R26rIqUu7YKkdmTc/4FYLMB8G
A1UdIwQYMBaAFCuBF/5R26rIqUu7YKkdmTc/4FYLMA8GA1UdEwEB/wQFMAMBAf8w
CgYIKoZIzj0EAwIDSAAwRQIgTGq/UdB5OcmUdBPUO6zH9iBT7YkoPK3glJPzNvP0
CVQCIQCKv/GpZmGNXyFqos6CQdsQqOFcPfQxLDl5wCwdCtU9QA==
-----END CERTIFICATE-----";

#[test]
fn enterprise_linux_7_needs_an_rsa_key() {
    let directory = tempfile::tempdir().unwrap();
    let mut bench = Bench::secured(INVENTORY, directory.path().to_str().unwrap());
    let mut is_excluded = |version: &str, pem: Option<&str>| {
        let facts = bench.facts("m1");
        (facts.os_id, facts.os_version) = ("rhel".into(), version.into());
        if let Some(pem) = pem {
            bench.cluster.hosts[0].credentials.as_mut().unwrap().certificate.pem = pem.to_owned();
        }
        bench.findings().contains("exclude tls-key m1: the host's certificate has an EC key")
    };
    assert!(!is_excluded("7.9", None));
    assert!(is_excluded("7.9", Some(WITH_EC_KEY)));
    assert!(!is_excluded("8.10", Some(WITH_EC_KEY)));
}
