//! The options shared by commands that drain agents.

use super::hosts::Prepared;
use config::inventory::Drain;

#[derive(Debug, clap::Args)]
pub(crate) struct DrainArgs {
    #[command(flatten)]
    downtime: DowntimeArgs,
    /// Do not move tasks to other agents before a change that kills them, like `[rollout] drain = "never"`.
    #[arg(long)]
    no_drain: bool,
}

impl DrainArgs {
    pub(crate) fn apply_to(&self, prepared: &mut Prepared) {
        self.downtime.apply_to(prepared);
        if self.no_drain {
            prepared.cluster.rollout.drain = Drain::Never;
        }
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct DowntimeArgs {
    /// Let drains stop this application, and still protect all others. Can be repeated.
    #[arg(long, value_name = "APP", value_parser = application_id)]
    allow_downtime: Vec<String>,
}

impl DowntimeArgs {
    pub(crate) fn apply_to(&self, prepared: &mut Prepared) {
        prepared.cluster.allowed_downtime.extend(self.allow_downtime.iter().cloned());
    }
}

/// Returns the ID as Marathon lists it.
fn application_id(text: &str) -> Result<String, &'static str> {
    let id = text.trim_matches('/');
    let is_valid = !id.is_empty() && id.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c));
    is_valid.then(|| format!("/{id}")).ok_or("expected the ID of one application, such as /shop/db")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_id_needs_no_leading_slash() {
        assert_eq!(["shop/db", "/shop/db"].map(|id| application_id(id).unwrap()), ["/shop/db"; 2]);
        assert!(["", "/", "/a,/b"].iter().all(|id| application_id(id).is_err()));
    }
}
