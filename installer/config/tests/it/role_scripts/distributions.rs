//! What differs on Enterprise Linux, and no lab host shows.

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::role_scripts::{INVENTORY, Place, fact, host};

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

#[test]
fn network_manager_keeps_the_sites_unmanaged_devices() {
    let path: model::HostPath = "/etc/NetworkManager/conf.d/calico.conf".parse().unwrap();
    assert!(host("a1", "", |_| {}).files[&path].content.contains("\nunmanaged-devices+="));
}

#[test]
fn the_sites_ipsets_in_a_new_format_are_found_before_felix_starts() {
    let (place, script) = (Place::new(), fact(&host("a1", "", |_| {}), "calico_unreadable_ipsets"));
    let sets = "blocked 'bucketsize 12' old '' felix-all 'bucketsize 12'";
    place.program("ipset", &format!(r"printf 'Name: %s\nHeader: family inet maxelem 65536 %s\n\n' {sets}"));
    assert_eq!(place.says(&script), "blocked");
    place.main_process(7);
    assert_eq!(place.says(&script), "none");
}

#[test]
fn selinux_confines_containers_only_if_docker_asks_for_it() {
    for (enforce, vars, daemon, expected) in [
        ("1", "", "{}", "no"),
        ("1", "", r#"{"selinux-enabled": true}"#, "yes"),
        ("0", "", r#"{"selinux-enabled": true}"#, "no"),
        ("1", "docker_options = ['--selinux-enabled']", "", "yes"),
        ("1", "docker_options = ['--selinux-enabled=false']", "", "no"),
        ("1", "docker_config = { selinux-enabled = true }", "", "yes"),
        ("1", "docker_config = { debug = true }", r#"{"selinux-enabled": true}"#, "no"),
    ] {
        let inventory = INVENTORY.replace(r#"["mesos"]"#, r#"["docker"]"#) + vars;
        let agent = testkit::fixtures::rendered(&inventory, &data::Data::built_in()).unwrap().pop().unwrap();
        let place = Place::new();
        fs_err::write(place.path("enforce"), enforce).unwrap();
        fs_err::write(place.path("daemon.json"), daemon).unwrap();
        let script = fact(&agent, "docker_is_confined")
            .replace("/sys/fs/selinux", "/var/lib")
            .replace("/etc/docker", "/var/lib");
        assert_eq!(place.says(&script), expected, "{enforce} {vars} {daemon}");
    }
}
