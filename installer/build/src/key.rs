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

/// The value of `PROCEDURE` that corresponds to version 0.2.0 of this tool. That version recorded its own version
/// number as a cache key input instead of a procedure number.
const FIRST_PROCEDURE: (&str, &str) = ("procedure", "1");
const FIRST_TOOL: (&str, &str) = ("tool", "0.2.0");

/// Returns the cache key of `package` when built from `inputs`.
pub(super) fn of(package: &PackageName, inputs: &Inputs) -> Digest {
    let lines: String = inputs.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
    Digest::of(format!("{package}\n{lines}"))
}

/// Converts the cache key `inputs` to the format that version 0.2.0 of this tool recorded. For a container build,
/// `image` is the image that has the build requirements installed.
pub(super) fn to_legacy_inputs(inputs: &Inputs, image: Option<&str>) -> Inputs {
    let mut inputs = replaced(inputs, FIRST_PROCEDURE, FIRST_TOOL);
    inputs.extend(image.map(|image| (BACK_END.to_owned(), format!("container {image}"))));
    inputs
}

/// Converts recorded cache key inputs to the current format: the input "tool version 0.2.0" is replaced by the
/// equivalent value of `PROCEDURE`.
pub(super) fn to_current_inputs(inputs: &Inputs) -> Inputs {
    replaced(inputs, FIRST_TOOL, FIRST_PROCEDURE)
}

fn replaced(inputs: &Inputs, from: (&str, &str), to: (&str, &str)) -> Inputs {
    let pairs = inputs.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let pairs = pairs.map(|pair| if pair == from { to } else { pair });
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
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

    #[test]
    fn the_keys_that_0_2_0_stored_are_found_while_the_procedure_is_the_same() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../cli/tests/stored/0.2.0/build.json");
        let stored: repository::Manifest = serde_json::from_slice(&fs_err::read(file).unwrap()).unwrap();
        let (package, build) = stored.builds.get_key_value("net-modules").unwrap();
        let mut inputs = to_current_inputs(&build.inputs);
        assert!(!inputs.contains_key("tool"));
        assert_eq!(of(package, &to_legacy_inputs(&inputs, None)), build.key);
        inputs.insert(PROCEDURE.0.to_owned(), "2".to_owned());
        assert_ne!(of(package, &to_legacy_inputs(&inputs, None)), build.key);
    }
}
