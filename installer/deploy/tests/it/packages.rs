//! The packages of a run are verified before hosts see anything of them.

use crate::bench::{Bench, packages, three};
use deploy::run::RunError;
use facts::Question;

/// The number of hosts whose package manager was asked about packages.
fn asked(bench: &Bench) -> usize {
    let is_asked = |question: &Question| matches!(question, Question::Install(_));
    bench.hosts.all().filter(|host| host.asked.iter().any(is_asked)).count()
}

/// For the checks before any change, root's package manager reads the headers on all hosts.
#[test]
fn the_header_of_a_changed_package_is_sent_to_no_host() {
    let (bench, packages) = (Bench::new(), packages(&[(1, 0), (1, 0), (1, 0)]));
    let set = &packages.repository.sets()[0];
    let file = set.path(&set.manifest.packages[0]);
    let built = fs_err::read(&file).unwrap();
    let mut changed = built.clone();
    *changed.last_mut().unwrap() ^= 1;
    fs_err::write(&file, changed).unwrap();
    let error = bench.try_apply(&three(&[]), &packages).unwrap_err();
    assert!(matches!(error, RunError::Packages(_)), "{error}");
    assert_eq!(asked(&bench), 0);

    fs_err::write(&file, built).unwrap();
    assert!(bench.apply(&three(&[]), &packages).all_well());
    assert_eq!(asked(&bench), 3);
}

#[test]
fn a_truncated_upload_is_sent_again() {
    let (bench, packages) = Bench::settled();
    bench.forget_what_was_done();
    bench.hosts.all().for_each(|mut host| host.packages.clear());
    bench.hosts.host("a").cache.values_mut().for_each(|size| *size -= 1);
    assert!(bench.apply(&three(&[]), &packages).all_well());
    let uploads = |host| bench.hosts.host(host).done.iter().filter(|step| step.starts_with("upload")).count();
    assert_eq!(["a", "b"].map(uploads), [3, 0]);
}
