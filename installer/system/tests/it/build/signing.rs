//! Signing keys that expire, are extended, or cannot be unlocked, and the times of signed files.

use crate::build::result::Keys;
use crate::build::tool::{Data, Finished, Tool};

fn sign(tool: &Tool, keys: &Keys, key: &str, more: &[&str]) -> Finished {
    tool.build_with(&[("GNUPGHOME", keys.home.path().to_str().unwrap())], &[&["--sign", key], more].concat())
}

#[test]
fn a_key_that_expires_soon_is_warned_of_and_republished_when_it_is_extended() {
    let (data, keys) = (Data::new(), Keys::new());
    let tool = Tool::with_data(&data);
    let listing = keys.gpg(&["--with-colons", "--list-keys"]).ended(0).stdout;
    let key = listing.lines().find_map(|line| line.strip_prefix("fpr:")).unwrap().trim_matches(':');
    let published = || fs_err::read_to_string(tool.set().join("RPM-GPG-KEY-calico-mesos-install")).unwrap();

    let extend = format!("gpg --quick-set-expire {key}");
    keys.gpg(&["--quick-set-expire", key, "3d"]).ended(0);
    for options in [&["--check"][..], &[]] {
        let warnings = sign(&tool, &keys, key, options).ended(0).warnings();
        assert!(warnings.contains(&extend), "{options:?}: {warnings}");
        assert!(!warnings.contains("not built by this run"), "{warnings}");
    }
    let expiring = published();

    keys.gpg(&["--quick-set-expire", key, "2y"]).ended(0);
    let extended = sign(&tool, &keys, key, &[]).ended(0);
    assert_eq!(extended.names("package-unchanged"), ["base", "top"]);
    assert!(!extended.warnings().contains(&extend), "{}", extended.stdout);
    assert!(extended.warnings().contains("not built by this run: base, top"), "{}", extended.stdout);
    assert_ne!(published(), expiring);
    assert_eq!(published(), keys.gpg(&["--armor", "--export", key]).stdout);
    assert!(!sign(&tool, &keys, key, &[]).ended(0).stdout.contains("\"published\""));
}

/// rsync and web caches take a file with the same size and time for unchanged.
#[test]
fn a_signed_file_has_the_time_of_its_signing() {
    let (data, keys) = (Data::new(), Keys::new());
    let tool = Tool::with_data(&data);
    let files = ["base-1-1.noarch.rpm", "SRPMS/base-1-1.src.rpm", "top-1-1.noarch.rpm"];
    let times = || files.map(|file| fs_err::metadata(tool.set().join(file)).unwrap().modified().unwrap());
    tool.build_json(&[]).ended(0);
    let started = std::time::SystemTime::now();
    sign(&tool, &keys, "packages@example.org", &[]).ended(0);
    let signed = times();
    assert!(signed.iter().all(|time| *time >= started), "{signed:?}");

    data.write("lab/top/readme.txt", "changed\n");
    sign(&tool, &keys, "packages@example.org", &[]).ended(0);
    assert_eq!(times()[..2], signed[..2]);
    assert!(times()[2] > signed[2]);
}

#[test]
fn a_key_that_cannot_be_unlocked_is_rejected_before_anything_is_built() {
    let (data, keys) = (Data::new(), Keys { home: tempfile::tempdir().unwrap() });
    let tool = Tool::with_data(&data);
    let agent = "pinentry-program /bin/false\nmax-cache-ttl 0\ndefault-cache-ttl 0\ns2k-count 65536\n";
    fs_err::write(keys.home.path().join("gpg-agent.conf"), agent).unwrap();
    keys.gpg(&["--pinentry-mode=loopback", "--passphrase=word", "--quick-gen-key", "locked", "rsa2048"])
        .ended(0);
    for options in [&["--check"][..], &[]] {
        let rejected = sign(&tool, &keys, "locked", options).ended(2);
        rejected.says(&["test signature", "gpg-agent"]);
        assert_eq!(rejected.names("package-started"), [""; 0]);
    }
}

#[test]
fn the_advice_extends_an_expiring_subkey_and_leaves_the_primary_key() {
    let (data, keys) = (Data::new(), Keys::new());
    let tool = Tool::with_data(&data);
    keys.gpg(&["--passphrase", "", "--quick-generate-key", "sub@example.org", "ed25519", "cert", "5y"])
        .ended(0);
    let line = |kind: &str| {
        let listing = keys.gpg(&["--with-colons", "--list-keys", "sub@example.org"]).ended(0).stdout;
        listing.lines().find_map(|line| line.strip_prefix(kind)).unwrap().trim_matches(':').to_owned()
    };
    let key = line("fpr:");
    keys.gpg(&["--passphrase", "", "--quick-add-key", &key, "ed25519", "sign", "10d"]).ended(0);
    let primary = line("pub:");

    let warnings = || sign(&tool, &keys, &key, &["--check"]).ended(0).warnings();
    let advice = warnings();
    let command = advice.split('`').find_map(|part| part.strip_prefix("gpg ")).unwrap();
    keys.gpg(&command.split(' ').collect::<Vec<_>>()).ended(0);
    assert!(!warnings().contains("expires"));
    assert_eq!(line("pub:"), primary);
}
