//! The collection of a journal that lacks its beginning.

use crate::role_scripts::Place;

#[test]
fn a_journal_that_begins_later_than_asked_is_named_with_the_remedy() {
    let script =
        [include_str!("../../../../facts/src/records.sh"), include_str!("../../../../facts/src/logs.sh")];
    let script = script.join("\n").replace("/var/log/journal", "/var/lib/journal");
    let place = Place::new();
    let collect = |age: &str| {
        place.program("journalctl", &format!("date -d '{age} ago' '+%FT%T%z m1 kernel: Linux'"));
        place.says(&format!("set -- 3600 1000 1\nexec </dev/null\n{script}"))
    };
    assert!(!collect("2 hours").contains("missing"));
    let volatile = collect("5 minutes");
    assert!(volatile.contains("missing\tthe journal begins at") && volatile.contains("mkdir"), "{volatile}");
    place.make("journal");
    assert!(collect("5 minutes").contains("SystemMaxUse"));
}
