//! Checks that the secrets and certificates on the operator's machine are not those of another cluster.

use super::{Input, Problem, Subject, secrets};
use config::owners::{Kept, Shared};
use config::tls;
use facts::finding::Level;

/// Refuses the run if the local secrets file or certificates belong to another cluster.
///
/// If this cluster's hosts already use those files, the check only warns. That can be legitimate: earlier releases let
/// clusters share the files, and a cluster can be renamed.
pub(super) fn files(input: &Input<'_>) -> Vec<Problem> {
    let problem = |shared: &Shared| {
        // Ignore hosts that could not be planned. They may belong to the other cluster, and would then use its secrets
        // and certificates anyway.
        let mut planned = input.hosts.iter().filter(|subject| subject.plan.is_ok());
        let is_in_use = shared.is_own
            || planned.any(|subject| match shared.kept {
                Kept::Secrets => secrets::has_one(input.cluster, subject),
                Kept::Certificates => has_authority(subject),
            });
        let (level, (seen, remedy)) = match is_in_use {
            true => (Level::Warned, shared.as_common(&input.cluster.name)),
            false => (Level::Failed, shared.as_foreign(&input.cluster.name)),
        };
        Problem { host: None, level, seen, remedy }
    };
    input.cluster.shared.iter().map(problem).collect()
}

/// Whether the host already trusts the run's CA.
fn has_authority(subject: &Subject<'_>) -> bool {
    let Some(own) = &subject.host.credentials else { return false };
    let mut files = subject.desired.files.iter().filter(|(_, file)| file.content.trim() == own.ca.pem.trim());
    files.any(|(path, file)| {
        let Some(now) = subject.facts.files.get(path) else { return false };
        let trusts = |there: &[u8]| tls::trusts(there, own.certificate.pem.as_bytes());
        now.digest == Some(file.digest()) || now.content.as_deref().and_then(trusts) == Some(true)
    })
}
