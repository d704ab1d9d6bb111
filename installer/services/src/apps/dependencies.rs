//! The order in which apps are launched.
//!
//! Marathon follows dependencies only within one deployment, and the tool makes a request for each app. So the tool follows them
//! itself. As in `applicationDependencies` of Marathon's Group.scala, a group stands for all apps below it.

use super::AppDefinition;
use super::definition::parts_of_id;
use model::diagnostic::commas;

/// Pairs of ids of apps or groups, of which the first depends on the second.
#[derive(Debug, Default)]
pub struct Dependencies(Vec<(String, String)>);

/// The ids of apps that wait for each other, and of those that wait for them.
#[derive(Debug, thiserror::Error)]
#[error(
    "these apps cannot be launched, because dependencies form a cycle: {}\nremove one of the cycle's `dependencies`",
    commas(.0)
)]
pub struct Cycle(Vec<String>);

impl Dependencies {
    /// Notes that the app or group `id` depends on `needed`, which is absolute or relative to `id`.
    pub(super) fn add(&mut self, id: &str, needed: &str) {
        let needed = if needed.starts_with('/') { needed.to_owned() } else { format!("{id}/{needed}") };
        self.0.push((as_prefix(id), as_prefix(&needed)));
    }

    /// Tells for the id of another app whether the app `id` depends on it.
    pub fn needed_by(&self, id: &str) -> impl Fn(&str) -> bool + use<'_> {
        let id = as_prefix(id);
        let needed: Vec<&String> =
            self.0.iter().filter(|(of, _)| id.starts_with(of)).map(|(_, needed)| needed).collect();
        move |other| needed.iter().any(|needed| as_prefix(other).starts_with(*needed))
    }

    /// Puts each app after those that it depends on, and keeps the order otherwise.
    ///
    /// # Errors
    /// There is no such order.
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

/// An id in the form with which the ids of all apps below it begin: `shop/db/`.
fn as_prefix(id: &str) -> String {
    parts_of_id(id).into_iter().flat_map(|part| [part, "/"]).collect()
}
