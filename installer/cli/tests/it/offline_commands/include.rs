//! Inventories that include other files, and inventories from a pipe.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use config::inventory::{self, Inventory, Tls};

use super::{run, stderr, stdout, tree};

const COMMON: &str = r#"[cluster]
release = "lab"
containerizers = ["mesos"]

[tls]
mode = "generate"

[ssh]
user = "common"
known_hosts = "known_hosts"

[vars.mesos_agent_flags]
gc_delay = "2days"
cgroups_enable_cfs = true

[netgroups.db]
inbound = ["allow tcp from netgroup web to ports 5432"]

[netgroups.web]
"#;

const PRODUCTION: &str = r#"include = ["../common.toml", "hosts.json"]

[cluster]
name = "production"

[ssh]
user = "own"

[vars.mesos_agent_flags]
gc_delay = "5days"

[[hosts]]
name = "m"
address = "10.0.0.1"
roles = ["master"]
"#;

const HOSTS: &str = r#"[
  {"name": "a", "address": "10.0.0.2", "roles": ["agent"], "ssh": {"port": 2222, "user": null}}
]"#;

const INVENTORY: &str = "production/inventory.toml";

fn write(directory: &Path, name: &str, content: impl AsRef<[u8]>) {
    let path = directory.join(name);
    fs_err::create_dir_all(path.parent().unwrap()).unwrap();
    fs_err::write(path, content).unwrap();
}

/// A repository with the three files, of which some are replaced.
fn repository(others: &[(&str, &str)]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let files = [("common.toml", COMMON), (INVENTORY, PRODUCTION), ("production/hosts.json", HOSTS)];
    files.iter().chain(others).for_each(|(name, text)| write(directory.path(), name, text));
    directory
}

fn read(directory: &Path) -> Inventory {
    let parsed = inventory::read(directory.join(INVENTORY).to_str().unwrap().into(), None).unwrap();
    assert!(parsed.diagnostics.is_empty(), "{}", parsed.diagnostics);
    parsed.inventory
}

fn refusal(files: &[(&str, &str)]) -> String {
    let output = run(repository(files).path(), &["validate", INVENTORY]);
    assert_eq!(output.status.code(), Some(2), "{files:?}: {}", stderr(&output));
    stderr(&output)
}

#[test]
fn tables_are_merged_hosts_are_added_and_paths_start_at_their_file() {
    let directory = repository(&[]);
    let inventory = read(directory.path());
    let hosts =
        inventory.hosts.iter().map(|host| (host.name.as_str(), host.ssh.user.as_deref(), host.ssh.port));
    assert_eq!(Vec::from_iter(hosts), [("a", Some("own"), Some(2222)), ("m", Some("own"), None)]);
    assert!(inventory.ssh.known_hosts.unwrap().ends_with("production/../known_hosts"));
    assert!(matches!(inventory.tls, Tls::Generate(tls) if tls.dir.ends_with("production/tls")));

    let explain = |directory: &Path| {
        stdout(&run(directory, &["explain", INVENTORY, "--host", "a", "--var", "mesos_agent_flags"]))
    };
    let said = explain(directory.path());
    assert!(said.contains(r#"{"cgroups_enable_cfs":"true","gc_delay":"5days"}"#), "{said}");
    assert!(said.contains("from production/inventory.toml:9:1, overriding common.toml:14:1"), "{said}");
    let without = PRODUCTION.replace("gc_delay = \"5days\"", "cgroups_enable_cfs = \"\"");
    let said = explain(repository(&[(INVENTORY, &without)]).path());
    assert!(said.contains(r#"= {"gc_delay":"2days"}"#), "{said}");

    let common = format!("{COMMON}[vars.marathon_options]\nmesos_role = 'db'\n");
    let without = PRODUCTION.replace("[vars.", "[vars.marathon_options]\nmesos_role = ''\n[vars.");
    let both = repository(&[("common.toml", &common), (INVENTORY, &without)]);
    let said = stdout(&run(both.path(), &["explain", INVENTORY, "--host", "m", "--var", "marathon_options"]));
    assert!(said.contains(r#"= {"mesos_user":"nobody"}"#), "the default is removed too: {said}");

    let question = ["policy", INVENTORY, "--from", "web", "--to", "db", "--port", "5432"];
    let answer = run(directory.path(), &question);
    assert!(stdout(&answer).contains("(common.toml:17)"), "{answer:?}");
    run(directory.path(), &["policy", INVENTORY, "--html", "page.html"]);
    assert!(
        fs_err::read_to_string(directory.path().join("page.html")).unwrap().contains("common.toml, line 17")
    );
    let over_common = run(directory.path(), &["policy", INVENTORY, "--html", "common.toml"]);
    assert!(stderr(&over_common).contains("which the inventory includes"), "{over_common:?}");
}

#[test]
fn terraform_can_print_the_hosts_in_each_of_its_ways() {
    let output =
        |value: &str| format!(r#"{{"sensitive": false, "type": ["list", "string"], "value": {value}}}"#);
    for (text, warnings) in [
        (format!(r#"{{"hosts": {HOSTS}}}"#), 0),
        (format!(r#"{{"hosts": {}}}"#, output(HOSTS)), 0),
        (format!(r#"{{"vpc_id": {}, "hosts": {}}}"#, output("\"vpc-1\""), output(HOSTS)), 1),
    ] {
        let inventory = read(repository(&[("production/hosts.json", &text)]).path());
        assert_eq!((inventory.hosts.len(), inventory.warnings.len()), (2, warnings), "{text}");
    }
}

#[test]
fn a_file_that_is_included_twice_counts_once() {
    let common = format!("include = ['production/hosts.json']\n{COMMON}");
    assert_eq!(read(repository(&[("common.toml", &common)]).path()).hosts.len(), 2);
}

#[test]
fn errors_name_their_files_and_lines() {
    let common = COMMON.replace("user =", "usr =");
    let hosts = HOSTS.replace("agent", "agnet");
    let own = PRODUCTION.replace("name = \"m\"", "name = \"a\"");
    let files = [("common.toml", common.as_str()), ("production/hosts.json", &hosts), (INVENTORY, &own)];
    let said = refusal(&files);
    for wanted in [
        "common.toml:9:1: unknown key `usr`",
        "production/hosts.json:2:50: unknown role `agnet`",
        "production/inventory.toml:13:8: duplicate host name `a`\n  see: production/hosts.json:2:12",
        "3 errors",
    ] {
        assert!(said.contains(wanted), "{wanted}: {said}");
    }
    // A syntax error hides nothing on the same line of another file.
    let own = PRODUCTION.replace("gc_delay = ", "gc_delay ");
    let said = refusal(&[("common.toml", &COMMON.replace("known_hosts =", "known =")), (INVENTORY, &own)]);
    assert!(said.contains("common.toml:10:1: unknown key") && said.contains("inventory.toml:10:"), "{said}");
}

#[test]
fn what_cannot_be_included_is_one_clear_error() {
    let json = "production/hosts.json";
    let large = format!("# {}\n", "x".repeat(4 << 20));
    for (file, text, wanted) in [
        (
            "common.toml",
            "include = ['production/inventory.toml']",
            "inventory.toml → common.toml → production/inv",
        ),
        ("common.toml", "include = ['./common.toml']", "form a cycle: common.toml → common.toml"),
        ("common.toml", "include = ['none.toml']", "common.toml:1:12: file none.toml does not exist"),
        ("common.toml", "include = ['*.toml']", "patterns are not expanded"),
        ("common.toml", "include = ['production']", "cannot read production"),
        ("common.toml", "include = 'other.toml'", "expected a list of files"),
        ("common.toml", "---\ncluster:\n  release: lab", "an inventory is a TOML file"),
        ("common.toml", "$ANSIBLE_VAULT;1.1;AES256\n6162", "common.toml:1:"),
        ("common.toml", &large, "exceeds the size limit of 4 MiB"),
        (json, "", "hosts.json:1:1: invalid JSON: the file is empty"),
        (json, "{}", "contains no inventory keys"),
        (json, "[\n{\"name\": 1,}]", "hosts.json:2:12: invalid JSON: trailing comma"),
        (json, "{\"hosts\": [], \"hosts\": []}", "duplicate key `hosts`"),
        (json, "[null]", "must not contain `null`"),
        (json, &"[".repeat(1000), "more than 127 levels deep"),
    ] {
        let said = refusal(&[(file, text)]);
        assert!(said.contains(wanted) && said.contains("1 error;"), "{wanted}: {said}");
    }
    assert!(refusal(&[(json, "{\"hosts\": {\"a\": {}}}")]).contains("hosts.json:1:11: expected a list"));
}

#[test]
fn includes_have_limits() {
    let many = |count: usize, text: &dyn Fn(usize) -> String, first: &[usize]| {
        let names: Vec<String> = first.iter().map(|number| format!("{number}.toml")).collect();
        let directory = repository(&[("common.toml", &format!("include = {names:?}\n{COMMON}"))]);
        (0..count).for_each(|number| write(directory.path(), &format!("{number}.toml"), text(number)));
        stderr(&run(directory.path(), &["validate", INVENTORY]))
    };
    let chain = many(20, &|number| format!("include = ['{}.toml']", number + 1), &[0]);
    assert!(chain.contains("exceed the nesting limit of 8 levels"), "{chain}");
    let wide = many(201, &|_| String::new(), &Vec::from_iter(0..201));
    assert!(wide.contains("exceeds the limit of 200 included files"), "{wide}");
    let large = many(5, &|_| format!("# {}\n", "x".repeat((4 << 20) - 3)), &[0, 1, 2, 3, 4]);
    assert!(large.contains("exceed the total size limit of 16 MiB"), "{large}");
}

#[test]
fn included_files_may_be_saved_in_any_ordinary_way() {
    let rendered = |save: fn(&str) -> Vec<u8>| {
        let directory = repository(&[]);
        write(directory.path(), "common.toml", save(COMMON));
        write(directory.path(), "production/hosts.json", save(HOSTS));
        let output = run(directory.path(), &["render", INVENTORY, "--out", "out"]);
        if output.status.success() { Ok(tree(&directory.path().join("out"))) } else { Err(stderr(&output)) }
    };
    fn of_windows(text: &str) -> String {
        format!("\u{feff}{}", text.replace('\n', "\r\n"))
    }
    let clean = rendered(|text| text.into());
    assert!(clean.is_ok() && clean == rendered(|text| of_windows(text).into()));
    assert!(clean == rendered(|text| of_windows(text).encode_utf16().flat_map(u16::to_le_bytes).collect()));
    let other = rendered(|text| text.bytes().map(|byte| if byte == b'y' { 0xff } else { byte }).collect());
    assert!(other.unwrap_err().starts_with("common.toml:13:8: the file is not valid UTF-8"));
}

#[test]
fn a_placeholder_as_a_whole_value_gets_a_warning() {
    let common = COMMON.replace("\"known_hosts\"", "\"${KNOWN_HOSTS}\"");
    let directory = repository(&[("common.toml", &common)]);
    for command in ["validate", "policy"] {
        let output = run(directory.path(), &[command, INVENTORY]);
        assert!(output.status.success(), "{output:?}");
        assert!(
            stderr(&output).contains("warning: common.toml:10:15: `${KNOWN_HOSTS}` is used literally"),
            "{output:?}"
        );
    }
}

fn piped(directory: &Path, arguments: &[&str], text: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    command.args(arguments).current_dir(directory).env_clear().env("HOME", directory);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

#[test]
fn the_paths_of_a_piped_inventory_start_at_the_current_directory() {
    let directory = repository(&[]);
    let current = directory.path().join("production");
    let text = format!("{PRODUCTION}[access]\nsecrets = 'secrets.toml'\n");
    for name in ["-", "/dev/stdin", "/dev/fd/0"] {
        let output = piped(&current, &["render", name, "--out", "out"], &text);
        assert!(output.status.success(), "{output:?}");
        assert!(stderr(&output).contains("production/secrets.toml"), "{output:?}");
    }
    // This command loads twice. The limit selects no host, so none is contacted.
    let twice = piped(&current, &["validate", "-", "--hosts", "--limit", "none"], PRODUCTION);
    assert!(stderr(&twice).contains("`none`"), "{twice:?}");
}

#[test]
fn fuzz_included_json() {
    testkit::fuzz::feed("included JSON", &[HOSTS.as_bytes()], |input| {
        let Ok(source) = model::diagnostic::Source::decode("hosts.json", input) else { return };
        if model::diagnostic::Value::parse_json(&source).is_ok() {
            assert!(serde_json::from_str::<serde_json::Value>(source.text()).is_ok());
        }
    });
}
