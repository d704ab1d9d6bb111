//! Questions to etcd while members are down.

use data::Data;

use crate::role_scripts::Place;

#[test]
fn any_living_member_tells_whether_foreign_keys_are_refused() {
    let data = Data::built_in();
    let script =
        config::render::built_in_library().link(data.text("templates/etcd-client/foreign").unwrap().text());
    let place = Place::new();
    let members = r#"case $* in
        *//strict:*) printf 'HTTP/1.1 401 Unauthorized\r\n\r\n' ;;
        *//open:*) printf 'HTTP/1.1 404 Not Found\r\n\r\n' ;;
        *) exit 7 ;;
    esac"#;
    place.program("curl", members);
    let ask = |members: &str| place.run(&format!("ETCD={members}\n{script}"));
    assert_eq!(ask("https://dead:1,https://strict:1"), (true, "refused".to_owned()));
    assert_eq!(ask("https://dead:1,https://open:1"), (true, "404".to_owned()));
    assert_eq!(ask("https://dead:1"), (false, "no member of etcd answers".to_owned()));
}
