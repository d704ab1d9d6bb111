//! Data that a copy or a start by hand has given to another user.

use crate::role_scripts::{Place, fact, host};

#[test]
fn the_owner_of_foreign_data_is_named_while_the_service_is_down() {
    let place = Place::new();
    let master = host("m1", "etcd_data_dir = '/var/lib/etcd/data'", |_| ());
    place.make("etcd/data/member");
    let with_user = |user: &str| {
        let script = fact(&master, "etcd_foreign_data").replace(r#"-user "$1""#, &format!("-user {user}"));
        place.says(&format!("INSTALLED_ROLES='host etcd'\n{script}"))
    };
    let own = place.says("id -un");
    assert_eq!(with_user(&own), "none");
    assert_eq!(
        with_user("nobody"),
        format!("files in {} belong to {own}", place.path("etcd/data").display())
    );
    place.main_process(7);
    assert_eq!(with_user("nobody"), "");
}
