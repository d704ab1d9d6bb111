//! Runs without an agent that can apply the network policy.

use super::{Bench, INVENTORY};

#[test]
fn a_run_without_one_says_that_the_policy_is_not_applied() {
    let findings = |policy: &str, left_out: &str| {
        let mut bench = Bench::with(&format!("{INVENTORY}{policy}"));
        bench.desired.retain(|desired| desired.host.as_str() != left_out);
        bench.findings()
    };
    let warned = findings("[netgroups.web]", "a1");
    assert!(
        warned.starts_with("warn policy-host a1: the network policy is neither checked nor applied"),
        "{warned}"
    );
    assert_eq!(findings("[netgroups.web]", "a2"), "");
    assert_eq!(findings("", "a1"), "");
}
