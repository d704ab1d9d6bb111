//! Several clusters in one folder, placeholders for secrets, and copies of a folder without the CA's key.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use planner::{checks, installed, plan};

use super::Bench;
use super::replacing::Operator;

const SECRETS: &str = "tls.mode = 'off'";
const BOTH: &str = "";

/// A cluster with one host, which has the same name in all of them.
fn inventory(name: &str, keys: &str) -> String {
    let last = name.len();
    format!(
        "cluster = {{ name = '{name}', release = 'lab', containerizers = ['mesos'] }}\n{keys}\n\
         hosts = [{{ name = 'm1', address = '10.0.0.{last}', roles = ['master'] }}]"
    )
}

impl Operator {
    fn cluster(&self, name: &str, keys: &str) -> Bench {
        self.run_of(0, inventory(name, keys))
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Makes the folder one of release 0.3.0, which names no cluster.
    fn as_of_earlier_release(&self) {
        self.write_secrets(|text| text.replace("# belongs to:", "#"));
        if self.file("tls").exists() {
            fs_err::write(self.file("tls/format.toml"), "format = 1\n").unwrap();
            fs_err::remove_file(self.file("tls/revoked.crl")).unwrap();
        }
    }

    fn contents(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let files = [self.file(""), self.file("tls")].map(|directory| directory.read_dir().unwrap());
        let paths = files.into_iter().flatten().map(|file| file.unwrap().path());
        paths.filter_map(|path| Some((path.clone(), fs_err::read(path).ok()?))).collect()
    }
}

impl Bench {
    /// The problems that a check finds, each as `fail` or `warn` with its text and remedy.
    fn problems_of(&self, check: &str) -> Vec<String> {
        let problems =
            self.problems(checks::Command::Apply).into_iter().filter(|finding| finding.name == check);
        let level = |fails| if fails { "fail" } else { "warn" };
        problems.map(|it| format!("{} {} | {}", level(it.fails()), it.seen, it.remedy.unwrap())).collect()
    }
}

#[test]
fn the_files_of_another_cluster_are_refused() {
    let operator = Operator::new();
    let production = operator.cluster("production", BOTH).saved();
    for is_earlier in [false, true] {
        if is_earlier {
            operator.as_of_earlier_release();
            fs_err::write(operator.file("production.toml"), inventory("production", BOTH)).unwrap();
        }
        let before = operator.contents();
        let problems = operator.cluster("staging", BOTH).problems_of("ownership");
        assert_eq!(problems.len(), 2, "{problems:?}");
        for (problem, file) in problems.iter().zip(["/tls", "/secrets.toml"]) {
            assert!(problem.starts_with("fail "), "{problem}");
            assert!(problem.contains(&format!("{file} belongs to the cluster `production`")), "{problem}");
            assert!(problem.contains("`secrets` in `[access]` and `dir` in `[tls]`"), "{problem}");
        }
        assert!(operator.contents() == before);
        let again = operator.cluster("production", BOTH).after(&production).saved();
        assert_eq!(again.problems_of("ownership"), [""; 0]);
        assert!(again.desired == production.desired);
    }
    let own = "access.secrets = 'staging-secrets.toml'\ntls = { mode = 'generate', dir = 'staging-tls' }";
    assert_eq!(operator.cluster("staging", own).problems_of("ownership"), [""; 0]);
}

#[test]
fn clusters_that_share_a_directory_keep_working_and_can_part() {
    let operator = Operator::new();
    let [production, staging] = ["production", "staging"].map(|name| operator.cluster(name, BOTH).saved());
    operator.as_of_earlier_release();
    let said = |name: &str, keys: &str, installed: &Bench| {
        operator.cluster(name, keys).after(installed).saved().problems_of("ownership")
    };
    assert_eq!(said("production", BOTH, &production), [""; 0]);
    for (name, installed) in [("staging", &staging), ("production", &production)] {
        let problems = said(name, BOTH, installed);
        let is_warning = |problem: &String| problem.starts_with(&format!("warn `{name}` shares "));
        assert!(problems.len() == 2 && problems.iter().all(is_warning), "{problems:?}");
    }

    // As docs/team.md says.
    fs_err::copy(operator.file("secrets.toml"), operator.file("own.toml")).unwrap();
    for (file, name) in [("secrets.toml", "production"), ("own.toml", "staging")] {
        let text = fs_err::read_to_string(operator.file(file)).unwrap();
        fs_err::write(operator.file(file), text.replace("production, staging", name)).unwrap();
    }
    assert_eq!(said("staging", "access.secrets = 'own.toml'\ntls.mode = 'off'", &staging), [""; 0]);
    assert_eq!(said("production", SECRETS, &production), [""; 0]);
}

#[test]
fn a_placeholder_is_refused_unless_the_hosts_have_it_already() {
    for placeholder in ["${MARATHON_SECRET}", "$MARATHON_SECRET", "{{marathon_secret}}", "prefix-${SECRET}"] {
        let operator = Operator::new();
        let installed = operator.cluster("t", SECRETS).saved();
        operator.write_secrets(|text| {
            text.replace("\nmarathon_secret = ", &format!("\nmarathon_secret = '{placeholder}' # "))
        });
        let run = || operator.cluster("t", SECRETS);
        let level = |bench: Bench| {
            let problem =
                bench.problems_of("secrets").into_iter().find(|it| it.contains("looks like a placeholder"));
            problem.unwrap()[..4].to_owned()
        };
        assert_eq!(level(run()), "fail");
        assert_eq!(level(run().after(&installed)), "fail");
        assert_eq!(level(run().after(&run())), "warn");
    }
}

#[test]
fn what_issues_no_certificate_needs_no_key_of_the_authority() {
    let operator = Operator::new();
    operator.cluster("t", BOTH).saved();
    fs_err::remove_file(operator.file("tls/m1.pem")).unwrap();
    let installed = operator.cluster("t", BOTH).saved();
    assert_eq!(installed.cluster.revoked_hosts.len(), 1);
    fs_err::remove_file(operator.file("tls/ca.key")).unwrap();
    assert!(operator.cluster("t", BOTH).desired == installed.desired);

    // Earlier releases kept the list of revoked certificates only on the hosts.
    operator.as_of_earlier_release();
    let run = operator.cluster("t", BOTH).after(&installed);
    let desired = Arc::new(run.desired[0].clone());
    let signed = installed::cluster(&run.cluster, &[(&desired, &run.facts["m1"])]).unwrap();
    assert!(Bench::of(signed).desired == installed.desired);

    let mut bare = operator.cluster("t", BOTH);
    bare.skip.insert("tls-revocation");
    let refusals = bare.problems(checks::Command::Rollback);
    assert!(
        refusals[0].fails() && refusals[0].seen.ends_with("ca.key is missing or encrypted"),
        "{refusals:?}"
    );
}

#[test]
fn clusters_that_share_a_directory_keep_the_certificates_that_the_other_revokes() {
    let operator = Operator::new();
    let run = |name: &str| operator.run_of(0, inventory(name, BOTH).replace("m1", name)).saved();
    run("production");
    let certificate = fs_err::read(operator.file("tls/production.pem")).unwrap();
    assert_eq!(run("staging").cluster.revoked_hosts.len(), 1);
    run("production");
    assert!(fs_err::read(operator.file("tls/production.pem")).unwrap() == certificate);
}

#[test]
fn a_rollback_recognises_each_replaced_secret_in_the_recorded_files() {
    let operator = Operator::new();
    let old = operator.cluster("t", SECRETS).saved();
    operator.write_secrets(|_| String::new());
    let new = operator.cluster("t", SECRETS);
    let mut rollback = Bench::of(old.cluster.clone()).after(&new);
    rollback.cluster.secrets.clear();
    let receipt = rollback.facts("m1").receipt.as_mut().unwrap();
    for run in [&old, &new] {
        checks::record_secrets(receipt, &run.cluster, &run.desired[0]);
    }
    let histories = std::mem::take(&mut receipt.secrets);
    assert_eq!(histories.len(), 5);
    for (name, history) in histories {
        rollback.facts("m1").receipt.as_mut().unwrap().secrets = [(name.clone(), history)].into();
        let problems = rollback.problems(checks::Command::Rollback);
        assert!(problems.iter().any(|it| it.seen.ends_with(&format!("replaced: {name}"))), "{name}");
    }
}

#[test]
fn a_deleted_host_returns_with_its_certificate_unless_a_host_got_the_revocation() {
    let operator = Operator::new();
    let agent = "}, { name = 'a1', address = '10.0.0.11', roles = ['agent'] }]";
    let with_agent = || operator.run_of(0, inventory("t", BOTH).replace("}]", agent));
    let installed = with_agent().saved();
    let writes_list = |run: &Bench| {
        Vec::from_iter(run.plans().iter().flatten().map(|it| plan::writes_revocation_list(it, &run.cluster)))
    };
    assert_eq!(writes_list(&installed), [true, false]);

    operator.cluster("t", BOTH).saved();
    let planned = operator.cluster("t", BOTH).saved();
    fs_err::rename(operator.file("tls/ca.key"), operator.file("ca.key")).unwrap();
    assert!(
        operator.cluster("t", BOTH).desired == planned.desired,
        "`plan` signs for a machine without the key"
    );
    fs_err::rename(operator.file("ca.key"), operator.file("tls/ca.key")).unwrap();
    let returned = with_agent().saved().after(&installed);
    assert!(returned.desired == installed.desired);
    assert_eq!(returned.problems_of("tls-revocation"), [""; 0]);

    let applied_elsewhere = with_agent().after(&planned).problems_of("tls-revocation");
    assert!(
        applied_elsewhere[0].starts_with("fail the certificate of a1 is revoked"),
        "{applied_elsewhere:?}"
    );

    operator.cluster("t", BOTH).saved().cluster.drafts.confirm_revocations();
    operator.cluster("t", BOTH).saved();
    assert_eq!(Vec::from_iter(with_agent().cluster.revoked_hosts.into_values()), ["a1"]);
}

#[test]
fn a_ci_job_generates_secrets_and_a_ca_only_where_the_inventory_says() {
    let operator = Operator::new();
    let levels = |keys: &str| {
        let mut run = operator.cluster("t", keys);
        run.cluster.drafts.is_in_ci = true;
        Vec::from_iter(run.problems_of("secrets").into_iter().map(|problem| problem[..4].to_owned()))
    };
    assert_eq!(levels(BOTH), ["fail", "fail"]);
    assert_eq!(levels("access.secrets = 'secrets.toml'"), ["fail", "warn"]);
    assert_eq!(levels("access.secrets = 'secrets.toml'\ntls.dir = 'tls'"), ["warn", "warn"]);
    operator.cluster("t", BOTH).saved();
    assert_eq!(levels(BOTH), [""; 0]);
}
