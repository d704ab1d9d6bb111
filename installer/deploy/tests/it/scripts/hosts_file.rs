//! The tool's block in /etc/hosts, beside the site's lines.

use super::Place;

const WANTED: &str = "10.0.0.1 m1\n10.0.0.2 m2.example.org m2\n10.0.0.3 a1\n";

/// The host `a1`, whose name resolves to this canonical one.
fn host(site: &str, canonical: &str) -> Place {
    let place = Place::new();
    fs_err::create_dir(place.path("etc")).unwrap();
    place.write("etc/hosts", site);
    place.program("uname", "echo a1");
    place.program("getent", &format!("echo 10.0.0.3 STREAM {canonical}"));
    place
}

/// Writes the block, and returns the lines that a resolver reads.
fn write(place: &Place, wanted: &str) -> Vec<String> {
    place.files(&[("block", "etc/hosts", wanted)]).unwrap();
    assert_eq!(read(place), wanted);
    let text = place.read("etc/hosts");
    let lines = text.lines().filter_map(|line| line.split('#').next()).map(str::trim);
    lines.filter(|line| !line.is_empty()).map(str::to_owned).collect()
}

/// The block as the next plan sees it.
fn read(place: &Place) -> String {
    let script = format!("{}block_lines \"$1\" \"$1\"", config::shell::BLOCK);
    String::from_utf8(place.run(&script, &[place.path("etc/hosts").as_str()], "").stdout).unwrap()
}

#[test]
#[ignore = "needs root"]
fn no_name_resolves_to_an_address_twice() {
    let site = "10.0.0.1\tzk M1 # a1\n10.0.0.2 m2\n127.0.1.1 a1\n";
    let place = host(site, "a1");
    assert_eq!(write(&place, WANTED)[..3], ["10.0.0.2 m2.example.org", "10.0.0.3 a1", "10.0.0.1\tzk M1"]);

    place.write("etc/hosts", &place.read("etc/hosts").replace("zk M1", "zk"));
    assert_ne!(read(&place), WANTED, "the site no longer lists m1");
    assert_eq!(write(&place, WANTED)[0], "10.0.0.1 m1");
    place.files(&[("unblock", "etc/hosts", "")]).unwrap();
    assert_eq!(place.read("etc/hosts"), site.replace("zk M1", "zk"));

    let earlier = format!("# BEGIN calico-mesos-install\n{WANTED}# END calico-mesos-install\n");
    assert_eq!(read(&host(&earlier, "a1")), WANTED);
    assert_ne!(read(&host(&format!("{earlier}{site}"), "a1")), WANTED);
}

#[test]
#[ignore = "needs root"]
fn the_host_keeps_its_domain_unless_the_inventory_names_another() {
    let place = host("127.0.1.1 a1.site.org a1\n", "a1.site.org");
    assert_eq!(write(&place, WANTED)[2], "10.0.0.3 a1.site.org a1");
    place.program("getent", "exit 2");
    assert_eq!(write(&place, "10.0.0.3 a1\n")[0], "10.0.0.3 a1.site.org a1");
    assert_eq!(write(&place, "10.0.0.3 a1\n10.0.0.3 state-copy-1.invalid\n")[0], "10.0.0.3 a1.site.org a1");
    let lines = write(&place, "10.0.0.3 a1.new.org a1\n10.0.0.3 a1\n");
    assert_eq!(lines, ["10.0.0.3 a1.new.org a1", "127.0.1.1 a1.site.org a1"]);
}

#[test]
#[ignore = "needs root"]
fn the_reverse_name_stays_first() {
    let wanted = "10.0.0.3 ip-3.cloud\n10.0.0.3 a1\n";
    assert_eq!(write(&host("10.0.0.3 ip-3.cloud\n", "a1"), wanted)[0], "10.0.0.3 ip-3.cloud");
    assert_eq!(write(&host("10.0.0.3 ip-3.cloud a1\n", "a1"), wanted), ["10.0.0.3 ip-3.cloud a1"]);
}
