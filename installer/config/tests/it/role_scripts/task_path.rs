//! The addresses that the check `task-path` borrows.

use std::process::Command;

const TEST: &str = r#"
import json, runpy, sys
free_addresses = runpy.run_path(sys.argv[1])["free_addresses"]
def pairs(free):
    free_addresses.__globals__["etcd"] = lambda *_, **__: {"value": json.dumps({"unallocated": list(free)})}
    return [free_addresses({"pool": "10.9.0.0/26", "etcd": "", "number": number}) for number in range(8)]
assert len({address for pair in pairs(range(64)) for address in pair}) == 16
for count in (31, 3, 2):
    free = {f"10.9.0.{offset}" for offset in range(count)}
    assert all(len(free.intersection(pair)) == 2 for pair in pairs(range(count))), count
assert not any("10.9.0.0" in pair for pair in pairs(range(3))), "Calico assigns it next"
try:
    sys.exit(str(pairs([7])))
except free_addresses.__globals__["Untested"]:
    pass
"#;

#[test]
#[ignore = "needs python3"]
fn every_host_finds_a_pair_while_two_addresses_are_free() {
    let probe = concat!(env!("CARGO_MANIFEST_DIR"), "/../services/src/task_path/probe.py");
    let output = Command::new("python3").args(["-B", "-c", TEST, probe]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
