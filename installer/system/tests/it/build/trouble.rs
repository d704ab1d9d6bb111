//! Problems on the build machine: a killed build, a full disk, missing programs.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use crate::build::tool::{self, Data, Tool};
use system::web_server::Server;
use testkit::eventually::{LIMIT, eventually, so};

#[test]
fn a_killed_build_leaves_the_repository_whole_and_nobody_at_work() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    assert_eq!(tool.build_json(&[]).status, 0);
    let digests = tool::digests(&tool.set());
    data.write("lab/top/readme.txt", "changed\n");
    // No other test starts a process with this duration.
    let sleep = format!("sleep {}", 900_000_000 + std::process::id());
    let endless = Data::TOP.replace("%install", &format!("%install\necho $$ endless; exec {sleep}"));
    data.write("top.spec.tera", &endless);
    for signal in [rustix::process::Signal::KILL, rustix::process::Signal::TERM] {
        let mut command = tool.command();
        command.args(["--release", "tiny", "--out", tool.out().as_str(), "--json"]);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let at_work = lines.any(|line| line.unwrap().contains("\"%install\""));
        assert!(at_work, "the build came to %install");
        let asleep = || tool::run("pgrep", &["-xf", &sleep], &tool.directory).stdout;
        eventually("the step", LIMIT, || so(!asleep().is_empty(), "no process sleeps"));
        rustix::process::kill_process(rustix::process::Pid::from_child(&child), signal).unwrap();
        let status = child.wait().unwrap();
        if signal == rustix::process::Signal::TERM {
            assert_eq!(status.code(), Some(130));
        }
        eventually("the build's processes to end", LIMIT, || so(asleep().is_empty(), asleep()));
        assert_eq!(digests, tool::digests(&tool.set()), "the old repository is whole");
    }
    data.write("top.spec.tera", Data::TOP);
    let after = tool.build_json(&[]);
    assert_eq!(after.names("package-built"), ["top"], "{}", after.stderr);
}

#[test]
fn a_disk_that_is_too_small_is_found_before_anything_is_built() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let disk = tool.directory.join("disk");
    fs_err::create_dir(&disk).unwrap();
    // The mount is visible only to this command and the tool.
    let script = format!(
        "mount -t tmpfs -o size=4m none {disk} && exec {} --data {} build --release tiny --out {disk}",
        system::TOOL,
        data.directory
    );
    let full = tool::run("unshare", &["--mount", "sh", "-c", &script], &tool.directory);
    assert_eq!(full.status, 2, "{}", full.stderr);
    assert!(
        full.stderr.contains("free, but the build may need") && full.stderr.contains("--out"),
        "{}",
        full.stderr
    );
}

#[test]
fn a_build_that_filled_the_disk_does_not_block_the_next() {
    let (data, tool) = (Data::new(), Tool::new());
    data.write(
        "base.spec.tera",
        &Data::base().replace("%install", "%build\nhead -c 210M /dev/zero >objects\n%install"),
    );
    let script = r#"mkdir disk && mount -t tmpfs -o size=200m none disk || exit
        build() { "$0" --data "$1" build --release tiny --out disk base $2; }
        ! build "$1" && sed -i /objects/d "$1/specs/base.spec.tera" && build "$1" --check && build "$1""#;
    let arguments = ["--mount", "sh", "-c", script, system::TOOL, data.directory.as_str()];
    tool::run("unshare", &arguments, &tool.directory).ended(0).says(&["No space left"]);
}

#[test]
fn a_failed_build_says_in_which_step_and_what_is_missing() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let compile = "%build\necho '#include <nlohmann/nothing.hpp>' >x.cpp\ng++ -c x.cpp\n%install";
    data.write("base.spec.tera", &Data::base().replace("%install", compile));
    let failed = tool.build(&["--release", "tiny", "--out", tool.out().as_str()]);
    assert_eq!(failed.status, 1, "{}", failed.stderr);
    for said in ["failed in %build", "fatal error", "apt-file search nlohmann/nothing.hpp"] {
        assert!(failed.stderr.contains(said), "{said}: {}", failed.stderr);
    }
}

#[test]
fn a_damaged_repository_is_mended_with_what_is_whole() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    tool.build_json(&[]);
    let set = tool.set();
    let digests = tool::digests(&set);
    fs_err::remove_file(set.join("repodata/repomd.xml")).unwrap();
    fs_err::write(set.join("sbom/top.spdx.json"), "{}").unwrap();
    let mended = tool.build_json(&[]);
    assert_eq!(mended.names("package-unchanged"), ["base", "top"], "{}", mended.stderr);
    assert_eq!(digests, tool::digests(&set));
    fs_err::remove_file(set.join("SRPMS/base-1-1.src.rpm")).unwrap();
    assert_eq!(tool.build_json(&[]).names("package-built"), ["base"]);
    assert_eq!(digests, tool::digests(&set));
}

#[test]
fn the_build_has_no_network() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let look = "%install\ntest -z \"$(grep -v -e lo: -e face -e Inter /proc/net/dev)\"";
    data.write("base.spec.tera", &Data::base().replace("%install", look));
    let built = tool.build_json(&[]);
    assert_eq!(built.status, 0, "{}{}", built.stderr, built.stdout);
}

#[test]
fn the_distributions_compiler_is_preferred_to_an_earlier_one_in_the_path() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    data.write("base.spec.tera", &Data::base().replace("%install", "%install\ng++ --version"));
    let programs = tool.directory.join("newer");
    fs_err::create_dir(&programs).unwrap();
    fs_err::os::unix::fs::symlink("/bin/false", programs.join("g++")).unwrap();
    let path = format!("{programs}:{}", std::env::var("PATH").unwrap());
    let built = tool.build_with(&[("PATH", &path)], &["base"]);
    assert_eq!(built.status, 0, "{}{}", built.stderr, built.stdout);
}

/// As on Enterprise Linux 7 and 8.
#[test]
fn an_old_util_linux_builds_with_a_warning_that_names_it() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let programs = tool.directory.join("old");
    fs_err::create_dir(&programs).unwrap();
    fs_err::os::unix::fs::symlink("/bin/false", programs.join("setpriv")).unwrap();
    let path = format!("{programs}:{}", std::env::var("PATH").unwrap());
    let built = tool.build_with(&[("PATH", &path)], &["base"]);
    assert_eq!(
        (built.status, built.names("package-built")),
        (0, vec!["base".to_owned()]),
        "{}",
        built.stderr
    );
    assert!(built.stdout.contains("util-linux is too old"), "{}", built.stdout);
}

#[test]
fn a_source_that_has_disappeared_costs_only_its_package_and_those_that_need_it() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let digest = model::Digest::of("");
    let url = format!("{}/gone.tgz", Server::new().url);
    let more = format!(
        "[packages.gone]\nversion = \"1\"\n\
         sources.gone = {{ kind = \"download\", url = \"{url}\", sha256 = \"{digest}\" }}\n"
    );
    data.write("releases/tiny.toml", &(Data::RELEASE.replace("[\"base\"]", "[\"base\", \"gone\"]") + &more));
    let mistyped = tool.build_json(&["--source", "gone=nowhere"]);
    assert_eq!(mistyped.status, 2, "{}", mistyped.stderr);
    assert!(!tool.set().exists());

    let built = tool.build_json(&[]);
    assert_eq!(built.status, 1, "{}", built.stderr);
    let names = ["package-built", "package-failed", "package-skipped"].map(|kind| built.names(kind));
    assert_eq!(names, [["base"], ["gone"], ["top"]]);
    assert!(tool.set().join("base-1-1.noarch.rpm").exists());
    let again = tool.build(&["--release", "tiny", "--out", tool.out().as_str()]);
    assert_eq!(again.status, 1);
    for said in
        [&format!("{url}: the server responded with 404"), "--source gone=FILE", "1 unchanged, 2 skipped"]
    {
        assert!(again.stderr.contains(said), "{said}: {}", again.stderr);
    }

    for (role, package) in [("one", "gone"), ("two", "gone"), ("three", "top")] {
        let text = format!("description = \"d\"\npackages = [\"{package}\"]\n");
        tool::write(&data.directory.join(format!("roles/{role}.toml")), &text);
    }
    let inventory = "[cluster]\nname = \"c\"\nrelease = \"tiny\"\ncontainerizers = [\"mesos\"]\n[packages]\nrepo = \"dist\"\n\
                     [[hosts]]\nname = \"h\"\naddress = \"192.0.2.1\"\nssh = { address = \"127.0.0.1\", port = 1 }\n\
                     roles = [\"one\", \"two\", \"three\"]\n";
    tool::write(&tool.directory.join("inventory.toml"), inventory);
    let arguments = ["--data", data.directory.as_str(), "plan", "inventory.toml"];
    let plan = tool::run(system::TOOL, &arguments, &tool.directory);
    assert_eq!(plan.status, 2, "{}", plan.stderr);
    for said in ["`gone`, required by role `one` and role `two`,", "`top`, required by role `three`,"] {
        assert!(plan.stderr.contains(said), "{said}: {}", plan.stderr);
    }
}
