//! A signed repository: the tool accepts only the named keys, and dnf can use it without the tool.

use std::process::{Child, Command, Stdio};

use camino::{Utf8Path, Utf8PathBuf};
use serde_json::Value;

use crate::harness::{Lab, Run, begins_installation, text};

/// `keys`: the signing key, and another one.
fn the_tool_accepts_only_named_keys(lab: &mut Lab, dist: &Utf8Path, keys: [&Utf8PathBuf; 2]) {
    let uploads = "find /var/cache/calico-mesos-install -name '*.rpm*' 2>/dev/null | wc -l";
    lab.set("cluster", "release", "lab");
    lab.set("packages", "repo", dist.as_str());
    lab.set("packages", "keys", vec![keys[1].to_string()]);
    let refused = lab.apply().exit(2);
    assert!(refused.stderr.contains("build.json is signed with the key"), "{refused}");
    lab.set("packages", "keys", vec![keys[0].to_string()]);

    // An attacker with access to the repository, but without the key.
    let set = dist.join("lab/debian12").join(std::env::consts::ARCH);
    let rpm = set.read_dir_utf8().unwrap().flatten().map(camino::Utf8DirEntry::into_path);
    let rpm = rpm.into_iter().find(|path| path.file_name().unwrap().starts_with("zookeeper-")).unwrap();
    let whole = fs_err::read(&rpm).unwrap();
    // The lead has the name, too.
    let header = 96 + whole[96..].windows(10).position(|part| part == b"zookeeper\0").unwrap();
    for place in [header, whole.len() - 100] {
        flip(&rpm, place);
        for (command, arguments) in [("validate", &["--hosts"][..]), ("plan", &[]), ("apply", &["--yes"])] {
            let refused = lab.run(command, arguments).exit(4);
            assert!(refused.stderr.contains("zookeeper") && refused.stderr.contains("SHA-256"), "{refused}");
        }
        assert_eq!(lab.on("master-1", uploads), "0");
        fs_err::write(&rpm, &whole).unwrap();
    }

    let run = lab.apply().exit(0);
    let import = run.position("step-finished", "master-1", "import the package key");
    let installs = |event: &Value| event["host"] == "master-1" && begins_installation(event);
    assert!(import < run.events.iter().position(installs).unwrap(), "{run}");
    lab.on("master-1", "rpm -q gpg-pubkey");
    lab.run("reset", &["--yes"]).exit(0);
    lab.on("master-1", "! rpm -q gpg-pubkey");
}

/// Whether the tool had to upload the package that the agent should fetch. It must say so.
#[track_caller]
fn is_uploaded(run: &Run) -> bool {
    run.position("step-finished", "agent-1", "fetch etcd");
    let has = |key: &str, value: &str| {
        run.events.iter().any(|event| event[key] == value && event["host"] == "agent-1")
    };
    assert_eq!(has("type", "step-progress"), has("name", "mirrors"), "{run}");
    has("name", "mirrors")
}

/// An agent takes its packages from the first mirror that has the right ones.
fn a_mirror_with_another_file_is_passed_over(lab: &mut Lab) {
    lab.set("packages", "distribution", "mirror");
    lab.on("agent-1", "echo http_proxy=http://127.0.0.1:9 >>/etc/environment");
    let run = lab.apply().exit(0);
    assert!(!is_uploaded(&run), "{run}");
    lab.run("plan", &["--detailed-exitcode"]).exit(0);

    let server = run.events.iter().find_map(|event| event["mirrors"][0].as_str()).unwrap();
    let is_master_first = server.starts_with(&lab.address(101));
    let [first, second] = if is_master_first { ["master-1", "agent-2"] } else { ["agent-2", "master-1"] };
    let of_agent = || lab.run("apply", &["--yes", "--limit", "agent-1"]).exit(0);
    let damage = |mirror, script: &str| {
        lab.on(mirror, &format!("cd /var/cache/calico-mesos-install/repository && {script}"));
        lab.on("agent-1", "rpm -e etcd && rm /var/cache/calico-mesos-install/*.rpm");
    };
    damage(first, "echo other | dd of=$(echo etcd-*.rpm) seek=9000 conv=notrunc status=none");
    assert!(!is_uploaded(&of_agent()), "the second mirror has it");
    damage(second, "echo >>repodata/repomd.xml");
    assert!(is_uploaded(&of_agent()), "the signature of the second mirror's metadata is wrong");
    assert_eq!(lab.apply().exit(0).planned(second), ["publish"]);

    lab.run("reset", &["--yes"]).exit(0);
    assert_eq!(lab.on("agent-1", "find /etc /var/cache -name '*calico-mesos-install*'"), "");
}

fn flip(rpm: &Utf8Path, place: usize) {
    let mut bytes = fs_err::read(rpm).unwrap();
    bytes[place] ^= 1;
    fs_err::write(rpm, bytes).unwrap();
}

use system::TOOL;

/// A program that is terminated at the end of the test.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Lab {
    /// A signed copy of the repository for the address `url`, with its public key and another one.
    pub(crate) fn signed_packages(&self, url: &str) -> (Utf8PathBuf, [Utf8PathBuf; 2]) {
        let dist = self.path("dist");
        self.call("cp", &["-r", system::packages::packages().as_str(), dist.as_str()]);
        self.call("mkdir", &["-m", "0700", self.path("gnupg").as_str()]);
        let keys = ["packages", "other"].map(|key| {
            let file = self.path(&format!("{key}.asc"));
            self.call(
                "gpg",
                &["--batch", "--passphrase", "", "--quick-gen-key", key, "rsa2048", "sign", "never"],
            );
            self.call("gpg", &["--batch", "--armor", "--output", file.as_str(), "--export", key]);
            file
        });
        // This only signs the packages, because everything is built already.
        self.call(
            TOOL,
            &["build", "--release", "lab", "--out", dist.as_str(), "--sign", "packages", "--base-url", url],
        );
        self.call("gpgconf", &["--kill", "all"]);
        (dist, keys)
    }

    /// Runs a program of this machine with the test's own keyring.
    fn call(&self, program: &str, arguments: &[&str]) {
        let output =
            Command::new(program).args(arguments).env("GNUPGHOME", self.path("gnupg")).output().unwrap();
        assert!(output.status.success(), "{program}: {}", text(&output.stderr));
    }
}

#[test]
fn only_what_is_signed_is_installed_by_the_tool_and_by_dnf() {
    let mut lab = Lab::up("signed", 1, 2);
    lab.set_roles("master-1", &["zookeeper", "package-mirror"]);
    lab.set_roles("agent-1", &["etcd"]);
    lab.set_roles("agent-2", &["package-mirror"]);
    let url = format!("http://{}:8222", lab.address(1));
    let (dist, [ours, other]) = lab.signed_packages(&url);
    the_tool_accepts_only_named_keys(&mut lab, &dist, [&ours, &other]);
    a_mirror_with_another_file_is_passed_over(&mut lab);

    let mut server = Command::new("python3");
    server.args(["-m", "http.server", "8222", "--bind", &lab.address(1), "--directory", dist.as_str()]);
    let _server = Server(server.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let place = format!("{url}/lab/debian12/{}", std::env::consts::ARCH);
    lab.on(
        "master-1",
        &format!(
            "mkdir -p /etc/yum.repos.d && curl -fsS --retry 20 --retry-connrefused --retry-delay 1 \
             -o /etc/yum.repos.d/lab.repo {place}/calico-mesos-install-lab.repo"
        ),
    );
    let install = |package: &str| {
        let only = "--disablerepo='*' --enablerepo=calico-mesos-install-lab";
        lab.try_on("master-1", &format!("dnf -y {only} install {package}"))
    };
    let (status, said) = install("etcd");
    assert_eq!(status, 0, "{said}");
    assert_eq!(lab.on("master-1", "rpm -q --qf '%{NAME}' etcd"), "etcd");
    let signature = lab.on("master-1", "rpm -q --qf '%{RSAHEADER:pgpsig}' etcd");
    assert!(signature.contains("Key ID"), "{signature}");

    // One byte of another package differs, with an adapted entry in the metadata, as by an attacker.
    let set = dist.join("lab/debian12").join(std::env::consts::ARCH);
    let rpm = set.join("net-modules-0.2.0-3.standin.debian12.x86_64.rpm");
    flip(&rpm, fs_err::read(&rpm).unwrap().len() - 100);
    let (status, said) = install("net-modules");
    assert_ne!(status, 0, "{said}");
    lab.call("createrepo_c", &["--quiet", "--no-database", "--excludes", "SRPMS/*", set.as_str()]);
    lab.on(
        "master-1",
        "sed -i 's/repo_gpgcheck=1/repo_gpgcheck=0/' /etc/yum.repos.d/lab.repo && dnf -q clean all",
    );
    let (status, said) = install("net-modules");
    assert!(status != 0 && said.to_lowercase().contains("gpg") || said.contains("signature"), "{said}");
    lab.on("master-1", "! rpm -q net-modules");
}
