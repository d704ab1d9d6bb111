//! The page about the manual installation: the output of `explain` for the inventory of `init`.

use std::path::Path;
use std::process::Command;

fn tool(directory: &Path, arguments: &[&str]) -> String {
    let mut tool = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    let output = tool.current_dir(directory).args(arguments).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The page.
pub(super) fn page() -> String {
    let directory = tempfile::tempdir().unwrap();
    // The keys of certificates are on the operator's machine only.
    let inventory = tool(directory.path(), &["init"]).replace("mode = \"generate\"", "mode = \"off\"");
    fs_err::write(directory.path().join("inventory.toml"), inventory).unwrap();
    let mut page = super::head(
        "By hand",
        "Everything that the tool does on a host can also be done manually, with the same result. This page is what `explain`\n\
         prints for a master and an agent of the inventory that `init` prints, with both containerizers and without\n\
         TLS. For your own inventory, with the packages' versions:\n\n\
         \x20   calico-mesos-install explain inventory.toml --host agent-1\n\n\
         After you install a host with these steps, `apply` has nothing to change on it.",
    );
    for host in ["master-1", "agent-1"] {
        page.push('\n');
        page.push_str(&deeper(&tool(directory.path(), &["explain", "inventory.toml", "--host", host])));
    }
    page
}

/// The same text with all headings one level deeper.
fn deeper(text: &str) -> String {
    let mut fenced = false;
    let lines = text.lines().map(|line| {
        fenced ^= line.starts_with("```");
        let mark = if !fenced && line.starts_with('#') { "#" } else { "" };
        format!("{mark}{line}\n")
    });
    lines.collect()
}
