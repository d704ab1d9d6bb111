//! `scripts/release` and `scripts/test-field`, in a small checkout of their own.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use camino::{Utf8Path, Utf8PathBuf};
use system::TOOL;

const VERSION: &str = env!("CARGO_PKG_VERSION");

struct Checkout {
    directory: tempfile::TempDir,
}

impl Checkout {
    fn new() -> Self {
        let checkout = Self { directory: tempfile::tempdir().unwrap() };
        let root = testkit::page::root();
        checkout.ok(&format!(
            "cd '{}' && cp -R .gitignore Cargo.toml CHANGELOG.md LICENSE README.md inventory.example.toml scripts \"$OLDPWD\"
             mkdir \"$OLDPWD\"/{{specs,vagrant}} && cp vagrant/Vagrantfile vagrant/*.rb \"$OLDPWD/vagrant\"",
            root.display()
        ));
        checkout.ok("git init -q && git config user.name test && git config user.email test@example.org");
        checkout
    }

    fn path(&self, name: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.directory.path()).unwrap().join(name)
    }

    fn write_script(&self, name: &str, script: &str) {
        let path = self.path(name);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(&path, format!("#!/bin/bash\n{script}\n")).unwrap();
        fs_err::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Runs a script with `target/bin` first in `PATH`, and returns its status and all its output.
    fn run(&self, script: &str) -> (i32, String) {
        let script = format!("exec 2>&1; set -e; PATH=$PWD/target/bin:$PATH\n{script}");
        let output =
            Command::new("bash").args(["-c", &script]).current_dir(&self.directory).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    }

    #[track_caller]
    fn ok(&self, script: &str) -> String {
        let (status, output) = self.run(script);
        assert_eq!(status, 0, "{script}\n{output}");
        output
    }
}

#[test]
fn a_release_has_an_archive_an_rpm_notes_and_checksums() {
    let checkout = Checkout::new();
    // A portable build takes half an hour. The binary under test replaces it, with a profile that accepts its libraries.
    let profile = include_str!("../../../../specs/distros/el7.toml");
    let profile = profile.replace("glibc = \"2.17\"\n", "").replace("libssl = \"10\"\n", "");
    let data = checkout.path("target/data");
    fs_err::create_dir_all(data.join("specs/distros")).unwrap();
    fs_err::write(data.join("specs/distros/el7.toml"), profile).unwrap();
    checkout.write_script("target/tool", &format!("CALICO_MESOS_INSTALL_DATA='{data}' exec '{TOOL}' \"$@\""));
    checkout.write_script("target/bin/rpmlint", "");
    checkout.write_script(
        "scripts/build-portable",
        "echo $CALICO_MESOS_INSTALL_URL >target/url; echo $PWD/target/tool",
    );
    checkout.ok(
        "git add -A && git commit -qm all && scripts/release --url https://example.org/tool --out target/out",
    );

    assert_eq!(checkout.ok("cat target/url"), "https://example.org/tool\n");
    let (rpm, top) = (
        format!("calico-mesos-install-{VERSION}-1.el7.x86_64.rpm"),
        format!("calico-mesos-install-{VERSION}-x86_64-linux"),
    );
    let checked = checkout.ok("cd target/out && sha256sum --check SHA256SUMS | LC_ALL=C sort && ls | wc -l");
    assert_eq!(checked, format!("NOTES.md: OK\n{rpm}: OK\n{top}.tar.gz: OK\n4\n"));
    let files = checkout.ok("tar -tf target/out/*.tar.gz");
    for file in [
        "calico-mesos-install",
        "LICENSE",
        "README.md",
        "man/calico-mesos-install-apply.1",
        "completions/calico-mesos-install.bash",
    ] {
        assert!(files.contains(&format!("{top}/{file}\n")), "{files}");
    }
    // rpm 4.11 knows no other features.
    assert_eq!(
        checkout.ok("rpm -qp --requires target/out/*.rpm | sed -n 's/^rpmlib(\\(.*\\)).*/\\1/p'"),
        "CompressedFileNames\nFileDigests\nPayloadFilesHavePrefix\n"
    );
    let notes = checkout.ok("cat target/out/NOTES.md");
    assert!(
        notes.starts_with("### To update\n") && !notes.contains("\n## ") && !notes.contains("](docs/"),
        "{notes}"
    );
}

#[test]
fn a_release_reports_all_obstacles_before_it_builds() {
    let checkout = Checkout::new();
    checkout.write_script("scripts/build-portable", "touch built");
    checkout.ok(&format!(
        "sed -i 's/^## {VERSION}/&-1/' CHANGELOG.md && git add -A && git commit -qm all && git tag v0.0.1
         touch untracked && mkdir specs/__pycache__ && touch specs/__pycache__/ignored"
    ));
    let (status, output) = checkout.run("scripts/release --url example.org --out scripts");
    assert_eq!(status, 2, "{output}");
    for text in ["untracked", "__pycache__/ignored", "no section", "v0.0.1", "--url", "scripts exists"] {
        assert!(output.contains(text), "{text}: {output}");
    }
    assert!(!checkout.path("built").exists());
}

/// A Vagrant whose `up` prints secrets, and then runs `$THEN`.
const VAGRANT: &str = r#"
    cd "$VAGRANT_DOTFILE_PATH/.."
    case $1 in
    up)
        mkdir -p .vagrant/machines/master-1/lxc
        touch .vagrant/machines/master-1/lxc/id .vagrant/inventory.toml sources.lock
        echo 'marathon_secret = "hunter2"' >.vagrant/secrets.toml
        printf '%s\n' 'login hunter2 and hunter2' http://me:hunter3@proxy '-----BEGIN EC PRIVATE KEY-----' hunter4 \
            '-----END EC PRIVATE KEY-----' 'last line'
        eval "$THEN" ;;
    destroy) rm -r .vagrant ;;
    esac"#;

#[test]
fn the_field_trial_always_leaves_one_archive_without_secrets() {
    // `failing` is the command of the tool that fails.
    for (then, failing, expected_status, expected_step) in [
        ("true", "none", 0, "plan: status 0"),
        ("true", "verify", 1, "verify: status 3"),
        ("true", "plan", 1, "plan: status 3"),
        ("exit 1", "none", 1, "up: status 1"),
        ("kill -TERM $TRIAL", "none", 130, "up: "),
    ] {
        let checkout = Checkout::new();
        checkout.write_script("target/bin/vagrant", VAGRANT);
        checkout.write_script(
            "target/bin/tool",
            &format!(
                "[ $1 != logs ] || {{ mkdir $6 && echo hunter2 >$6/journal; }}\n[ $1 != {failing} ] || exit 3"
            ),
        );
        let (status, output) = checkout
            .run(&format!("THEN='{then}' TRIAL=$$ CLUSTER_TOOL=target/bin/tool exec scripts/test-field lxc"));
        assert_eq!(status, expected_status, "{output}");
        assert_eq!(checkout.ok("ls target | grep -c field"), "1\n", "{output}");
        let files = checkout.ok("tar -tf target/field-*.tar.gz");
        for file in ["/sources.lock", "/up.log", "/versions.log", "/hosts/journal", "/destroy.log"] {
            assert!(files.contains(file), "{files}");
        }
        let text = checkout.ok("tar -xOf target/field-*.tar.gz");
        assert!(
            text.contains(expected_step) && text.contains("last line") && !text.contains("hunter"),
            "{text}"
        );
        assert!(text.contains(if status == 0 { "\npassed\n" } else { "\nfailed\n" }), "{text}");
    }
}
