//! What remains in firewalld when the cluster's ipset is removed.

use crate::role_scripts::Place;

#[test]
fn neither_the_running_ipset_nor_old_files_with_it_remain() {
    let script = include_str!("../../../../planner/src/plan/actions/system.sh");
    let script = script.replace("/etc/firewalld", "/var/lib");
    let place = Place::new();
    place.program("firewall-cmd", r#"echo "$*" >>"$0.calls"; echo calico-mesos-install"#);
    let files = [
        ("ipsets/calico-mesos-install.xml.old", "<ipset/>", false),
        ("zones/public.xml.old", r#"<source ipset="calico-mesos-install"/>"#, false),
        ("zones/work.xml.old", r#"<source ipset="office"/>"#, true),
    ];
    place.make("ipsets");
    place.make("zones");
    for (file, content, _) in files {
        fs_err::write(place.path(file), content).unwrap();
    }
    place.says(&format!("exec < <(echo no-access)\n{script}"));
    for (file, _, stays) in files {
        assert_eq!(place.path(file).exists(), stays, "{file}");
    }
    let calls = fs_err::read_to_string(place.path("bin/firewall-cmd.calls")).unwrap();
    assert!(calls.contains("--delete-ipset=") && calls.ends_with("--reload\n"), "{calls}");
}
