//! Follows the documents: executes every block marked with `<!-- lab -->`, in the order of the book.

use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output};

use camino::Utf8Path;

use system::packages::packages;
use system::subnet::Subnet;
use testkit::page::{Block, Page, Shown};

use system::TOOL;

/// The folder in which the guides are followed. Its lab is deleted at the end of the test in any case.
pub(crate) struct Desk {
    directory: tempfile::TempDir,
    /// Replaces the documents' default network, which may be in use.
    subnet: Subnet,
}

impl Desk {
    pub(crate) fn new() -> Self {
        Self::with_options("", "")
    }

    /// The tool gets further options, as words of the shell, for `lab up` and for `build`.
    pub(crate) fn with_options(lab_up: &str, build: &str) -> Self {
        let directory = tempfile::Builder::new().prefix("guides-").tempdir().unwrap();
        let subnet = Subnet::claim();
        let (cidr, prefix) = (subnet.cidr(), subnet.prefix.clone());
        let desk = Self { directory, subnet };
        let root = desk.root();
        // The tool as a reader would call it, except for the network. `report last` must not find the runs of other tests.
        fs_err::create_dir(root.join("bin")).unwrap();
        let script = format!(
            r#"#!/bin/sh
export XDG_STATE_HOME={root}/.state
case "${{1:-}} ${{2:-}}" in
'lab up') exec {TOOL} "$@" --subnet {cidr} {lab_up} ;;
'init ') {TOOL} init | sed 's/172[.]24[.]197[.]/{prefix}./' ;;
'build '*) exec {TOOL} "$@" {build} ;;
*) exec {TOOL} "$@" ;;
esac
"#
        );
        let tool = root.join("bin/calico-mesos-install");
        fs_err::write(&tool, script).unwrap();
        fs_err::set_permissions(&tool, std::fs::Permissions::from_mode(0o755)).unwrap();
        desk
    }

    pub(crate) fn root(&self) -> &Utf8Path {
        Utf8Path::from_path(self.directory.path()).unwrap()
    }

    /// Executes the commands of the blocks with this `marker` but those that are `done` with the same output, and returns them.
    pub(crate) fn follow(&self, page: &Page, marker: &str, done: &[Shown]) -> Vec<Shown> {
        let is_for_hosts =
            |block: &&Block| block.kind == "console" && block.marker.as_deref() == Some(marker);
        let shown = page.blocks.iter().filter(is_for_hosts).flat_map(|block| {
            block.shown().into_iter().map(move |shown| (block, shown.in_network(&self.subnet.prefix)))
        });
        let tool = self.root().join("bin");
        shown
            .filter(|(_, shown)| !done.contains(shown))
            .map(|(block, shown)| {
                testkit::page::run(page, block, &shown, self.root().as_std_path(), tool.as_std_path());
                shown
            })
            .collect()
    }

    fn lab(&self, arguments: &[&str]) -> Output {
        let mut tool = Command::new(self.root().join("bin/calico-mesos-install"));
        tool.arg("lab").args(arguments).current_dir(self.root()).output().unwrap()
    }
}

impl Drop for Desk {
    fn drop(&mut self) {
        self.lab(&["down"]);
    }
}

#[test]
fn the_guides_lead_where_they_say() {
    let desk = Desk::new();
    std::os::unix::fs::symlink(packages(), desk.root().join("dist")).unwrap();
    let mut boot = Page::read("docs/quick-start.md".as_ref());
    boot.blocks.retain(|block| block.text.contains("lab up"));
    let booted = desk.follow(&boot, "lab", &[]);
    fs_err::os::unix::fs::symlink(testkit::page::root().join("docs"), desk.root().join("docs")).unwrap();
    let mut pages = testkit::page::book();
    // The other pages show the cluster of the quick start, and the shop changes it.
    pages.sort_by_key(|page| page.path.ends_with("shop.md"));
    let count: usize = pages.iter().map(|page| desk.follow(page, "lab", &booted).len()).sum();
    assert!(count > 10, "only {count} commands are marked");
}
