//! Rejects the changes of roles that would stop a service which the site is meant to manage.

use super::PlanError;
use config::desired::DesiredHost;
use config::roles::{is_site_role, service_of};
use facts::Facts;

pub(super) fn check(desired: &DesiredHost, facts: &Facts) -> Result<(), PlanError> {
    let installed = facts.receipt.iter().flat_map(|receipt| &receipt.roles);
    for role in installed.filter(|role| !desired.roles.contains(role)) {
        let stops_service = match desired.roles.iter().find(|other| service_of(other) == service_of(role)) {
            Some(successor) => is_site_role(successor),
            // The other site roles have no units.
            None => role.as_str() == "site-mesos-agent",
        };
        if stops_service {
            return Err(PlanError::SiteService { role: role.clone() });
        }
    }
    Ok(())
}
