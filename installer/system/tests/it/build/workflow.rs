//! The commands of the templates in `docs/ci/`: GitHub's as an ordinary user with the real podman, and GitLab's without
//! privileges. The steps that install are left out.

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use serde_yaml_ng::Value;

use crate::build::result::Keys;
use crate::build::tool::{self, Data, Finished};
use testkit::eventually::{LIMIT, eventually, so};

/// A runner whose user's home is the folder of the data files. It needs nothing of the checkout.
struct Runner {
    data: Data,
    /// The process that holds the namespaces of `rootless.sh`.
    holder: Child,
}

impl Runner {
    fn new() -> Self {
        let data = Data::new();
        let profile = include_str!("../../../../../specs/distros/debian12.toml");
        let profile = profile.replace("docker.io/library/debian:12", "localhost/local:1");
        data.write("distros/debian12.toml", &profile.replace("apt-get", "true"));
        let unused = "[packages.unused]\nversion = \"1\"\nbuild_requires = [\"make\"]\n\
                      sources.unused = { kind = \"download\", url = \"http://127.0.0.1:1/unused\" }\n";
        data.write("releases/tiny.toml", &format!("{}{unused}", Data::RELEASE));
        // The owner is that of protobuf's archive in Mesos.
        let prepare = "mkdir bin && cp \"$0\" bin && ln -s /bin/true bin/rpmlint && ln -s /bin/echo bin/gh && \
                       tar -C specs/lab --owner=:109965 --group=:5000 -cf specs/lab/base/bundled.tar top";
        tool::run("sh", &["-c", prepare, system::TOOL], &data.directory).ended(0);
        let mut unshare = Command::new("unshare");
        unshare.args(["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]);
        unshare.args(["sh", "-c", include_str!("rootless.sh")]).current_dir(&data.directory);
        let holder = unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut runner = Self { data, holder };
        let ready = BufReader::new(runner.holder.stdout.take().unwrap()).lines().next();
        assert_eq!(ready.unwrap().unwrap(), "ready");
        runner.run("podman import image.tar localhost/local:1").ended(0);
        runner
    }

    /// A script as GitHub runs it, with the variables that earlier steps have set.
    fn command(&self, script: &str) -> Command {
        let (home, holder) = (&self.data.directory, self.holder.id());
        let mut command = Command::new("nsenter");
        command.args([format!("--target={holder}"), format!("--pid=/proc/{holder}/ns/pid_for_children")]);
        command.args(["--mount", "--net", "--wd", "--setuid=65534", "--setgid=65534", "bash", "-ec", script]);
        command.env_clear().env("PATH", format!("{home}/bin:/usr/bin:/usr/sbin"));
        command.env("HOME", home).env("CALICO_MESOS_INSTALL_DATA", home);
        let paths =
            [("XDG_RUNTIME_DIR", "run"), ("TMPDIR", "temp"), ("RUNNER_TEMP", "temp"), ("GITHUB_ENV", "env")];
        command.envs(paths.map(|(name, path)| (name, home.join(path))));
        let set = fs_err::read_to_string(home.join("env")).unwrap_or_default();
        command.envs(set.lines().filter_map(|line| line.split_once('=')));
        command.env("RELEASE", "tiny").env("PACKAGES", "base").stdin(Stdio::null());
        command
    }

    fn run(&self, script: &str) -> Finished {
        tool::finish(&mut self.command(script))
    }

    /// Makes the build of the package unpack the archive, and then run `script`.
    fn build_does(&self, script: &str) {
        let build = format!("%build\ntar -xf bundled.tar\n{script}\n%install");
        self.data.write("base.spec.tera", &Data::base().replace("%install", &build));
    }

    /// Sends a signal to all processes of a build that never ends, as a terminal does, and waits for the tool.
    fn interrupt(&self, signal: Signal) {
        let mark = format!("began-{}", signal.as_raw());
        self.build_does(&format!("touch /builddir/{mark}; trap '' INT; sleep infinity"));
        let mut build = self.command(&step(BUILD));
        let child = build.process_group(0).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mark = self.data.directory.join("dist-unsigned/tiny/debian12/.work-x86_64/build/base").join(mark);
        eventually("the build to begin", LIMIT, || so(mark.exists(), "it has not"));
        kill_process_group(Pid::from_child(&child), signal).unwrap();
        child.wait_with_output().unwrap();
    }

    fn assert_no_container(&self) {
        assert_eq!(self.run("podman ps --quiet").ended(0).stdout, "");
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // Waiting closes its standard input.
        let _ = self.holder.wait();
    }
}

const BUILD: &str = "Build without signatures";

/// The script of a step of the workflow.
fn step(name: &str) -> String {
    let file: Value = serde_yaml_ng::from_str(include_str!("../../../../../docs/ci/github.yml")).unwrap();
    let mut steps =
        file["jobs"].as_mapping().unwrap().values().flat_map(|job| job["steps"].as_sequence().unwrap());
    let script = steps.find(|step| step["name"] == name).expect(name)["run"].as_str().unwrap();
    let values =
        [("matrix.distro", "debian12"), ("job.status", "ended"), ("github.event.pull_request.number", "1")];
    values
        .iter()
        .fold(script.to_owned(), |script, (name, value)| script.replace(&format!("${{{{ {name} }}}}"), value))
}

#[test]
fn an_ordinary_user_builds_with_podman_also_after_a_failure_and_an_interruption() {
    let runner = Runner::new();
    runner.run(&step("Check the machine")).ended(0);

    runner.build_does("chown -R 503 top; echo the disk is on fire; exit 1");
    let failed = runner.run(&step(BUILD)).ended(1);
    assert!(failed.stdout.contains("the disk is on fire"), "{}", failed.stdout);
    runner.run(&step("Write the report").replace("debian12", "el8")).ended(0);

    runner.interrupt(Signal::INT);
    runner.assert_no_container();
    runner.interrupt(Signal::KILL);

    runner.build_does("");
    assert_eq!(runner.run(&step(BUILD)).ended(0).names("package-built"), ["base"]);
    runner.assert_no_container();
    runner.run(&step("Write the report")).ended(0);
    runner.run(&step("Comment on the pull request")).ended(0);
    let comment = fs_err::read_to_string(runner.data.directory.join("comment.md")).unwrap();
    assert!(comment.contains("built `base-1-1.noarch`") && comment.contains("**failed** base"), "{comment}");
    assert!(!comment.contains("rpmlint"), "its stub checks nothing: {comment}");

    let more = tool::finish(runner.command(&step(BUILD)).env("PACKAGES", "base unused"));
    assert_eq!(more.names("package-unchanged"), ["base"], "the image has more, but nothing that base uses");

    let generate = "gpg --batch --passphrase '' --quick-generate-key packages@example.org rsa2048 sign >&2
                    gpg --armor --export-secret-keys";
    let key = runner.run(generate).ended(0).stdout;
    tool::finish(runner.command(&step("Import the signing key")).env("SIGNING_KEY", key)).ended(0);
    assert_eq!(runner.run(&step("Build and sign")).ended(0).names("package-built"), ["base"]);
    runner.run("gpg --verify dist/tiny/debian12/x86_64/repodata/repomd.xml.asc").ended(0);
}

#[test]
fn a_gitlab_job_builds_and_signs_without_privileges() {
    let (data, keys) = (Data::new(), Keys::new());
    let project = &data.directory;
    tool::write(&project.join("key"), &keys.gpg(&["--armor", "--export-secret-keys"]).ended(0).stdout);
    let prepare = "mkdir .tool && ln -s \"$0\" .tool && ln -s /bin/true .tool/rpmlint";
    tool::run("sh", &["-c", prepare, system::TOOL], project).ended(0);
    let file: Value = serde_yaml_ng::from_str(include_str!("../../../../../docs/ci/gitlab.yml")).unwrap();
    let lines = ["before_script", "script"].map(|key| file["packages"][key].as_sequence().unwrap());
    let lines: Vec<_> = lines.into_iter().flatten().skip(1).map(|line| line.as_str().unwrap()).collect();
    // The job's container would end gpg's agent.
    let script = format!("trap 'gpgconf --kill all' EXIT\n{}", lines.join("\n"));
    for (key, result) in [
        ("", "dist-unsigned/tiny/debian12/x86_64/build.json"),
        ("key", "dist/tiny/debian12/x86_64/build.json.asc"),
    ] {
        let mut job = Command::new("setpriv");
        job.args(["--bounding-set=-sys_admin,-net_admin", "bash", "-ec", &script]).current_dir(project);
        job.envs(
            ["CI_PROJECT_DIR", "CALICO_MESOS_INSTALL_DATA", "HOME", "TMPDIR"].map(|name| (name, project)),
        );
        job.envs([
            ("RELEASE", "tiny"),
            ("DISTRO", "debian12"),
            ("PACKAGES", "base"),
            ("SIGNING_KEY_FILE", key),
        ]);
        job.env("CI_PAGES_URL", "https://packages.example.org");
        assert_eq!(tool::finish(&mut job).ended(0).names("package-built"), ["base"]);
        assert!(project.join(result).exists());
    }
}
