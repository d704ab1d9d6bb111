//! Rebuilds the crate when an embedded data file is added or removed. Cargo itself detects changed ones.

fn main() {
    for folder in ["roles", "templates", "specs"] {
        println!("cargo::rerun-if-changed=../../{folder}");
    }
}
