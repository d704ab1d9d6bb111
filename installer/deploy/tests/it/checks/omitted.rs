//! No default changes a running cluster.

use config::receipt::Origin;
use facts::UnitFacts;
use planner::omitted::{self, Found};

use super::replacing::Operator;
use super::{Bench, INVENTORY};

/// What an earlier release did without these keys.
const OPEN: &str = "
    access = { secrets = false, firewall = 'host' }
    tls.mode = 'off'
    [vars]
    marathon_options.mesos_user = ''
    mesos_hardening = false
    docker_log_max_size = ''
    marathon_lb_version = '1.3'
    state_copy = false
    task_dns = false
";

fn run(operator: &Operator, keys: &str) -> Bench {
    operator.run_of(0, INVENTORY.replace(r#"["master"]"#, r#"["master", "marathon-lb"]"#) + keys)
}

impl Bench {
    fn of_earlier_version(mut self) -> Self {
        for receipt in self.facts.values_mut().filter_map(|facts| facts.receipt.as_mut()) {
            receipt.origin = Origin { version: "0.8.0".to_owned(), inputs: None };
        }
        self
    }

    fn of_site(mut self) -> Self {
        self.facts.values_mut().for_each(|facts| facts.receipt = None);
        self
    }

    fn refusal(&self) -> Option<String> {
        let hosts = self.desired.iter().zip(&self.cluster.hosts);
        let hosts =
            hosts.map(|(desired, host)| Found { host, desired, facts: &self.facts[host.name.as_str()] });
        omitted::check(&self.cluster, &Vec::from_iter(hosts)).err().map(|error| error.explanation.to_string())
    }

    /// The lines that the refusal prints.
    fn lines(&self) -> String {
        let refusal = self.refusal().unwrap();
        let lines =
            refusal.lines().map(str::trim).filter(|line| line.starts_with('[') || line.contains("  # "));
        lines.flat_map(|line| [line, "\n"]).collect()
    }
}

#[test]
fn the_printed_lines_keep_an_open_cluster_as_it_is() {
    let operator = Operator::new();
    let open = run(&operator, OPEN);
    let update = run(&operator, "").after(&open).of_earlier_version();
    insta::assert_snapshot!(update.refusal().unwrap());

    let kept = run(&operator, &update.lines()).after(&open).of_earlier_version();
    assert_eq!(kept.refusal(), None);
    assert!(kept.desired == run(&operator, &OPEN.replace("mesos_user = ''", "mesos_user = 'root'")).desired);
    assert_eq!(
        run(&operator, "").after(&kept).refusal(),
        None,
        "once this version has run, a line can be deleted"
    );
}

#[test]
fn the_lines_do_not_depend_on_running_services_generated_files_or_a_receipt() {
    let operator = Operator::new();
    let open = run(&operator, OPEN);
    let lines = run(&operator, "").after(&open).of_earlier_version().lines();

    let mut stopped = run(&operator, "").after(&open).of_earlier_version();
    stopped.facts("m1").units.values_mut().for_each(|unit| unit.active = "inactive".to_owned());
    assert_eq!(stopped.lines(), lines);

    let inspection = Bench::with(&INVENTORY.replace(r#"["master"]"#, r#"["master", "marathon-lb"]"#));
    assert_eq!(inspection.after(&open).of_earlier_version().lines(), lines);

    let mut site = run(&operator, "").after(&open).of_site();
    assert_eq!(site.lines(), lines);
    site.facts("m1").units.values_mut().for_each(|unit| unit.active = "inactive".to_owned());
    site.fact("m1", "found_data", "/var/lib/zookeeper:");
    assert_eq!(site.lines(), lines);
}

#[test]
fn a_protected_cluster_needs_no_line() {
    let operator = Operator::new();
    let protected = run(&operator, "").saved();
    assert_eq!(run(&operator, "").after(&protected).of_earlier_version().refusal(), None);
    assert_eq!(run(&operator, "").after(&protected).of_site().refusal(), None);
}

#[test]
fn a_new_host_may_have_the_packages_and_a_running_docker() {
    let mut bench = Bench::new();
    let units = Vec::from_iter(bench.desired[1].units.iter().map(|unit| unit.name.clone()));
    for unit in units {
        let active = if unit.as_str() == "docker.service" { "active" } else { "inactive" };
        bench.facts("a1").units.insert(unit, UnitFacts { active: active.to_owned(), ..UnitFacts::running() });
    }
    assert_eq!(bench.refusal(), None);
}

#[test]
fn a_key_or_a_role_that_is_written_is_a_choice() {
    let operator = Operator::new();
    let open = run(&operator, OPEN);
    let keys = "access.firewall = 'nftables'\nvars.marathon_options.mesos_user = 'nobody'";
    let chosen = INVENTORY.replace(r#"["agent"]"#, r#"["agent", "task-dns"]"#) + keys;
    let lines = operator.run_of(0, chosen).after(&open).of_earlier_version().lines();
    assert!(lines.contains("secrets = false"), "{lines}");
    assert!(["firewall =", "mesos_user", "task_dns"].iter().all(|key| !lines.contains(key)), "{lines}");
}

#[test]
fn tasks_keep_the_user_that_they_have() {
    let operator = Operator::new();
    let before = run(&operator, "vars.marathon_options.mesos_user = 'web'").saved();
    let lines = run(&operator, "").after(&before).of_earlier_version().lines();
    assert!(lines.starts_with("[vars]\nmarathon_options.mesos_user = \"web\""), "{lines}");
}

#[test]
fn no_line_takes_a_protection_from_the_hosts_that_have_it() {
    let operator = Operator::new();
    let mut bench = run(&operator, "").after(&run(&operator, "").saved());
    let of_site = run(&operator, "").after(&run(&operator, OPEN)).of_site().facts.remove("a2").unwrap();
    *bench.facts("a2") = of_site;
    let refusal = bench.refusal().unwrap();
    assert_eq!(bench.lines(), "");
    assert!(refusal.contains("Other hosts use `secrets`: write its default"), "{refusal}");
    assert!(refusal.contains("put `task_dns = false` into the `vars` of a2"), "{refusal}");
}

#[test]
fn every_run_is_refused_before_it_plans() {
    let inventory = "cluster = { name = 't', release = 'lab', containerizers = ['mesos'] }\n\
                     hosts = [{ name = 'm', address = '10.0.0.1', roles = ['etcd'] }]";
    let (bench, desired) = crate::bench::Bench::installed(inventory);
    bench.hosts.host("m").host.receipt.as_mut().unwrap().origin.version = "0.8.0".to_owned();
    let stopped = bench.run(&desired, |_| -> deploy::mission::Converge<'_> { panic!("the run has begun") });
    assert!(matches!(stopped, Err(deploy::run::RunError::Omitted(_))), "{stopped:?}");
}
