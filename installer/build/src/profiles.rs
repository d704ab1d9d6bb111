//! Tests of all distribution profiles with all releases: the same specs serve every distribution.

use std::collections::BTreeMap;

use similar::TextDiff;

use super::backend::Backend;
use super::macros::macros;
use super::{Distro, Release, RenderedSpec, render, tools};
use data::Data;
use local::program;
use model::PackageName;

/// The reference profile for comparisons.
const FIRST: &str = "debian12";

fn profiles(data: &Data) -> Vec<Distro> {
    data.stems("specs/distros", ".toml").map(|name| Distro::load(data, name).unwrap()).collect()
}

fn releases(data: &Data) -> Vec<Release> {
    data.stems("specs/releases", ".toml").map(|name| Release::load(data, name).unwrap()).collect()
}

/// The rendered specs of a release for a distribution.
fn specs(data: &Data, release: &Release, distro: &Distro) -> BTreeMap<PackageName, RenderedSpec> {
    let release = release.clone().on(distro);
    let render = |name: &&PackageName| {
        ((*name).clone(), render(data, &release, distro, name, &["source".to_owned()]).unwrap())
    };
    release.select(&[]).unwrap().iter().map(render).collect()
}

/// Appends the differences between specs to `report`, a paragraph for each changed package. A paragraph that repeats an
/// earlier one is replaced by a reference.
fn add_differences(
    report: &mut String,
    from: &BTreeMap<PackageName, RenderedSpec>,
    to: &BTreeMap<PackageName, RenderedSpec>,
) {
    for package in from.keys().chain(to.keys().filter(|name| !from.contains_key(*name))) {
        match (from.get(package), to.get(package)) {
            (Some(from), Some(to)) if from.text == to.text => {}
            (Some(from), Some(to)) => {
                let diff = TextDiff::from_lines(&from.text, &to.text);
                let diff = diff.unified_diff().context_radius(0).to_string();
                let lines = diff.lines().filter(|line| !line.starts_with("@@"));
                let lines: String = lines.map(|line| format!("{line}\n")).collect();
                let paragraph = format!("## {package}\n{lines}");
                match report.find(&format!("{paragraph}#")) {
                    Some(start) => {
                        let title = report[..start].lines().rfind(|line| line.starts_with("# ")).unwrap();
                        *report += &format!("## {package} as for {}\n", &title[2..]);
                    }
                    None => report.push_str(&paragraph),
                }
            }
            (from, _) => {
                let is = if from.is_some() { "is not built" } else { "is built as well" };
                report.push_str(&format!("## {package} {is}\n"));
            }
        }
    }
}

#[test]
fn every_spec_of_every_release_on_every_distribution() {
    let data = Data::built_in();
    let first = Distro::load(&data, FIRST).unwrap();
    let last = Release::load(&data, "0.28").unwrap();
    let newest = specs(&data, &last, &first);
    let whole = newest.iter().map(|(name, spec)| format!("## {name}\n{}\n", spec.text));
    insta::assert_snapshot!("0.28", whole.collect::<String>());
    let mut older = String::new();
    for release in releases(&data).iter().filter(|release| ["0.26", "0.27"].contains(&&*release.name)) {
        older.push_str(&format!("# {} against 0.28\n", release.name));
        add_differences(&mut older, &newest, &specs(&data, release, &first));
    }
    insta::assert_snapshot!("older", older);
    for distro in profiles(&data).iter().filter(|distro| distro.id != FIRST) {
        let mut report = String::new();
        for release in releases(&data) {
            report.push_str(&format!("# {} against {FIRST}\n", release.name));
            add_differences(&mut report, &specs(&data, &release, &first), &specs(&data, &release, distro));
        }
        insta::assert_snapshot!(&*distro.id, report);
    }
}

/// Runs rpmspec on a spec, without any macro of the tool.
fn rpmspec(spec: &RenderedSpec, arguments: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let sources = directory.path().join("rpmbuild/SOURCES");
    fs_err::create_dir_all(&sources).unwrap();
    fs_err::write(sources.join("source"), "").unwrap();
    for (name, bytes) in &spec.files {
        fs_err::write(sources.join(name), bytes).unwrap();
    }
    let file = directory.path().join("package.spec");
    fs_err::write(&file, &spec.text).unwrap();
    let mut command = program::command("rpmspec");
    command.args(arguments).arg(file).env("HOME", directory.path());
    program::capture(&mut command, "parsing a spec").unwrap_or_else(|error| panic!("{error}\n{}", spec.text))
}

#[test]
#[ignore = "needs rpm"]
fn every_spec_is_complete_without_the_tool() {
    let data = Data::built_in();
    for distro in profiles(&data) {
        for release in releases(&data) {
            let recipes = release.clone().on(&distro).packages;
            for (package, spec) in specs(&data, &release, &distro) {
                let parsed = rpmspec(&spec, &["--parse"]);
                let place = format!("{package} of {} on {}:\n{parsed}", release.name, distro.id);
                let values = |tag: &str| -> Vec<&str> {
                    parsed.lines().filter_map(|line| Some(line.strip_prefix(tag)?.trim())).collect()
                };
                // `specs` passes one source per package, but the tool's own package has two.
                let is_expanded =
                    |line: &str| line.starts_with('#') || !line.replace("%{SOURCE1}", "").contains("%{");
                assert!(parsed.lines().all(is_expanded), "a macro is left in {place}");
                assert!(values("Release:")[0].ends_with(&distro.dist_tag()), "{place}");
                assert_eq!(parsed.split_once("%changelog\n").unwrap().1.matches("* ").count(), 1, "{place}");
                let recipe = &recipes[&package];
                let needs =
                    recipe.needs.iter().map(|need| format!("{need}-devel = {}", recipes[need].version));
                let mut required: Vec<_> =
                    recipe.required_packages(&distro).into_iter().map(str::to_owned).collect();
                required.extend(needs);
                assert_eq!(values("BuildRequires:"), required, "{place}");
            }
        }
    }
}

#[test]
#[ignore = "needs rpm"]
fn provides_and_licences_agree_with_the_list_of_bundled_code() {
    let data = Data::built_in();
    let release = Release::load(&data, "0.28").unwrap();
    for profile in [FIRST, "el7"] {
        for (package, spec) in specs(&data, &release, &Distro::load(&data, profile).unwrap()) {
            let format = "[%{=NAME}|%{PROVIDENEVRS}|%{=LICENSE}\\n]";
            let provided = rpmspec(&spec, &["--query", "--qf", format]);
            let provided: Vec<_> = provided.lines().filter(|line| line.contains("|bundled(")).collect();
            assert_eq!(provided.len(), spec.bundled.len(), "{provided:#?}");
            for library in &spec.bundled {
                let suffix = library.subpackage.as_ref().map(|name| format!("-{name}")).unwrap_or_default();
                let version =
                    library.version.as_ref().map(|version| format!(" = {version}")).unwrap_or_default();
                let start = format!("{package}{suffix}|bundled({}){version}|", library.name);
                let license = provided.iter().find_map(|line| line.strip_prefix(&start)).expect(&start);
                assert!(license.contains(library.license.as_deref().unwrap_or_default()), "{start}{license}");
                spdx::Expression::parse(license).unwrap();
            }
        }
    }
}

#[test]
#[ignore = "needs rpm"]
fn mesos_devel_requires_the_headers_that_its_own_include() {
    let data = Data::built_in();
    let release = Release::load(&data, "0.28").unwrap();
    for profile in ["el7", "el8"] {
        let specs = specs(&data, &release, &Distro::load(&data, profile).unwrap());
        let query = |spec| rpmspec(spec, &["--query", "--qf", "[%{=NAME} %{REQUIRENAME}\\n]"]);
        let all: String = specs
            .iter()
            .filter(|(name, _)| name.as_str().starts_with("mesos"))
            .map(|(_, spec)| query(spec))
            .collect();
        let of = |name: &str| -> Vec<&str> {
            all.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).collect()
        };
        let required: Vec<_> =
            of("mesos-devel").into_iter().flat_map(|name| [vec![name], of(name)].concat()).collect();
        for library in ["protobuf", "glog", "boost", "apr", "libcurl", "subversion", "zlib"] {
            assert!(
                required.iter().any(|name| name.ends_with(&format!("{library}-devel"))),
                "{library}: {all}"
            );
        }
    }
}

/// Every profile must cover all build requirements of the real components. Stubs are built for one distribution only.
#[test]
fn every_build_requirement_has_a_name_or_is_known_to_have_none() {
    let data = Data::built_in();
    for distro in profiles(&data) {
        for release in releases(&data) {
            let release = release.on(&distro);
            let checked =
                tools::required(&distro, Backend::Container, false, release.packages.values()).map(drop);
            let can_be_built = release.name != "lab" || distro.id == FIRST;
            let place = format!("{} on {}", release.name, distro.id);
            match checked {
                Ok(()) => assert!(can_be_built, "{place}"),
                Err(crate::BuildError::UnpackagedRequirement { .. }) => assert!(!can_be_built, "{place}"),
                Err(error) => panic!("{place}: {error}"),
            }
        }
    }
}

/// Each case is a host's `os-release` values and the profile that must match them.
#[test]
fn machines_are_recognised_by_what_they_say_of_themselves() {
    let data = Data::built_in();
    for (id, id_like, version_id, profile) in [
        ("debian", "", "12", Some("debian12")),
        ("centos", "rhel fedora", "7", Some("el7")),
        ("rhel", "fedora", "8.10", Some("el8")),
        ("rocky", "rhel centos fedora", "8.9", Some("el8")),
        ("ol", "fedora", "8.8", Some("el8")),
        // The default Vagrant box.
        ("almalinux", "rhel centos fedora", "9.4", Some("el9")),
        ("centos", "rhel fedora", "9", Some("el9")),
        ("fedora", "", "44", Some("fedora")),
        ("rhel", "centos fedora", "10.0", None),
        ("ubuntu", "debian", "12", None),
        ("amzn", "centos rhel fedora", "2", None),
    ] {
        let text = format!("ID=\"{id}\"\nID_LIKE=\"{id_like}\"\nVERSION_ID=\"{version_id}\"\n");
        let found = Distro::recognise(&data, &text).ok().map(|distro| distro.id);
        assert_eq!(found.as_deref(), profile, "{id} {version_id}");
    }
}

#[test]
fn net_modules_is_marked_as_unlicensed() {
    let data = Data::built_in();
    let distro = Distro::load(&data, "debian12").unwrap();
    for release in releases(&data) {
        let release = release.on(&distro);
        let spec =
            render(&data, &release, &distro, &"net-modules".parse().unwrap(), &["s".to_owned()]).unwrap();
        assert_eq!(spec.is_unlicensed(), release.name != "lab", "{}", release.name);
    }
}

/// The ZooKeeper client comes from the distribution where available, and otherwise from the Mesos source: archive,
/// build requirement, patch and configure option must change together.
#[test]
fn what_a_distribution_lacks_comes_from_the_source_of_mesos() {
    let data = Data::built_in();
    for distro in profiles(&data) {
        for release in releases(&data).into_iter().filter(|release| release.name != "lab") {
            let release = release.on(&distro);
            let mesos = &release.packages["mesos"];
            let has = !distro.lacks.contains("zookeeper-c");
            let crate::sources::Source::Git { exclude, .. } = &mesos.sources["mesos"] else {
                panic!("no git")
            };
            let place = format!("{} on {}", release.name, distro.id);
            if let Some(thirdparty) = release.packages.get("mesos-thirdparty") {
                assert_eq!(thirdparty.sources, mesos.sources, "{place}: one archive for both");
            }
            assert_eq!(exclude.iter().any(|path| path.as_str().contains("zookeeper")), has, "{place}");
            assert_eq!(mesos.build_requires.contains("zookeeper-c"), has, "{place}");
            let spec =
                render(&data, &release, &distro, &"mesos".parse().unwrap(), &["s".to_owned()]).unwrap();
            assert_eq!(spec.files.contains_key("no-zookeeper-archive.patch"), has, "{place}");
            assert_eq!(spec.text.contains("--with-zookeeper"), has, "{place}");
            assert_eq!(spec.text.contains("bundled(zookeeper)"), !has, "{place}");
        }
    }
}

/// Since 4.19, rpm requires `user(NAME)` and `group(NAME)` for the owners of files, which `useradd` does not provide.
#[test]
fn packages_provide_the_owners_of_their_files() {
    let data = Data::built_in();
    let distro = Distro::load(&data, "fedora").unwrap();
    let mut owners = 0;
    for (package, spec) in releases(&data).iter().flat_map(|release| specs(&data, release, &distro)) {
        let provides: String = spec.text.lines().filter(|line| line.starts_with("Provides:")).collect();
        for attributes in spec.text.split("%attr(").skip(1).filter_map(|rest| rest.split(')').next()) {
            let names = ["user", "group"].into_iter().zip(attributes.split(',').skip(1).map(str::trim));
            for (kind, name) in names.filter(|(_, name)| !["root", "-"].contains(name)) {
                assert!(
                    provides.contains(&format!("{kind}({name})")),
                    "{package} does not provide {kind}({name})"
                );
                owners += 1;
            }
        }
    }
    assert!(owners > 0);
}

#[test]
#[ignore = "needs rpm"]
fn an_update_of_the_distribution_does_not_replace_packages_with_its_own() {
    let data = Data::built_in();
    let release = Release::load(&data, "0.28").unwrap();
    let epoch = |profile: &str, package: &str| {
        let spec = &specs(&data, &release, &Distro::load(&data, profile).unwrap())[package];
        rpmspec(spec, &["--query", "--qf", "%{EPOCHNUM}"]).parse::<u32>().unwrap()
    };
    assert!(epoch("el7", "docker") > 2, "CentOS 7 has 2:docker-1.13.1");
    assert!(epoch("fedora", "etcd") > 0);
    assert_eq!(epoch(FIRST, "docker"), 0, "an epoch can never be removed, so it is set only where needed");
}

/// rpm 6 has its own default format, and the macros of Enterprise Linux 7 repack jars unless `__jar_repack` is defined.
#[test]
#[ignore = "needs rpm"]
fn packages_have_format_4_and_jars_stay_as_they_are() {
    for distro in profiles(&Data::built_in()) {
        let mut rpm = program::command("rpm");
        rpm.args(["--define", "_rpmformat 6"]);
        for (name, value) in macros(&distro, 2) {
            rpm.arg("--define").arg(format!("{name} {value}"));
        }
        let repack = if distro.id == "el7" { "%{!?__jar_repack:, and jars are repacked}" } else { "" };
        rpm.args(["--eval", &format!("format %_rpmformat{repack}")]);
        assert_eq!(program::capture(&mut rpm, "querying rpm").unwrap().trim(), "format 4", "{}", distro.id);
    }
}
