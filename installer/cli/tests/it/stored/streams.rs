//! The path `-`: backups in pipes, and no file of that name.

use std::io::{Read as _, Write as _};
use std::process::{Command, Output, Stdio};

use planner::archive::{Archive, Writer};

use crate::stored::{Directory, path};

/// A cluster whose only host refuses connections.
const INVENTORY: &str = "[cluster]\nname = \"other\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n\
                         [packages]\nprovided = [\"etcd\"]\n[[hosts]]\nname = \"a\"\naddress = \"192.0.2.1\"\nroles = [\"etcd\"]\n\
                         ssh = { address = \"127.0.0.1\", port = 1 }\n";

fn stored() -> Vec<u8> {
    fs_err::read(path("backups", "format-1.backup")).unwrap()
}

/// Runs a line of shell in which `tool` is the tool, and checks that it leaves no file named `-` and no temporary one.
fn shell(line: &str, input: &[u8]) -> (Output, String) {
    let directory = Directory::new();
    directory.write("inventory.toml", INVENTORY);
    fs_err::create_dir(directory.path("tmp")).unwrap();
    fs_err::os::unix::fs::symlink(env!("CARGO_BIN_EXE_calico-mesos-install"), directory.path("tool"))
        .unwrap();
    let mut sh = Command::new("sh");
    sh.args(["-c", &format!("PATH=$PWD:$PATH; {line}")]).current_dir(directory.path(""));
    sh.env("XDG_STATE_HOME", directory.path("state")).env("TMPDIR", directory.path("tmp"));
    let mut child = sh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // The tool may refuse before it has read everything.
    let _ = child.stdin.take().unwrap().write_all(input);
    let output = child.wait_with_output().unwrap();
    assert!(!directory.path("-").exists(), "{line}");
    assert_eq!(fs_err::read_dir(directory.path("tmp")).unwrap().count(), 0, "{line}");
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    (output, said)
}

#[track_caller]
fn assert_refused(line: &str, input: &[u8], status: i32, why: &str) {
    let (output, said) = shell(line, input);
    assert!(output.status.code() == Some(status) && said.contains(why), "{line}: {output:?}");
}

#[test]
fn no_option_creates_a_file_named_dash() {
    for words in [
        "plan inventory.toml --out -",
        "plan inventory.toml --out=./-",
        "render inventory.toml --out=-/hosts",
        "logs inventory.toml --out=-/",
        "verify inventory.toml --junit -",
        "policy inventory.toml --html -",
        "report last --html -",
        "backup inventory.toml --out ./-",
        "apps render inventory.toml --out -",
        "man --out -",
        "build --release lab --out -",
        "build --release lab --junit -",
        "sources fetch --release lab --offline --cache -",
        "sources lock --release lab --offline --lock -",
        "lab status --dir -",
        "--log-file - status inventory.toml",
        "backup inventory.toml --out - --log-file -",
    ] {
        assert_refused(&format!("tool {words}"), b"", 2, "`-` cannot be used as a file or directory name");
    }
    assert_refused(
        "CALICO_MESOS_INSTALL_CACHE=- tool sources list --release lab",
        b"",
        2,
        "`--cache -` is not allowed",
    );
    let line = "printf '[access]\\nsecrets = \"-\"\\n' >>inventory.toml; tool plan inventory.toml";
    assert_refused(line, b"", 2, "`-` is not a valid path");
}

#[test]
fn a_failed_backup_writes_nothing_to_standard_output() {
    for options in ["", "--json"] {
        let (output, said) = shell(&format!("tool backup inventory.toml --out - {options}"), b"");
        assert!(!output.status.success() && output.stdout.is_empty(), "{output:?}");
        assert_eq!(said.contains(r#""type":"summary""#), options == "--json", "{said}");
    }
}

#[test]
fn nothing_shares_standard_output_with_a_backup() {
    let backup = "tool backup inventory.toml --out -";
    assert_refused(
        &format!("{backup} >&2"),
        b"",
        2,
        "standard error has the same destination as standard output",
    );
    assert_refused(
        &format!("{backup} --log-file /dev/stdout"),
        b"",
        2,
        "--log-file has the same destination",
    );
    assert_refused("tool backup inventory.toml --out /dev/stdout", b"", 2, "pass `--out -`");
    assert_refused(&format!("TMPDIR=missing {backup}"), b"", 2, "Set TMPDIR");
}

#[test]
#[ignore = "needs script"]
fn a_terminal_is_refused() {
    for words in ["backup inventory.toml --out -", "restore inventory.toml -"] {
        let (output, _) = shell(&format!("script -qec 'tool {words}' /dev/null >&2"), b"");
        // On a terminal, the message is wrapped.
        let said = Vec::from_iter(String::from_utf8_lossy(&output.stderr).split_whitespace()).join(" ");
        assert!(output.status.code() == Some(2) && said.contains("a terminal"), "{output:?}");
    }
}

#[test]
fn a_stream_that_is_not_whole_is_refused_before_any_host_is_asked() {
    let whole = stored();
    let restore = "tool restore inventory.toml - --yes";
    assert_refused(restore, &whole, 4, "a backup of the cluster `lab`, but");
    for length in [512, whole.len() / 2, whole.len() - 1024, whole.len() - 1] {
        assert_refused(restore, &whole[..length], 4, "standard input is truncated");
    }
    assert_refused(restore, b"", 4, "standard input is empty");
    assert_refused(
        &format!("yes | {restore}"),
        b"",
        4,
        "standard input is not a calico-mesos-install backup",
    );
    assert_refused("tool restore - - --yes", &whole, 2, "cannot both");
}

#[test]
fn a_backup_for_a_stream_has_the_bytes_of_a_file() {
    let received = Archive::receive("a pipe", stored().as_slice()).unwrap();
    let manifest = &received.manifest;
    let write = |mut writer: Writer| {
        for (part, (content, _)) in received.parts() {
            let mut bytes = Vec::new();
            content.clone().read_to_end(&mut bytes).unwrap();
            writer.sink().append(&bytes).unwrap();
            writer.end_part(part).unwrap();
        }
        writer.finish(manifest).unwrap()
    };
    let directory = Directory::new();
    write(Writer::create(&directory.path("file"), manifest.created).unwrap());
    let mut streamed = Vec::new();
    write(Writer::for_stream(manifest.created).unwrap()).whole.read_to_end(&mut streamed).unwrap();
    assert!(streamed == fs_err::read(directory.path("file")).unwrap());
}
