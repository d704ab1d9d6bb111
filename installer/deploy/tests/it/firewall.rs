//! The order in which the firewall admits and drops hosts.

use config::desired::DesiredHost;
use config::desired::firewall::{ADDRESSES_FILE, Addresses};
use deploy::mission::Converge;
use deploy::run::RunError;
use model::HostPath;
use planner::checks;

use crate::bench::{Bench, Done};

struct Site {
    bench: Bench,
    desired: Vec<DesiredHost>,
}

impl Site {
    /// An installed cluster in which the host `dns` has these roles.
    fn new(roles: &[&str]) -> Self {
        let (mut bench, desired) = Bench::installed(&format!(
            "cluster = {{ name = 'demo', release = 'lab', containerizers = ['mesos'] }}
            access.firewall = 'nftables'
            hosts = [
                {{ name = 'dns', address = '10.0.0.9', roles = {roles:?} }},
                {{ name = 'a', address = '10.0.0.1', roles = ['zookeeper', 'mesos-master'] }},
            ]"
        ));
        // The other checks need the responses of real services.
        let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
        bench.skip = names.filter(|name| *name != "admission").collect();
        bench.forks = 1;
        Self { bench, desired }
    }

    fn with_roles(self, roles: &[&str]) -> Self {
        let mut new = Self::new(roles);
        (new.bench.hosts, new.bench.runs) = (self.bench.hosts, self.bench.runs);
        new
    }

    fn apply(&self) -> Result<Done, RunError> {
        self.bench.run(&self.desired, |_| Converge { repository: None })
    }

    fn is_admitted(&self) -> bool {
        let master = self.bench.hosts.host("a");
        let addresses = Addresses::parse(&master.files[&ADDRESSES_FILE.parse::<HostPath>().unwrap()].content);
        addresses.roles([10, 0, 0, 9].into()).any(|role| role == "mesos-dns")
    }

    fn assert_admitted_while_running(&self) {
        let runs =
            self.bench.hosts.host("dns").units.get("mesos-dns.service").is_some_and(|unit| unit.is_running());
        assert!(!runs || self.is_admitted());
    }
}

#[test]
fn a_joining_host_is_admitted_first() {
    let done = Site::new(&[]).with_roles(&["mesos-dns"]).apply().unwrap();
    assert!(done.all_well(), "{:?}", done.reports);
    assert_eq!(
        done.begun[..2],
        [&format!("a: replace {ADDRESSES_FILE}"), "a: reload cluster-firewall.service"]
    );
}

#[test]
fn a_host_is_admitted_as_long_as_it_runs_wherever_the_run_is_killed() {
    for (before, after) in [(&[][..], &["mesos-dns"][..]), (&["mesos-dns"], &[])] {
        let site = Site::new(before).with_roles(after);
        let start = site.bench.states();
        for steps in 0.. {
            site.bench.return_to(&start);
            let is_killed = site.bench.hosts.kill_after(steps, || drop(site.apply()));
            site.assert_admitted_while_running();
            assert!(!is_killed || site.apply().unwrap().all_well(), "killed after {steps} steps");
            assert_eq!(site.is_admitted(), !after.is_empty(), "killed after {steps} steps");
            assert!(site.apply().unwrap().is_empty(), "killed after {steps} steps");
            if !is_killed {
                break;
            }
        }
    }
}

#[test]
fn a_run_without_the_leaving_host_is_refused() {
    let mut site = Site::new(&["mesos-dns"]).with_roles(&[]);
    site.desired.remove(0);
    let refusal = format!("{:?}", site.apply().unwrap_err());
    assert!(refusal.contains("Add `dns` to `--limit`") && site.is_admitted(), "{refusal}");
}

#[test]
fn a_rollback_does_not_cut_off_a_host_that_joined_later() {
    let site = Site::new(&["mesos-dns"]).with_roles(&[]);
    site.apply().unwrap();
    let mut site = site.with_roles(&["mesos-dns"]);
    site.apply().unwrap();
    site.desired.remove(0);
    assert!(site.bench.rollback(&site.desired, Some("run-0")).all_well() && site.is_admitted());
}
