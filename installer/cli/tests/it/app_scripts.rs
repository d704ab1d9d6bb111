//! The scripts of `apps recover` and `apps logs`, with a directory for each agent.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use apps::inspect::logs::{self, Reader};
use apps::view::App;
use apps::volumes::{Directory, Holder};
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
        let script = script
            .replace("/run/mesos-volumes", self.0.join("run").to_str().unwrap())
            .replace("/usr/local/libexec/calico-mesos-install/launcher", "setting")
            .replace(facts::STATE_DIR, self.0.to_str().unwrap());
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

fn holder(name: &str, volumes: &[&str]) -> Holder {
    serde_json::from_value(json!({"task": format!("db.{name}"), "host": "a", "volumes": volumes})).unwrap()
}

fn old_and_new() -> [Holder; 2] {
    ["old", "new"].map(|name| holder(name, &[&format!("db#data#{name}")]))
}

/// The command that puts what the run has received in place, under the name `source`.
fn replace(holder: &Holder, run: &str, source: &str) -> Command {
    holder.replace("unused", run, &vec![source.to_owned(); 3])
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
    let (content, [source, target]) = (fill(&from, &to), old_and_new());
    // The source has lost the agent's role, and with it the setting.
    from.shell("rm setting");
    let [old, new] = [&source, &target].map(|it| it.directories(from.0.to_str().unwrap()).next().unwrap());
    assert!(from.text(&old.measure()).parse::<usize>().unwrap() > SIZE / 1024);

    assert!(!stream((old, new), [&from, &to], "cut", SIZE / 2));
    assert!(stream((old, new), [&from, &to], "killed", usize::MAX));
    assert_eq!(to.text(&new.state(old.id)), "pending");
    assert!(to.run(&replace(&target, "next", old.id)).is_err(), "another run's copy is not put in place");
    assert!(stream((old, new), [&from, &to], "next", usize::MAX));
    let aside = to.text(&replace(&target, "next", old.id));
    assert_eq!(
        [to.text(&replace(&target, "next", old.id)), to.text(&new.state(old.id))],
        [aside.as_str(); 2]
    );
    assert_eq!(to.shell("cat run/held/db.new"), "retry", "a launch may have mounted the old directory");
    assert_eq!([described(&from, OLD), described(&to, NEW)], [content.as_str(); 2]);
    assert_eq!(
        to.shell(&format!("cat '{aside}/file'; ls -A '{aside}/..' '{aside}/../..' | grep -c spool; :")),
        "newer\n0"
    );
    assert_eq!(from.shell("ls -A volumes"), "roles");

    assert!(stream((old, new), [&from, &to], "load", usize::MAX));
    let [aside, again] = [(); 2].map(|()| to.text(&replace(&target, "load", "loaded")));
    assert_eq!([described(&to, NEW), described(&to, &aside), again], [content.as_str(), &content, &aside]);
}

#[test]
fn a_failed_load_restores_the_volumes_after_one_that_it_cannot() {
    let directory = testkit::directory::for_scripts();
    let agent = Agent::new(directory.path(), "a");
    agent.shell("mkdir -p volumes/roles/db/second && echo own >volumes/roles/db/second/file");
    agent.shell("mkdir -p volumes/recovered/{gone/loaded/newer,{second,third}/.spool-run/data}");
    let replace = replace(&holder("1", &["gone", "second", "third"]), "run", "loaded");
    assert!(agent.run(&replace).is_err());
    assert_eq!(agent.shell("cat volumes/roles/db/second/file"), "own");
}

#[test]
fn a_load_that_fails_at_the_second_volume_restores_the_first() {
    let directory = testkit::directory::for_scripts();
    let agent = Agent::new(directory.path(), "a");
    agent.shell("mkdir -p volumes/roles/db/first && echo own >volumes/roles/db/first/file");
    agent.shell("mkdir -p volumes/recovered/{first,second}/.spool-run/data");
    let replace = replace(&holder("1", &["first", "second"]), "run", "loaded");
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
    let [source, target] = old_and_new();
    let [old, new] = [&source, &target].map(|it| it.directories("unused").next().unwrap());
    assert!(agent.run(&old.measure()).unwrap_err().contains("is its disk mounted?"));
    let content = fill(&agent, &agent);
    assert!(agent.run(&new.receive("run", 1 << 60).arg(old.id)).unwrap_err().contains("free up space"));
    agent.text(&new.receive("run", 1).arg(old.id));

    // The host loses power after the first rename, and the agent then creates the volume's directory.
    let here = "volumes/recovered/db#data#new/db#data#old";
    let power_loss = "mv() { command mv \"$@\" && if [[ ${*: -1} == */newer ]] && mkdir lost 2>/dev/null; then kill -9 $$ $BASHPID; fi; }";
    let command = replace(&target, "run", old.id).to_shell();
    agent.try_shell(&format!("{power_loss}; export -f mv; {command}"), &[]).unwrap_err();
    agent.shell(&format!("mkdir '{NEW}' && touch '{NEW}/written'"));
    let finish = "bash volumes/recovered/.unfinished-db.new";
    assert!(agent.try_shell(finish, &[]).is_err(), "what was written meanwhile is not deleted");
    agent.shell(&format!("rm '{NEW}/written' && {finish}"));
    assert_eq!(agent.shell("ls -A volumes/recovered"), "db#data#new");
    assert_eq!([described(&agent, OLD), described(&agent, NEW)], [content.as_str(); 2]);
    assert_eq!(agent.shell(&format!("cat '{here}/newer/file'")), "newer");
}

#[test]
fn a_pause_lasts_until_it_is_lifted_or_the_run_is_gone() {
    let directory = testkit::directory::for_scripts();
    let (agent, task) = (Agent::new(directory.path(), "a"), holder("1", &["v"]));
    let is_paused =
        || agent.try_shell("[ -e run/paused/db.1 ] && ! flock -n run/paused/db.1 true", &[]).is_ok();
    assert!(agent.run(&task.pause()).unwrap_err().contains("does not hold this host's lock"));

    let lock = fs_err::File::open(agent.0.join("lock")).unwrap();
    lock.lock().unwrap();
    agent.text(&task.pause());
    assert!(is_paused());
    agent.text(&task.resume());
    assert!(!is_paused());
    agent.text(&task.pause());
    lock.unlock().unwrap();
    agent.shell("flock -w 60 run/paused/db.1 true");
}

#[test]
fn a_volume_is_not_saved_if_its_task_has_started_meanwhile() {
    let directory = testkit::directory::for_scripts();
    let (agent, task) = (Agent::new(directory.path(), "a"), format!("torn-{}", std::process::id()));
    let holder = holder(&task, &["v"]);
    agent.shell("mkdir -p volumes/roles/db/v && head -c 3M /dev/zero >volumes/roles/db/v/rows");
    let send = holder.directories("unused").next().unwrap().send().to_shell();
    // The reader is the task, from the first byte until the script has exited.
    let reader = format!("head -c 1 && ! flock -n run/paused/db.{task} true && MESOS_TASK_ID=db.{task} cat");
    let error =
        agent.try_shell(&format!("set -o pipefail; {send} | {{ {reader}; }} >/dev/null"), &[]).unwrap_err();
    assert!(error.contains("is running as process"), "{error}");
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
