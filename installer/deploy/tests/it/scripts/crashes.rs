//! The search for crashes during a host's first run, with a stub of `journalctl`.

use facts::workload::Workload;
use facts::{Answer, Question, STATE_DIR};

use super::Place;

fn crashed(journalctl: &str) -> Result<Vec<String>, String> {
    let place = Place::new();
    fs_err::create_dir(place.path("state/pending")).unwrap();
    place.write("state/pending/baseline", "{}");
    place.program("systemctl", "exit 3");
    place.program("journalctl", journalctl);
    let Question::Script(script) = Workload::question([]) else { panic!("the query is a script") };
    let script = script.replace(STATE_DIR, place.path("state").as_str());
    let output = place.run("exec bash -c \"$1\"", &[&script], "");
    Workload::parse(&Answer::Bytes(output.stdout)).map(|it| it.crashed).map_err(|why| why.message)
}

#[test]
fn an_unreadable_journal_is_not_the_absence_of_crashes() {
    // systemd 219 exits with 1 if no entry matches.
    let etcd = "case $* in *UNIT=etcd.*) echo status=6/ABRT ;; *UNIT=*) exit 1 ;; *) echo entry ;; esac";
    assert_eq!(crashed(etcd).unwrap(), ["etcd"]);
    assert!(crashed("exit 1").unwrap_err().contains("`journalctl` fails"));
}
