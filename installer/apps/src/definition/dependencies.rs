//! The order in which apps are launched.
//!
//! Marathon honours dependencies only within one deployment. The tool sends a separate request for each app, so the
//! tool must enforce the dependencies itself. A group ID in a dependency stands for all apps below that group, as in
//! `applicationDependencies` of Marathon's Group.scala.

use crate::AppDefinition;
use crate::definition::parts_of_id;
use model::diagnostic::{Explain, Explanation, commas};

/// Pairs of app or group IDs, where the first depends on the second.
#[derive(Debug, Default)]
pub struct Dependencies(Vec<(String, String)>);

/// The IDs of the apps that are part of a dependency cycle or depend on one.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot launch these apps, because of a dependency cycle: {}",
    commas(.0)
)]
pub struct Cycle(Vec<String>);

impl Explain for Cycle {
    fn explanation(&self) -> Explanation {
        Explanation::of(self).with_help("remove one of the `dependencies` in the cycle")
    }
}

impl Dependencies {
    /// Records that the app or group `id` depends on the app or group `needed`. `needed` is an absolute ID, or an ID
    /// relative to `id`.
    pub(crate) fn add(&mut self, id: &str, needed: &str) {
        let needed = if needed.starts_with('/') { needed.to_owned() } else { format!("{id}/{needed}") };
        self.0.push((as_prefix(id), as_prefix(&needed)));
    }

    /// Returns a predicate that tests whether the app `id` depends on the app with a given ID.
    pub fn needed_by(&self, id: &str) -> impl Fn(&str) -> bool + use<'_> {
        let id = as_prefix(id);
        let needed: Vec<&String> =
            self.0.iter().filter(|(of, _)| id.starts_with(of)).map(|(_, needed)| needed).collect();
        move |other| needed.iter().any(|needed| as_prefix(other).starts_with(*needed))
    }

    /// Sorts the apps so that each comes after its dependencies, otherwise preserving their order.
    ///
    /// # Errors
    /// The dependencies form a cycle.
    pub fn sorted(&self, mut apps: Vec<AppDefinition>) -> Result<Vec<AppDefinition>, Cycle> {
        let mut sorted = Vec::new();
        while !apps.is_empty() {
            let waiting: Vec<String> = apps.iter().map(AppDefinition::id).collect();
            let is_ready =
                |app: &mut AppDefinition| !waiting.iter().map(String::as_str).any(self.needed_by(&app.id()));
            sorted.extend(apps.extract_if(.., is_ready));
            if apps.len() == waiting.len() {
                return Err(Cycle(waiting));
            }
        }
        Ok(sorted)
    }
}

/// Normalizes an app or group ID to the form `shop/db/`. In this form, a group's ID is a string prefix of the ID of
/// every app in the group.
fn as_prefix(id: &str) -> String {
    parts_of_id(id).into_iter().flat_map(|part| [part, "/"]).collect()
}
