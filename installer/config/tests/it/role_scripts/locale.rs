//! Hosts with a UTF-8 locale, in which bash 4.4 reads otherwise. `scripts/test-el 8 scripts` runs the tests with that version.

use data::Data;

use super::{Place, master};

#[test]
fn an_answer_is_read_beyond_its_first_character_that_is_not_ascii() {
    let body = r#"{"name": "Grüße", "active": true}"#;
    let address = master(&[("/state", body)]);
    let data = Data::built_in();
    let library = String::from_utf8_lossy(data.bytes("templates/lib/http.sh").unwrap());
    let said = Place::new().says(&format!("export LC_ALL=C.UTF-8\n{library}\nhttp_get {address} /state"));
    assert_eq!(said, body);
}
