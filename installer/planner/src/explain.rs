//! Describes the installation of a host as manual steps, in Markdown.
//!
//! The steps are those of the plan for a bare host, in the order of the rollout graph. Each action describes its own
//! manual form, so nothing is documented twice. This module does no I/O.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use model::diagnostic::{commas, quantity};

use crate::plan::{HostPlan, ManualStep, PlanError, plan};
use crate::rollout::{Gate, GateId, Graph, Opens, PlannedHost, graph};
use config::desired::DesiredHost;
use config::inventory::Rollout;
use config::render::built_in_library;
use facts::Facts;
use repository::PackageSet;

/// How many hosts with the same roles are planned. That is more than an ensemble has. Further hosts add no step, and the
/// plan of each holds a line for every host.
const ALIKE: usize = 15;

/// The plan and the rollout graph from which a host's instructions are generated.
#[derive(Debug)]
pub struct Explanation<'a> {
    cluster: &'a str,
    hosts: &'a [DesiredHost],
    index: usize,
    plan: HostPlan,
    graph: Graph,
}

impl<'a> Explanation<'a> {
    /// Explains the host at `index`, as if nothing were installed on any of the `hosts`.
    ///
    /// # Errors
    /// A host cannot be planned.
    pub fn new(
        cluster: &'a str,
        hosts: &'a [DesiredHost],
        index: usize,
        packages: Option<&PackageSet>,
        rollout: Rollout,
    ) -> Result<Self, PlanError> {
        let (bare, mut counts, mut others) = (Facts::of_bare_host(), BTreeMap::new(), BTreeMap::new());
        for (position, desired) in hosts.iter().enumerate().filter(|(position, _)| *position != index) {
            if *counts.entry(&desired.roles).and_modify(|count| *count += 1).or_insert(1) <= ALIKE {
                others.insert(position, plan(desired, &bare, packages)?);
            }
        }
        let plan = plan(&hosts[index], &bare, packages)?;
        let plan_of = |position| if position == index { Some(&plan) } else { others.get(&position) };
        let members = hosts.iter().zip(0..).map(|(desired, at)| PlannedHost { desired, plan: plan_of(at) });
        let graph = graph(&Vec::from_iter(members), rollout);
        Ok(Self { cluster, hosts, index, plan, graph })
    }

    pub fn plan(&self) -> &HostPlan {
        &self.plan
    }

    /// The graph that orders the steps of all hosts.
    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// The manual installation steps, in Markdown.
    pub fn page(&self) -> String {
        let (index, desired, plan) = (self.index, &self.hosts[self.index], &self.plan);
        let library = built_in_library();
        let (mut nodes, mut functions) = (Vec::new(), BTreeMap::new());
        for node in self.graph.nodes.iter().filter(|node| node.host == index) {
            let actions = node.steps.iter().map(|step| &plan.steps[*step].action);
            let mut steps: Vec<ManualStep> = Vec::new();
            for action in actions {
                let mut next = action.kind().manual_step(&desired.host);
                if action.starts_unit().is_some() {
                    functions.extend(library.unlink(&mut next.commands));
                }
                let other = match steps.last_mut() {
                    Some(last) => last.join(next).err(),
                    None => Some(next),
                };
                steps.extend(other);
            }
            nodes.push((&node.gates, steps, !functions.is_empty()));
        }
        let mut page = Page { text: self.head(desired), number: 0, explanation: self };
        for (gates, steps, needs_functions) in nodes {
            page.gates(gates);
            if needs_functions && !functions.is_empty() {
                page.functions(&std::mem::take(&mut functions));
            }
            steps.iter().for_each(|step| page.step(step));
        }
        page.text
    }

    fn head(&self, desired: &DesiredHost) -> String {
        let roles = commas(desired.roles.iter().map(|role| format!("`{role}`")));
        let counts = [
            (desired.packages.len(), "package"),
            (desired.files.len(), "file"),
            (desired.units.len(), "unit"),
        ];
        format!(
            "# Installing {} of {} by hand\n\nThese manual steps do what `calico-mesos-install apply` \
             does on this host: {}. The roles are {}.\n\nThe host must run systemd and have rpm with dnf \
             or yum. Run the commands in bash as root on `{}`, unless a step says otherwise. Finish each \
             step before you begin the next.\n",
            desired.host,
            self.cluster,
            commas(counts.map(|(count, what)| quantity(count, what))),
            roles,
            desired.host,
        )
    }

    /// The names of the hosts that these graph nodes run on, separated by commas.
    fn hosts(&self, nodes: &[usize]) -> String {
        let host = |node: &usize| Some(self.hosts.get(self.graph.nodes.get(*node)?.host)?.host.as_str());
        commas(nodes.iter().filter_map(host))
    }
}

struct Page<'a> {
    text: String,
    number: usize,
    explanation: &'a Explanation<'a>,
}

impl Page<'_> {
    /// Appends a line. Writing to a string cannot fail.
    fn line(&mut self, text: impl std::fmt::Display) {
        let _ = writeln!(self.text, "{text}");
    }

    fn heading(&mut self, text: &str) {
        self.number += 1;
        let number = self.number;
        self.line(format_args!("\n## {number}. {text}\n"));
    }

    fn step(&mut self, step: &ManualStep) {
        self.heading(&step.heading);
        if let Some(text) = &step.text {
            self.line(format_args!("{text}\n"));
        }
        let once = if step.once.is_empty() { String::new() } else { format!("{}\n", step.once) };
        self.block(&format!("{once}{}", step.commands));
    }

    /// Writes the step that defines the shell library functions which later steps call.
    fn functions(&mut self, functions: &BTreeMap<&str, &str>) {
        self.heading("Define the functions that later steps call");
        self.line("Use this shell for all remaining steps.\n");
        let names: Vec<&str> = functions.keys().copied().collect();
        self.block(&format!(
            "{}export -f {}",
            functions.values().copied().collect::<String>(),
            names.join(" ")
        ));
    }

    fn block(&mut self, commands: &str) {
        // The code fence must be longer than any fence inside.
        let longest = commands.split(|c| c != '`').map(str::len).max().unwrap_or(0);
        let fence = "`".repeat(3.max(longest + 1));
        self.line(format_args!("{fence}sh\n{}\n{fence}", commands.trim_end_matches('\n')));
    }

    /// Writes the steps that wait for other hosts.
    fn gates(&mut self, gates: &[GateId]) {
        let explanation = self.explanation;
        let gates = || gates.iter().filter_map(|id| explanation.graph.gates.get(*id));
        let relies_on_others = gates().any(|gate| matches!(gate.opens, Opens::Role { .. }));
        for Gate { nodes, opens } in gates() {
            let names = explanation.hosts(nodes);
            match opens {
                Opens::Role { role, at_least, hosts } => {
                    self.heading(&format!("Wait for `{role}`"));
                    self.line(format_args!(
                        "The next steps need `{role}` to be healthy on {at_least} of {}: {names}. \
                         Continue once you have completed the steps for those hosts up to this point.",
                        quantity(*hosts, "host"),
                    ));
                }
                Opens::Over if nodes.len() > 1 && !relies_on_others => {
                    self.heading("Wait for the other ensemble members");
                    self.line(format_args!(
                        "The members become healthy only after they have formed a quorum. Continue once \
                         the service is started on each of these hosts: {names}."
                    ));
                }
                // These conditions only order restarts and stops. A fresh installation has neither, so no waiting step
                // is written.
                Opens::Over | Opens::AllButOne | Opens::Done(_) | Opens::Never(_) => {}
            }
        }
    }
}
