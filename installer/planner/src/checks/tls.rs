//! Checks that services will trust each other's certificates, during the run and after it.

use super::{Input, Problem, Subject, strict_level};
use crate::plan::{Action, Step};
use config::resolve::{Certificate, Unsigned};
use config::tls::{self, Revocation};
use facts::finding::Level;
use model::HostPath;
use model::diagnostic::{few, quantity};

const REVIVE: &str = "To continue anyway, pass `--skip-check tls-revocation`.";

/// Checks that the CA file on the host and the CA file that would replace it each trust the certificates that go with
/// the other. Both files are in use during a run, because hosts are changed one at a time.
///
/// For example, if the CA directory is missing on the operator's machine, the tool creates a second CA, and this check
/// fails.
pub(super) fn authority(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let Some(own) = subject.host.credentials.as_ref() else {
            return missing_local_certificate(input, subject);
        };
        let (ca, certificate) = (own.ca.pem.as_bytes(), own.certificate.pem.as_bytes());
        let (path, seen) = replaced(subject, &own.ca).find_map(|(path, there)| {
            let is_dropped = |(_, old): (_, &[u8])| {
                tls::trusts(there, old) == Some(true) && tls::trusts(ca, old) == Some(false)
            };
            let seen = if tls::is_other_authority(there, ca) {
                "contains a different CA from the one that the run would install"
            } else if tls::trusts(there, certificate) == Some(false) {
                "is missing the CA that signs the host's new certificate"
            } else if replaced(subject, &own.certificate).any(is_dropped) {
                "would no longer contain the CA that issued the current certificates, and would contain \
                 this CA instead"
            } else {
                return None;
            };
            Some((path, seen))
        })?;
        Some(subject.exclude(
            format!("{path} {seen}: {}", own.ca.note),
            "Restore the CA directory configured in `[tls]` to where it was when the hosts were \
             installed. To replace the CA, follow the three steps in docs/tls.md. If the CA is lost, \
             `--skip-check tls-authority` replaces it in one run, during which services cannot connect to \
             each other until all have the new CA.",
        ))
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// Warns if a host uses TLS but its certificate is missing on the operator's machine. The `status` and `verify`
/// commands do not issue a replacement. They would therefore query the host's services without TLS, and find them
/// unreachable.
fn missing_local_certificate(input: &Input<'_>, subject: &Subject<'_>) -> Option<Problem> {
    let path = subject.facts.receipt.as_ref()?.authority()?;
    input.cluster.issues_certificates.then(|| {
        subject.warn(
            format!(
                "the host uses TLS ({path}), but the local `[tls]` directory has no certificate for this \
                 host, so its TLS services appear unreachable"
            ),
            "Get the cluster's `[tls]` directory from a backup or from another operator. If you deleted a \
             certificate in order to replace it, run `apply`.",
        )
    })
}

/// Checks that curl on the host can use the host's key. That of Enterprise Linux 7 reads PEM files through NSS, which
/// supports only RSA keys in them.
pub(super) fn key_type(input: &Input<'_>) -> Vec<Problem> {
    let is_unusable = |subject: &&Subject<'_>| {
        let own = subject.host.credentials.as_ref();
        subject.facts.os().is_el7() && own.is_some_and(|own| tls::has_ec_key(own.certificate.pem.as_bytes()))
    };
    let problem = |subject: &Subject<'_>| {
        subject.exclude(
            "the host's certificate has an EC key, which the curl of Enterprise Linux 7 cannot use",
            "Get a certificate with an RSA key for this host, and save both at the paths in `[tls]`.",
        )
    };
    input.hosts.iter().filter(is_unusable).map(problem).collect()
}

/// Warns about certificates that expire soon. Once its certificate has expired, a service cannot make new connections.
pub(super) fn expiry(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let (now, own) = (subject.facts.clock, subject.host.credentials.as_ref().map(|own| &own.certificate));
        let replace =
            "Get a new certificate, save it at the path configured in the inventory, and run `apply`.";
        if let Some(due) = own.filter(|own| own.replace_from.is_some_and(|from| now >= from)) {
            return Some(subject.warn(format!("the host's certificate expires soon: {}", due.note), replace));
        }
        let (path, end) = subject.facts.ends.iter().min_by_key(|(_, end)| **end)?;
        let is_due = now.checked_add(input.cluster.tls_notice).is_ok_and(|soon| *end <= soon);
        let (date, verb) =
            (end.strftime("%Y-%m-%d %H:%M UTC"), if *end <= now { "expired" } else { "expires" });
        let renew = "Run `apply` to renew the certificate. If you renew it only after it has expired, all quorum \
             members restart at the same time.";
        let remedy = if input.cluster.issues_certificates { renew } else { replace };
        is_due.then(|| subject.warn(format!("the certificate {path} {verb} on {date}"), remedy))
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// Reports plans that would write an unsigned certificate revocation list.
pub(super) fn unsigned_list(input: &Input<'_>) -> Vec<Problem> {
    let Some(Unsigned { key, .. }) = &input.cluster.unsigned else { return Vec::new() };
    let is_stub = |step: &Step| match &step.action {
        Action::WriteFile(write) => write.file.get().content.contains(Unsigned::STAND_IN.trim()),
        _ => false,
    };
    let problem = |subject: &Subject<'_>| {
        let seen =
            format!("the host needs a new certificate revocation list, but {key} is missing or encrypted");
        subject.problem(
            Level::Failed,
            seen,
            "Run `plan` on a machine that has the key, or restore the key from a backup.",
        )
    };
    let needs_list = |subject: &&Subject<'_>| subject.plan.is_ok_and(|plan| plan.steps.iter().any(is_stub));
    input.hosts.iter().filter(needs_list).map(problem).collect()
}

/// Lists the certificates that the run revokes, and warns if others become valid again.
pub(super) fn revocation(input: &Input<'_>) -> Vec<Problem> {
    let Some(list) = &input.cluster.revoked else { return Vec::new() };
    let mut problems = Vec::new();
    for subject in &input.hosts {
        let change = replaced(subject, list).find_map(|(_, there)| Revocation::since(there, input.cluster));
        let Some(change) = change else { continue };
        // A run with another copy of the directory has applied what this copy knows only as planned.
        let returned =
            few(change.restored.iter().filter(|host| input.cluster.drafts.returned_hosts.contains(**host)));
        if !returned.is_empty() {
            problems.push(subject.problem(
                Level::Failed,
                format!(
                    "the certificate of {returned} is revoked on this host, and would become valid again"
                ),
                reissue_help(&returned),
            ));
            continue;
        }
        // One run cannot both reinstate a revoked certificate and revoke a replaced one. Reinstating needs the new
        // revocation list before services restart, but revoking needs it only after they restart.
        if !change.restored.is_empty() && !change.replaced.is_empty() {
            let (restored, replaced) = (few(&change.restored), few(&change.replaced));
            problems.push(subject.problem(
                Level::Failed,
                format!(
                    "the revoked certificate of {restored} cannot be made valid again in time, because \
                     the revocation list is updated only after {replaced} uses its new certificate"
                ),
                reissue_help(&restored),
            ));
            continue;
        }
        let revoked = [change.replaced, change.removed].concat();
        if !revoked.is_empty() {
            problems.push(subject.warn(
                format!("the run revokes the certificate of {}", few(&revoked)),
                "Services that still use the revoked certificate after the run are denied access. If the \
                 host is still in the inventory, include it in the run so that it gets its new \
                 certificate.",
            ));
        }
        // The list also drops expired certificates, so only those of known hosts are certainly revived.
        let revived = few(change.restored.iter().filter(|host| !returns(input, host)));
        if input.cluster.rollout.strict && !revived.is_empty() {
            problems.push(subject.problem(
                Level::Failed,
                format!("the revoked certificate of {revived} would become valid again"),
                format!("The `[tls]` directory is an outdated copy: get the current one. {REVIVE}"),
            ));
        } else if change.restored.iter().filter(|host| returns(input, host)).count() < change.dropped {
            problems.push(subject.warn(
                "the run removes certificates from the revocation list",
                "This is expected if the revoked certificates have expired. Otherwise the `[tls]` \
                 directory is an outdated or incomplete copy: get the current one.",
            ));
        } else if change.dropped > 0 {
            problems.push(subject.warn(
                format!(
                    "the certificate of {} becomes valid again, because the host is back in the inventory",
                    few(&change.restored)
                ),
                "No action is needed unless the host was compromised. In that case, first delete its \
                 `HOST.pem` from the `[tls]` directory.",
            ));
        }
    }
    problems
}

/// Reports a rollback to a revocation list that is missing certificates which a later run revoked.
pub(super) fn revived_by_record(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let count = subject.desired.files.iter().find_map(|(path, file)| {
            let there = subject.facts.files.get(path)?.content.as_deref()?;
            tls::revived(there, file.content.as_bytes()).filter(|count| *count > 0)
        })?;
        Some(subject.problem(
            strict_level(input.cluster.rollout.strict),
            format!("the rollback makes {} valid again", quantity(count, "revoked certificate")),
            format!(
                "To keep the current certificates, run `apply` with the inventory from that run. {REVIVE}"
            ),
        ))
    };
    input.changing().hosts.iter().filter_map(problem).collect()
}

fn reissue_help(hosts: &str) -> String {
    format!(
        "Delete `HOST.pem` for {hosts} from the `[tls]` directory, so that the run issues a new certificate."
    )
}

/// Whether `host`, whose certificate the run removes from the revocation list, has simply returned to the inventory.
/// Returns false if the host has a different certificate from the one on the operator's machine. The removal is then
/// caused by an outdated TLS directory on that machine.
fn returns(input: &Input<'_>, host: &str) -> bool {
    input.hosts.iter().filter(|subject| subject.host.name.as_str() == host).any(|subject| {
        let own = subject.host.credentials.as_ref();
        own.is_some_and(|own| {
            replaced(subject, &own.certificate)
                .all(|(_, there)| there.trim_ascii() == own.certificate.pem.trim().as_bytes())
        })
    })
}

/// The files on the host that the plan overwrites with the certificate `new`, each with its current content.
fn replaced<'a>(
    subject: &'a Subject<'_>,
    new: &'a Certificate,
) -> impl Iterator<Item = (&'a HostPath, &'a [u8])> {
    let files = subject.desired.files.iter().filter(move |(_, file)| file.content.trim() == new.pem.trim());
    files.filter_map(|(path, _)| Some((path, subject.facts.files.get(path)?.content.as_deref()?)))
}
