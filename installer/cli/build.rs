//! Rebuilds the crate when a file of the embedded manual is added or removed. Cargo itself detects changed ones.

fn main() {
    println!("cargo::rerun-if-changed=../../docs");
}
