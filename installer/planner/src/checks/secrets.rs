//! Checks that the secrets on the operator's machine are those of the cluster.

use std::collections::BTreeSet;

use camino::Utf8PathBuf;
use secrecy::ExposeSecret as _;

use super::{Input, Problem, Subject, strict_level};
use config::desired::{DesiredHost, ManagedFile};
use config::receipt::Receipt;
use config::resolve::{Cluster, LoginContext};
use facts::finding::Level;
use model::diagnostic::few;
use model::{HostPath, RoleName, VarName};

/// Compares the operator's secrets file with the secrets on the hosts. If no secret matches, the file is assumed to
/// belong to another cluster. If only some match, the check warns that the run replaces the others.
pub(super) fn secrets(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = unasked(input);
    problems.extend(placeholders(input));
    problems.extend(generated_in_ci(input.cluster));
    let Cluster { secrets_file: Some(file), drafts, .. } = input.cluster else { return problems };
    let compared: Vec<_> =
        input.hosts.iter().map(|subject| (subject, compare(input.cluster, subject))).collect();
    let is_theirs = compared.iter().any(|(_, (shares, _))| *shares);
    let restore = format!(
        "Get the cluster's {file} from a backup or from another operator. If you used `--limit`, also \
         include a host whose secrets are not being changed. To replace all secrets deliberately, pass \
         `--skip-check secrets`."
    );
    for (subject, (_, others)) in compared.into_iter().filter(|(_, (_, others))| !others.is_empty()) {
        problems.push(if drafts.begun.contains(file) {
            subject.problem(
                Level::Failed,
                format!("the host has secrets, but {file} is missing or empty"),
                &restore,
            )
        } else if !is_theirs {
            let seen = format!(
                "no host in the run has any of the secrets in {file}, which may belong to another cluster"
            );
            subject.problem(Level::Failed, seen, &restore)
        } else {
            subject.warn(
                format!("the run replaces these secrets on the host: {}", few(&others)),
                format!(
                    "If you did not intend that, {file} is an outdated or incomplete copy: get the \
                     current one. Hosts outside this run keep the old value, and may be denied access \
                     until `apply` updates them."
                ),
            )
        });
    }
    problems
}

/// Reports the secrets that the run would set back to an earlier value, which may have leaked.
pub(super) fn old(input: &Input<'_>) -> Vec<Problem> {
    let cluster = input.cluster;
    let Some(file) = &cluster.secrets_file else { return Vec::new() };
    let help = format!("{file} or the environment is outdated: get the current secrets.");
    let problem = |subject: &Subject<'_>| restored(cluster, subject, used(cluster, subject.desired), &help);
    input.hosts.iter().filter_map(problem).collect()
}

/// The same for a rollback. Its secrets are only in the recorded files, so their words are compared with the digests
/// in the receipt.
pub(super) fn old_in_record(input: &Input<'_>) -> Vec<Problem> {
    let problem = |subject: &Subject<'_>| {
        let files = subject.desired.files.values().filter(|file| file.secret);
        let words = files.flat_map(|file| file.content.split_whitespace());
        let values: BTreeSet<String> = words.flat_map(possible_secrets).collect();
        let history = &subject.facts.receipt.as_ref()?.secrets;
        let names = history.keys().filter(|name| input.cluster.roles.variable(name.as_str()).is_some());
        let pairs = names.flat_map(|name| values.iter().map(move |value| (name, value.as_str())));
        let help = "To keep the current secrets, run `apply` with the inventory from that run.";
        restored(input.cluster, subject, pairs, help)
    };
    input.changing().hosts.iter().filter_map(problem).collect()
}

/// The secrets that a word may hold: bare, as a JSON string, after `USER:` or `KEY=`, or in a URL.
fn possible_secrets(word: &str) -> Vec<String> {
    let login = word.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
    let login = login.map_or(word, |(login, _)| login);
    let after = [login.split_once(':'), word.split_once('=')].into_iter().flatten().map(|(_, value)| value);
    let bare = after.chain([word]);
    let quoted = bare.clone().filter_map(|text| serde_json::from_str(text.trim_end_matches([',', '}'])).ok());
    bare.map(str::to_owned).chain(quoted).collect()
}

/// Reports those of `secrets` that an earlier run replaced on the host.
fn restored<'a>(
    cluster: &Cluster,
    subject: &Subject<'_>,
    secrets: impl Iterator<Item = (&'a VarName, &'a str)>,
    help: &str,
) -> Option<Problem> {
    let receipt = subject.facts.receipt.as_ref()?;
    let old = secrets.filter(|(name, value)| receipt.has_replaced(name, value) && !has(subject, value));
    let old = few(old.map(|(name, _)| name));
    (!old.is_empty()).then(|| {
        subject.problem(
            strict_level(cluster.rollout.strict),
            format!("the run restores secrets that an earlier run replaced: {old}"),
            format!("{help} To return to the old ones, pass `--skip-check old-secrets`."),
        )
    })
}

/// Adds the host's secrets to the history that the `old-secrets` check reads.
pub fn record_secrets(receipt: &mut Receipt, cluster: &Cluster, desired: &DesiredHost) {
    used(cluster, desired).for_each(|(name, value)| receipt.add_secret(name, value));
}

/// The roles' secrets that are in the host's desired files.
fn used<'a>(cluster: &'a Cluster, desired: &'a DesiredHost) -> impl Iterator<Item = (&'a VarName, &'a str)> {
    let all = cluster.secrets.iter().map(|(name, secret)| (name, secret.expose_secret()));
    all.filter(move |(name, value)| {
        cluster.roles.variable(name.as_str()).is_some() && files_with(desired, value).next().is_some()
    })
}

/// Compares the secrets file with the secrets on one host. Returns a pair: whether at least one secret matches, and the
/// names of the secrets for which earlier runs wrote a different value to the host.
fn compare<'a>(cluster: &'a Cluster, subject: &Subject<'_>) -> (bool, BTreeSet<&'a str>) {
    let (mut shares, mut others) = (false, BTreeSet::new());
    let receipt = subject.facts.receipt.as_ref().filter(|receipt| receipt.cluster == cluster.name);
    for (path, file) in subject.desired.files.iter().filter(|(_, file)| file.secret) {
        let Some(written) = receipt.and_then(|receipt| receipt.files.get(path)) else { continue };
        let now = subject.facts.files.get(path);
        let is_same = *written == file.digest() || now.is_some_and(|now| now.digest == Some(file.digest()));
        // Ignore a file that was edited by hand, because it does not show which secrets earlier runs wrote.
        let there = now.filter(|now| now.digest == Some(*written)).and_then(|now| now.content.as_deref());
        // Compare only the secrets that roles declare. A registry password does not identify a cluster, since several
        // clusters can share it.
        for (name, secret) in
            cluster.secrets.iter().filter(|(name, _)| cluster.roles.variable(name.as_str()).is_some())
        {
            let secret = secret.expose_secret();
            let is_in = |text: &str| contains(text, secret);
            match there.map(|there| is_in(&String::from_utf8_lossy(there))) {
                _ if !is_in(&file.content) => {}
                has if is_same || has == Some(true) => shares = true,
                has => others.extend(has.map(|_| name.as_str())),
            }
        }
    }
    (shares, others)
}

/// The host's secret files that contain `text`, literally or JSON-escaped.
fn files_with<'a>(
    desired: &'a DesiredHost,
    text: &'a str,
) -> impl Iterator<Item = (&'a HostPath, &'a ManagedFile)> {
    desired
        .files
        .iter()
        .map(|(path, file)| (path, &**file))
        .filter(move |(_, file)| file.secret && contains(&file.content, text))
}

fn contains(content: &str, secret: &str) -> bool {
    content.contains(secret) || content.contains(&secret.replace('\\', r"\\").replace('"', r#"\""#))
}

/// Whether one of the secret files on the host already contains `text`.
fn has(subject: &Subject<'_>, text: &str) -> bool {
    files_with(subject.desired, text).any(|(path, file)| {
        let Some(now) = subject.facts.files.get(path) else { return false };
        let there = now.content.as_deref().map(String::from_utf8_lossy);
        now.digest == Some(file.digest()) || there.is_some_and(|there| contains(&there, text))
    })
}

/// Whether the host's files already contain at least one of this cluster's secrets. Only secrets that roles declare
/// count.
pub(super) fn has_one(cluster: &Cluster, subject: &Subject<'_>) -> bool {
    let mut of_roles =
        cluster.secrets.iter().filter(|(name, _)| cluster.roles.variable(name.as_str()).is_some());
    of_roles.any(|(_, secret)| has(subject, secret.expose_secret()))
}

/// Reports secrets whose value is a placeholder such as `${NAME}`, which anyone could guess. The run is refused, unless
/// an earlier release has already put the placeholder on the hosts. In that case the check only warns.
fn placeholders(input: &Input<'_>) -> Vec<Problem> {
    let cluster = input.cluster;
    let problem = |name: &VarName| {
        let is_its = |login: &LoginContext<'_>| {
            cluster.registries[login.registry].login.as_ref().is_some_and(|login| login.secret == *name)
        };
        let login = cluster.registry_logins().find(is_its).map(|login| login.auth);
        let text = login.as_deref().or(cluster.secrets.get(name).map(|secret| secret.expose_secret()))?;
        let is_needed = input.desired().any(|desired| files_with(desired, text).next().is_some());
        let is_new = is_needed && !input.hosts.iter().any(|subject| has(subject, text));
        let (seen, remedy) = config::secrets::as_placeholder(name);
        Some(Problem { host: None, level: if is_new { Level::Failed } else { Level::Warned }, seen, remedy })
    };
    cluster.placeholders.iter().filter_map(problem).collect()
}

/// Detects a lost secrets file when `--limit` selects only new hosts, which have no secrets to compare with. If those
/// hosts depend on hosts outside the run, the cluster must already exist and have secrets. A missing secrets file is
/// then an error.
fn unasked(input: &Input<'_>) -> Vec<Problem> {
    let Some(begun) = input.cluster.drafts.begun.first() else { return Vec::new() };
    let asked: BTreeSet<&RoleName> = input.desired().flat_map(|host| &host.roles).collect();
    let problem = |subject: &Subject<'_>| {
        let mut needs = subject.desired.units.iter().flat_map(|unit| &unit.needs);
        let role = needs.find(|role| !asked.contains(role) && input.cluster.has(role.as_str()))?;
        Some(subject.problem(
            Level::Failed,
            format!(
                "{begun} is missing or empty, but the cluster probably has secrets already: this host \
                 depends on the {role} hosts, which `--limit` excludes"
            ),
            format!(
                "Get the cluster's {begun} from a backup or from another operator, or run without \
                 `--limit`."
            ),
        ))
    };
    input.hosts.iter().filter_map(problem).collect()
}

/// Reports the secrets and the CA that a CI job would generate. It may keep them only where the inventory says so.
fn generated_in_ci(cluster: &Cluster) -> Vec<Problem> {
    let problem = |path: &Utf8PathBuf| {
        let (key, name) = match cluster.secrets_file.as_ref() == Some(path) {
            true => ("access.secrets", "`secrets` in `[access]`"),
            false => ("tls.dir", "`dir` in `[tls]`"),
        };
        let seen = format!("this CI job generates {path}, and the cluster cannot be managed without it");
        let (level, remedy) = match cluster.omitted.contains(key) {
            true => (
                Level::Failed,
                format!(
                    "Generate it with `plan` on your own machine, and give the job a copy (docs/team.md). If the \
                     job has a directory that outlives it, or the cluster is disposable, set {name}."
                ),
            ),
            false => (Level::Warned, "Store it safely before the job ends.".to_owned()),
        };
        Problem { host: None, level, seen, remedy }
    };
    cluster.drafts.begun.iter().filter(|_| cluster.drafts.is_in_ci).map(problem).collect()
}
