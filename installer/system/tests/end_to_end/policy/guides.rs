//! Follows docs/policy.md: its guide, and the stars demonstration.

use std::path::Path;

use super::{by_hand, take_back};
use crate::acceptance::samples::connection;
use crate::harness::Lab;
use testkit::page::Page;

const MARKER: &str = "run by installer/system/tests/end_to_end/policy/guides.rs";
const PAGE: &str = "docs/policy.md";
const STARS: &str = "the-stars-demonstration";

/// Runs the commands of a page in the lab's folder, and calls `after` with each.
fn follow(lab: &Lab, page: &Page, mut after: impl FnMut(&str)) {
    let tool = Path::new(system::TOOL).parent().unwrap();
    let blocks = page.blocks.iter().filter(|block| block.kind == "console");
    for block in blocks.filter(|block| block.marker.as_deref().is_none_or(|marker| marker == MARKER)) {
        for mut shown in block.shown() {
            // The test of documents compares the output of the other blocks, with the hosts that they are written for.
            shown.output = shown.output.filter(|_| block.marker.is_some());
            match shown.command.strip_prefix("ssh root@agent-2 ") {
                Some(command) => drop(lab.on("agent-2", command)),
                None => testkit::page::run(page, block, &shown, lab.path("").as_std_path(), tool),
            }
            after(&shown.command);
        }
    }
}

pub(crate) fn policy(lab: &Lab) {
    follow(lab, &Page::read(PAGE.as_ref()).without(STARS), |_| {});
    let left = by_hand(lab, "docker ps -a; docker images");
    assert!(!left.contains("probe") && lab.tasks().is_empty(), "{left}");
    take_back(lab);
}

pub(crate) fn stars(lab: &Lab) {
    const OPENED: [(&str, &str); 3] = [("client", "frontend"), ("frontend", "backend"), ("a", "c")];
    lab.load_images();
    let mut looks = 0;
    follow(lab, &Page::read(PAGE.as_ref()).section(STARS), |command| {
        if command.contains("apps launch") {
            let to_all = ["frontend", "backend"].map(|star| ("management-ui", star));
            assert_stars(lab, &[&to_all[..], &[("d", "c")]].concat(), &OPENED);
            looks += 1;
        } else if command.contains("verify") {
            assert_stars(lab, &OPENED, &[("client", "backend"), ("c", "a")]);
            assert_eq!(lab.apply().exit(0).totals(), [0, 3, 0, 0, 0]);
            looks += 1;
        }
    });
    assert_eq!(looks, 2);
    let read = |path: &Path| fs_err::read_to_string(path).unwrap().parse::<toml::Table>().unwrap();
    let followed = read(lab.path("inventory.toml").as_std_path());
    for (key, tables) in read(&testkit::page::root().join("docs/examples/stars.toml")) {
        assert_eq!(followed[&key], tables, "the example is the end of the guide");
    }
    take_back(lab);
}

fn assert_stars(lab: &Lab, open: &[(&str, &str)], closed: &[(&str, &str)]) {
    for (from, to) in open {
        let (agent, script) = connection(lab, from, to);
        lab.eventually_on(&agent, &format!("{from} to reach {to}"), &script);
    }
    for (from, to) in closed {
        let (agent, script) = connection(lab, from, to);
        assert_eq!(lab.try_on(&agent, &script).0, 124, "the connection from {from} to {to} times out");
    }
}
