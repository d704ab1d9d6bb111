//! The package of the tool itself, built by the tool: the program with its manual, man pages, completions and data files.

use std::process::Command;

use super::tool::{Tool, rpm, run, unpack};

#[test]
fn the_tool_packages_itself() {
    let tool = Tool::new();
    let out = tool.out();
    let built = tool.build(&["--release", "lab", "calico-mesos-install", "--out", out.as_str(), "--json"]);
    assert_eq!(built.status, 0, "{}", built.stderr);
    assert_eq!(built.names("package-built"), ["calico-mesos-install"]);
    let arch = std::env::consts::ARCH;
    let package = format!("calico-mesos-install-{}-1.debian12.{arch}.rpm", env!("CARGO_PKG_VERSION"));
    let package = out.join("lab/debian12").join(arch).join(package);
    let files = rpm(&["-qlp"], &package);
    for file in [
        "/usr/bin/calico-mesos-install",
        "/usr/share/man/man1/calico-mesos-install-apply.1",
        "/usr/share/man/man1/calico-mesos-install-lab-up.1",
        "/usr/share/bash-completion/completions/calico-mesos-install",
        "/usr/share/zsh/site-functions/_calico-mesos-install",
        "/usr/share/fish/vendor_completions.d/calico-mesos-install.fish",
        "/usr/share/calico-mesos-install/roles/zookeeper.toml",
        "/usr/share/calico-mesos-install/templates/zookeeper/zoo.cfg",
        "/usr/share/calico-mesos-install/specs/mesos.spec.tera",
        "/usr/share/doc/calico-mesos-install/CHANGELOG.md",
        "/usr/share/doc/calico-mesos-install/troubleshooting.md",
        "/usr/share/doc/calico-mesos-install/examples/shop/apps.json",
        "/etc/calico-mesos-install",
    ] {
        assert!(files.lines().any(|line| line.trim_end_matches(".gz") == file), "no {file} in\n{files}");
    }
    assert!(rpm(&["-qp", "--licensefiles"], &package).ends_with("/LICENSE\n"));
    assert!(rpm(&["-qp", "--recommends"], &package).lines().any(|line| line == "skopeo"));
    let needs = rpm(&["-qp", "--requires"], &package);
    assert!(needs.contains("libc.so.6") && !needs.contains("/bin/sh"), "{needs}");
    assert!(!needs.contains("GLIBC_2.35") && !needs.contains("GLIBC_2.36"), "too new for EL 9: {needs}");

    // The packaged program runs, and uses the packaged roles.
    let root = tool.directory.join("root");
    unpack(&package, &root);
    for directory in ["roles", "templates", "specs"] {
        let embedded = testkit::page::root().join(directory);
        let packaged = root.join("usr/share/calico-mesos-install").join(directory);
        let compared = run("diff", &["-rq", embedded.to_str().unwrap(), packaged.as_str()], &tool.directory);
        assert_eq!(compared.status, 0, "{}", compared.stdout);
    }
    let role = root.join("usr/share/calico-mesos-install/roles/packaged.toml");
    fs_err::write(role, "description = \"a role of the package\"\n").unwrap();
    let inventory = tool.directory.join("inventory.toml");
    let text = "[cluster]\nname = \"a\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n\
                [[hosts]]\nname = \"a\"\naddress = \"10.0.0.1\"\nroles = [\"master\", \"packaged\"]\n";
    fs_err::write(&inventory, text).unwrap();
    let program = root.join("usr/bin/calico-mesos-install");
    let output = Command::new(program).args(["validate", inventory.as_str()]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// scripts/build-portable ends with this check of its result.
#[test]
fn a_program_is_portable_only_with_the_symbols_of_glibc_2_17_and_no_other_library() {
    let tool = Tool::new();
    let check = |program: &str| {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/check-portable");
        let checked = run(script, &[program], &tool.directory);
        (checked.status, checked.stderr)
    };
    let calling = |function: &str| {
        let source = format!("void {function}(void); void call(void) {{ {function}(); }}");
        fs_err::write(tool.directory.join("call.c"), source).unwrap();
        let compiled = run("cc", &["-w", "-shared", "-fPIC", "call.c", "-o", "call"], &tool.directory);
        assert_eq!(compiled.status, 0, "{}", compiled.stderr);
        check("call")
    };
    assert_eq!(calling("clock_gettime"), (0, String::new()));
    let (status, said) = calling("__cxa_thread_atexit_impl");
    assert!(status == 1 && said.ends_with("it needs GLIBC_2.18\n"), "{said}");
    let (status, said) = check(system::TOOL);
    assert!(status == 1 && said.contains(" libssl.so."), "{said}");
    assert_ne!(check("call.c").0, 0);
}
