//! The update that keeps etcd's and Docker's traffic away from a host's proxy.

use data::Data;
use facts::FactsQuery;
use planner::memory::MemoryHost;
use planner::plan;

const INVENTORY: &str = r#"cluster = { name = "demo", release = "lab", containerizers = ["docker"] }
    hosts = [{ name = "m", address = "10.0.1.9", roles = ["master", "agent"] }]"#;

#[test]
fn only_an_etcd_with_a_proxy_is_restarted() {
    let mut desired = testkit::fixtures::rendered(INVENTORY, &Data::built_in()).unwrap().remove(0);
    desired.packages.clear();
    let restarts = |is_updated: bool, uses_proxy: &str| {
        let mut host = MemoryHost::settled(&desired, "demo", desired.address);
        let mut changed = 0;
        for (path, file) in host.files.iter_mut().filter(|_| !is_updated) {
            if path.as_str().ends_with("/etcd.conf")
                || path.as_str().ends_with("docker.service.d/calico-mesos.conf")
            {
                let lines = file.content.split_inclusive('\n');
                file.content =
                    String::from_iter(lines.filter(|line| !line.to_lowercase().contains("proxy"))).into();
                changed += 1;
            }
        }
        host.values.insert("etcd_uses_proxy".parse().unwrap(), uses_proxy.to_owned());
        let plan = plan::plan(&desired, &host.facts(&FactsQuery::about(&desired)), None).unwrap();
        assert_eq!(
            plan.steps.iter().filter(|step| matches!(step.action, plan::Action::WriteFile(_))).count(),
            changed
        );
        Vec::from_iter(plan.restarts().map(ToString::to_string))
    };
    assert_eq!(restarts(false, "no"), [""; 0]);
    assert_eq!(restarts(false, "yes"), ["etcd.service"]);
    assert_eq!(restarts(true, "yes"), [""; 0], "a site's own setting does not cause a restart in every run");
}
