//! The scripts of `apps recover` and `apps logs`, with a directory for each agent.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use apps::logs::{self, Reader};
use apps::recovery::{Directory, Holder, Recovery};
use apps::view::App;
use facts::{Answer, Question};
use serde_json::json;
use transport::Command;

/// An agent's work directory.
struct Agent(PathBuf);

impl Agent {
    fn new(parent: &Path, name: &str) -> Self {
        let agent = Self(parent.join(name));
        fs_err::create_dir(&agent.0).unwrap();
        fs_err::write(agent.0.join("setting"), format!("{}\n", agent.0.display())).unwrap();
        agent
    }

    /// Runs a script with `input`, and returns its output or its error.
    fn try_shell(&self, script: &str, input: &[u8]) -> Result<Vec<u8>, String> {
        let script = script.replace("/etc/mesos-slave/work_dir", self.0.join("setting").to_str().unwrap());
        let mut bash = std::process::Command::new("bash");
        bash.args(["-c", &script]).current_dir(&self.0);
        let mut child =
            bash.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop(child.stdin.take().unwrap().write_all(input));
        let output = child.wait_with_output().unwrap();
        if output.status.success() {
            Ok(output.stdout)
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    fn shell(&self, script: &str) -> String {
        String::from_utf8(self.try_shell(script, &[]).unwrap()).unwrap().trim().to_owned()
    }

    fn run(&self, command: &Command) -> Result<Vec<u8>, String> {
        self.try_shell(&command.to_shell(), command.input())
    }

    fn text(&self, command: &Command) -> String {
        self.shell(&command.to_shell())
    }
}

const SIZE: usize = 3_000_005;
const OLD: &str = "volumes/roles/db/db#data#old";
const NEW: &str = "volumes/roles/db/db#data#new";

fn recovery(to: &str) -> Recovery {
    let holder = |name: &str, host: &str| json!([{"task": format!("db.{name}"), "host": host, "volumes": [format!("db#data#{name}")]}]);
    let record = json!({"format": 1, "app": "/db", "instances": 1, "sources": holder("old", "a"), "targets": holder("new", to),
        "released": [], "untouched": []});
    Recovery::parse("/db", record.to_string().as_bytes()).unwrap().unwrap()
}

/// Creates both volumes, and returns a description of the old one.
fn fill(from: &Agent, to: &Agent) -> String {
    to.shell(&format!("mkdir -p '{NEW}' && echo newer >'{NEW}/file'"));
    from.shell(&format!(
        "mkdir -p '{OLD}/sub dir' && cd '{OLD}' && chmod 710 . && head -c {} /dev/urandom >file && ln file 'sub dir/hard' &&
        ln -s /etc/hostname link && echo x >.hidden && chmod 604 .hidden",
        SIZE
    ));
    described(from, OLD)
}

fn described(agent: &Agent, directory: &str) -> String {
    agent.shell(&format!("cd '{directory}' && find . -printf '%p %y %m %n %l %Ts\\n' | sort && cksum file"))
}

/// Passes the first `bytes` of the archive on.
fn stream(
    (old, new): (Directory<'_>, Directory<'_>),
    [from, to]: [&Agent; 2],
    run: &str,
    bytes: usize,
) -> bool {
    let mut archive = from.run(&old.send()).unwrap();
    archive.truncate(bytes);
    to.run(&new.receive(run, 1).stdin(archive)).is_ok()
}

#[test]
fn a_volume_is_copied_to_another_agent_after_a_killed_run() {
    let directory = testkit::directory::for_scripts();
    let [from, to] = ["a", "b"].map(|name| Agent::new(directory.path(), name));
    let (content, recovery) = (fill(&from, &to), recovery("b"));
    // The source has lost the agent's role, and with it the setting.
    from.shell("rm setting");
    let (old, new) = recovery.transfers(from.0.to_str().unwrap()).next().unwrap();
    assert!(from.text(&old.measure()).parse::<usize>().unwrap() > SIZE / 1024);

    assert!(!stream((old, new), [&from, &to], "cut", SIZE / 2));
    assert!(stream((old, new), [&from, &to], "killed", usize::MAX));
    assert_eq!(to.text(&new.state(old.id)), "pending");
    assert!(to.run(&new.swap(old.id)).is_err(), "an unconfirmed copy is not put in place");
    assert!(stream((old, new), [&from, &to], "next", usize::MAX));
    (0..2).for_each(|_| drop(to.text(&new.accept(old.id, "next"))));
    let aside = to.text(&new.swap(old.id));
    assert_eq!([to.text(&new.swap(old.id)), to.text(&new.state(old.id))], [&aside, "swapped"]);
    assert_eq!([described(&from, OLD), described(&to, NEW)], [content.as_str(); 2]);
    assert_eq!(
        to.shell(&format!("cat '{aside}/file'; ls -A '{aside}/..' '{aside}/../..' | grep -c spool; :")),
        "newer\n0"
    );
    assert_eq!(from.shell("ls -A volumes"), "roles");

    assert!(stream((old, new), [&from, &to], "load", usize::MAX));
    let [aside, again] = [(); 2].map(|()| to.text(&new.replace_all("loaded", "load")));
    assert_eq!([described(&to, NEW), described(&to, &aside), again], [content.as_str(), &content, &aside]);
}

#[test]
fn a_failed_load_restores_the_volumes_after_one_that_it_cannot() {
    let directory = testkit::directory::for_scripts();
    let agent = Agent::new(directory.path(), "a");
    let holder = json!({"task": "db.1", "host": "a", "volumes": ["gone", "second", "third"]});
    let holder: Holder = serde_json::from_value(holder).unwrap();
    agent.shell("mkdir -p volumes/roles/db/second && echo own >volumes/roles/db/second/file");
    agent.shell("mkdir -p volumes/recovered/{gone/loaded/newer,{second,third}/.spool-run/data}");
    let replace = holder.directories("unused").next().unwrap().replace_all("loaded", "run");
    assert!(agent.run(&replace).is_err());
    assert_eq!(agent.shell("cat volumes/roles/db/second/file"), "own");
}

#[test]
fn a_load_that_fails_at_the_second_volume_restores_the_first() {
    let directory = testkit::directory::for_scripts();
    let agent = Agent::new(directory.path(), "a");
    let holder = json!({"task": "db.1", "host": "a", "volumes": ["first", "second"]});
    let holder: Holder = serde_json::from_value(holder).unwrap();
    agent.shell("mkdir -p volumes/roles/db/first && echo own >volumes/roles/db/first/file");
    agent.shell("mkdir -p volumes/recovered/{first,second}/.spool-run/data");
    let replace = holder.directories("unused").next().unwrap().replace_all("loaded", "run");
    assert!(agent.run(&replace).unwrap_err().contains("has no directory second"));
    assert_eq!(agent.shell("cat volumes/roles/db/first/file"), "own");

    agent.shell("mkdir volumes/roles/db/second");
    assert_eq!(agent.text(&replace).lines().count(), 2);
    assert_eq!(
        agent.shell("ls volumes/roles/db/first; cat volumes/recovered/first/loaded/newer/file"),
        "own"
    );
}

#[test]
fn a_swap_on_one_agent_is_finished_after_its_first_rename() {
    let directory = testkit::directory::for_scripts();
    let agent = Agent::new(directory.path(), "a");
    let recovery = recovery("a");
    let (old, new) = recovery.transfers("unused").next().unwrap();
    assert!(agent.run(&old.measure()).unwrap_err().contains("is its disk mounted?"));
    let content = fill(&agent, &agent);
    assert!(agent.run(&new.receive("run", 1 << 60).arg(old.id)).unwrap_err().contains("free up space"));
    agent.text(&new.receive("run", 1).arg(old.id));
    agent.text(&new.accept(old.id, "run"));

    let here = "volumes/recovered/db#data#new/db#data#old";
    agent.shell(&format!("echo \"$PWD/{NEW}\" >'{here}/place' && mv '{NEW}' '{here}/newer' && mkdir '{NEW}' && touch '{NEW}/written'"));
    assert!(agent.run(&new.swap(old.id)).is_err(), "what was written meanwhile is not deleted");
    agent.shell(&format!("rm '{NEW}/written'"));
    agent.text(&new.swap(old.id));
    assert_eq!([described(&agent, OLD), described(&agent, NEW)], [content.as_str(); 2]);
    assert_eq!(agent.shell(&format!("cat '{here}/newer/file'")), "newer");
}

#[test]
fn output_is_followed_through_rotations_and_restarts() {
    let directory = testkit::directory::for_scripts();
    let agent = Agent::new(directory.path(), "a");
    // Only a task with a volume is launched again under the same ID.
    let task = json!({"id": "db.1", "stagedAt": "", "localVolumes": [{"persistenceId": "v"}]});
    let app =
        App::read(&json!({"id": "/db", "tasks": [task], "lastTaskFailure": {"taskId": "db.1", "host": "a"}}));
    let [dead, live] = &logs::runs(&app.unwrap(), &[])[..] else { panic!() };
    let after = |reader: &mut Reader, change: &str| {
        let runs = "slaves/S0/frameworks/F/executors/db.1/runs";
        agent.shell(&format!("mkdir -p {runs}/a-1 && cd {runs}/a-1 && {change}"));
        let Question::Script(script) = reader.question(3, false) else { panic!() };
        let taken = reader.take(&Answer::Bytes(agent.try_shell(&script, &[]).unwrap()), false)?;
        Some(format!("{}{}", if taken.has_gap { "gap " } else { "" }, taken.lines.join(" ")))
    };
    let [mut reader, _] = Reader::both(live);
    for (change, expected) in [
        ("seq 5 >stdout.1 && seq 6 7 >stdout", "5 6 7"),
        (":", ""),
        ("seq 8 12 >>stdout && printf 1 >>stdout", "8 9 10 11 12"),
        ("echo 3 >>stdout && mv stdout stdout.1", "13"),
        (":", ""),
        ("seq 14 30 | tail -n 2 >stdout", "29 30"),
        (
            "echo 31 >>stdout && mv stdout.1 stdout.2 && mv stdout stdout.1 && seq 32 35 >stdout",
            "31 32 33 34 35",
        ),
        ("echo 36 >stdout", "36"),
        ("mkdir ../b-2 && seq 4 >../b-2/stdout && ln -s \"${PWD%/*}/b-2\" ../latest", "1 2 3 4"),
        ("ln -sf /etc/passwd ../b-2/stdout", ""),
    ] {
        assert_eq!(after(&mut reader, change).as_deref(), Some(expected), "{change}");
    }
    let flood = after(&mut reader, "rm ../b-2/stdout && seq 500000 >../b-2/stdout").unwrap();
    assert!(flood.starts_with("gap ") && flood.ends_with(" 500000") && flood.len() < 1_100_000);
    assert_eq!(after(&mut Reader::both(dead)[0], ":").unwrap(), "30 31 36");

    let first =
        |output: &str| after(&mut Reader::both(live)[0], &format!("({output}) >../b-2/stdout")).unwrap();
    assert_eq!(first("seq 500000"), "499998 499999 500000");
    assert!(first("echo first; seq -s x 500000; echo last").starts_with("gap "), "a line is cut");
    let fetcher = |level: char| format!("{level}0101 10:00:00.123456  4711 fetcher.cpp:424] text");
    let mixed =
        format!("echo own; echo '{}'; yes '{}' | head; echo Forked command at 7", fetcher('E'), fetcher('I'));
    assert_eq!(first(&mixed), format!("own {}", fetcher('E')));
}
