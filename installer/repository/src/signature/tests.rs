use super::*;
use model::diagnostic::Explain as _;

/// Two keys, and files signed with them.
struct Signed {
    directory: TempDir,
}

const SPEC: &str = "\
Name: tiny
Version: 1
Release: 1
Summary: x
License: MIT
BuildArch: noarch
%description
x
%files
";

impl Signed {
    fn new() -> Self {
        let signed = Self { directory: TempDir::new().unwrap() };
        let directory = signed.path("");
        fs_err::create_dir(signed.path("home")).unwrap();
        fs_err::write(signed.path("tiny.spec"), SPEC).unwrap();
        signed.run("chmod", &["0700", signed.path("home").as_str()]);
        for key in ["ours", "other"] {
            let name = format!("{key} <{key}@example.org>");
            signed.run("gpg", &["--passphrase", "", "--quick-gen-key", &name, "rsa2048", "sign", "never"]);
            let public = signed.path(&format!("{key}.asc"));
            signed.run("gpg", &["--armor", "--output", public.as_str(), "--export", key]);
        }
        let (top, out) = (format!("_topdir {directory}/top"), format!("_rpmdir {directory}"));
        let spec = signed.path("tiny.spec");
        signed.run("rpmbuild", &["-bb", "--define", &top, "--define", &out, spec.as_str()]);
        signed
    }

    fn path(&self, name: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.directory.path()).unwrap().join(name)
    }

    fn run(&self, name: &str, arguments: &[&str]) {
        let mut command = program::command(name);
        command.env("GNUPGHOME", self.path("home")).env("HOME", self.path(""));
        if name == "gpg" {
            command.args(["--batch", "--yes"]);
        }
        program::capture(command.args(arguments), "preparing a test").unwrap();
    }

    /// An RPM, signed with the key if one is given.
    fn rpm(&self, key: Option<&str>) -> Utf8PathBuf {
        let rpm = self.path("tiny.rpm");
        fs_err::copy(self.path("noarch/tiny-1-1.noarch.rpm"), &rpm).unwrap();
        if let Some(key) = key {
            let gpg = format!("__gpg {}", program::find("gpg").unwrap().display());
            let name = format!("_gpg_name {key}@example.org");
            self.run("rpmsign", &["--define", &gpg, "--define", &name, "--addsign", rpm.as_str()]);
        }
        rpm
    }

    /// Revokes a key with the revocation certificate that gpg generated for it, and exports it again.
    fn revoke(&self, key: &PackageKey) {
        let made = format!("home/openpgp-revocs.d/{}.rev", key.fingerprint.as_str().to_uppercase());
        let certificate = fs_err::read_to_string(self.path(&made)).unwrap().replace(":-----", "-----");
        let file = self.path("certificate");
        fs_err::write(&file, certificate).unwrap();
        self.run("gpg", &["--import", file.as_str()]);
        let public = self.path("ours.asc");
        self.run("gpg", &["--armor", "--output", public.as_str(), "--export", "ours"]);
    }

    fn key(&self, name: &str) -> Vec<PackageKey> {
        read_keys([&self.path(&format!("{name}.asc"))]).unwrap()
    }
}

impl Drop for Signed {
    /// Stops the agent that gpg has started.
    fn drop(&mut self) {
        self.run("gpgconf", &["--kill", "all"]);
    }
}

fn fault_of(result: Result<(), RepositoryError>) -> Option<Fault> {
    match result {
        Ok(()) => None,
        Err(RepositoryError::Signature { fault, .. }) => Some(fault),
        Err(other) => panic!("{other}"),
    }
}

#[test]
#[ignore = "needs gpg"]
fn only_what_one_of_the_keys_has_signed_is_accepted() {
    let signed = Signed::new();
    let (ours, other) = (signed.key("ours"), signed.key("other"));
    assert_eq!(ours[0].owner, "ours <ours@example.org>");
    let judged = |rpm: &Utf8PathBuf, keys: &[PackageKey]| fault_of(verify_packages([rpm.as_path()], keys));

    let unsigned = signed.rpm(None);
    assert_eq!(judged(&unsigned, &[]), None, "without keys signatures do not matter");
    assert_eq!(judged(&unsigned, &ours), Some(Fault::Unsigned));
    let rpm = signed.rpm(Some("ours"));
    assert_eq!(judged(&rpm, &ours), None);
    assert_eq!(judged(&rpm, &[ours.clone(), other.clone()].concat()), None);
    let error = verify_packages([rpm.as_path()], &other).unwrap_err().explanation().to_string();
    assert!(error.contains("tiny.rpm is signed with the key"), "{error}");
    assert!(error.contains(other[0].fingerprint.as_str()) && error.contains("other@example.org"), "{error}");
    let whole = fs_err::read(&rpm).unwrap();
    let license = whole.windows(4).position(|part| part == b"MIT\0").unwrap();
    for (place, part) in [(license, "header"), (whole.len() - 20, "files")] {
        let mut changed = whole.clone();
        changed[place] ^= 1;
        fs_err::write(&rpm, changed).unwrap();
        assert_eq!(judged(&rpm, &ours), Some(Fault::Damaged), "{part}");
    }

    let manifest = signed.path("build.json");
    fs_err::write(&manifest, "{\"release\": \"lab\", \"packages\": []}").unwrap();
    let judged = |keys: &[PackageKey]| fault_of(verify(&manifest, &fs_err::read(&manifest).unwrap(), keys));
    assert_eq!(judged(&ours), Some(Fault::Unsigned));
    let sign = ["--armor", "--local-user", "ours", "--detach-sign", manifest.as_str()];
    signed.run("gpg", &sign);
    assert_eq!(judged(&ours), None);
    assert!(matches!(judged(&other), Some(Fault::OtherKey(_))));
    signed.revoke(&ours[0]);
    assert_eq!(judged(&signed.key("ours")), Some(Fault::InvalidKey));
    fs_err::write(&manifest, "{\"release\": \"0.28\", \"packages\": []}").unwrap();
    assert_eq!(judged(&ours), Some(Fault::Damaged));
}

#[test]
#[ignore = "needs gpg"]
fn what_a_key_demands_of_rpm_is_read_from_its_file() {
    let signed = Signed::new();
    let plain = signed.key("ours").remove(0);
    assert_eq!(plain.kind, KeyKind::Plain);
    for (algorithm, kind) in [("rsa2048", KeyKind::Subkey), ("ed25519", KeyKind::EllipticCurve)] {
        signed.run(
            "gpg",
            &["--passphrase", "", "--quick-add-key", plain.fingerprint.as_str(), algorithm, "sign"],
        );
        signed.run("gpg", &["--armor", "--output", signed.path("ours.asc").as_str(), "--export", "ours"]);
        assert_eq!(signed.key("ours")[0].kind, kind);
    }
}

#[test]
#[ignore = "needs gpg"]
fn a_file_without_a_key_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = Utf8Path::from_path(file.path()).unwrap().to_owned();
    fs_err::write(&path, "no key").unwrap();
    assert!(matches!(read_keys([&path]), Err(RepositoryError::NoKey { .. })));
}
