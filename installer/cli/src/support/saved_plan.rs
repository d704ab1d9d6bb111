//! Saved plans: written by `plan --out`, and checked by `apply --plan`.
//!
//! A saved plan is never executed itself. It records what the operator agreed to. `apply` makes a new plan, and
//! continues only if the new plan has the same changes as the saved one.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;
use serde::{Deserialize, Serialize};

use super::{Exit, Failure};
use crate::report::{Paint as _, eprintln};
use config::inventory::{Inventory, Tls};
use config::resolve::Cluster;
use deploy::event::HostReport;
use model::Format;
use model::diagnostic::{Explain as _, Explanation, commas};
use planner::plan::{Action, HostPlan, drift};

/// The format version of saved plans.
const FORMAT: Format = Format(1);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedPlan {
    format: u32,
    cluster: String,
    hosts: Vec<HostPlan>,
}

/// Saves the plans. Fails if any host could not be planned, because the operator must approve a complete plan.
pub(crate) fn write(
    file: &Utf8Path,
    inventory: &Inventory,
    plans: &[&HostPlan],
    reports: &[HostReport],
) -> Result<(), Failure> {
    if let Some(broken) = reports.iter().find(|report| report.error.is_some()) {
        let why = broken.error.as_deref().unwrap_or_default();
        return Err(Failure::new(
            Exit::HostFailed,
            Explanation::new(
                format!("the plan was not saved, because planning failed for {}: {why}", broken.name),
                format!("Fix the host, or exclude it with `--limit '!{}'`.", broken.name),
            ),
        ));
    }
    let saved = SavedPlan {
        format: FORMAT.0,
        cluster: inventory.name.clone(),
        hosts: plans.iter().map(|plan| (*plan).clone()).collect(),
    };
    let text = serde_json::to_string_pretty(&saved).map_err(Failure::usage)?;
    // Save the file so that only its owner can read it, because diffs may contain text that only root can read on the
    // hosts.
    local::save(file, (text + "\n").as_bytes()).map_err(Failure::usage)
}

/// If the run generated secrets or certificates, prints a note that lists the files to keep together with the plan.
pub(crate) fn note_of_new_files(inventory: &Inventory, cluster: &Cluster) {
    if cluster.drafts.has_new() {
        let files = commas(secret_paths(inventory));
        eprintln!(
            "{} the plan uses new secrets or certificates, so keep {files} together with the plan file",
            "note:".cyan()
        );
    }
}

pub(crate) fn read(file: &Utf8Path) -> Result<SavedPlan, Failure> {
    let text = fs_err::read(file).and_then(|bytes| model::text::decode(file, &bytes));
    parse(file, text.map_err(Failure::usage)?.as_bytes())
}

fn parse(file: &Utf8Path, text: &[u8]) -> Result<SavedPlan, Failure> {
    FORMAT.of_json(text).map_err(|later| Failure::usage(later.explanation().prefixed(format!("{file} "))))?;
    serde_json::from_slice(text).map_err(|error| {
        Failure::usage(Explanation::new(
            format!("{file} is not a saved plan: {error}"),
            "Pass a file written by `plan --out`.",
        ))
    })
}

/// Refuses the run unless `plans`, which this run has just computed, contain the same changes as the `saved` plan.
pub(crate) fn same(saved: &SavedPlan, inventory: &Inventory, plans: &[&HostPlan]) -> Result<(), Failure> {
    let mut drifted: Vec<String> = Vec::new();
    if saved.cluster != inventory.name {
        drifted.push(format!(
            "the plan is for cluster `{}`, but the inventory describes `{}`",
            saved.cluster, inventory.name
        ));
    }
    drifted.extend(drift(&saved.hosts, plans));
    if drifted.is_empty() {
        return Ok(());
    }
    Err(Failure::new(
        Exit::Refused,
        Explanation::new(
            format!(
                "the saved plan is out of date, and nothing was changed:\n    {}",
                drifted.join("\n    ")
            ),
            remedy(saved, inventory, plans),
        ),
    ))
}

/// Returns the help text for a saved plan that is out of date.
///
/// A saved plan does not contain secrets, certificates or packages. If the new plan differs in one of these, the help
/// lists the files to copy from the checkout where the plan was saved.
fn remedy(saved: &SavedPlan, inventory: &Inventory, plans: &[&HostPlan]) -> String {
    let mut paths = Vec::new();
    let by_host: BTreeMap<_, _> = saved.hosts.iter().map(|plan| (&plan.host, plan)).collect();
    for plan in plans {
        let agreed = by_host.get(&plan.host).map(|plan| plan.steps.as_slice()).unwrap_or_default();
        let agreed: BTreeSet<String> = agreed.iter().map(|step| step.action.saved_form()).collect();
        for step in plan.steps.iter().filter(|step| !agreed.contains(&step.action.saved_form())) {
            match &step.action {
                Action::WriteFile(write)
                    if write.file.try_get().is_some_and(|file| file.secret || file.note.is_some()) =>
                {
                    paths.extend(secret_paths(inventory));
                }
                Action::Packages(_) => paths.push(inventory.packages.repo.as_path()),
                _ => {}
            }
        }
    }
    let again = "Review the changes with `plan`, save a new plan and apply it.";
    match Vec::from_iter(BTreeSet::from_iter(paths)).as_slice() {
        [] => again.to_owned(),
        paths => format!(
            "If the plan was saved in another checkout, copy {} unchanged from that checkout, and set the \
             same secret environment variables as when the plan was saved.\nOtherwise: {again}",
            commas(paths)
        ),
    }
}

/// Returns the secrets file and the certificate directory, which `plan` writes to.
fn secret_paths(inventory: &Inventory) -> impl Iterator<Item = &Utf8Path> {
    let directory = if let Tls::Generate(settings) = &inventory.tls { Some(&settings.dir) } else { None };
    inventory.access.secrets.iter().chain(directory).map(|path| path.as_path())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use config::desired::{DesiredHost, ManagedFile};
    use config::inventory::{Parsed, PathBase};
    use config::render::{self, Templates};
    use config::resolve::Resolved;
    use config::roles::Catalogue;
    use data::Data;
    use facts::Facts;
    use model::diagnostic::Source;
    use planner::plan::{self, Payload, Restart, Start};

    const INVENTORY: &str = r#"
        cluster = { name = "t", release = "lab", containerizers = ["mesos"] }
        packages = { provided = ["mesos", "zookeeper", "etcd", "marathon", "mesos-dns"] }
        hosts = [{ name = "m1", address = "10.0.0.1", roles = ["master"] }]
    "#;

    /// The inventory, and the plan of a bare host.
    fn planned() -> (Inventory, HostPlan) {
        let (data, base) = (Data::built_in(), PathBase { directory: "/operator".into(), home: None });
        let inventory = Parsed::new(&Source::new("inventory.toml", INVENTORY), &base).inventory;
        let roles = Arc::new(Catalogue::load(&data).unwrap());
        let Resolved { cluster, diagnostics } = Resolved::new(&inventory, roles);
        assert!(diagnostics.is_empty(), "{diagnostics}");
        let templates = Templates::load(&data, &cluster.roles).unwrap();
        let desired: Vec<DesiredHost> = render::render(&cluster, &templates).unwrap();
        let plan = plan::plan(&desired[0], &Facts::of_bare_host(), None).unwrap();
        (inventory, plan)
    }

    #[test]
    fn plans_of_earlier_releases_are_compared_and_later_ones_refused() {
        let (mut inventory, _) = planned();
        "lab".clone_into(&mut inventory.name);
        let stored = |release: &str| {
            let text = fs_err::read(format!("tests/stored/{release}/saved-plan.json")).unwrap();
            parse("plan.json".into(), &text).unwrap()
        };
        let steps = |release| Vec::from_iter(stored(release).hosts.iter().map(|host| host.steps.len()));
        assert_eq!(steps("0.2.0")[0], 3);
        assert_eq!(["0.3.0", "0.4.0"].map(steps), [[3, 1, 0]; 2]);
        assert_eq!(["0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"].map(steps), [[3, 4, 3]; 5]);
        let [first, second] = ["3458756", "d61056f"].map(stored);
        for (saved, other) in [(&first, &second), (&second, &first)] {
            assert!(same(saved, &inventory, &saved.hosts.iter().collect::<Vec<_>>()).is_ok());
            let refusal = same(saved, &inventory, &other.hosts.iter().collect::<Vec<_>>()).unwrap_err();
            assert_eq!(refusal.status(), 4);
            assert!(refusal.message().contains("needs different content for: replace /etc/motd"));
        }
        assert!(
            parse("plan.json".into(), br#"{"format": 2}"#)
                .unwrap_err()
                .message()
                .ends_with("upgrade the tool.")
        );
    }

    #[test]
    fn a_plan_from_another_checkout_names_what_must_travel() {
        let (mut inventory, mut plan) = planned();
        inventory.access.secrets = Some("/operator/secrets.toml".into());
        let saved =
            SavedPlan { format: FORMAT.0, cluster: inventory.name.clone(), hosts: vec![plan.clone()] };
        let mut refusal = |is_secret| {
            let mut actions = plan.steps.iter_mut().map(|step| &mut step.action);
            let Some(Action::WriteFile(write)) = actions.find(|it| matches!(it, Action::WriteFile(_))) else {
                unreachable!("a bare host gets files")
            };
            let file = ManagedFile { secret: is_secret, ..write.file.get().clone() };
            write.file = Payload::new(file);
            write.digest = model::Digest::of("made in this checkout");
            same(&saved, &inventory, &[&plan]).unwrap_err().message()
        };
        let (path, help) = ("/operator/secrets.toml", "unchanged from that checkout");
        assert!(refusal(true).contains(&format!("{path}, /operator/tls {help}")));
        let plain = refusal(false);
        assert!(!plain.contains(path) && !plain.contains(help), "{plain}");
    }

    /// No saved plan causes a panic, and a plan with different changes is never accepted.
    #[test]
    fn fuzz_saved_plans() {
        let (inventory, plan) = planned();
        let hosts = vec![plan.clone()];
        let example = SavedPlan { format: FORMAT.0, cluster: inventory.name.clone(), hosts };
        let example = serde_json::to_vec_pretty(&example).unwrap();
        let fits = |text: &[u8]| {
            let saved = parse("plan.json".into(), text).ok()?;
            Some((same(&saved, &inventory, &[&plan]).is_ok(), saved))
        };
        assert!(fits(&example).unwrap().0);
        let changes = |plan: &HostPlan| {
            let actions = plan.steps.iter().map(|step| step.action.clone());
            let is_change = |action: &Action| action.changes_host() && !matches!(action, Action::Upload(_));
            // A restart and a start of the same unit are the same change.
            let alike = |action: Action| match action {
                Action::Restart(Restart { unit, .. }) => {
                    Action::Start(Start { unit, first: Payload::default() })
                }
                other => other,
            };
            actions.filter(is_change).map(alike).collect::<Vec<_>>()
        };
        testkit::fuzz::feed("saved plans", &[&example], |input| {
            if let Some((true, saved)) = fits(input) {
                assert_eq!(changes(&saved.hosts[0]), changes(&plan));
            }
        });
    }
}
