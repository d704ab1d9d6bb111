use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use secrecy::ExposeSecret as _;

use super::*;
use crate::inventory::{Parsed, PathBase};
use crate::resolve::Resolved;
use crate::roles::Catalogue;
use data::Data;
use model::diagnostic::{Explain as _, Source};

/// A time in the past, so that any check against OpenSSL's own clock would fail.
fn now() -> Timestamp {
    "2016-06-01T00:00:00Z".parse().unwrap()
}

fn later(hours: i64) -> Timestamp {
    now() + jiff::SignedDuration::from_hours(hours)
}

struct Bench {
    directory: tempfile::TempDir,
    tls: String,
    /// The last part of the agent's address; 0 for no agent.
    address: u8,
    master: &'static str,
}

impl Bench {
    fn new(tls: &str) -> Self {
        Self { directory: tempfile::tempdir().unwrap(), tls: tls.to_owned(), address: 4, master: "master" }
    }

    fn path(&self, name: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.directory.path()).unwrap().join(name)
    }

    fn resolved(&self) -> (Inventory, Cluster) {
        let host = |name: &str, last: u8, roles: &str| {
            format!("[[hosts]]\nname = \"{name}\"\naddress = \"10.0.0.{last}\"\nroles = [\"{roles}\"]\n")
        };
        let agent = (self.address > 0).then(|| host("a.example.com", self.address, "agent"));
        let text = format!(
            "[cluster]\nname = \"demo\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n[tls]\n{}\n{}{}",
            self.tls,
            host("m", 1, self.master),
            agent.unwrap_or_default()
        );
        let base = PathBase { directory: self.path(""), home: None };
        let Parsed { inventory, diagnostics } = Parsed::new(&Source::new("inventory.toml", text), &base);
        assert!(diagnostics.is_empty(), "{diagnostics}");
        let roles = Arc::new(Catalogue::load(&Data::built_in()).unwrap());
        let Resolved { cluster, diagnostics } = Resolved::new(&inventory, roles);
        assert!(diagnostics.is_empty(), "{diagnostics}");
        (inventory, cluster)
    }

    fn load(&self, access: Access, now: Timestamp) -> Result<(Cluster, Diagnostics), TlsError> {
        let (inventory, mut cluster) = self.resolved();
        let diagnostics = load(&inventory, &mut cluster, access, now)?;
        cluster.drafts.save().unwrap();
        cluster.drafts.confirm_revocations();
        Ok((cluster, diagnostics))
    }

    fn issue(&self, now: Timestamp) -> Cluster {
        self.load(Access::Issue, now).unwrap().0
    }

    fn openssl(&self, arguments: &str) -> String {
        let output = Command::new("openssl")
            .args(arguments.split_whitespace())
            .current_dir(self.directory.path())
            .output()
            .unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(output.status.success(), "{}", text(&output.stderr));
        text(&output.stdout)
    }
}

fn pem(cluster: &Cluster, host: &str) -> String {
    cluster.host(host).unwrap().credentials.as_ref().unwrap().certificate.pem.clone()
}

const GENERATE: &str = "mode = \"generate\"\nvalidity = \"30d\"\nrenew_before = \"10d\"";

#[test]
fn what_is_issued_is_what_services_need() {
    let bench = Bench::new(GENERATE);
    let cluster = bench.issue(now());
    assert_eq!(
        bench.openssl(&format!("verify -attime {} -CAfile tls/ca.pem tls/m.pem", now().as_second())),
        "tls/m.pem: OK\n"
    );
    let text = bench.openssl("x509 -in tls/a.example.com.pem -noout -text");
    for wanted in [
        "Issuer: CN = demo authority",
        "Subject: CN = a.example.com",
        "DNS:a.example.com, DNS:a, DNS:localhost, IP Address:10.0.0.4, IP Address:127.0.0.1",
        "TLS Web Server Authentication, TLS Web Client Authentication",
        "CA:FALSE",
        "Not After : Jul  1 00:00:00 2016 GMT",
    ] {
        assert!(text.contains(wanted), "{wanted} is not in\n{text}");
    }
    let credentials = cluster.host("m").unwrap().credentials.as_ref().unwrap();
    assert!(credentials.key.expose_secret().starts_with("-----BEGIN PRIVATE KEY-----"));
    let note = &credentials.certificate.note;
    assert!(note.starts_with("the certificate of m, SHA-256 "), "{note}");
    assert!(note.ends_with(", valid until 2016-07-01 00:00 UTC"), "{note}");
    let printed = bench.openssl("x509 -in tls/m.pem -noout -fingerprint -sha256");
    assert!(note.contains(printed.trim().split('=').next_back().unwrap()), "{note} {printed}");
    assert!(!format!("{cluster:?}").contains("PRIVATE KEY"), "no key is in what may be logged");
}

#[test]
fn nobody_else_can_read_what_is_kept() {
    let bench = Bench::new(GENERATE);
    bench.issue(now());
    let mode = |name: &str| fs_err::metadata(bench.path(name)).unwrap().permissions().mode() & 0o7777;
    assert_eq!(mode("tls"), 0o700);
    for file in ["ca.key", "m.key", "a.example.com.key"] {
        assert_eq!(mode(&format!("tls/{file}")), 0o600, "{file}");
    }
}

#[test]
fn what_is_good_stays_and_what_is_due_is_renewed() {
    let bench = Bench::new(GENERATE);
    let first = bench.issue(now());
    let again = bench.issue(later(19 * 24));
    assert_eq!(pem(&first, "m"), pem(&again, "m"));
    // Less than ten days before expiry.
    let due = bench.load(Access::Read, later(21 * 24)).unwrap().0;
    assert_eq!(pem(&first, "m"), pem(&due, "m"), "whoever only looks renews nothing");
    let renewed = bench.issue(later(21 * 24));
    assert_ne!(pem(&first, "m"), pem(&renewed, "m"));
    let ca = |cluster: &Cluster| cluster.hosts[0].credentials.as_ref().unwrap().ca.pem.clone();
    assert_eq!(ca(&first), ca(&renewed));
}

#[test]
fn by_default_each_run_leaves_certificates_for_five_years() {
    let bench = Bench::new("");
    for year in [0, 4, 5, 6, 37] {
        let time = later(year * 365 * 24);
        bench.issue(time);
        let in_five_years = time.as_second() + 1827 * 24 * 3600;
        bench.openssl(&format!("verify -attime {in_five_years} -CAfile tls/ca.pem tls/m.pem"));
    }
}

#[test]
fn a_new_ca_after_a_renewal_leaves_nothing_for_the_next_run_to_revoke() {
    let (mut bench, time) = (Bench::new(GENERATE), later(21 * 24));
    bench.issue(now());
    bench.issue(time);
    bench.tls = format!("{GENERATE}\nauthorities = [\"ca_2\", \"ca\"]");
    for run in 1..=2 {
        assert!(bench.issue(time).revoked_hosts.is_empty(), "run {run}");
    }
}

#[test]
fn a_replaced_key_is_revoked_with_the_certificate_from_before_its_renewal() {
    let (bench, time) = (Bench::new(GENERATE), later(21 * 24));
    bench.issue(now());
    let first = serial(&bench, "m");
    assert!(bench.issue(time).revoked_hosts.is_empty());
    fs_err::remove_file(bench.path("tls/m.pem")).unwrap();
    let cluster = bench.issue(time);
    assert!(cluster.revoked_hosts.len() == 2 && revoked(&bench, &cluster).contains(&first));
}

#[test]
fn a_preview_replaces_no_certificate() {
    let bench = Bench::new(GENERATE);
    let first = bench.issue(now());
    let (inventory, mut due) = bench.resolved();
    load(&inventory, &mut due, Access::Issue, later(21 * 24)).unwrap();
    due.drafts.save_new().unwrap();
    assert_ne!(pem(&due, "m"), pem(&first, "m"));
    assert_eq!(fs_err::read_to_string(bench.path("tls/m.pem")).unwrap(), pem(&first, "m"));
}

#[test]
fn a_host_keeps_the_certificate_that_another_operator_has_renewed() {
    for has_key in [true, false] {
        let (bench, colleague) = (Bench::new(GENERATE), Bench::new(GENERATE));
        let (first, time, host) = (bench.issue(now()), later(21 * 24), "m".parse().unwrap());
        assert!(
            Command::new("cp")
                .arg("-a")
                .args([bench.path("tls"), colleague.path("")])
                .status()
                .unwrap()
                .success()
        );
        if !has_key {
            fs_err::remove_file(colleague.path("tls/ca.key")).unwrap();
        }
        let installed = bench.issue(time);
        let (inventory, mut cluster) = colleague.resolved();
        load(&inventory, &mut cluster, Access::Issue, time).unwrap();
        for unfit in [pem(&first, "m"), pem(&installed, "a.example.com"), "text".to_owned()] {
            assert!(cluster.renewed(&host, unfit.as_bytes(), time).is_none(), "{unfit}");
        }
        cluster.take_renewed(cluster.renewed(&host, pem(&installed, "m").as_bytes(), time).unwrap());
        assert_eq!(pem(&cluster, "m"), pem(&installed, "m"));
        cluster.drafts.save().unwrap();
        let next = colleague.issue(time);
        assert_eq!((pem(&next, "m"), &next.revoked), (pem(&installed, "m"), &installed.revoked));
    }
}

#[test]
fn only_a_host_whose_address_changed_gets_a_new_certificate() {
    let mut bench = Bench::new(GENERATE);
    let first = bench.issue(now());
    bench.address = 5;
    let moved = bench.issue(now());
    assert_eq!(pem(&first, "m"), pem(&moved, "m"));
    assert_ne!(pem(&first, "a.example.com"), pem(&moved, "a.example.com"));
}

/// The CRL as `openssl` prints it, verified against the CA.
fn revoked(bench: &Bench, cluster: &Cluster) -> String {
    let list = cluster.revoked.as_ref().unwrap();
    fs_err::write(bench.path("list.pem"), &list.pem).unwrap();
    let text = bench.openssl("crl -in list.pem -CAfile tls/ca.pem -noout -text");
    format!("{}\n{text}", list.note)
}

fn serial(bench: &Bench, host: &str) -> String {
    let line = bench.openssl(&format!("x509 -in tls/{host}.pem -noout -serial"));
    line.trim().trim_start_matches("serial=").to_owned()
}

#[test]
fn certificates_without_a_host_are_revoked() {
    let mut bench = Bench::new(GENERATE);
    let first = revoked(&bench, &bench.issue(now()));
    assert!(first.contains("No Revoked Certificates."), "{first}");
    // A certificate that is renewed on schedule stays valid until it expires, because services use it until they
    // restart.
    bench.issue(later(21 * 24));
    assert!(revoked(&bench, &bench.issue(later(21 * 24))).contains("No Revoked Certificates."));
    // A certificate whose file was deleted is revoked, and the host gets a new one.
    let old = serial(&bench, "m");
    fs_err::remove_file(bench.path("tls/m.pem")).unwrap();
    let replaced = bench.issue(later(21 * 24));
    let list = revoked(&bench, &replaced);
    assert!(
        list.starts_with("the certificate revocation list, with entries for m\n") && list.contains(&old),
        "{list}"
    );
    assert!(!list.contains(&serial(&bench, "m")));
    assert_eq!(list, revoked(&bench, &bench.issue(later(22 * 24))), "equal lists have equal texts");
    assert_eq!(list, revoked(&bench, &bench.load(Access::Read, later(22 * 24)).unwrap().0));
    // The certificate of a host that left the inventory stays revoked when the host returns.
    let agent = serial(&bench, "a.example.com");
    bench.address = 0;
    assert!(revoked(&bench, &bench.issue(later(22 * 24))).contains(&agent));
    bench.address = 4;
    let key = fs_err::read(bench.path("tls/a.example.com.key")).unwrap();
    // By now it is also due for a renewal, which would not revoke it.
    let list = revoked(&bench, &bench.issue(later(45 * 24)));
    assert!(list.contains(&agent) && !list.contains(&serial(&bench, "a.example.com")), "{list}");
    assert!(fs_err::read(bench.path("tls/a.example.com.key")).unwrap() != key);
    // Expired certificates need no entry.
    assert!(!revoked(&bench, &bench.issue(later(60 * 24))).contains(&old));
}

#[test]
fn only_members_have_the_name_of_members() {
    let mut bench = Bench::new(GENERATE);
    bench.issue(now());
    let names = |bench: &Bench, host: &str| {
        bench.openssl(&format!("x509 -in tls/{host}.pem -noout -ext subjectAltName"))
    };
    assert!(names(&bench, "m").contains("DNS:etcd_member") && !names(&bench, "a.example.com").contains("_"));
    // A host that stops being an etcd member needs a new certificate.
    let old = serial(&bench, "m");
    (bench.address, bench.master) = (0, "mesos-master\", \"zookeeper");
    let list = revoked(&bench, &bench.issue(now()));
    assert!(!names(&bench, "m").contains("_") && list.contains(&old), "{list}");
}

#[test]
fn an_authority_gets_a_new_certificate_under_which_the_old_ones_stay_good() {
    let bench = Bench::new("mode = \"generate\"\nvalidity = \"1000d\"\nrenew_before = \"1d\"");
    bench.issue(now());
    let key = fs_err::read(bench.path("tls/ca.key")).unwrap();
    let pem = fs_err::read(bench.path("tls/ca.pem")).unwrap();
    // Twelve years later.
    let time = later(12 * 365 * 24);
    fs_err::copy(bench.path("tls/m.pem"), bench.path("old.pem")).unwrap();
    bench.issue(time);
    assert_eq!(key, fs_err::read(bench.path("tls/ca.key")).unwrap());
    let renewed = fs_err::read(bench.path("tls/ca.pem")).unwrap();
    assert_ne!(pem, renewed);
    assert!(!is_other_authority(&pem, &renewed));
    bench.openssl("verify -no_check_time -CAfile tls/ca.pem old.pem");
    bench.openssl(&format!("verify -attime {} -CAfile tls/ca.pem tls/m.pem", time.as_second()));
}

#[test]
fn authorities_with_a_key_in_common_are_one() {
    let ca = |bench: &Bench| {
        bench.issue(now());
        fs_err::read(bench.path("tls/ca.pem")).unwrap()
    };
    let (one, another) = (ca(&Bench::new(GENERATE)), ca(&Bench::new(GENERATE)));
    assert!(is_other_authority(&one, &another));
    assert!(
        !is_other_authority(&one, &[another.as_slice(), &one].concat()),
        "while the one replaces the other"
    );
    assert!(!is_other_authority(b"no certificate", &one) && !is_other_authority(b"", &one));
}

#[test]
fn nothing_is_written_before_it_is_saved_and_only_one_authority() {
    let bench = Bench::new(GENERATE);
    let [first, second] = [(); 2].map(|()| {
        let (inventory, mut cluster) = bench.resolved();
        load(&inventory, &mut cluster, Access::Issue, now()).unwrap();
        cluster
    });
    assert!(!bench.path("tls").exists());
    assert!(first.drafts.lines[0].starts_with("generate a certificate authority"));
    first.drafts.save().unwrap();
    assert!(matches!(second.drafts.save(), Err(crate::drafts::SaveError::Changed(_))));
    assert_eq!(pem(&bench.issue(now()), "m"), pem(&first, "m"));
}

#[test]
fn an_authority_is_replaced_without_revoking_what_is_in_use() {
    let mut bench = Bench::new(GENERATE);
    let mut step = |names: &str| {
        bench.tls = format!("{GENERATE}\nauthorities = {names}");
        let cluster = bench.issue(now());
        assert!(cluster.revoked_hosts.is_empty() && bench.issue(now()).revoked_hosts.is_empty());
        (cluster.hosts[0].credentials.as_ref().unwrap().ca.pem.clone(), pem(&cluster, "m"))
    };
    let [old, both, turned, new] = ["['ca']", "['ca', 'ca_2']", "['ca_2', 'ca']", "['ca_2']"].map(&mut step);
    assert!(old.1 == both.1 && both.0 == turned.0 && turned.1 == new.1, "each step changes one file");
    let trusted = |ca: &str| [&old.1, &new.1].map(|own| trusts(ca.as_bytes(), own.as_bytes()).unwrap());
    assert_eq!([&old.0, &both.0, &new.0].map(|ca| trusted(ca)), [[true, false], [true, true], [false, true]]);
    let name = |file: &str| bench.openssl(&format!("x509 -in tls/{file} -noout -subject"));
    assert_ne!(name("ca.pem"), name("ca_2.pem"));
}

#[test]
fn looking_makes_nothing() {
    let bench = Bench::new(GENERATE);
    let (cluster, diagnostics) = bench.load(Access::Read, now()).unwrap();
    assert!(diagnostics.is_empty() && cluster.hosts.iter().all(|host| host.credentials.is_none()));
    assert!(!bench.path("tls").exists());
}

#[test]
fn a_damaged_or_half_authority_is_never_replaced() {
    let bench = Bench::new(GENERATE);
    bench.issue(now());
    let key = fs_err::read(bench.path("tls/ca.key")).unwrap();
    fs_err::remove_file(bench.path("tls/ca.key")).unwrap();
    assert!(matches!(bench.load(Access::Issue, later(31 * 24)), Err(TlsError::NoKey { .. })));
    fs_err::copy(bench.path("tls/m.key"), bench.path("tls/ca.key")).unwrap();
    assert!(matches!(bench.load(Access::Issue, now()), Err(TlsError::HalfAnAuthority { .. })));
    local::replace(&bench.path("tls/ca.key"), b"not a key", 0o600).unwrap();
    assert!(matches!(bench.load(Access::Issue, now()), Err(TlsError::Damaged { .. })));
    fs_err::write(bench.path("tls/ca.key"), b"\0GITCRYPT\0\xff").unwrap();
    assert!(matches!(bench.load(Access::Issue, later(31 * 24)), Err(TlsError::Locked { .. })));
    fs_err::write(bench.path("tls/ca.key"), key).unwrap();
    bench.issue(now());
    // A key that other users can read is no longer private.
    fs_err::set_permissions(bench.path("tls/ca.key"), std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(matches!(bench.load(Access::Issue, now()), Err(TlsError::Exposed(_))));
}

#[test]
fn a_directory_that_others_can_write_is_refused() {
    let bench = Bench::new(GENERATE);
    bench.issue(now());
    let keys = || {
        let names = ["ca.key", "ca.pem", "m.key", "m.pem"];
        names.map(|name| fs_err::read(bench.path(&format!("tls/{name}"))).unwrap())
    };
    let before = keys();
    for mode in [0o777, 0o770] {
        fs_err::set_permissions(bench.path("tls"), std::fs::Permissions::from_mode(mode)).unwrap();
        // Another user may have planted a key there, so both reading and issuing must fail.
        for access in [Access::Read, Access::Issue] {
            let refused = bench.load(access, later(24 * 360)).unwrap_err();
            assert!(refused.explanation().to_string().contains("chmod go-w"), "{refused}");
        }
    }
    assert_eq!(keys(), before);
}

#[test]
fn an_authority_whose_run_ended_between_its_files_is_finished() {
    let bench = Bench::new(GENERATE);
    bench.issue(now());
    let key = fs_err::read(bench.path("tls/ca.key")).unwrap();
    fs_err::remove_file(bench.path("tls/ca.pem")).unwrap();
    let (looked, _) = bench.load(Access::Read, now()).unwrap();
    assert!(looked.hosts.iter().all(|host| host.credentials.is_none()));
    bench.issue(now());
    assert_eq!(key, fs_err::read(bench.path("tls/ca.key")).unwrap());
    bench.openssl("verify -no_check_time -CAfile tls/ca.pem tls/m.pem");
}

#[test]
fn an_encrypted_authority_is_named_as_such_and_nobody_is_asked() {
    let bench = Bench::new(GENERATE);
    bench.issue(now());
    bench.openssl("pkey -in tls/ca.key -aes256 -passout pass:secret -out tls/encrypted.key");
    fs_err::rename(bench.path("tls/encrypted.key"), bench.path("tls/ca.key")).unwrap();
    assert!(bench.load(Access::Read, now()).is_ok() && bench.load(Access::Issue, now()).is_ok());
    let error = bench.load(Access::Issue, later(31 * 24)).unwrap_err();
    assert!(matches!(error, TlsError::Encrypted { .. }), "{error}");
}

const FILES: &str =
    "mode = \"files\"\nca = \"tls/ca.pem\"\ncert = \"tls/{host}.pem\"\nkey = \"tls/{host}.key\"";

#[test]
fn the_operators_own_files_are_taken() {
    let mut bench = Bench::new(GENERATE);
    let issued = bench.issue(now());
    bench.tls = FILES.to_owned();
    let (cluster, diagnostics) = bench.load(Access::Issue, now()).unwrap();
    assert!(diagnostics.is_empty(), "{diagnostics}");
    assert_eq!(pem(&issued, "m"), pem(&cluster, "m"));
}

#[test]
fn a_chain_that_the_hosts_would_reject_is_refused_with_the_name_of_its_weak_link() {
    let bench = Bench::new(FILES);
    let issue = |name: &str, options: &str| {
        let key =
            if options.contains("-newkey") { "" } else { "-newkey ec -pkeyopt ec_paramgen_curve:P-256" };
        bench.openssl(&format!(
            "req -x509 {key} -nodes -keyout {name}.key -out {name}.pem -subj /CN={name} -days 30 {options}"
        ));
        openssl::x509::X509::from_pem(&fs_err::read(bench.path(&format!("{name}.pem"))).unwrap()).unwrap()
    };
    let root = [issue("root", "-sha1")];
    for (of_issuer, of_host, expected) in [
        ("", "", ""),
        ("-days 1", "", "issuing: certificate has expired"),
        ("-sha1", "", "issuing: CA signature digest algorithm too weak"),
        ("", "-newkey rsa:1024", "host: EE certificate key too weak"),
        ("", "-newkey ec -pkeyopt ec_paramgen_curve:brainpoolP256r1", "host: etcd supports only"),
    ] {
        let issuer = issue("issuing", &format!("-CA root.pem -CAkey root.key {of_issuer}"));
        let chain = [issue("host", &format!("-CA issuing.pem -CAkey issuing.key {of_host}")), issuer];
        let in_two_days = Timestamp::now() + jiff::SignedDuration::from_hours(48);
        let found = super::certificate::weak_link(&chain, &root, in_two_days).unwrap();
        let found = found.map(|(name, cause)| format!("{name}: {cause}")).unwrap_or_default();
        assert!(found.starts_with(expected) && found.is_empty() == expected.is_empty(), "{found}");
    }
}

#[test]
fn all_that_is_wrong_with_the_operators_files_is_told_at_once() {
    let mut bench = Bench::new(GENERATE);
    bench.issue(now());
    // Host `m` gets the other host's certificate, which does not match its key, and the other host has no key.
    fs_err::copy(bench.path("tls/a.example.com.pem"), bench.path("tls/m.pem")).unwrap();
    fs_err::remove_file(bench.path("tls/a.example.com.key")).unwrap();
    // Replace the CA with an unrelated one.
    bench.openssl("req -x509 -newkey rsa:2048 -nodes -keyout other.key -out other.pem -subj /CN=other");
    fs_err::rename(bench.path("other.pem"), bench.path("tls/ca.pem")).unwrap();
    bench.tls = FILES.to_owned();
    let (_, diagnostics) = bench.load(Access::Read, later(31 * 24)).unwrap();
    let text = diagnostics.to_string().replace(bench.path("").as_str(), "/operator/");
    insta::assert_snapshot!(text);
}

#[test]
fn what_a_service_of_others_asks_for_is_taken_from_its_files() {
    let mut bench = Bench::new(GENERATE);
    bench.issue(now());
    let external = "mode = \"off\"\n[external.etcd]\nendpoints = [\"https://e.example.org:2379\"]\nca = \"tls/ca.pem\"\n";
    bench.tls = format!("{external}cert = \"tls/m.pem\"\nkey = \"tls/m.key\"");
    let (cluster, diagnostics) = bench.load(Access::Issue, now()).unwrap();
    assert!(diagnostics.is_empty(), "{diagnostics}");
    let (certificate, _) = cluster.external["etcd"].client.as_ref().unwrap();
    assert!(certificate.pem.contains("BEGIN CERTIFICATE") && certificate.note.contains("etcd"));
    assert!(cluster.host("m").unwrap().credentials.is_none());
    // The hosts get the certificates, and the CA certificate is checked.
    let templates = crate::render::Templates::load(&Data::built_in(), &cluster.roles).unwrap();
    let desired = crate::render::render(&cluster, &templates).unwrap();
    let agent = desired.iter().find(|host| host.host.as_str() == "a.example.com").unwrap();
    let file = |path: &str| &agent.files[&path.parse::<model::HostPath>().unwrap()];
    assert!(
        file("/etc/calico/tls/key.pem").secret && file("/etc/calico/tls/key.pem").content.contains("PRIVATE")
    );
    let relay = &file("/etc/systemd/system/etcd-relay.service").content;
    assert!(relay.contains(" --key=/etc/calico/tls/key.pem https://e.example.org:2379\n"), "{relay}");
    // First a key that does not match, then a missing CA certificate.
    bench.tls = format!("{external}cert = \"tls/m.pem\"\nkey = \"tls/a.example.com.key\"");
    let (_, diagnostics) = bench.load(Access::Read, now()).unwrap();
    assert!(diagnostics.to_string().contains("does not match the certificate"), "{diagnostics}");
    bench.tls = external.replace("tls/ca.pem", "tls/none.pem");
    let (_, diagnostics) = bench.load(Access::Read, now()).unwrap();
    let missing = format!("CA certificate {} does not exist", bench.path("tls/none.pem"));
    assert!(diagnostics.to_string().contains(&missing), "{diagnostics}");
    // A server certificate is given instead of the CA certificate.
    bench.tls = external.replace("tls/ca.pem", "tls/m.pem");
    let (_, diagnostics) = bench.load(Access::Read, now()).unwrap();
    assert!(diagnostics.to_string().contains("no root CA certificate"), "{diagnostics}");
}

#[test]
fn certificates_of_others_need_only_what_services_use() {
    let mut bench = Bench::new("mode = \"files\"\nca = \"ca.pem\"\ncert = \"all.der\"\nkey = \"all.key\"");
    bench.openssl("req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=ca -days 40000");
    let issue = |usage: &str| {
        let extensions = format!("subjectAltName=DNS:m,DNS:*.example.com,IP:10.0.0.1,IP:10.0.0.4\n{usage}");
        fs_err::write(bench.path("extensions"), extensions).unwrap();
        bench.openssl("req -newkey rsa:2048 -nodes -keyout all.key -out all.csr -subj /CN=all");
        bench.openssl(
            "x509 -req -in all.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 90 -extfile extensions -outform der \
             -out all.der",
        );
        // PKCS #1, as many tools write it.
        bench.openssl("rsa -in all.key -traditional -out all.key");
    };
    let today = Timestamp::now() + jiff::SignedDuration::from_hours(1);
    let found = |bench: &Bench, now| {
        let (cluster, diagnostics) = bench.load(Access::Read, now).unwrap();
        (cluster, diagnostics.to_string().replace(bench.path("").as_str(), "/operator/"))
    };
    issue("extendedKeyUsage=serverAuth,clientAuth");
    let (cluster, diagnostics) = found(&bench, today);
    assert_eq!(diagnostics, "");
    let credentials = cluster.host("a.example.com").unwrap().credentials.clone().unwrap();
    assert!(credentials.key.expose_secret().starts_with("-----BEGIN PRIVATE KEY-----"));
    assert!(credentials.certificate.pem.starts_with("-----BEGIN CERTIFICATE-----"));
    let replace_from = credentials.certificate.replace_from.unwrap();
    assert_eq!(today.duration_until(replace_from).as_hours() / 24, 59);

    issue("extendedKeyUsage=serverAuth");
    insta::assert_snapshot!(found(&bench, today).1, @r"
    inventory.toml:8:8: /operator/all.der cannot be used by TLS clients
      help: get a certificate with the extended key usage `serverAuth, clientAuth`: members of services such as etcd and ZooKeeper are both servers and clients of each other
    ");
    let external =
        "mode = \"off\"\n[external.etcd]\nendpoints = [\"https://e.example.org:2379\"]\nca = \"ca.pem\"\n";
    bench.tls = format!("{external}cert = \"all.der\"\nkey = \"all.key\"");
    insta::assert_snapshot!(found(&bench, today).1, @r"
    inventory.toml:10:8: /operator/all.der cannot be used as a client certificate
      help: get a certificate with the extended key usage `clientAuth`: the hosts are clients of `etcd`
    ");
}

#[test]
fn an_authority_between_the_root_and_a_host_belongs_behind_the_hosts_certificate() {
    let mut bench = Bench::new("mode = \"files\"\nca = \"ca.pem\"\ncert = \"all.pem\"\nkey = \"all.key\"");
    bench.openssl("req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=ca");
    let issue = |name: &str, by: &str, extensions: &str| {
        fs_err::write(bench.path("extensions"), extensions).unwrap();
        bench.openssl(&format!(
            "req -newkey rsa:2048 -nodes -keyout {name}.key -out {name}.csr -subj /CN={name}"
        ));
        bench.openssl(&format!(
            "x509 -req -in {name}.csr -CA {by}.pem -CAkey {by}.key -CAcreateserial -extfile extensions -out {name}.pem"
        ));
    };
    issue("between", "ca", "basicConstraints=critical,CA:true");
    issue("all", "between", "subjectAltName=DNS:m,DNS:a.example.com,IP:10.0.0.1,IP:10.0.0.4");
    let all = ["all.pem", "between.pem"].map(|name| fs_err::read(bench.path(name)).unwrap());
    fs_err::write(bench.path("all.pem"), all.concat()).unwrap();
    let today = Timestamp::now() + jiff::SignedDuration::from_hours(1);
    assert_eq!(bench.load(Access::Read, today).unwrap().1.to_string(), "");
    fs_err::write(bench.path("all.pem"), [all[1].as_slice(), &all[0]].concat()).unwrap();
    let diagnostics = bench.load(Access::Read, today).unwrap().1.to_string();
    insta::assert_snapshot!(diagnostics.replace(bench.path("").as_str(), "/operator/"), @r"
    inventory.toml:8:8: the host's own certificate is at position 2 in /operator/all.pem, but must be first
      help: move it to the start of the file, followed by the CA certificates
    ");
    fs_err::write(bench.path("all.pem"), all.concat()).unwrap();
    bench.tls = bench.tls.replace("ca.pem", "between.pem");
    let diagnostics = bench.load(Access::Read, today).unwrap().1.to_string();
    insta::assert_snapshot!(diagnostics.replace(bench.path("").as_str(), "/operator/"), @r"
    inventory.toml:7:6: /operator/between.pem contains no root CA certificate
      help: set `ca` to the root CA certificate; put intermediate CA certificates after the host or client certificate, in the same file
    ");
}
