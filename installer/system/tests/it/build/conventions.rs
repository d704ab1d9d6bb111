//! What a packager expects: source RPMs that build without the tool, true metadata, one file for each name, and builds
//! that leave their surroundings alone.

use std::process::Command;

use camino::{Utf8Path, Utf8PathBuf};

use crate::build::result::json;
use crate::build::tool::{self, Data, Finished, Tool, rpm};

fn lab() -> Utf8PathBuf {
    system::packages::of_the_lab().join("lab/debian12").join(std::env::consts::ARCH)
}

/// Runs a script with `home` as its home, where Debian's rpm has its database and its build directories.
fn at_home(home: &Utf8Path, script: &str) -> Finished {
    tool::finish(Command::new("sh").args(["-ec", script]).env("HOME", home).current_dir(home))
}

#[test]
fn source_rpms_are_rebuilt_by_plain_rpmbuild() {
    let (home, set) = (Tool::new(), lab());
    let rebuild =
        |name: &str| at_home(&home.directory, &format!("rpmbuild --rebuild {set}/SRPMS/{name}.src.rpm"));
    let (marathon, mesos) = ("marathon-1.1.5-4.standin.debian12", "mesos-0.28.2-6.standin.debian12");
    rebuild(marathon).ended(0);
    let missing = rebuild(mesos);
    assert_ne!(missing.status, 0);
    missing.says(&["dpkg is needed by", "python3 is needed by"]);
    // rpm does not know what dpkg has installed.
    let spec = "Name: debian\nVersion: 1\nRelease: 1\nSummary: s\nLicense: MIT\nBuildArch: noarch\n\
                Provides: dpkg python3\n%description\n%files\n";
    tool::write(&home.directory.join("debian.spec"), spec);
    at_home(&home.directory, "rpmbuild -bb debian.spec; rpm -i --justdb rpmbuild/RPMS/noarch/debian-*")
        .ended(0);
    rebuild(mesos).ended(0);
    for name in [marathon, mesos] {
        let file = format!("{name}.noarch.rpm");
        let query = |file: &Utf8Path| rpm(&["-qp", "--list", "--provides", "--scripts", "--changelog"], file);
        assert_eq!(query(&home.directory.join("rpmbuild/RPMS/noarch").join(&file)), query(&set.join(&file)));
    }
    let modules =
        rpm(&["-qp", "--requires"], &set.join("SRPMS/net-modules-0.2.0-3.standin.debian12.src.rpm"));
    assert!(modules.contains("g++\n") && modules.contains("mesos-devel = 0.28.2\n"), "{modules}");
}

#[test]
fn headers_and_bills_of_materials_agree_on_bundled_code() {
    let set = lab();
    let manifest = json(&set.join("build.json"));
    let mut with_bundled = Vec::new();
    for (package, build) in manifest["builds"].as_object().unwrap() {
        let file = set.join(build["rpms"][0].as_str().unwrap());
        assert_eq!(rpm(&["-qp", "--qf", "[%{CHANGELOGTIME:day}]"], &file), "Wed Jun 01 2016", "{file}");
        let (provides, license) =
            (rpm(&["-qp", "--provides"], &file), rpm(&["-qp", "--qf", "%{LICENSE}"], &file));
        let provided: Vec<_> =
            provides.lines().filter_map(|line| line.strip_prefix("bundled(")?.split(')').next()).collect();
        let bill = json(&set.join(format!("sbom/{package}.spdx.json")));
        let mut contained = Vec::new();
        for relation in
            bill["relationships"].as_array().unwrap().iter().filter(|it| it["relationshipType"] == "CONTAINS")
        {
            let part = |end: &str| {
                bill["packages"].as_array().unwrap().iter().find(|it| it["SPDXID"] == relation[end]).unwrap()
            };
            let (own, library) = (part("spdxElementId"), part("relatedSpdxElement"));
            assert_eq!(own["licenseDeclared"], license.as_str());
            assert!(license.contains(library["licenseDeclared"].as_str().unwrap()), "{license}: {library}");
            contained.push(library["name"].as_str().unwrap());
        }
        assert_eq!(contained, provided, "{package}");
        if !provided.is_empty() {
            assert_ne!(rpm(&["-qp", "--licensefiles"], &file), "", "{package}");
            with_bundled.push(package.as_str());
        }
    }
    with_bundled.sort_unstable();
    assert_eq!(with_bundled, ["docker", "mesos", "mesos-dns", "zookeeper"]);
}

#[test]
fn other_contents_under_a_published_name_get_a_warning() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let build = || tool.build_json(&[]).ended(0).warnings();
    assert!(!build().contains("revision"));
    fs_err::write(tool.set().join("top-1-1.noarch.rpm"), "damaged").unwrap();
    assert!(!build().contains("revision"), "the same bytes are published again");

    data.write("top.spec.tera", &Data::TOP.replace("Summary: s", "Summary: t"));
    let warnings = build();
    for text in [
        "top-1-1.noarch, top-1-1.src.rpm",
        "increase `revision` in [packages.top] of specs/releases/tiny.toml",
    ] {
        assert!(warnings.contains(text), "{warnings}");
    }
    data.write("top.spec.tera", Data::TOP);
    data.write("releases/tiny.toml", &format!("{}revision = \"2\"\n", Data::RELEASE));
    assert!(!build().contains("revision"));
    assert!(tool.set().join("top-1-2.noarch.rpm").exists());
}

#[test]
fn a_build_in_a_git_checkout_changes_nothing_outside_its_output() {
    let data = Data::new();
    // As Mesos' `bootstrap` does.
    let hook = "%build\nif git=$(git rev-parse --git-common-dir); then ln -s nowhere $git/hooks/pre-commit; fi\n\
                touch ~/own \"$TMPDIR/own\"\n%install";
    data.write("base.spec.tera", &Data::base().replace("%install", hook));
    for name in ["plain", "with:colon"] {
        let tool = Tool::with_data(&data);
        let checkout = tool.directory.join(name);
        at_home(&tool.directory, &format!("git init -q {checkout}; mkdir -p {checkout}/.git/hooks")).ended(0);
        let files =
            || tool::run("find", &[".", "-path", "./dist", "-prune", "-o", "-print"], &checkout).stdout;
        let before = files();
        let mut build = tool.command();
        build.args(["--release", "tiny", "--cache", "dist/cache", "base"]).current_dir(&checkout);
        tool::finish(build.env("HOME", &checkout).env("TMPDIR", &checkout)).ended(0);
        assert_eq!(files(), before);
    }
}
