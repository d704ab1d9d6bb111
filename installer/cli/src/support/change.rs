//! The code that all host-changing commands share: executing a run, with plan output and confirmation prompts.

use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal as _;
use std::time::Instant;

use config::drafts::{Drafts, SaveError};

use super::history::History;
use super::hosts::Prepared;
use super::saved_plan::{self, SavedPlan};
use super::{Common, Exit, Failure, finish, lock_owner, refusal};
use crate::alike::AddressOf;
use crate::report::{
    Changes, Format, NewFiles, Paint as _, Reporter, eprint, print, show_brief_plan, show_findings,
    show_installations, show_plan, show_takeover,
};
use deploy::event::{Event, Outcome, Totals};
use deploy::mission::Mission;
use deploy::run::{Operator, Run, Stopped};
use facts::finding::{Finding, Level};
use model::HostName;
use model::diagnostic::{Explanation, quantity};
use planner::overview::Overview;
use planner::plan::{self, Action, HostPlan, Step};

/// The options of a command that changes hosts.
#[derive(Default)]
pub(crate) struct Change<'a> {
    /// The name of the command, such as `apply`.
    pub(crate) command: &'static str,
    /// Whether to make the changes without asking the operator for confirmation (`--yes`).
    pub(crate) yes: bool,
    /// Whether to stop after showing the plan.
    pub(crate) dry_run: bool,
    /// The plan from `apply --plan FILE`, which the operator has already approved. The run is refused if its own plan
    /// differs.
    pub(crate) saved: Option<SavedPlan>,
    /// The names of the checks that the operator chose to skip.
    pub(crate) skip: BTreeSet<&'a str>,
}

/// Runs a command that changes hosts. First gathers the facts (the current state) of the hosts. Then calls `mission` to
/// create the operation, such as an apply or a reset, and carries that operation out.
pub(crate) fn change<M: Mission>(
    common: &Common,
    prepared: &Prepared,
    how: &Change<'_>,
    mission: impl FnOnce(&mut Run<'_>) -> Result<M, Failure>,
) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let command = format!("{}{}", how.command, if how.dry_run { " --dry-run" } else { "" });
    let reporter = prepared.reporter(common, &command)?;
    let holder = (!how.dry_run).then(lock_owner);
    let options = prepared.options(&reporter, holder.as_deref(), how.skip.clone());
    let mut run = Run::gather(options, &prepared.desired)?;
    let mission = mission(&mut run)?;
    let history = History::new(prepared, &run, how.command, true);
    let operator =
        Terminal { history: Some(&history), ..Terminal::new(common, prepared, &reporter, how, &run) };
    let mut is_incomplete = false;
    let changes = if how.dry_run {
        operator.dry_run(&mut run, &mission)?;
        Changes::Pending
    } else {
        match run.complete(&mission, &operator) {
            Ok(()) => {}
            Err(Stopped::Incomplete(_)) => is_incomplete = true,
            Err(stopped) => {
                let failure = refusal::of_run(stopped, &run);
                history.end(&mut run.connections(history.keepers(), &mut |_| {}), failure.status());
                return Err(failure);
            }
        }
        Changes::Made
    };
    let mut reports = run.reports();
    reports.retain(|report| {
        !prepared.bystanders.contains(&report.name) || is_incomplete && report.error.is_some()
    });
    reports
        .iter()
        .filter(|report| report.outcome == Outcome::Unreachable)
        .for_each(|report| history.skip(&report.name));
    let exit = finish::exit(prepared, Totals::count(reports.iter().map(|report| report.outcome)).all_well());
    history.end(&mut run.connections(history.keepers(), &mut |_| {}), exit.status());
    // Closing the connections releases the hosts' locks.
    drop(run);
    Ok(finish::finish(&command, reporter, prepared, &reports, changes, begun))
}

/// The [`Operator`] implementation for the command line, for both interactive and scripted use.
pub(crate) struct Terminal<'a> {
    prepared: &'a Prepared,
    reporter: &'a Reporter,
    how: &'a Change<'a>,
    history: Option<&'a History<'a>>,
    is_verbose: bool,
    /// The hosts on which the tool has installed nothing yet.
    new_hosts: BTreeSet<HostName>,
}

impl<'a> Terminal<'a> {
    pub(crate) fn new(
        common: &Common,
        prepared: &'a Prepared,
        reporter: &'a Reporter,
        how: &'a Change<'a>,
        run: &Run<'_>,
    ) -> Self {
        let new_hosts =
            run.hosts.iter().filter(|host| host.facts().is_some_and(|facts| facts.receipt.is_none()));
        let new_hosts = new_hosts.map(|host| host.name().clone()).collect();
        Self { prepared, reporter, how, history: None, is_verbose: common.verbose > 0, new_hosts }
    }

    /// Formats the plans in full. Without `-v`, those that only add to a new host are summarized.
    fn full_plans(&self, plans: &[&HostPlan], address_of: AddressOf<'_>) -> String {
        if self.is_verbose {
            return show_plan(plans, NewFiles::Shown, address_of);
        }
        let desired = BTreeMap::from_iter(self.prepared.desired.iter().map(|host| (&host.host, &**host)));
        let (new, others): (Vec<&HostPlan>, Vec<&HostPlan>) =
            plans.iter().partition(|plan| self.new_hosts.contains(&plan.host) && is_installation(plan));
        let new = Vec::from_iter(new.into_iter().filter_map(|plan| Some((plan, *desired.get(&plan.host)?))));
        let creates = plans.iter().flat_map(|plan| &plan.steps).any(Step::creates_file);
        let hint = if creates { "-v shows every step, and the contents of new files.\n\n" } else { "" };
        [&show_installations(&new, address_of), &show_plan(&others, NewFiles::Named, address_of), hint]
            .concat()
    }

    /// Shows what an operation, such as an apply or a reset, would change. Nothing is changed.
    pub(crate) fn dry_run(&self, run: &mut Run<'_>, mission: &dyn Mission) -> Result<(), Failure> {
        run.dry_run(mission, self).map_err(|error| refusal::of_run(error.into(), run))?;
        self.show_drafts(&run.plans());
        self.show(|plans, address_of| self.full_plans(plans, address_of), &run.plans());
        Ok(())
    }

    /// Prints the hosts' plans, formatted by `text`. Prints nothing with `--json`, because the plans were already
    /// output as events.
    fn show(&self, text: impl Fn(&[&HostPlan], AddressOf<'_>) -> String, plans: &[&HostPlan]) {
        if self.reporter.format() != Format::Json {
            self.reporter.flush();
            print!("{}", text(plans, &|host| self.prepared.address_of(host)));
        }
    }

    /// Shows the secrets and certificates that the run would create on this machine.
    fn show_drafts(&self, plans: &[&HostPlan]) {
        let lines = if plans.is_empty() { &[][..] } else { &self.prepared.cluster.drafts.lines };
        for line in lines {
            self.reporter.send(Event::Check(Finding::new("generated", None, Level::Passed, line)));
        }
        if !lines.is_empty() && self.reporter.format() != Format::Json {
            self.reporter.flush();
            print!("{}\n  + {}\n\n", "this machine".bold(), lines.join("\n  + "));
        }
    }

    fn confirm(&self, question: &str) -> Result<(), Failure> {
        confirm(self.prepared, self.reporter.format() == Format::Json, question)
    }

    /// Saves the newly generated secrets and certificates on this machine, with one of the methods of [`Drafts`].
    ///
    /// Nothing is saved if no host could be planned. In that case it is unknown whether the hosts already use different
    /// secrets or certificates.
    pub(crate) fn save_drafts(
        &self,
        plans: &[&HostPlan],
        save: fn(&Drafts) -> Result<(), SaveError>,
    ) -> Result<(), Failure> {
        let cluster = self.prepared.installed.get().unwrap_or(&self.prepared.cluster);
        if plans.is_empty() { Ok(()) } else { save(&cluster.drafts).map_err(Failure::usage) }
    }

    /// Saves what this machine must know before the plans are executed.
    fn save_before_execution(&self, plans: &[&HostPlan]) -> Result<(), Failure> {
        self.save_drafts(plans, Drafts::save)?;
        let cluster = &self.prepared.cluster;
        if plans.iter().any(|plan| plan::writes_revocation_list(plan, cluster)) {
            cluster.drafts.confirm_revocations();
        }
        Ok(())
    }
}

/// Whether a plan creates files, and replaces none.
fn is_installation(plan: &HostPlan) -> bool {
    plan.steps.iter().any(Step::creates_file)
        && plan.steps.iter().all(|step| {
            step.creates_file() || !matches!(step.action, Action::WriteFile(_) | Action::RemoveFile(_))
        })
}

impl Operator for Terminal<'_> {
    type Refusal = Failure;

    fn warned(&self, findings: &[Finding]) {
        self.reporter.flush();
        if !findings.is_empty() && self.reporter.format() != Format::Json {
            eprint!("{}", show_findings(findings, &|host| self.prepared.address_of(host)));
        }
    }

    fn show_takeover(&self, overview: &Overview) {
        if self.reporter.format() != Format::Json {
            self.reporter.flush();
            print!("{}", show_takeover(overview));
        }
    }

    fn agree(&self, plans: &[&HostPlan]) -> Result<(), Failure> {
        if let Some(saved) = &self.how.saved {
            saved_plan::same(saved, &self.prepared.inventory, plans)?;
        }
        let changes: usize = plans.iter().map(|plan| plan.changes()).sum();
        self.show_drafts(plans);
        if changes == 0 || self.how.yes {
            self.show(show_brief_plan, plans);
            return self.save_before_execution(plans);
        }
        self.show(|plans, address_of| self.full_plans(plans, address_of), plans);
        let hosts = plans.iter().filter(|plan| plan.changes() > 0).count();
        self.confirm(&format!("{} on {}. Continue?", quantity(changes, "change"), quantity(hosts, "host")))?;
        self.save_before_execution(plans)
    }

    fn before_changes(&self, run: &mut Run<'_>) {
        let Some(history) = self.history else { return };
        let changed = Vec::from_iter(
            run.plans().into_iter().filter(|plan| plan.changes() > 0).map(|plan| plan.host.clone()),
        );
        let changed = Vec::from_iter(changed.iter().map(HostName::as_str));
        history.add(&mut run.connections(history.keepers(), &mut |_| {}), &changed, &[]);
    }

    fn agree_to_finish(&self) -> Result<(), Failure> {
        if self.how.yes { Ok(()) } else { self.confirm("Undo these changes from an interrupted run?") }
    }
}

/// Asks for confirmation, and fails unless the operator enters yes.
pub(crate) fn confirm(prepared: &Prepared, is_json: bool, question: &str) -> Result<(), Failure> {
    if is_json || !std::io::stdin().is_terminal() {
        return Err(Failure::usage(Explanation::new(
            "cannot ask for confirmation without a terminal",
            "Review the plan above, then pass `--yes`.",
        )));
    }
    match prepared.interrupts.interruptible(|| super::ask(question))? {
        true => Ok(()),
        false => Err(Failure::new(Exit::Refused, "the plan was not confirmed; nothing was changed")),
    }
}
