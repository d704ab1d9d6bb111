//! Files as people save them, files beyond the limits, and output that cannot be written.

use std::process::Command;

use super::{run, stderr, tree};

const HEAD: &str = "[cluster]\nname = \"t\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n\n\
                    [[hosts]]\nname = \"m\"\naddress = \"10.0.0.1\"\nroles = [\"master\"]\n";

/// The messages about an inventory with mistakes.
fn refusal(text: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("i.toml"), text).unwrap();
    let output = run(directory.path(), &["validate", "i.toml"]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    stderr(&output)
}

#[test]
fn inventories_roles_and_templates_may_be_saved_in_any_ordinary_way() {
    let rendered = |save: fn(&str) -> Vec<u8>| {
        let directory = tempfile::tempdir().unwrap();
        for (path, text) in [
            ("i.toml", HEAD.replace("\"master\"", "\"master\", \"note\"").as_str()),
            (
                "roles/note.toml",
                "description = \"Note\"\n[[files]]\ntemplate = \"note\"\npath = \"/etc/note\"\n",
            ),
            ("templates/note", "#!/bin/sh\necho {{ host.name }} ä\n"),
        ] {
            let path = directory.path().join(path);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, save(text)).unwrap();
        }
        let output = run(directory.path(), &["--data", ".", "render", "i.toml", "--out", "out"]);
        assert!(output.status.success(), "{}", stderr(&output));
        tree(&directory.path().join("out"))
    };
    let clean = rendered(|text| text.into());
    assert!(clean == rendered(|text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into()));
    assert!(
        clean
            == rendered(|text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect())
    );
}

#[test]
fn an_error_on_every_host_is_told_once_with_a_count() {
    // Enough for the file to be parsed table by table.
    const HOSTS: usize = 1200;
    for (right, wrong, told) in [
        ("address", "adress", "unknown key `adress`"),
        ("address =", "address:", "invalid TOML"),
        ("\"agent\"]", "\"agent\"", "unclosed list"),
        ("\"agent\"", "\"agnet\"", "`agnet`"),
        ("roles = [\"agent\"]", "", "`roles` is missing"),
        ("\"\nroles", "/24\"\nroles", "is a network"),
    ] {
        let host = |number: usize| {
            let address = format!("10.1.{}.{}", number / 200, number % 200 + 1);
            format!("[[hosts]]\nname = \"agent-{number}\"\naddress = \"{address}\"\nroles = [\"agent\"]\n")
        };
        let hosts: String = (0..HOSTS).map(|number| host(number).replace(right, wrong)).collect();
        let said = refusal(&format!("{HEAD}{hosts}[rollout]\nfork = 3\n"));
        assert!(said.lines().count() < 12, "{wrong}: {}", &said[..500]);
        assert!(said.contains(told) && said.contains("and 1199 more like this"), "{wrong}: {said}");
        assert!(said.contains("unknown key `fork`"), "{wrong}: {said}");
    }
}

#[test]
fn what_is_beyond_the_limits_is_refused_with_them() {
    let ranges = |rack: u8| {
        format!(
            "[[hosts]]\nname = \"r{rack}-{{1..9000}}\"\naddress = \"10.{rack}.0.{{1..9000}}\"\nroles = [\"agent\"]\n"
        )
    };
    for (text, told) in [
        ("[[hosts]]\n".repeat(500_000), "exceeds the size limit of 4 MiB"),
        ("[[hosts]]\n".repeat(30_000), "exceeds the limit of 20000 hosts"),
        ([HEAD.to_owned(), ranges(1), ranges(2), ranges(3)].concat(), "exceeds the limit of 20000 hosts"),
        (
            format!("{HEAD}[vars]\nx = {}{}", "[".repeat(50_000), "]".repeat(50_000)),
            "nested more than 80 levels deep",
        ),
        (
            "Jan 01 10:00:00 gate sshd[17]: session opened for user root by (uid=0)\n".repeat(15_000),
            "an inventory is a TOML file",
        ),
    ] {
        let said = refusal(&text);
        assert!(said.contains(told) && said.lines().count() < 8, "{told}: {said}");
    }
}

/// The exit status and standard error of a line of the shell, in which `$0` is the program.
fn shell(line: &str) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-o", "pipefail", "-c", line, env!("CARGO_BIN_EXE_calico-mesos-install")]);
    let output = shell.current_dir(&directory).env("HOME", directory.path()).output().unwrap();
    (output.status.code(), stderr(&output))
}

#[test]
fn no_output_replaces_the_inventory() {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("i.toml"), HEAD).unwrap();
    for (command, option) in
        [("policy", "--html"), ("plan", "--out"), ("backup", "--out"), ("verify", "--junit")]
    {
        // The limit selects no host, so none is contacted even if the refusal is missing.
        let output = run(directory.path(), &[command, "i.toml", option, "./i.toml", "--limit", "none"]);
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains(&format!("{option} would overwrite the inventory")), "{output:?}");
        assert_eq!(fs_err::read_to_string(directory.path().join("i.toml")).unwrap(), HEAD);
    }
}

#[test]
fn output_that_cannot_be_written_is_no_panic() {
    for command in ["init", "schema", "completions bash", "validate none --json"] {
        let (status, said) = shell(&format!("\"$0\" {command} >/dev/full"));
        assert!(
            status == Some(2) && said.contains("could not be written: No space left"),
            "{command}: {said}"
        );
    }
    assert_eq!(shell("\"$0\" validate none 2>/dev/full").0, Some(2));
    // The schema is larger than a pipe's buffer.
    assert_eq!(shell("\"$0\" schema | true"), (Some(0), String::new()));
    let non_blocking = "{ dd oflag=nonblock count=0 status=none; \"$0\" schema; } | dd bs=16 status=none";
    assert_eq!(shell(&format!("{non_blocking} | cmp - <(\"$0\" schema)")), (Some(0), String::new()));
}

#[test]
fn a_terminal_without_a_width_has_80_columns() {
    let on_terminal = |tables: &str| {
        let policy = "script -qec \"stty cols 0; '$0' --color never policy i.toml\" /dev/null >&2";
        shell(&format!("printf %s '{HEAD}{tables}' >i.toml && {policy}")).1
    };
    let table = on_terminal(
        "[[hosts]]\nname = \"a\"\naddress = \"10.0.0.2\"\nroles = [\"agent\"]\n[netgroups.frontend]",
    );
    assert!(table.lines().any(|line| line.starts_with(" frontend ")), "{table}");
    let text = on_terminal("");
    assert!(
        text.lines().all(|line| line.len() <= 80) && text.contains("declares no network policy"),
        "{text}"
    );
}
