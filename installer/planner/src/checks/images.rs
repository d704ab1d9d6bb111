//! Detects different images under the same name.

use std::collections::BTreeMap;

use super::{Input, Problem, Subject};
use facts::ImageDigests;
use model::diagnostic::few;

/// Warns if an image name has different digests on different hosts, which happens if its tag was moved between their
/// pulls. This is only a warning, since the digests are reported by the hosts and cannot be verified.
pub(super) fn images(input: &Input<'_>) -> Vec<Problem> {
    let mut by_name: BTreeMap<&str, BTreeMap<String, Vec<&Subject<'_>>>> = BTreeMap::new();
    for subject in &input.hosts {
        for image in subject.desired.units.iter().filter_map(|unit| unit.image.as_ref()) {
            if let Some(digests) = ImageDigests::of(image, subject.facts) {
                let hosts = by_name.entry(&image.name).or_default().entry(digests.wanted).or_default();
                hosts.push(subject);
            }
        }
    }
    let mut problems = Vec::new();
    for (name, digests) in by_name {
        let Some((most, others)) = digests.iter().max_by_key(|(_, hosts)| hosts.len()) else { continue };
        let others = few(others.iter().map(|subject| &subject.host.name));
        for (digest, hosts) in digests.iter().filter(|(digest, _)| *digest != most) {
            let seen = format!("the image {name} is {digest} on this host, but {most} on {others}");
            let remedy = format!("Pin the image to a digest in `[vars]`: `{name}@{most}`.");
            problems.extend(hosts.iter().map(|subject| subject.warn(seen.clone(), &remedy)));
        }
    }
    problems
}
