use std::process::Command;

use super::updates::encoded;
use super::*;

type Update = (&'static str, &'static str, u32, Option<bool>);

const RUNNING: Update = ("RUNNING", "", 10, None);

fn response(end: Option<Update>, more: &str) -> String {
    let updates = BASE64_STANDARD.encode(encoded(&Vec::from_iter([RUNNING].into_iter().chain(end))));
    format!("now 99\nagent S1\ntask /runs/c1/tasks/web.1\nupdates {updates}\n{more}\nend\n")
}

#[test]
fn each_end_has_the_cause_that_its_evidence_shows() {
    let failed = |message| Some(("FAILED", message, 20, None));
    let in_docker = "Docker container run error: Container exited on error: exited with status 137";
    let unknown = "ended by a signal (Killed); the cause is unknown";
    for (end, more, expected) in [
        (None, "executor", ""),
        (None, "", ""),
        (Some(("KILLED", "", 20, None)), "", "stopped by its framework"),
        (Some(("KILLED", "", 20, Some(false))), "", "failed its health check"),
        (Some(("FINISHED", "Command exited with status 0", 20, Some(false))), "", "failed its health check"),
        (failed("Command exited with status 3"), "executor", "exited with status 3"),
        (failed("Command terminated with signal Segmentation fault"), "", "crashed: Segmentation fault"),
        (failed("Command terminated with signal Killed"), "out-of-memory c2", unknown),
        (failed("Command terminated with signal Killed"), "out-of-memory c1", "out of memory"),
        (failed("Memory limit exceeded: Requested: 80MB\n\nMEMORY STATISTICS"), "", "out of memory"),
        (failed(in_docker), "container 137 false", unknown),
        (failed(in_docker), "container 137 true", "out of memory"),
        (failed("Executor terminated"), "output Command exited with status 0", "exited with status 0"),
        (None, "container 3 false", "exited with status 3"),
        (
            failed("Executor terminated"),
            "container 0 false",
            "the cause is unknown; Mesos reports: Executor terminated",
        ),
    ] {
        let found = Checkpoints::parse(&Answer::Bytes(response(end, more).into())).unwrap();
        let cause = found.tasks[0].cause.as_ref().map(Cause::to_string);
        assert_eq!(cause.unwrap_or_default(), expected, "{end:?} {more}");
    }
}

#[test]
fn the_script_finds_running_changed_and_ended_tasks() {
    let work = tempfile::tempdir().unwrap();
    let agent = work.path().join("meta/slaves/S1");
    let write = |task: &str, pid: u32, updates: &[Update]| {
        let run = agent.join(format!("frameworks/f/executors/{task}/runs/c"));
        let files = [
            ("pids/forked.pid".to_owned(), pid.to_string().into()),
            (format!("tasks/{task}/task.updates"), encoded(updates)),
        ];
        for (path, content) in files {
            fs_err::create_dir_all(run.join(&path).parent().unwrap()).unwrap();
            fs_err::write(run.join(path), content).unwrap();
        }
    };
    let ask = |question: Question| {
        let Question::Script(script) = question else { unreachable!() };
        let script =
            script.replace("/tmp/mesos", work.path().to_str().unwrap()).replace("/etc/mesos-slave", "/none");
        let script = format!("systemctl() {{ false; }}\n{script}");
        Checkpoints::parse(&Answer::Bytes(
            Command::new("bash").args(["-c", &script]).output().unwrap().stdout,
        ))
        .unwrap()
    };
    let ids = |found: &Checkpoints| Vec::from_iter(found.tasks.iter().map(|task| task.id.clone()));
    let (alive, dead) = (std::process::id(), u32::MAX);
    for task in ["a.1", "a.2", "b.1"] {
        write(task, alive, &[RUNNING]);
    }
    write("a.staging", alive, &[]);
    write("a.old", dead, &[RUNNING, ("KILLED", "", 20, None)]);
    std::os::unix::fs::symlink(&agent, agent.with_file_name("latest")).unwrap();

    let mut before = ask(Checkpoints::running());
    assert_eq!(
        (before.agent_id.as_str(), ids(&before)),
        ("S1", ["a.1", "a.2", "b.1"].map(String::from).into())
    );
    write("a.2", dead, &[RUNNING]);
    assert_eq!(ids(&ask(before.changed())), ["a.1", "a.2", "b.1"], "their files are new");
    before.now += jiff::SignedDuration::from_secs(60);
    assert_eq!(ids(&ask(before.changed())), ["a.2"]);
    let mut ended = ids(&ask(Checkpoints::ended("a.", 5)));
    ended.sort();
    assert_eq!(ended, ["a.2", "a.old"]);
    assert!(ask(Checkpoints::ended("c.", 5)).tasks.is_empty());
}

#[test]
fn fuzz_checkpoints() {
    let end = ("FAILED", "Command exited with status 1", 20, Some(true));
    let samples = [response(Some(end), "container 1 true").into_bytes(), encoded(&[RUNNING, end])];
    testkit::fuzz::feed("checkpoints", &[&samples[0], &samples[1]], |bytes| {
        drop((Checkpoints::parse(&Answer::Bytes(bytes.to_vec())), updates::statuses(bytes)));
    });
}
