//! Follows `docs/tutorial.md` in an empty folder, as a reader in the lab does: it boots its own hosts and builds its own packages.

use crate::guides::Desk;
use testkit::page::Page;

const MARKER: &str = "run by installer/system/tests/end_to_end/tutorial.rs";

#[test]
fn the_tutorial_leads_from_bare_hosts_to_a_restored_backup() {
    follow(&Desk::new());
}

pub(crate) fn follow(desk: &Desk) {
    let done = desk.follow(&Page::read("docs/tutorial.md".as_ref()), MARKER, &[]);

    // A block that lost its marker must not shorten the test unnoticed.
    let attempts = done.iter().filter(|shown| shown.command == "sh web-to-db.sh");
    let reached: Vec<bool> = attempts.map(|shown| shown.status == 0).collect();
    assert_eq!(reached, [false, true, true], "before the rule, with it, and after the restore");
    assert!(desk.root().join("cluster.backup").is_file());
}
