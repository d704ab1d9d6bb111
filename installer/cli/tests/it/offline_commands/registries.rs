//! The settings of private registries.

use std::os::unix::fs::PermissionsExt as _;

use super::{run, stderr, stdout};

/// A folder with the inventory of `init` and these additions.
fn site(registries: &str, secrets: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("i.toml"), stdout(&run(directory.path(), &["init"])) + registries)
        .unwrap();
    fs_err::write(directory.path().join("secrets.toml"), secrets).unwrap();
    fs_err::set_permissions(directory.path().join("secrets.toml"), std::fs::Permissions::from_mode(0o600))
        .unwrap();
    directory
}

#[test]
fn each_registry_can_have_a_password_of_its_own() {
    let registries =
        "[registries]\n'r:5000' = { user = 'a' }\n'docker.io' = { user = 'b', password_secret = 'hub' }";
    let directory = site(registries, "registry_password = 'x y'\nhub = 'z'");
    let output = run(directory.path(), &["validate", "i.toml"]);
    assert!(output.status.success(), "{}", stderr(&output));
}

#[test]
fn errors_in_registries_have_remedies() {
    for (registry, said) in [
        ("'https://r.example.org' = {}", "is not a valid registry name"),
        ("'..' = {}", "is not a valid registry name"),
        ("'r:5000' = { ca = 'i.toml' }", "contains no certificate"),
        ("'r:5000' = { user = 'a:b' }", "without a colon"),
        ("'r:5000' = { password_secret = 'hub' }", "`password_secret` is set, but `user` is missing"),
        ("'r:5000' = { user = 'a' }", "add the line `registry_password"),
    ] {
        let output =
            run(site(&format!("[registries]\n{registry}"), "format = 1").path(), &["validate", "i.toml"]);
        assert_eq!(output.status.code(), Some(2), "{registry}");
        assert!(stderr(&output).contains(said), "{}", stderr(&output));
    }
}
