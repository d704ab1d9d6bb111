//! Tells the tests where the tool is. Cargo does that only for tests in the tool's own package.

use std::path::Path;

/// The absolute path of another binary to test, such as that of a release.
const VARIABLE: &str = "CALICO_MESOS_INSTALL_TEST_TOOL";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // It has the form PROFILE/build/CRATE/HASH/out.
    let out_dir = std::env::var("OUT_DIR")?;
    let profile_dir = Path::new(&out_dir).ancestors().nth(4).ok_or("OUT_DIR has an unknown form")?;
    println!("cargo::rustc-env=PROFILE_DIR={}", profile_dir.display());
    let given = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
    let tool = given.map_or_else(|| profile_dir.join("calico-mesos-install"), Into::into);
    println!("cargo::rustc-env=TOOL={}", tool.display());
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    println!("cargo::rerun-if-changed=build.rs");
    Ok(())
}
