//! Runs the commands of the manual's procedures, for the tests that bring an emergency about.

use std::collections::VecDeque;
use std::path::Path;

use crate::harness::Lab;
use testkit::page::{Page, Shown};

const MARKER: &str = "run by installer/system/tests/end_to_end/emergencies.rs";

/// The commands that show a plan and ask. The test answers as the operator would.
const ASKING: [&str; 3] =
    ["calico-mesos-install apply ", "calico-mesos-install apps recover ", "calico-mesos-install restore "];

/// The commands for one emergency. A test can stop between them, to do what a step says in words.
#[must_use = "`finish` runs the remaining commands"]
pub(crate) struct Procedure {
    page: Page,
    /// Each with the index of its block.
    remaining: VecDeque<(usize, Shown)>,
}

impl Procedure {
    /// The commands of the section with this anchor.
    pub(crate) fn of(anchor: &str) -> Self {
        Self::on_page("docs/emergencies.md", anchor)
    }

    pub(crate) fn on_page(page: &str, anchor: &str) -> Self {
        let page = Page::read(Path::new(page)).section(anchor);
        let mut remaining = VecDeque::new();
        for (index, block) in page.blocks.iter().enumerate() {
            if block.marker.as_deref() == Some(MARKER) {
                remaining.extend(block.shown().into_iter().map(|shown| (index, shown)));
            }
        }
        assert!(!remaining.is_empty(), "{anchor} has no commands");
        Self { page, remaining }
    }

    /// Runs the commands up to the next one that contains `text`, and that one too.
    pub(crate) fn until(mut self, lab: &Lab, text: &str) -> Self {
        let last = self.remaining.iter().position(|(_, shown)| shown.command.contains(text));
        let last = last.unwrap_or_else(|| panic!("no remaining command has {text:?}"));
        for _ in 0..=last {
            self.run_next(lab);
        }
        self
    }

    /// Runs all remaining commands.
    pub(crate) fn finish(mut self, lab: &Lab) {
        while !self.remaining.is_empty() {
            self.run_next(lab);
        }
    }

    fn run_next(&mut self, lab: &Lab) {
        let (block, mut shown) = self.remaining.pop_front().unwrap();
        if let Some(rest) = shown.command.strip_prefix("ssh root@") {
            let (host, quoted) = rest.split_once(' ').unwrap();
            lab.on(host, quoted.trim_matches('\''));
            return;
        }
        if ASKING.iter().any(|start| shown.command.starts_with(start)) {
            shown.command.push_str(" --yes");
        }
        let tool = Path::new(system::TOOL).parent().unwrap();
        testkit::page::run(&self.page, &self.page.blocks[block], &shown, lab.path("").as_std_path(), tool);
    }
}
