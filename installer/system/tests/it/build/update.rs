//! An update of the tool leaves packages, versions and sources as the operator has them.

use model::Digest;
use serde_json::Value;

use crate::build::tool::{self, Data, Tool};

#[test]
fn packages_of_version_0_2_0_are_not_built_again() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    tool.build_json(&[]).ended(0);
    let file = tool.set().join("build.json");
    let mut manifest: Value = serde_json::from_slice(&fs_err::read(&file).unwrap()).unwrap();
    // Gives the builds the inputs and keys that 0.2.0 gave them.
    let mut needed: Option<Value> = None;
    for package in ["base", "top"] {
        let build = &mut manifest["builds"][package];
        if let Some(key) = needed {
            build["needs"]["base"] = key.clone();
            build["inputs"]["package base"] = key;
        }
        let inputs = build["inputs"].as_object_mut().unwrap();
        assert!(inputs.values().all(|value| value != env!("CARGO_PKG_VERSION")), "{inputs:?}");
        inputs.remove("procedure").unwrap();
        inputs.insert("tool".to_owned(), "0.2.0".into());
        inputs.sort_keys();
        let lines: String =
            inputs.iter().map(|(name, value)| format!("{name}={}\n", value.as_str().unwrap())).collect();
        build["key"] = Digest::of(format!("{package}\n{lines}")).to_string().into();
        needed = Some(build["key"].clone());
    }
    fs_err::write(&file, manifest.to_string()).unwrap();
    assert_eq!(tool.build_json(&[]).names("package-unchanged"), ["base", "top"]);

    data.write("lab/top/readme.txt", "changed\n");
    let explained = tool.build_json(&["--explain", "top"]).events();
    assert_eq!(explained[0]["differences"].as_array().unwrap().len(), 1, "{explained:?}");
    assert_eq!(tool.build_json(&[]).names("package-built"), ["top"]);
    assert_eq!(tool.build_json(&[]).names("package-unchanged"), ["base", "top"]);
}

#[test]
fn a_new_user_gets_marathon_1_1_5_and_who_has_1_1_7_keeps_it() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let run = |line: &str| tool.run(&format!("{line} --release 0.28 --offline marathon"));
    let version = |options: &str| {
        run(&format!("sources list --json {options}")).ended(0).events()[0]["version"].clone()
    };
    for file in ["any.jar", "new/marathon-assembly-1.1.5.jar"] {
        tool::write(&tool.directory.join(file), file);
    }
    assert_eq!(version(""), "1.1.5");
    assert_eq!(version("--source marathon=new"), "1.1.5");
    assert_eq!(version("--source marathon=new/marathon-assembly-1.1.5.jar"), "1.1.5");
    assert_eq!(version("--package-version marathon=1.1.7"), "1.1.7");
    run("sources list --package-version marathon=1.1.6").ended(2).says(&["Use 1.1.5 or 1.1.7"]);

    run("sources lock --lock old.lock --source marathon=any.jar").ended(0);
    assert_eq!(version("--lock old.lock"), "1.1.7");
    run("sources lock --lock new.lock --source marathon=any.jar --package-version marathon=1.1.5").ended(0);
    assert_eq!(version("--lock new.lock --source marathon=any.jar"), "1.1.5");

    let has = |version: &str| {
        tool.out().join(format!("0.28/debian12/x86_64/marathon-{version}-1.debian12.noarch.rpm")).exists()
    };
    run("build --source marathon=any.jar").ended(0).says(&["keeping marathon at version 1.1.7"]);
    assert!(has("1.1.7"));
    assert_eq!(version("--lock new.lock"), "1.1.7", "the output directory has it");
    run("build --source marathon=any.jar --package-version marathon=1.1.5").ended(0);
    assert!(has("1.1.5") && !has("1.1.7"));
    tool.run("build --verify dist --offline --source marathon=any.jar").ended(0);
}
