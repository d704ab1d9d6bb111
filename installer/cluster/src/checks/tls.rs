//! Checks that services will trust the same certificate authority as before.

use super::{Input, Problem, Subject};
use crate::tls;
use model::HostPath;

/// Services with different authorities cannot communicate. A second authority is created if the folder of the first
/// is missing on the operator's machine.
pub(super) fn authority(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let ca = &subject.host.credentials.as_ref()?.ca;
        let is_other =
            |(path, there): (_, &[u8])| tls::is_other_authority(there, ca.pem.as_bytes()).then_some(path);
        let path = trusted(subject, &ca.pem).find_map(is_other)?;
        Some(subject.exclude(
            format!("{path} holds another authority than the run would bring: {}", ca.note),
            "Put the authority's folder, which `[tls]` names, back to where it was when the hosts were installed. Where the \
             authority is to change, list both certificates in `ca` for a while (mode \"files\"), or switch TLS off and on \
             again as docs/tls.md says; `--skip-check tls-authority` cuts services off from one another until all have it.",
        ))
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// The operator's certificates must be replaced before they expire: services that are
/// restarted afterwards are cut off.
pub(super) fn expiry(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let certificate = &subject.host.credentials.as_ref()?.certificate;
        let is_due = certificate.replace_from.is_some_and(|from| subject.facts.clock >= from);
        let remedy = "Have a new one issued, put it into the place that `[tls]` names, and apply.";
        is_due.then(|| subject.warn(format!("it ends soon: {}", certificate.note), remedy))
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// The managed files with an authority's certificate that the plan changes, with their current content.
fn trusted<'a>(subject: &'a Subject<'_>, ca: &'a str) -> impl Iterator<Item = (&'a HostPath, &'a [u8])> {
    let files = subject.desired.files.iter().filter(move |(_, file)| file.content.trim() == ca.trim());
    files.filter_map(|(path, _)| Some((path, subject.facts.files.get(path)?.content.as_deref()?)))
}
