//! Tests of the same shape share one cluster, as named steps.

use std::time::Instant;

use crate::harness::Lab;

/// The name of a step, and what it does with the cluster that the step before has left.
pub(crate) type Step = (&'static str, fn(&mut Lab));

impl Lab {
    /// Takes the steps in order. Each must leave an empty plan, so that the next one cannot fail for its remains.
    #[allow(clippy::print_stdout, reason = "the output of a failed test shows how far it came")]
    pub(crate) fn take_steps(&mut self, steps: &[Step]) {
        for (name, step) in steps {
            println!("step: {name}");
            let begun = Instant::now();
            step(self);
            self.run("plan", &["--detailed-exitcode"]).exit(0);
            println!("passed in {} s", begun.elapsed().as_secs());
        }
    }
}
