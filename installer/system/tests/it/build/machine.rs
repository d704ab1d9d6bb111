//! `build --check`, and what a long build shows without a terminal.

use crate::build::tool::{self, Data, Tool};

#[test]
fn a_check_needs_no_lock_and_leaves_nothing() {
    let tool = Tool::new();
    tool::write(&tool.directory.join("own.tar"), "a build would lock this file");
    let line =
        "build --release 0.28 --check --offline --source calico-node-image=own.tar etcd calico-node-image";
    tool.run(line).ended(0).says(&["this machine can build release 0.28 for debian12"]);
    assert_eq!(tool::run("ls", &["-A"], &tool.directory).stdout, "own.tar\n");
}

#[test]
fn a_check_names_all_problems_with_the_remedies_of_this_machine() {
    let tool = Tool::new();
    let script = "mkdir disk bin && ln -s /bin/uname bin && mount -t tmpfs -o size=64m none disk && \
                  exec setarch i686 env PATH=\"$PWD/bin\" \"$0\" build --check --release 0.28 --distro el8 \
                  --backend container --out disk/dist --cache cache --source etcd=mistyped";
    let arguments = ["--mount", "sh", "-c", script, system::TOOL];
    tool::run("unshare", &arguments, &tool.directory).ended(2).says(&[
        "this machine's architecture is i686",
        "apt-get install -y cpio createrepo-c git rpm rpm2cpio skopeo tar\n",
        "apt-get install -y podman",
        "--source etcd=mistyped: no such file",
        "disk has 64",
    ]);
    let download = tool.build_with_path("/nonexistent", &["--check", "--release", "0.28", "etcd"]);
    download.ended(2).says(&["apt-get install -y cpio createrepo-c rpm rpm2cpio tar\n"]);
    let foreign = tool.run("build --check --release 0.28 --distro el8 mesos").ended(2);
    foreign.says(&["does not run Enterprise Linux 8: build with --backend container"]);
}

#[test]
fn a_build_refuses_another_architecture() {
    let (data, tool) = (Data::new(), Tool::new());
    let program = system::TOOL;
    let arguments = ["i686", program, "--data", data.directory.as_str(), "build", "--release", "tiny"];
    tool::run("setarch", &arguments, &tool.directory).ended(2).says(&["only x86-64 is supported"]);
    assert!(!tool.out().exists());
}

#[test]
fn a_long_compilation_shows_progress_without_a_terminal() {
    let data = Data::new();
    let compile = "%build\nseq -f 'g++ -c %%g.cpp' 100\n%install";
    data.write("base.spec.tera", &Data::base().replace("%install", compile));
    let built = Tool::with_data(&data).run("build --release tiny base").ended(0);
    let lines =
        built.stderr.lines().filter(|line| line.contains("base: %build") && line.contains("files compiled"));
    assert!((3..10).contains(&lines.count()), "{}", built.stderr);
}
