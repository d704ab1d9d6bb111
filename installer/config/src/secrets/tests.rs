use std::os::unix::fs::PermissionsExt as _;
use std::sync::Arc;

use camino::Utf8PathBuf;

use super::*;
use crate::inventory::{Parsed, PathBase};
use crate::resolve::Resolved;
use crate::roles::Catalogue;
use data::Data;
use model::diagnostic::Source;

struct Bench(tempfile::TempDir);

impl Bench {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self) -> Utf8PathBuf {
        Utf8PathBuf::try_from(self.0.path().join("secrets.toml")).unwrap()
    }

    fn write(&self, text: &str) {
        fs_err::write(self.path(), text).unwrap();
        fs_err::set_permissions(self.path(), std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    /// Loads the secrets of a one-host cluster whose role has two secret variables.
    fn load(&self, access: Access) -> Result<Vec<String>, SecretsError> {
        let role = "description = \"x\"\n\
                    [vars.door_key]\ntype = \"secret\"\nform = { matches = '^[^/]+$', says = \"no slash\" }\ndescription = \"Opens the door\"\n\
                    [vars.gate_key]\ntype = \"secret\"\ndescription = \"Opens the gate\"\n";
        let other =
            "description = \"y\"\n[vars.cellar_key]\ntype = \"secret\"\ndescription = \"Is not used\"\n";
        let mut data = Data::built_in();
        data.insert("roles/house.toml", role);
        data.insert("roles/cellar.toml", other);
        let inventory = "[cluster]\nname = \"demo\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n\
                         [access]\nsecrets = \"secrets.toml\"\n\
                         [[hosts]]\nname = \"a\"\naddress = \"10.0.0.1\"\nroles = [\"house\"]\n";
        let base =
            PathBase { directory: Utf8PathBuf::try_from(self.0.path().to_owned()).unwrap(), home: None };
        let Parsed { inventory, .. } = Parsed::new(&Source::new("inventory.toml", inventory), &base);
        let roles = Arc::new(Catalogue::load(&data).unwrap());
        let Resolved { mut cluster, .. } = Resolved::new(&inventory, roles);
        let environment = |name: &str| match name {
            "GATE" => Some("hidden-in-a-variable".into()),
            "LINE" => Some("hidden-with-its-line\n".into()),
            "EMPTY" => Some("".into()),
            _ => None,
        };
        load_with(&inventory, &mut cluster, access, &environment)?;
        cluster.drafts.save().unwrap();
        let secrets = cluster.secrets.iter();
        Ok(secrets.map(|(name, secret)| format!("{name} {}", secret.expose_secret())).collect())
    }
}

#[test]
fn what_is_missing_is_made_once_and_kept() {
    let bench = Bench::new();
    assert_eq!(bench.load(Access::Read).unwrap(), Vec::<String>::new());
    assert!(!bench.path().exists(), "a command that only reads has made the file");
    let made = bench.load(Access::Issue).unwrap();
    assert_eq!(made.len(), 2, "only what roles of the hosts need: {made:?}");
    assert!(made[0].len() > 40 && made[0][9..] != made[1][9..], "{made:?}");
    assert_eq!(fs_err::metadata(bench.path()).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(bench.load(Access::Issue).unwrap(), made);
    assert_eq!(bench.load(Access::Read).unwrap(), made);
}

#[test]
fn what_the_operator_has_written_stays() {
    let bench = Bench::new();
    bench.write("cellar_key = \"of.the.cellar\"\ngate_key = 'of$the\"gate'\ndoor_key = \"#+!\"");
    let all = bench.load(Access::Issue).unwrap();
    assert_eq!(all, ["cellar_key of.the.cellar", "door_key #+!", "gate_key of$the\"gate"]);
    assert_eq!(bench.load(Access::Read).unwrap(), all);
}

#[test]
fn a_file_from_another_system_gets_its_missing_secrets_behind_its_link() {
    let text = "\u{feff}gate_key = \"of.the.gate\"\r\n";
    for bytes in [text.into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()] {
        let bench = Bench::new();
        local::replace(&bench.path().with_file_name("shared"), &bytes, 0o600).unwrap();
        std::os::unix::fs::symlink("shared", bench.path()).unwrap();
        let all = bench.load(Access::Issue).unwrap();
        assert_eq!((all.len(), all[1].as_str()), (2, "gate_key of.the.gate"));
        assert!(bench.path().is_symlink() && bench.load(Access::Read).unwrap() == all);
    }
}

#[test]
fn errors_are_told_without_what_is_secret() {
    let bench = Bench::new();
    let said = |text: &str| {
        bench.write(text);
        let said = bench.load(Access::Issue).unwrap_err().explanation().to_string();
        assert!(!said.contains("hidden"), "{said}");
        said.split_once('\n').unwrap().1.to_owned()
    };
    assert_eq!(
        said("gate_key = \"1 hidden\"\ndor_key = \"hidden-too\"\n"),
        "line 1: `gate_key` has an invalid value: use at least 8 ASCII characters, without spaces\n\
         line 2: no role has a secret variable `dor_key`: did you mean `door_key`?"
    );
    // This variable declares a `form`, which replaces the default rule.
    assert_eq!(said("\ndoor_key = \"hidden/x\""), "line 2: `door_key` has an invalid value: write no slash");
    for text in ["gate_key = \"a\"\ndoor_key = hidden\n", "gate_key = \"hidden\"\ngate_key = \"hidden\"\n"] {
        assert!(said(text).starts_with("line 2 is invalid"), "{text}");
    }
    assert_eq!(
        said("$ANSIBLE_VAULT;1.1;AES256\n6162"),
        "the file is encrypted with ansible-vault: decrypt it"
    );
    bench.write("");
    fs_err::set_permissions(bench.path(), std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(bench.load(Access::Read).unwrap_err().explanation().to_string().contains("chmod 600"));
}

#[test]
fn a_secret_of_the_environment_is_used_and_never_written() {
    for text in ["gate_key = { env = \"GATE\" }", "[gate_key]\nenv = \"GATE\"\n"] {
        let bench = Bench::new();
        bench.write(text);
        // The mode that a git checkout has.
        fs_err::set_permissions(bench.path(), std::fs::Permissions::from_mode(0o644)).unwrap();
        assert_eq!(bench.load(Access::Offline).unwrap(), ["gate_key (env:GATE)"]);
        bench.write(&format!("door_key = 'of-the-operator'\n{text}"));
        let all = bench.load(Access::Issue).unwrap();
        assert_eq!((all.len(), all[1].as_str()), (2, "gate_key hidden-in-a-variable"));
        assert_eq!(bench.load(Access::Read).unwrap(), all);
        assert!(!fs_err::read_to_string(bench.path()).unwrap().contains("hidden"));
        // The file now contains a secret, so this mode is rejected.
        fs_err::set_permissions(bench.path(), std::fs::Permissions::from_mode(0o644)).unwrap();
        assert!(bench.load(Access::Read).unwrap_err().explanation().to_string().contains("chmod 600"));
    }
}

#[test]
fn no_secret_is_generated_in_place_of_a_missing_variable() {
    let bench = Bench::new();
    for (value, cause) in [
        ("{ env = 'UNSET' }", "variable UNSET, which is unset"),
        ("{ env = 'EMPTY' }", "variable EMPTY, which is unset or empty"),
        ("{ env = 'LINE' }", "it contains a line break"),
        ("{ env = '${GATE}' }", "line 1 is invalid"),
        ("{ env = 'GATE', default = 'hidden-default' }", "line 1 is invalid"),
        ("'${A}'", "looks like a placeholder"),
    ] {
        let text = format!("gate_key = {value}\n");
        bench.write(&text);
        for access in [Access::Read, Access::Issue] {
            let said = bench.load(access).unwrap_err().explanation().to_string();
            assert!(said.contains(cause) && !said.contains("hidden"), "{said}");
        }
        assert_eq!(fs_err::read_to_string(bench.path()).unwrap(), text);
    }
    // No host has the role that declares this secret.
    bench.write("door_key = 'of-the-operator'\ncellar_key = { env = 'UNSET' }");
    assert_eq!(bench.load(Access::Issue).unwrap().len(), 2);
}

#[test]
fn a_framework_secret_with_a_colon_gets_a_note() {
    let bench = Bench::new();
    let text = "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
        access.secrets = 'secrets.toml'
        hosts = [{ name = 'm', address = '10.0.0.1', roles = ['master'] }]";
    let base = PathBase { directory: bench.path().parent().unwrap().to_owned(), home: None };
    let Parsed { inventory, .. } = Parsed::new(&Source::new("inventory.toml", text), &base);
    let roles = Arc::new(Catalogue::load(&Data::built_in()).unwrap());
    for (secret, is_noted) in [("hidden:with-a-colon", true), ("hidden-without-a-colon", false)] {
        bench.write(&format!("mesos_framework_secret = '{secret}'"));
        let mut cluster = Cluster::resolve(&inventory, Arc::clone(&roles)).unwrap();
        load(&inventory, &mut cluster, Access::Offline).unwrap();
        let notes = cluster.notes.to_string();
        assert!(notes.contains("contains a colon") == is_noted && !notes.contains("hidden"), "{notes}");
    }
}

#[test]
fn a_file_that_only_refers_to_the_environment_can_stay_in_git() {
    let bench = Bench::new();
    bench.write("gate_key = { env = 'GATE' }\n");
    let error = bench.load(Access::Issue).unwrap_err().to_string();
    assert!(error.contains("add the line `door_key = { env = \"DOOR_KEY\" }`"), "{error}");

    bench.write("gate_key = { env = 'GATE' }\ndoor_key = { env = 'GATE' }\n");
    assert_eq!(bench.load(Access::Issue).unwrap().len(), 2);
    assert!(!bench.path().with_file_name(".gitignore").exists());
}

#[test]
fn the_secrets_of_applications_are_private_and_stay_apart_from_those_of_roles() {
    let bench = Bench::new();
    bench.write("[apps]\ndb = 'hidden'\ntoken = { env = 'UNSET' }\n");
    let made = bench.load(Access::Issue).unwrap();
    assert_eq!((made.len(), bench.load(Access::Read).unwrap()), (2, made));

    bench.write("[apps]\ndb = ''\ngate_key = 'hidden-too'\nother = '${X}'\n");
    insta::assert_snapshot!(bench.load(Access::Read).unwrap_err().to_string().split_once('\n').unwrap().1, @r#"
    line 2: `db` is empty: write its value
    line 3: `gate_key` is a secret of the cluster: move the line above `[apps]`
    line 4: the value of `other` looks like a placeholder, but placeholders are not expanded: write `other = { env = "VARIABLE" }`
    "#);

    bench.write("[apps]\ndb = 'hidden'\n");
    fs_err::set_permissions(bench.path(), std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(matches!(bench.load(Access::Read), Err(SecretsError::Exposed(_))));
}
