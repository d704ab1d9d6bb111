//! The script that lets an agent keep its id through a reboot.

use crate::role_scripts::{Place, host};

const BOOT: &str = "work/meta/boot_id";

/// An agent's work folder from before a reboot, and the script with its paths.
fn rebooted() -> (Place, String) {
    let place = Place::new();
    place.make("etc");
    place.make("work/meta/slaves/latest");
    fs_err::write(place.path("etc/work_dir"), place.path("work").to_str().unwrap()).unwrap();
    fs_err::write(place.path(BOOT), "an earlier boot").unwrap();
    let files = host("a1", "", |_| {}).files;
    let (_, file) = files.iter().find(|(path, _)| path.as_str().ends_with("/keep-agent-id")).unwrap();
    (place, file.content.replace("=/run/", "=/var/lib/"))
}

#[test]
fn an_agent_that_cannot_recover_gets_a_new_id_at_its_second_start() {
    let (place, script) = rebooted();
    place.says(&script);
    assert!(!place.path(BOOT).exists());
    place.says(&script);
    assert_eq!(fs_err::read_to_string(place.path(BOOT)).unwrap(), "not recovered\n");
}

#[test]
fn an_agent_that_has_recovered_keeps_its_id_at_a_restart() {
    let (place, script) = rebooted();
    place.says(&script);
    fs_err::write(place.path(BOOT), "this boot").unwrap();
    place.says(&script);
    assert_eq!(fs_err::read_to_string(place.path(BOOT)).unwrap(), "this boot");
}
