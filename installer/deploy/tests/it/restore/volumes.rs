//! The persistent volumes of agents that a restore goes on without.

use apps::marathon::api::Call;
use apps::volumes;
use serde_json::json;

use super::{INVENTORY, Site};
use crate::bench::Bench;

/// Lets Marathon list these applications, each with a volume on a host.
pub(super) fn list(bench: &Bench, apps: &[(&str, &str)]) {
    let app = |(id, host): &(&str, &str)| json!({"id": id, "tasks": [{"host": host, "localVolumes": [{}]}]});
    let apps = json!({"apps": Vec::from_iter(apps.iter().map(app))});
    bench.hosts.host("m2").lines.insert(Call::apps().path, apps.to_string());
}

/// A cluster whose backup knows these volumes, and whose agent does not answer.
fn without_agent(saved: &[(&str, &str)]) -> Site {
    let mut site = Site::of(INVENTORY, |bench| list(bench, saved));
    site.bench.skip.remove(volumes::CHECK);
    site.bench.hosts.host("a1").unreachable = true;
    site
}

#[test]
fn the_applications_of_an_agent_that_is_off_are_named_and_need_consent() {
    let mut site = without_agent(&[("/saved", "a1"), ("/elsewhere", "a2")]);
    list(&site.bench, &[("/newer", "a1")]);
    let seen = "the host is powered off, so the tasks of /newer, /saved would lose their volumes";
    assert_eq!(site.refusal(&["a1"]), seen);

    site.bench.hosts.host("m2").lines.remove(&Call::apps().path);
    assert!(site.refusal(&["a1"]).contains(" of /saved, and of any other application"), "Marathon is gone");

    site.bench.skip.insert(volumes::CHECK);
    let done = site.restore(&["a1"]).unwrap();
    assert!(done.all_well() && done.findings.iter().any(|finding| finding.seen.contains(" of /saved")));
}

#[test]
fn only_an_agent_that_is_known_to_have_no_volumes_needs_no_consent() {
    let mut site = without_agent(&[("/elsewhere", "a2")]);
    assert!(site.restore(&["a1"]).unwrap().all_well());
    site.archive.manifest.volumes = None;
    assert!(site.refusal(&["a1"]).contains(" of any application with a volume there"));

    // An agent that answers after all tells its volumes itself.
    site.bench.hosts.host("a1").unreachable = false;
    assert!(site.restore(&["a1"]).unwrap().all_well());
}
