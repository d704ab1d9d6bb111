//! Follows `docs/tutorial.md` in an empty directory, with lab hosts and stubs in place of the reader's hosts and packages.

use crate::guides::Desk;
use testkit::page::Page;

const MARKER: &str = "run by installer/system/tests/end_to_end/tutorial.rs";

/// A word of each block that needs real hosts or upstream's servers, and the commands that replace the block.
const IN_THE_LAB: [(&str, &str); 2] = [
    ("ssh-copy-id", "$ calico-mesos-install lab up\n$ cp .lab/id_ed25519 .lab/known_hosts .\n"),
    (
        "--backend container",
        "$ sed -i 's/^release = \"0.28\"/release = \"lab\"/' inventory.toml\n\
         $ calico-mesos-install build --inventory inventory.toml --out dist\n",
    ),
];

#[test]
fn the_tutorial_leads_from_bare_hosts_to_a_restored_backup() {
    follow(&Desk::new());
}

pub(crate) fn follow(desk: &Desk) {
    let mut page = Page::read("docs/tutorial.md".as_ref());
    for (word, commands) in IN_THE_LAB {
        let block = page.blocks.iter_mut().find(|block| block.text.contains(word)).expect(word);
        (block.text, block.marker) = (commands.to_owned(), Some(MARKER.to_owned()));
    }
    let done = desk.follow(&page, MARKER, &[]);

    // A block that lost its marker must not shorten the test unnoticed.
    let attempts = done.iter().filter(|shown| shown.command == "sh web-to-db.sh");
    let reached: Vec<bool> = attempts.map(|shown| shown.status == 0).collect();
    assert_eq!(reached, [false, true, true], "before the rule, with it, and after the restore");
    assert!(desk.root().join("cluster.backup").is_file());
}
