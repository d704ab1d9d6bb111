//! What differs on Enterprise Linux, and no lab host shows.

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::role_scripts::host;

/// In bash 4.2 a subshell cannot reset a signal that its parent ignores, unless it sets a handler first.
const OLD_TRAP: &str = r#"trap() {
    case $1 in '') ignored=$2 ;; -) [ "$ignored" != "$2" ] || return 0 ;; *) ignored= ;; esac
    builtin trap "$@"
}"#;

#[test]
fn the_signal_of_a_time_limit_ends_a_question_in_bash_4_2() {
    let scripts = [
        include_str!("../../../../facts/src/records.sh"),
        include_str!("../../../../facts/src/questions.sh"),
    ];
    let questions =
        ["script", "setting", "value"].map(|kind| format!("{kind}\tq\t600\tkill $BASHPID; echo survived\n"));
    let questions = questions.concat();
    let script = format!("{OLD_TRAP}\n{}\nask_all {}", scripts.join("\n"), questions.len());
    let mut bash = Command::new("bash");
    let mut bash = bash.args(["-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    bash.stdin.take().unwrap().write_all(questions.as_bytes()).unwrap();
    let said = String::from_utf8(bash.wait_with_output().unwrap().stdout).unwrap();
    let mut records: Vec<&str> = said.lines().collect();
    records.sort_unstable();
    assert_eq!(records, ["answer\tq\t143\t=%", "setting\tq\t143\t=%", "unanswered\tq\t143\t"]);
}

#[test]
fn selinux_lets_nginx_read_the_repository_of_a_mirror_and_the_uploads_that_it_links_to() {
    let mirror = "[[hosts]]\nname = \"mirror\"\naddress = \"10.0.0.5\"\nroles = [\"package-mirror\"]\n";
    let mirror = host("mirror", mirror, |_| ());
    let texts: String = mirror.files.values().map(|file| file.content.to_string()).collect();
    let root = texts.lines().find_map(|line| line.trim().strip_prefix("root ")).unwrap();
    let label = format!("label httpd_sys_content_t of {}", root.rsplit_once('/').unwrap().0);
    let settings: Vec<String> = mirror.system.iter().map(ToString::to_string).collect();
    assert!(settings.contains(&label), "{label}: {settings:?}");
}
