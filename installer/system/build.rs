//! Tells the tests where the tool is. Cargo does that only for tests in the tool's own package.

use std::path::Path;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // It has the form PROFILE/build/CRATE/out.
    let out_dir = std::env::var("OUT_DIR")?;
    let profile_dir = Path::new(&out_dir).ancestors().nth(3).ok_or("OUT_DIR has an unknown form")?;
    println!("cargo::rustc-env=PROFILE_DIR={}", profile_dir.display());
    println!("cargo::rerun-if-changed=build.rs");
    Ok(())
}
