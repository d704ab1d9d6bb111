//! The plan of a host in a restore.

use std::sync::Arc;

use super::scope::{Restoration, Stored};
use crate::backup::script;
use crate::plan::{
    self, Action, HostPlan, LoadData, MarkRestore, Payload, PlanError, Reconcile, RoleData, SendData,
    SetAside, Step, Stop,
};
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::ClusterHost;
use config::roles::Role;
use facts::{Facts, STATE_DIR, UnitFacts};
use repository::PackageSet;

impl Restoration<'_> {
    /// Plans one host, with its steps in the order of their phases.
    ///
    /// # Errors
    /// `apply` could not plan the host either.
    pub fn plan(
        &self,
        desired: &DesiredHost,
        facts: &Facts,
        packages: Option<&PackageSet>,
    ) -> Result<HostPlan, PlanError> {
        let mut steps = self.own_steps(desired, facts);
        let mut of_apply = plan::plan(desired, &self.after_replacement(desired, facts), packages)?;
        of_apply.steps.iter_mut().for_each(|step| self.adapt(desired, facts, step));
        steps.extend(of_apply.steps);
        steps.sort_by_cached_key(|step| self.phase(desired, step));
        Ok(HostPlan { unhealthy: of_apply.unhealthy, ..HostPlan::new(desired.host.clone(), steps) })
    }

    /// The steps that a restore needs in addition to those of `apply`.
    fn own_steps(&self, desired: &DesiredHost, facts: &Facts) -> Vec<Step> {
        let host = self.cluster.host(desired.host.as_str());
        let Some(host) = host.filter(|host| facts.is_restoring || self.roles_on(host).next().is_some())
        else {
            return Vec::new();
        };
        let mark = |unfinished, reason| Step::new(Action::MarkRestore(MarkRestore { unfinished }), reason);
        let mut steps = vec![mark(true, "this keeps `apply` from starting services during the restore")];
        let may_run = |unit: &&ManagedUnit| facts.units.get(&unit.name).is_some_and(UnitFacts::may_run);
        // Stop services before their dependencies.
        for unit in desired.units.iter().rev().filter(|unit| self.stops(unit)).filter(may_run) {
            steps.push(Step::new(
                Action::Stop(Stop::new(unit.name.clone())),
                "the restore replaces data that this service uses",
            ));
        }
        for (role, part) in self.restored_on(host) {
            steps.extend(self.replace(host, desired, role, part));
        }
        steps.extend(self.roles_on(host).filter_map(|role| reconcile(desired, role)));
        steps.push(mark(false, "all hosts are consistent with the restored data"));
        steps
    }

    fn stops(&self, unit: &ManagedUnit) -> bool {
        let keeps_running =
            self.cluster.roles.get(unit.role.as_str()).is_some_and(|role| role.restore.keeps_running);
        self.concerned.contains(&unit.role) && !keeps_running
    }

    /// The steps that replace the data of a role.
    fn replace(
        &self,
        host: &ClusterHost,
        desired: &DesiredHost,
        role: &Role,
        part: Option<Stored<'_>>,
    ) -> Vec<Step> {
        let Some(load) = role.backup.as_ref().and_then(|backup| script(desired, backup.load.as_ref())) else {
            return Vec::new();
        };
        let (name, data) = (|| role.name.clone(), Payload::new(RoleData::new(self.cluster, host, role)));
        let mut steps = Vec::new();
        if !role.data.is_empty() {
            // Each run has its own directory, so a repeated restore overwrites nothing.
            let directory = format!("{STATE_DIR}/backup/before-restore-{}", self.run);
            let reason = format!("any existing data is kept in {directory}");
            steps.push(Step::new(
                Action::SetAside(SetAside { role: name(), directory, data: data.clone() }),
                reason,
            ));
        }
        if let Some((part, (content, digest))) = part {
            let (size, content) = (content.size(), Payload::new(content.clone()));
            let send = SendData { role: name(), size, digest: *digest, content, data: data.clone() };
            steps.push(Step::new(
                Action::SendData(send),
                format!("this data was backed up from {}", part.host),
            ));
            let load = LoadData { role: name(), data, script: Payload::new(load) };
            steps.push(Step::new(Action::LoadData(load), &part.contains));
        }
        steps
    }

    /// Predicts the host's state at the point in the restore when its services are stopped and their data has been
    /// replaced.
    fn after_replacement(&self, desired: &DesiredHost, facts: &Facts) -> Facts {
        let mut facts = facts.clone();
        facts.policy = Some(Arc::new(Err("it is restored from the backup".into())));
        facts.files.retain(|path, _| !self.replaces(desired, path));
        for unit in desired.units.iter().filter(|unit| self.concerned.contains(&unit.role)) {
            facts.settings.retain(|name, _| unit.settings.iter().all(|setting| setting.name != *name));
            if let Some(now) = facts.units.get_mut(&unit.name).filter(|_| self.stops(unit)) {
                (now.active, now.sub, now.enabled) = ("inactive".into(), "dead".into(), "disabled".into());
            }
            if let Some(first) = unit.first_start.as_ref().filter(|_| self.restored.contains_key(&unit.role))
            {
                let membership = if self.joins(&unit.role, &desired.host) { "empty" } else { "member" };
                facts.values.insert(first.fact.clone(), membership.to_owned());
            }
        }
        // Treat a member that is leaving a restored ensemble as already stopped. It has no data to hand over, and the
        // usual wait for it to be healthy would never finish without a quorum.
        for unit in desired.left.iter().filter(|unit| self.restored.contains_key(&unit.role)) {
            if let Some(now) = facts.units.get_mut(&unit.name).filter(|now| now.may_run()) {
                (now.active, now.enabled) = ("inactive".into(), "enabled".into());
            }
        }
        facts
    }

    /// A restore reuses the steps that `apply` would plan. This rewrites the reason shown for such a step, where the
    /// usual reason would be wrong for a restore, and adds what the step deletes from the restored data.
    fn adapt(&self, desired: &DesiredHost, facts: &Facts, step: &mut Step) {
        if let Action::SetPolicy(action) = &mut step.action {
            plan::policy::compare_with_present(action, desired, facts);
            "the backup may have different rules".clone_into(&mut step.reason);
        }
        let unit = desired.units.iter().find(|unit| Some(&unit.name) == step.action.starts_unit());
        let Some(unit) = unit.filter(|unit| self.concerned.contains(&unit.role)) else { return };
        match &mut step.action {
            Action::Set(set) => {
                set.deletes.extend(plan::routing::superseded(&set.setting));
                "the backup may have a different value".clone_into(&mut step.reason);
            }
            Action::Restart(_) if unit.ends_tasks.is_some() => step.reason += "; this kills its tasks",
            _ => {}
        }
    }
}

fn reconcile(desired: &DesiredHost, role: &Role) -> Option<Step> {
    let declared = role.restore.reconcile.as_ref()?;
    let script = Payload::new(script(desired, Some(&declared.script))?);
    let action = Reconcile { role: role.name.clone(), does: declared.step.clone(), script };
    Some(Step::new(Action::Reconcile(action), &declared.reason))
}
