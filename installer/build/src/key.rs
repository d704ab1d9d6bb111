//! The cache key of a build: a digest of every input that affects its packages. The tool's version is not an input.

use std::collections::BTreeMap;

use model::{Digest, PackageName};

/// The inputs of a build's cache key, as a map from name to value.
pub(super) type Inputs = BTreeMap<String, String>;

/// The name and value of the cache key input that versions this tool's build procedure. The procedure covers the macros
/// and variables that the tool passes to rpmbuild, and the way it packs sources. Incrementing the number rebuilds all
/// packages, so do it only when a change to the tool alters the packages.
pub(super) const PROCEDURE: (&str, &str) = ("procedure", "1");

/// The name of the cache key input that holds mock's configuration name or the container image.
pub(super) const BACK_END: &str = "back end";

/// Returns the cache key of `package` when built from `inputs`.
pub(super) fn of(package: &PackageName, inputs: &Inputs) -> Digest {
    let lines: String = inputs.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
    Digest::of(format!("{package}\n{lines}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use data::Data;

    /// If this snapshot changes, check whether the packages change too, and if so increment [`PROCEDURE`].
    #[test]
    fn the_procedure_stands_for_these_macros() {
        let mut distro = crate::Distro::load(&Data::built_in(), "debian12").unwrap();
        distro.macros.clear();
        let macros = [crate::macros::macros(&distro, 1), crate::backend::path_macros("/top")].concat();
        let lines: String = macros.iter().map(|(name, value)| format!("{name} {value}\n")).collect();
        insta::assert_snapshot!(format!("procedure-{}", PROCEDURE.1), lines);
    }
}
