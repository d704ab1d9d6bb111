//! Kills a run at each of its steps.

use deploy::host::memory::MemoryHost;

use super::{Bench, Done};

impl Bench {
    pub(crate) fn states(&self) -> Vec<MemoryHost> {
        self.hosts.all().map(|machine| machine.host.clone()).collect()
    }

    pub(crate) fn return_to(&self, states: &[MemoryHost]) {
        self.hosts.all().zip(states).for_each(|(mut machine, state)| machine.host = state.clone());
    }

    /// The states of the hosts, without what only tells how they got there.
    pub(crate) fn end_states(&self) -> Vec<MemoryHost> {
        let mut states = self.states();
        for state in &mut states {
            state.boots = 0;
            state.records.clear();
            state.data.aside.clear();
        }
        states
    }

    /// Kills `run` after each number of steps, and asserts that running it again ends as an undisturbed run does. `holds` asserts
    /// what must be true whenever a run has ended, killed or not. Returns the number of steps.
    pub(crate) fn kill_at_every_step(&self, run: impl Fn() -> Done, holds: impl Fn()) -> usize {
        let complete = |killed_at: Option<usize>| {
            let done = run();
            assert!(done.all_well(), "killed at {killed_at:?}: {:#?}", done.reports);
            holds();
            self.end_states()
        };
        let start = self.states();
        let expected = complete(None);
        let mut steps = 0;
        loop {
            self.return_to(&start);
            if !self.hosts.kill_after(steps, || drop(run())) {
                return steps;
            }
            holds();
            for (state, expected) in complete(Some(steps)).iter().zip(&expected) {
                assert_eq!(state, expected, "killed after {steps} steps");
            }
            steps += 1;
        }
    }
}
