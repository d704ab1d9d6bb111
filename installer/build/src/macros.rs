//! The rpm macros for a distribution profile. They are passed to rpmbuild, and defined in the preamble of each spec.

use std::collections::BTreeMap;

use super::distro::Distro;

/// Returns the rpm macros that are the same for every back end. If you change them, increment `PROCEDURE` in `key.rs`,
/// so that cached packages are rebuilt.
pub(super) fn macros(distro: &Distro, make_jobs: usize) -> Vec<(String, String)> {
    let macros = [
        ("_libdir", distro.libdir.clone()),
        ("_smp_mflags", format!("-j{make_jobs}")),
        ("_smp_build_ncpus", make_jobs.to_string()),
        ("use_source_date_epoch_as_buildtime", "1".to_owned()),
        ("clamp_mtime_to_source_date_epoch", "1".to_owned()),
        ("_buildhost", "calico-mesos-install".to_owned()),
        ("packager", "calico-mesos-install".to_owned()),
        // Use gzip, which every rpm since EL 5 supports. Other algorithms compress programs only slightly better.
        ("_binary_payload", "w6.gzdio".to_owned()),
        ("_source_payload", "w6.gzdio".to_owned()),
        // By default, rpm 6 writes a new package format that has no `SHA1HEADER` tag. This tool needs the tag to
        // identify a build.
        ("_rpmformat", "4".to_owned()),
        ("_build_id_links", "none".to_owned()),
        ("debug_package", "%{nil}".to_owned()),
    ];
    let own = distro.macros.iter().map(|(name, value)| (name.clone(), value.clone()));
    macros.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(own).collect()
}

/// Returns the macro definitions for the spec's preamble, as `NAME VALUE`: the dist tag, and the [`macros`] that are
/// not specific to the build machine.
pub(super) fn spec_macros(distro: &Distro) -> Vec<String> {
    let is_builders = |name: &str| name.starts_with("_smp") || ["_buildhost", "packager"].contains(&name);
    let mut all = BTreeMap::from([("dist".to_owned(), distro.dist_tag())]);
    all.extend(macros(distro, 1).into_iter().filter(|(name, _)| !is_builders(name)));
    all.iter().map(|(name, value)| format!("{name} {value}")).collect()
}
