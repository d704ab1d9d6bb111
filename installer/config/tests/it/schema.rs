//! The schemas accept every file of this repository, and refuse the same files as `validate`.

use std::path::Path;

use config::roles::Catalogue;
use config::schema;
use data::Data;
use serde_json::Value as Json;

fn inventory() -> Json {
    let data = Data::built_in();
    let releases: Vec<&str> = data.stems("specs/releases", ".toml").collect();
    schema::inventory(&Catalogue::load(&data).unwrap(), &releases)
}

/// The mistakes in a file according to a schema.
fn wrong(schema: &Json, text: &str) -> Vec<String> {
    let file: Json = toml::from_str(text).unwrap();
    let validator = jsonschema::validator_for(schema).unwrap();
    validator.iter_errors(&file).map(|error| format!("{}: {error}", error.instance_path())).collect()
}

#[test]
fn the_example_and_all_built_in_roles_fit() {
    let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    let example = fs_err::read_to_string(root.join("inventory.example.toml")).unwrap();
    assert_eq!(wrong(&inventory(), &example), [""; 0]);
    let data = Data::built_in();
    for path in data.below("roles") {
        let text = data.text(path).unwrap();
        assert_eq!(wrong(&schema::of::<config::roles::Definition>(), text.text()), [""; 0], "{path}");
    }
}

#[test]
fn an_editor_sees_what_validate_refuses() {
    let schema = inventory();
    let good = "[cluster]\nname = \"a\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n[vars]\n[[hosts]]\nname = \"a\"\naddress = \"10.0.0.1\"\nroles = [\"master\"]\n";
    assert_eq!(wrong(&schema, good), [""; 0]);
    for (from, to) in [
        ("name = \"a\"\nrelease", "nmae = \"a\"\nrelease"),
        ("\"lab\"", "\"lba\""),
        ("\"mesos\"", "\"mseos\""),
        ("\"master\"", "\"mastre\""),
        ("10.0.0.1", "ten"),
        ("[vars]", "[vars]\nip_pol = 1"),
        ("[vars]", "[vars]\nmesos_master_port = \"x\""),
        ("[vars]", "[ssh]\nconnect_timeout = \"10\""),
        ("[vars]", "[rollout]\nagents_at_once = \"120%\""),
        ("[\"master\"]\n", "[\"master\"]\nvars = { mesos_zk_path = \"/x\" }\n"),
    ] {
        let bad = good.replace(from, to);
        assert_ne!(good, bad);
        assert!(!wrong(&schema, &bad).is_empty(), "{bad}");
    }
}
