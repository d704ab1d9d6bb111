//! The delay of `docker stop` in the agent's wrapper.

use config::desired::DesiredHost;
use data::Data;
use model::HostPath;
use testkit::eventually::{LIMIT, eventually};
use testkit::fixtures::{rendered, resolve};

use crate::role_scripts::{INVENTORY, Place};

const WRAPPER: &str = "/usr/local/libexec/calico-mesos-install/mesos-docker";
const NO_DELAY: &str = "mesos_agent_docker_stop_delay = '0s'";

fn inventory(vars: &str) -> String {
    format!("{INVENTORY}{vars}").replace(r#"["mesos"]"#, r#"["docker"]"#)
}

fn agent(vars: &str) -> DesiredHost {
    rendered(&inventory(vars), &Data::built_in()).unwrap().pop().unwrap()
}

/// A host with the wrapper, on which only the container `running` runs.
fn with_wrapper(vars: &str) -> Place {
    let place = Place::new();
    place.program("wrapper", &agent(vars).files[&WRAPPER.parse::<HostPath>().unwrap()].content);
    place.program(
        "docker",
        r#"if [ "$3" = ps ]; then [ "$6" != name=running ] || echo 5f1b; else echo "$@"; exit 7; fi"#,
    );
    place.program("sleep", "echo sleep $1");
    place
}

#[test]
fn a_running_container_is_stopped_after_the_delay_with_its_whole_timeout() {
    for (vars, name, pause) in [("", "running", "sleep 2\n"), ("", "exited", ""), (NO_DELAY, "running", "")] {
        let words = format!("-H s stop -t 10 {name}");
        assert_eq!(
            with_wrapper(vars).says(&format!("wrapper {words}; echo $?")),
            format!("{pause}{words}\n7")
        );
    }
}

#[test]
fn the_stop_outlives_the_executors_process_group() {
    let place = with_wrapper("");
    place.program("sleep", "kill -s KILL -- -$EXECUTOR");
    place.run("setsid sh -c 'EXECUTOR=$$ wrapper -H s stop -t 10 running >/var/lib/stopped'; :");
    eventually("the stop", LIMIT, || {
        let calls = fs_err::read_to_string(place.path("stopped")).unwrap();
        testkit::eventually::so(calls == "-H s stop -t 10 running\n", calls)
    });
}

#[test]
fn the_delay_is_limited_and_restarts_nothing() {
    let errors = resolve(&inventory(&NO_DELAY.replace('0', "4")), &Data::built_in()).1.to_string();
    assert!(errors.contains(r#"from "0s" to "3s""#), "{errors}");
    let (before, after) = (agent(NO_DELAY), agent(""));
    let changed = after.files.iter().filter(|(path, file)| before.files[*path].content != file.content);
    assert_eq!(Vec::from_iter(changed.map(|(path, _)| path.as_str())), [WRAPPER]);
    assert!(after.units.iter().flat_map(|unit| &unit.reads).all(|path| path.as_str() != WRAPPER));
}
