//! Follows the tutorial, and what comes after it, on hosts like Enterprise Linux. `scripts/test-el` makes their image and runs this.

use crate::guides::Desk;
use testkit::page::Page;

const MARKER: &str = "run by installer/system/tests/end_to_end/like_el.rs";

#[test]
#[ignore = "needs the hosts of scripts/test-el, which runs it"]
fn a_cluster_is_installed_restored_rebooted_and_reset() {
    let options = |name| std::env::var(name).expect("scripts/test-el sets it");
    let desk = Desk::with_options(&options("LAB_UP_OPTIONS"), &options("BUILD_OPTIONS"));
    crate::tutorial::follow(&desk);

    let done = desk.follow(&Page::read("scripts/el/after-tutorial.md".as_ref()), MARKER, &[]);
    assert!(done.iter().any(|shown| shown.command.starts_with("calico-mesos-install reset")));
}
