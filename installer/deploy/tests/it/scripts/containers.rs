//! The restart of Docker, with a stub that keeps each container as a file `RUNNING START_TIME`.

use planner::plan::{ActionKind as _, Remote, Restart};

use super::Place;

const TASK: &str = "mesos-45c9bd77-02d7-11f2-86d0-0a36739994c3";

fn restart(place: &Place) -> bool {
    let left_containers = Some(vec!["left".to_owned()]);
    let restart = Restart { left_containers, ..Restart::new("docker.service".parse().unwrap()) };
    let Remote::Run(invocation) = restart.remote("now") else { panic!("a restart is a command") };
    let mut bash = std::process::Command::new("bash");
    bash.args(["-c", &invocation.command.words()[2], "bash", place.path("state").as_str(), "docker.service"]);
    bash.env("PATH", format!("{}:/usr/bin:/bin", place.path("bin"))).current_dir(place.path("containers"));
    bash.status().unwrap().success()
}

#[test]
fn only_containers_that_exited_in_the_restart_are_started_even_by_a_later_run() {
    let place = Place::new();
    fs_err::create_dir(place.path("containers")).unwrap();
    for (name, state) in [
        ("first", "true 1"),
        ("a-second", "true 2"),
        ("since", "true 3"),
        ("left", "true 1"),
        (TASK, "true 1"),
        ("old", "false 1"),
    ] {
        place.write(&format!("containers/{name}"), &format!("{state}\n"));
    }
    place.program(
        "systemctl",
        "case $1 in is-active) [ ! -e ../down ] ;; restart) sed -i s/true/false/ *; mv ../broken ../down 2>/dev/null && exit 1; rm -f ../down ;; esac",
    );
    place.program(
        "docker",
        r#"shift 2
        case $1:$2:${5-} in
        ps:-q:*) grep -l true * ;;
        ps:-aq:*) ls ;;
        inspect:*Id*) shift 5; for id; do echo "$id $(cut -d ' ' -f 2 "$id") /$id"; done ;;
        inspect:*) cat "$6" ;;
        start:*) echo 'true 9' >"$2"; echo "$2" >>../started ;;
        esac"#,
    );
    place.write("broken", "");
    assert!(!restart(&place) && !place.path("started").exists());
    place.write("containers/since", "false 5\n");
    assert!(restart(&place));
    assert_eq!(place.read("started"), "first\na-second\n");
    assert!(!place.path("state/pending/containers").exists());
}
