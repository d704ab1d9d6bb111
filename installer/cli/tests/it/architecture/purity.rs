//! The pure parts of the code, which use no files, processes, sockets, threads, clock or
//! environment, and print nothing.

use std::path::Path;

use crate::architecture::source::{Crate, Module};
use crate::architecture::workspace;

/// The pure crates and modules, with everything below them.
const PURE: &[&str] = &[
    "model",
    "policy",
    "data",
    "config",
    "repository",
    "facts",
    "apps",
    "services",
    "planner",
    "transport::command",
];

/// Files in these parts that do I/O nevertheless, at the edge of their part.
const EDGES: &[(&str, &str)] = &[
    ("planner/src/archive/read.rs", "opens the file of a backup"),
    ("planner/src/archive/section.rs", "reads the file of a backup"),
    ("planner/src/archive/write.rs", "writes the file of a backup"),
    ("data/src/lib.rs", "reads roles, templates and specs from folders"),
    ("config/src/drafts.rs", "saves generated secrets and certificates"),
    ("config/src/inventory/load.rs", "reads the inventory and the files that it names"),
    ("config/src/render/host/mod.rs", "renders thousands of hosts in parallel"),
    ("repository/src/file.rs", "opens packages"),
    ("repository/src/lib.rs", "reads what a build made, and its digests"),
    ("repository/src/signature.rs", "runs gpg and rpm to verify signatures"),
    ("config/src/secrets.rs", "reads the cluster's secrets"),
    ("config/src/tls/provided.rs", "reads the operator's certificates"),
    ("config/src/tls/issued.rs", "keeps the authority's keys"),
    ("config/src/tls/pem.rs", "reads certificates and keys"),
    ("config/src/tls/revoked.rs", "keeps copies of issued certificates"),
];

/// Paths with side effects.
const OUTSIDE: &[&str] = &[
    "fs_err",
    "std::fs",
    "std::process",
    "std::net::TcpStream",
    "std::net::TcpListener",
    "std::net::UdpSocket",
    "std::os::unix::net",
    "std::os::unix::fs",
    "std::thread",
    "std::env",
    "std::time::Instant",
    "std::time::SystemTime",
    "std::io::stdin",
    "std::io::stdout",
    "std::io::stderr",
    "jiff::Timestamp::now",
    "jiff::ZonedDateTime::now",
    "local",
    "rayon",
    "rustix",
    "ssh2",
    "tempfile",
    "ureq",
    "walkdir",
    "print!",
    "println!",
    "eprint!",
    "eprintln!",
    "dbg!",
];

/// Exceptions: constants of the compiler, and types of errors.
const INSIDE: &[&str] = &["std::env::consts", "local::Exposed", "local::program::ProgramError"];

/// Methods of paths that access the disk.
const LOOKS: &[&str] = &[
    "canonicalize",
    "canonicalize_utf8",
    "exists",
    "is_dir",
    "is_file",
    "is_symlink",
    "metadata",
    "read_dir",
    "read_dir_utf8",
    "read_link",
    "symlink_metadata",
    "to_socket_addrs",
    "try_exists",
];

fn is_pure(of: &Crate, path: &[String]) -> bool {
    let name = [std::slice::from_ref(&of.name), path].concat().join("::");
    PURE.iter().any(|pure| is_within(&name, pure))
}

fn is_within(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// The paths and methods with side effects that a module uses.
fn reaches(of: &Crate, path: &[String], module: &Module) -> Vec<(usize, String)> {
    let named = module
        .paths
        .iter()
        .map(|named| (named.line, workspace().absolute(of, path, &named.segments).join("::")));
    let is_outside = |path: &str| {
        // Alone, `local` is the name of a variable and not of the crate.
        path != "local"
            && OUTSIDE.iter().any(|outside| is_within(path, outside))
            && !INSIDE.iter().any(|inside| is_within(path, inside))
    };
    let looks = module.methods.iter().filter(|(_, method)| LOOKS.contains(&method.as_str())).cloned();
    named.filter(|(_, path)| is_outside(path)).chain(looks).collect()
}

#[test]
fn only_the_edges_of_pure_parts_reach_outside() {
    let mut wrong = Vec::new();
    let is_edge = |file: &Path| EDGES.iter().any(|(edge, _)| file.ends_with(edge));
    for (of, path, module) in workspace().modules().filter(|(of, path, _)| is_pure(of, path)) {
        if !is_edge(&module.file) {
            let found = reaches(of, path, module);
            wrong
                .extend(found.iter().map(|(line, what)| format!("{}:{line}: {what}", module.file.display())));
        }
    }
    assert!(wrong.is_empty(), "these parts are pure:\n{}", wrong.join("\n"));
    for (edge, why) in EDGES {
        let mut modules = workspace().modules().filter(|(_, _, module)| module.file.ends_with(edge));
        let reaches =
            modules.any(|(of, path, module)| is_pure(of, path) && !reaches(of, path, module).is_empty());
        assert!(reaches, "{edge} ({why}) is pure: take it off the list");
    }
}

#[test]
fn whatever_way_it_is_called_it_is_found() {
    let found = |text: &str| {
        let directory = tempfile::tempdir().unwrap();
        fs_err::write(directory.path().join("lib.rs"), text).unwrap();
        let of = Crate::read(directory.path(), "model", Path::new("lib.rs"));
        of.modules.iter().flat_map(|(path, module)| reaches(&of, path, module)).count()
    };
    for text in [
        "fn f() { let _ = std::fs::read(\"x\"); }",
        "use std::{fs as files, io}; fn f() -> io::Result<Vec<u8>> { files::read(\"x\") }",
        "use fs_err::read; #[cfg(test)] mod tests { fn g() {} } fn f() { let _ = read(\"x\"); }",
        "#[cfg(test)] mod tests {} fn f() { println!(\"x\"); }",
        "use jiff::Timestamp; fn f() { log(format!(\"{}\", Timestamp::now())); }",
        "mod inner { fn f() { let _ = std::env::var(\"x\"); } }",
        "fn f(path: &camino::Utf8Path) -> bool { path.exists() }",
    ] {
        assert!(found(text) > 0, "{text}");
    }
    for text in [
        "const A: &str = std::env::consts::ARCH;",
        "#[cfg(test)] mod tests { use std::fs; fn f() { let _ = fs::read(\"x\"); } } pub struct A;",
        "#[cfg(any(test, feature = \"test-support\"))] pub fn f() { println!(\"x\"); }",
        "use std::net::Ipv4Addr; use std::time::Duration; fn f(_: Ipv4Addr, _: Duration) {}",
    ] {
        assert_eq!(found(text), 0, "{text}");
    }
}
