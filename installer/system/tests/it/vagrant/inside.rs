//! The way of a Mac: the first machine installs its build requirements, locks the sources of release 0.28, and builds.
//!
//! The sources are placeholders that cannot run, so the machine's tool skips `apply` and `verify`.

use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

use build::{Distro, Release};
use data::Data;

use crate::vagrant::{Vagrant, text};
use system::upstream::Upstream;

/// `CLUSTER_TOOL`. The program that it calls is that of the tool's own package.
const BUILDING_TOOL: &str =
    "#!/bin/sh\ncase $1 in apply | verify) ;; *) exec calico-mesos-install \"$@\" ;; esac\n";

/// Provisions from the running first machine, which has this address and the tool's package, and is of no use afterwards.
pub(crate) fn the_first_machine_builds(vagrant: &Vagrant, address: &str) {
    // The default cluster uses none of these.
    let upstream = Upstream::without(&[
        "docker",
        "calico-libnetwork-image",
        "marathon-lb-image",
        "marathon-lb115-image",
    ]);
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let run = |command: &mut Command| {
        let output = command.current_dir(&directory).output().unwrap();
        assert!(output.status.success(), "{command:?}: {}", text(&output));
        text(&output)
    };
    let ssh = || {
        let mut ssh = Command::new("ssh");
        ssh.args(["-F", "none", "-o", "BatchMode=yes", "-o", "ExitOnForwardFailure=yes", "-l", "vagrant"])
            .arg(format!("-oUserKnownHostsFile={}/known_hosts", vagrant.machines()))
            .arg(format!("-i{}/machines/master-1/lxc/private_key", vagrant.machines()));
        ssh
    };

    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/vagrant/almalinux.sh");
    run(Command::new("bash").arg(script).args(build_requirements()));
    run(Command::new("cp").args(["-r", upstream.data().as_str(), "root/etc/calico-mesos-install"]));
    run(Command::new("tar").args(["-cf", "root.tar", "--mode=a+rX", "-C", "root", "."]));
    let archive = fs_err::File::open(path("root.tar")).unwrap().into_file();
    run(ssh().args([address, "sudo with-debian tar -x -C /"]).stdin(archive));
    let present =
        run(ssh().args([address, "command -v skopeo git rpmbuild createrepo_c g++ make javac || true"]));
    assert_eq!(present, "");

    // Only servers on loopback may do without TLS. The tunnel ends when its input is closed.
    let mut tunnel = ssh();
    tunnel
        .args(upstream.ports().map(|port| format!("-R{port}:127.0.0.1:{port}")))
        .args([address, "echo open; cat"]);
    let mut tunnel = tunnel.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    assert_eq!(BufReader::new(tunnel.stdout.take().unwrap()).lines().next().unwrap().unwrap(), "open");

    fs_err::write(path("tool"), BUILDING_TOOL).unwrap();
    fs_err::set_permissions(path("tool"), std::fs::Permissions::from_mode(0o755)).unwrap();
    let said = vagrant.ok(
        &["provision", "agent-1", "--provision-with", "cluster"],
        &[
            ("CLUSTER_PROVISION_FROM", "guest"),
            ("CLUSTER_PACKAGES", ""),
            ("CLUSTER_LXC_RELEASE", "0.28"),
            ("CLUSTER_LXC_DISTRO", "el8"),
            ("CLUSTER_TOOL", path("tool").to_str().unwrap()),
        ],
    );
    tunnel.wait().unwrap();
    assert!(said.contains(" mesos: mesos-"), "the progress is not passed on:\n{said}");
    let made = run(ssh().args([address, "cd cluster && cat sources.lock && ls dist/0.28/el8/x86_64"]));
    for part in
        ["calico/node:", "mesosphere/marathon:", "\ncalico-node-image-0", "\nmarathon-1", "\nnet-modules-0"]
    {
        assert!(made.contains(part), "no {part:?} in\n{made}");
    }
}

/// `PACKAGE=FILE` for each build requirement of release 0.28 on Enterprise Linux 8.
fn build_requirements() -> Vec<String> {
    let data = Data::built_in();
    let distro = Distro::load(&data, "el8").unwrap();
    let release = Release::load(&data, "0.28").unwrap().on(&distro);
    let names = release.packages.values().flat_map(|recipe| &recipe.build_requires);
    names
        .map(|name| &distro.build_requires[name])
        .map(|need| match &need.program {
            Some(program) => format!("{}=/usr/bin/{program}", need.package),
            None => format!("{}={}", need.package, need.file.as_ref().unwrap()),
        })
        .collect()
}
