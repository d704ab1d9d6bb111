//! The restart of Docker, with a stub that keeps each container as a file `RUNNING START_TIME WORD…`.

use planner::plan::{ActionKind as _, Noting, Remote, Restart, StartContainers};

use super::{Place, judged};

const TASK: &str = "mesos-45c9bd77-02d7-11f2-86d0-0a36739994c3";

const SYSTEMCTL: &str = r#"case $1 in
is-active) [ ! -e ../down ] ;;
start) echo 'true @9' >"$(cat ../successor)" ;;
restart) grep -lE 'rm|hidden' * | xargs rm -f; sed -i s/true/false/ *; mv ../broken ../down 2>/dev/null && exit 1; rm -f ../down ;;
esac"#;

const DOCKER: &str = r#"shift 2
[ ! -e ../hung ] || exit 124
case $1:$2:${5-} in
ps:-q:*) grep -l true * ;;
ps:-a:*) for id in *; do echo "$id $id ${id%%_*}"; done ;;
inspect:*Id*) shift 5; for id; do read -r _ at rest <"$id"; [ "$rest" = rm ] && rest=true; echo "$at $id /$id ${id%%_*} false {\"AutoRemove\":$rest}"; done ;;
inspect:*) read -r runs at rest <"$6"; case $rest in job) echo "$runs false $at @99 0" ;; *) echo "$runs false $at $at 1" ;; esac ;;
start:*) read -r _ at rest <"$2"; echo "$2" >>../started
    case $rest in dies | job) echo "false ${at}1 $rest" ;; *) echo 'true @9' ;; esac >"$2" ;;
esac"#;

fn host(containers: &[(&str, &str)]) -> Place {
    let place = Place::new();
    fs_err::create_dir(place.path("containers")).unwrap();
    for (name, state) in containers {
        place.write(&format!("containers/{name}"), &format!("{state}\n"));
    }
    for (name, script) in [("systemctl", SYSTEMCTL), ("docker", DOCKER), ("sleep", "")] {
        place.program(name, script);
    }
    place
}

fn execute(place: &Place, remote: Remote<'_>) -> Result<(), String> {
    let Remote::Run(invocation) = remote else { panic!("the step is a command") };
    let mut bash = std::process::Command::new("bash");
    bash.args(["-c", &invocation.command.words()[2], "bash", place.path("state").as_str(), "docker.service"]);
    bash.env("PATH", format!("{}:/usr/bin:/bin", place.path("bin"))).current_dir(place.path("containers"));
    judged(&bash.output().unwrap())
}

fn restart(place: &Place, change: fn(&mut Noting)) -> Result<(), String> {
    let mut noting = Noting { is_known: true, left: ["left".to_owned()].into(), ..Noting::default() };
    change(&mut noting);
    let restart = Restart { containers: Some(noting), ..Restart::new("docker.service".parse().unwrap()) };
    execute(place, restart.remote("now"))
}

fn ensure(place: &Place) -> Result<(), String> {
    let step = StartContainers { unit: "docker.service".parse().unwrap(), containers: Vec::new() };
    execute(place, step.remote("now"))
}

#[test]
fn only_containers_that_exited_in_the_restart_are_started_even_by_a_later_run() {
    let place = host(&[
        ("first", "true @1"),
        ("a-second", "true @2"),
        ("batch", "true @3 job"),
        ("left", "true @1"),
        (TASK, "true @1"),
        ("old", "false @1"),
    ]);
    place.write("broken", "");
    assert!(restart(&place, |_| ()).is_err() && !place.path("started").exists());
    restart(&place, |_| ()).unwrap();
    ensure(&place).unwrap();
    assert_eq!(place.read("started"), "first\na-second\nbatch\n");
    assert!(!place.path("state/pending/containers").exists());
}

#[test]
fn a_container_that_exits_or_is_gone_is_named_until_the_operator_has_acted() {
    let place = host(&[("server", "true @1 dies"), ("exporter", "true @2 hidden"), ("well", "true @3")]);
    restart(&place, |_| ()).unwrap();
    let error = ensure(&place).unwrap_err();
    assert!(
        error.contains("server exited with status 1") && error.contains("exporter no longer exists"),
        "{error}"
    );
    assert_eq!(place.read("started"), "server\nwell\n");

    let error = ensure(&place).unwrap_err();
    assert!(
        error.contains("server exited") && !error.contains("exporter") && !error.contains("well"),
        "{error}"
    );
    fs_err::remove_file(place.path("containers/server")).unwrap();
    ensure(&place).unwrap();
}

#[test]
fn docker_keeps_running_if_a_container_would_be_deleted_or_overlooked() {
    let place = host(&[("dump", "true @1 rm"), ("other", "true @1")]);
    assert!(restart(&place, |_| ()).unwrap_err().contains("`--rm`: dump."));
    place.write("hung", "");
    assert!(restart(&place, |_| ()).unwrap_err().contains("does not list the containers"));
    assert_eq!(place.read("containers/other"), "true @1\n");
    restart(&place, |it| it.is_known = false).unwrap();
    assert_eq!(place.read("containers/other"), "false @1\n");
}

#[test]
fn a_unit_replaces_its_container_under_any_name() {
    for successor in ["web_1", "web_2"] {
        let place = host(&[("web_1", "true @1 rm"), ("other", "true @1")]);
        place.write("successor", successor);
        restart(&place, |it| it.units = [("web_1".to_owned(), "web.service".parse().unwrap())].into())
            .unwrap();
        ensure(&place).unwrap();
        assert_eq!(place.read("started"), "other\n");
        assert!(place.path("containers").join(successor).exists());
    }
}

#[test]
fn one_successor_does_not_stand_for_two_containers_of_its_image() {
    for successor in ["web_1", "web_3"] {
        let place = host(&[("web_1", "true @1 rm"), ("web_2", "true @1 rm")]);
        place.write("successor", successor);
        place.program("sleep", "kill $PPID");
        let unit = |name: &str| (name.to_owned(), format!("{name}.service").parse().unwrap());
        let units = [unit("web_1"), unit("web_2")].into();
        let noting = Noting { is_known: true, units, ..Noting::default() };
        let restart = Restart { containers: Some(noting), ..Restart::new("docker.service".parse().unwrap()) };
        assert!(execute(&place, restart.remote("now")).and_then(|()| ensure(&place)).is_err());
    }
}
