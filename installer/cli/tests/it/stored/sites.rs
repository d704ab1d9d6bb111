//! What operators write: the last release's inventories, their own releases, and copies of built-in files.

use super::{Directory, RELEASES, path};

const EXAMPLE: &str = include_str!("../../../../../inventory.example.toml");
/// A copy of a built-in file with keys that the tool does not have.
const STALE: &str = "description = 'etcd'\nfirst = 1\nsecond = 2\n";

#[test]
fn the_inventories_of_the_last_release_are_valid() {
    let directory = Directory::new();
    for file in path(RELEASES.last().unwrap(), "inventories").read_dir_utf8().unwrap().map(Result::unwrap) {
        let inventory = fs_err::read_to_string(file.path()).unwrap();
        let without_key = inventory.lines().filter(|line| !line.starts_with("identity_file"));
        directory.write("inventory.toml", &without_key.collect::<Vec<_>>().join("\n"));
        let said = directory.run(0, &["validate", "inventory.toml"]);
        assert!(said.contains("no errors"), "{}: {said}", file.path());
    }
}

#[test]
fn values_that_misbehave_are_refused() {
    for vars in [
        r#"etcd_environment = { ETCD_WAL_DIR = "/srv/wal" }"#,
        r#"marathon_options = { http_credentials = "a:b" }"#,
        r#"marathon_environment = { MARATHON_HTTP_CREDENTIALS = "a:b" }"#,
        r#"marathon_environment = { MARATHON_HTTP_PORT = "81" }"#,
        r#"marathon_java_options = ["-Xms2g -Xmx512m"]"#,
        r#"ip_pool = "192.168.0.0/28""#,
        "zookeeper_settings = { init_limit = 20 }",
        "docker_options = [\"--bip=172.31.0.1/24\"]\ndocker_bridge_network = \"172.30.0.0/24\"",
    ] {
        let directory = Directory::new();
        directory.write("inventory.toml", &EXAMPLE.replace("\n[vars]", &format!("\n[vars]\n{vars}")));
        let said = directory.run(2, &["validate", "inventory.toml"]);
        assert!(said.contains("1 error;") && said.contains("help: "), "{vars}: {said}");
    }
}

#[test]
fn a_copy_that_does_not_fit_gets_one_message() {
    let validate = ["validate", "inventory.toml", "--data", "site"];
    let build = ["sources", "list", "--release", "0.28", "--data", "site"];
    for (copy, command) in [("roles/etcd.toml", &validate[..]), ("specs/compatibility.toml", &build[..])] {
        let directory = Directory::new();
        directory.write("inventory.toml", EXAMPLE);
        directory.write(&format!("site/{copy}"), STALE);
        // A copy that fits is not named.
        directory.write("site/templates/mesos/zk", "{{ exports.mesos.zk }}\n\n");
        let said = directory.run(2, command);
        assert!(
            said.contains(&format!("site/{copy}:1:1: this copy of the built-in {copy} is incompatible")),
            "{said}"
        );
        assert!(
            said.contains("delete this copy")
                && said.matches("help:").count() == 1
                && !said.contains("site/templates"),
            "{said}"
        );
    }
}

#[test]
fn a_copy_hides_no_error_of_the_inventory() {
    let directory = Directory::new();
    directory.write("inventory.toml", &EXAMPLE.replace("\n[cluster]", "\n[cluster]\nnaem = 1"));
    directory.write("site/roles/etcd.toml", STALE);
    let said = directory.run(2, &["validate", "inventory.toml", "--data", "site"]);
    assert!(said.contains("`naem`") && said.contains("2 errors;"), "{said}");
}

#[test]
fn versions_outside_of_the_table_are_an_error_only_if_they_have_to_be_built() {
    let directory = Directory::new();
    let release = data::Data::built_in().text("specs/releases/0.28.toml").unwrap();
    let release = release.text().replace("version = \"0.28.2\"", "version = \"1.11.0\"");
    directory.write("site/specs/releases/mine.toml", &release);
    let inventory = EXAMPLE
        .replace("\"0.28\"", "\"mine\"")
        .replace("\n[vars]", "\n[vars]\nmesos_agent_flags = { new_flag = 1 }");
    let validate = |status, inventory: &str| {
        directory.write("inventory.toml", inventory);
        directory.run(status, &["validate", "inventory.toml", "--data", "site"])
    };
    let unknown = "mesos 1.11.0 is not listed in the table of compatible package versions";
    assert!(validate(2, &inventory).contains(unknown));
    assert!(directory.run(2, &["sources", "list", "--release", "mine", "--data", "site"]).contains(unknown));
    let built = r#"{"release": "mine", "distro": "any", "arch": "x86_64", "packages": []}"#;
    directory.write("dist/mine/any/x86_64/build.json", built);
    assert!(validate(0, &inventory).contains(unknown));

    directory.write("site/specs/releases/mine.toml", &format!("compatibility = \"unchecked\"\n{release}"));
    let said = validate(0, &inventory);
    assert!(said.contains("the setting names in `mesos_agent_flags` are not checked"), "{said}");
    assert!(!said.contains(unknown) && !said.contains("marathon_options"), "{said}");
}

#[test]
fn a_password_that_zookeeper_would_decode_differently_is_refused() {
    use std::os::unix::fs::PermissionsExt as _;
    let directory = Directory::new();
    directory.write("inventory.toml", EXAMPLE);
    for (password, status) in [("a:$\"\\~!", 0), ("geheimnisträger", 2), ("a/b", 2), ("a@b", 2)] {
        directory.write("secrets.toml", &format!("mesos_zookeeper_secret = '{password}'\n"));
        fs_err::set_permissions(directory.path("secrets.toml"), std::fs::Permissions::from_mode(0o600))
            .unwrap();
        let said = directory.run(status, &["validate", "inventory.toml"]);
        assert!(said.contains("ASCII") == (status == 2) && !said.contains(password), "{said}");
    }
}
