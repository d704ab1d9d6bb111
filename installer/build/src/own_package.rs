//! Checks whether this tool's binary can run on a distribution. The check is needed because building this tool's own
//! RPM runs the binary on the target distribution.

use super::Distro;
use super::release::Recipe;
use super::sources::Source;
use super::{BuildError, Release};
use local::program;
use model::Version;

/// Whether `recipe` packages this tool.
pub(super) fn is_own(recipe: &Recipe) -> bool {
    recipe.sources.values().any(|source| matches!(source, Source::Itself {}))
}

/// Removes this tool's own package from `requested` if the running binary cannot run on `distro`. Returns a note that
/// explains the removal. `is_named` is whether the operator listed the requested packages explicitly.
///
/// # Errors
/// The operator requested that package explicitly, or no other package remains.
pub(super) fn exclude_if_unsupported(
    requested: &mut Vec<String>,
    is_named: bool,
    release: &Release,
    distro: &Distro,
) -> Result<Option<String>, BuildError> {
    let is_own = |name: &String| release.packages.get(name.as_str()).is_some_and(is_own);
    let Some(name) = requested.iter().find(|name| is_own(name)) else { return Ok(None) };
    let Some(unmet_requirement) = unmet_requirement(&requirements().unwrap_or_default(), distro) else {
        return Ok(None);
    };
    let problem = format!(
        "skipped {name}: the running calico-mesos-install binary requires {unmet_requirement}, which {} \
         does not provide; to build this package, use a binary built by scripts/build-portable",
        distro.name
    );
    // Do not leave `requested` empty: an empty list means "build all packages".
    if is_named || requested.iter().all(is_own) {
        return Err(BuildError::File { file: distro.file.clone(), problem: problem.into() });
    }
    requested.retain(|name| !is_own(name));
    Ok(Some(problem))
}

/// Returns the libraries and symbol versions that this binary needs, as rpm requirements.
fn requirements() -> Option<String> {
    let mut elfdeps = program::command("/usr/lib/rpm/elfdeps");
    elfdeps.arg("--requires").arg(std::env::current_exe().ok()?);
    program::capture(&mut elfdeps, "listing the libraries that this executable requires").ok()
}

/// Returns the glibc or libssl version that this binary requires and the distribution does not provide, if there is
/// one. glibc is checked first.
fn unmet_requirement(requirements: &str, distro: &Distro) -> Option<String> {
    let version = |line: &str| line.split_once("(GLIBC_")?.1.split(')').next()?.parse::<Version>().ok();
    let glibc = requirements.lines().filter_map(version).max();
    if let Some((needed, _)) = glibc.zip(distro.versions.glibc.as_ref()).filter(|(needed, has)| needed > *has)
    {
        return Some(format!("glibc {needed}"));
    }
    let needed = requirements.lines().find_map(|line| line.strip_prefix("libssl.so.")?.split('(').next())?;
    (needed != distro.versions.libssl.as_ref()?.as_str()).then(|| format!("libssl.so.{needed}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use data::Data;

    #[test]
    fn a_program_starts_with_a_later_glibc_and_the_same_libssl() {
        let lacks = |requirements: &str| {
            ["el7", "el8", "el9"].map(|id| {
                unmet_requirement(requirements, &Distro::load(&Data::built_in(), id).unwrap())
                    .unwrap_or_default()
            })
        };
        let old =
            "libc.so.6(GLIBC_2.2.5)(64bit)\nlibc.so.6(GLIBC_2.17)(64bit)\nlibc.so.6(GLIBC_2.9)(64bit)\n";
        assert_eq!(lacks(old), ["", "", ""]);
        let of_el8 = format!("{old}libc.so.6(GLIBC_2.28)(64bit)\nlibssl.so.1.1()(64bit)\n");
        assert_eq!(lacks(&of_el8), ["glibc 2.28", "", "libssl.so.1.1"]);
        let of_debian = format!("{old}libm.so.6(GLIBC_2.34)(64bit)\nlibssl.so.3(OPENSSL_3.0.0)(64bit)\n");
        assert_eq!(lacks(&of_debian), ["glibc 2.34", "glibc 2.34", ""]);
    }

    /// The test binary links against the same libraries as the tool.
    #[test]
    fn the_package_is_left_out_where_the_program_cannot_start_and_refused_if_it_is_named() {
        let data = Data::built_in();
        let release = Release::load(&data, "0.28").unwrap();
        let all = vec!["calico-mesos-install".to_owned(), "etcd".to_owned()];
        let mut requested = all.clone();
        let here = Distro::load(&data, "debian12").unwrap();
        assert_eq!(exclude_if_unsupported(&mut requested, false, &release, &here).unwrap(), None);
        assert_eq!(requested, all);
        let old = Distro::load(&data, "el7").unwrap();
        assert!(exclude_if_unsupported(&mut requested, true, &release, &old).is_err());
        let note = exclude_if_unsupported(&mut requested, false, &release, &old).unwrap().unwrap();
        assert!(note.contains("requires glibc 2.") && note.contains("Enterprise Linux 7"), "{note}");
        assert_eq!(requested, ["etcd"]);
    }
}
