//! Checks Marathon's registration with the elected master.
//!
//! A master keeps the role and the user with which a framework first registered (`updateFrameworkInfo` in
//! src/master/master.hpp of 0.28.2). A changed role or user takes effect only when the next master is elected. Until
//! then, Marathon cannot reserve volumes, and its tasks run as the former user.

use config::resolve::Cluster;
use facts::finding::{Finding, NamedCheck};
use model::diagnostic::shortened;

use crate::view::Master;

pub(crate) const CHECK: NamedCheck = NamedCheck {
    name: "marathon-framework",
    about: "Marathon is registered on the elected master with its configured role and user",
};

/// Checks that the Mesos role and user in the inventory's Marathon options match those that the master has registered
/// for Marathon. Returns `None` if there is nothing to compare.
pub(crate) fn finding(cluster: &Cluster, master: &Master) -> Option<Finding> {
    let vars = &cluster.with_role("marathon").next()?.vars;
    let name = vars.get("marathon_framework_name")?.as_str()?;
    let framework = master.frameworks.iter().find(|framework| framework.active && framework.name == name)?;
    let options = vars.get("marathon_options")?;
    let pairs = [("mesos_role", &framework.role), ("mesos_user", &framework.user)].into_iter();
    let mut pairs = pairs.filter_map(|(option, has)| {
        let wanted = options[option].as_str().filter(|wanted| !wanted.is_empty())?;
        Some((option, has.as_deref()?, wanted))
    });
    let is_compared = pairs.clone().next().is_some();
    let Some((option, has, wanted)) = pairs.find(|(_, has, wanted)| has != wanted) else {
        return is_compared.then(|| Finding::proof(CHECK.name, None, true, "matches the inventory"));
    };
    let has = shortened(has.to_owned(), 100);
    let seen = format!("Marathon's {option} is `{wanted}`, but the elected master still has `{has}`");
    let remedy = "Run `apply`, which restarts the elected master. Tasks keep running.";
    Some(Finding::proof(CHECK.name, None, false, seen).with_remedy(remedy))
}
