//! Roles see the versions of a release's packages, and never its name.

use super::SMALL;
use data::Data;

/// The built-in data with the release `copy`: another one, changed by `change`.
fn with_copy(of: &str, change: impl FnOnce(&str) -> String) -> Data {
    let mut data = Data::built_in();
    let text = change(data.text(format!("specs/releases/{of}.toml")).unwrap().text());
    data.insert("specs/releases/copy.toml", text);
    data
}

fn inventory(release: &str, vars: &str) -> String {
    SMALL.replace("\"0.28\"", &format!("\"{release}\"")).replace("[vars]", &format!("[vars]\n{vars}"))
}

fn diagnostics(data: &Data, release: &str, vars: &str) -> String {
    testkit::fixtures::resolve(&inventory(release, vars), data).1.to_string()
}

#[test]
fn a_copy_of_a_release_validates_as_the_original() {
    for (vars, refused_by) in [
        ("mesos_agent_flags = { gc_dellay = \"1days\" }", ["0.28", "lab"].as_slice()),
        ("mesos_agent_flags = { docker_puller = \"local\" }", &["0.28", "lab"]),
        ("docker_config = { debugg = true }", &["0.28", "lab"]),
        ("etcd_environment = { ETCD_TLS_MIN_VERSION = \"TLS1.2\" }", &["lab"]),
        ("mesos_tls = true", &["0.28"]),
        ("marathon_zk_protected = true", &["0.28"]),
        ("mesos_agent_docker_images = true\nmesos_agent_image_backend = \"aufs\"", &["0.28", "lab"]),
        ("mesos_agent_docker_images = true\nmesos_agent_image_backend = \"overlay\"", &[]),
    ] {
        for release in ["0.28", "lab"] {
            let data = with_copy(release, str::to_owned);
            let original = diagnostics(&data, release, vars);
            assert_eq!(!original.is_empty(), refused_by.contains(&release), "{release}: {vars}: {original}");
            let renamed = original.replace(&format!("release {release}"), "release copy");
            assert_eq!(diagnostics(&data, "copy", vars), renamed);
        }
    }
}

#[test]
fn hosts_are_checked_for_what_a_package_does_not_do_without() {
    for (release, is_checked) in [("0.28", true), ("lab", false)] {
        let hosts =
            testkit::fixtures::rendered(&inventory("copy", ""), &with_copy(release, str::to_owned)).unwrap();
        for name in ["mesos_agent_control_groups", "calico_mesos_unpacks"] {
            let mut facts = hosts[3].facts.iter().filter(|fact| fact.name.as_str() == name);
            assert_eq!(facts.any(|fact| fact.script.contains("echo")), is_checked, "{release}: {name}");
        }
    }
}

#[test]
fn a_package_that_the_release_lacks_is_reported_with_its_role() {
    let data = with_copy("0.28", |text| text.replace("packages.net-modules", "packages.other"));
    let said = diagnostics(&data, "copy", "");
    assert!(
        said.contains("release `copy` does not include `net-modules`, which the role `net-modules` needs"),
        "{said}"
    );
    assert_eq!(diagnostics(&data, "copy", "[packages]\nprovided = [\"net-modules\"]"), "");

    let said = diagnostics(&with_copy("0.28", |_| "[packages.mesos]\nversion = 1".to_owned()), "copy", "");
    assert!(said.starts_with("specs/releases/copy.toml:2:11: cannot parse the release file"), "{said}");
}

#[test]
fn entries_of_a_role_can_depend_on_a_version() {
    let web = r#"description = "A web server"
        includes = [{ role = "extra", when = { package = "mesos", min = "1.0" } }]
        needs = [{ role = "package-mirror", on = "host", when = { package = "mesos", min = "2" } }]
        files = [{ template = "web/conf", path = "/etc/old", when = { package = "mesos", below = "1.0" } }]"#;
    let extra = "description = \"More\"\n[vars.extra_word]\ntype = \"string\"\ndefault = \"w\"\ndescription = \"A word\"";
    let rendered = |version: &str| {
        let mut data = with_copy("0.28", |text| text.replace("\"0.28.2\"", &format!("\"{version}\"")));
        data.insert("roles/web.toml", web);
        data.insert("roles/extra.toml", extra);
        data.insert("templates/web/conf", "{{ vars.extra_word }} {{ cluster.packages.mesos.version }}");
        let text = inventory("copy", "").replace("[\"agent\"]", "[\"web\"]");
        let has_extra = testkit::fixtures::resolve(&text, &data).0.hosts[3].has("extra");
        let hosts =
            testkit::fixtures::rendered(&text, &data).map_err(|diagnostics| diagnostics.to_string())?;
        let file = hosts[3].files.get(&"/etc/old".parse::<model::HostPath>().unwrap());
        Ok::<_, String>((has_extra, file.map(|file| file.content.trim().to_owned())))
    };
    assert_eq!(rendered("0.28.2"), Ok((false, Some("w 0.28.2".to_owned()))));
    assert_eq!(rendered("1.0"), Ok((true, None)));
    assert!(rendered("2.0").unwrap_err().contains("`web` needs `package-mirror`"));
}

#[test]
fn a_role_can_still_name_releases() {
    let mut data = with_copy("0.28", str::to_owned);
    let web = r#"description = "A web server"
        [vars.web_settings]
        type = "map"
        default = {}
        description = "Settings"
        accepts = { releases = ["0.28", "lab"], only_in = { new = ["lab"] }, names = { text = ["new"] } }"#;
    data.insert("roles/web.toml", web);
    for (release, words) in
        [("0.28", Some("it is supported only in release `lab`")), ("lab", None), ("copy", None)]
    {
        let text = inventory(release, "web_settings = { new = \"a\" }").replace("[\"agent\"]", "[\"web\"]");
        let said = testkit::fixtures::resolve(&text, &data).1.to_string();
        assert!(words.map_or(said.is_empty(), |words| said.contains(words)), "{release}: {said}");
    }
}

#[test]
fn an_empty_release_is_rejected() {
    let said = super::diagnostics(&super::SMALL.replace("\"0.28\"", "\"\""));
    assert!(said.contains("`release` must not be empty") && said.matches("help:").count() == 1, "{said}");
}
