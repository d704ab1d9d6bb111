//! What the package manager of a host says to the plan's packages.

use facts::{Answer, Question};

use super::*;

/// The packages that a host is asked about: those of its own repositories, and those of the tool's.
fn asked(bench: &Bench, name: &str) -> [Vec<String>; 2] {
    let questions = bench.questions(name).into_iter().filter_map(|question| match question {
        Question::Install(packages) => Some(packages),
        _ => None,
    });
    let (own, built): (Vec<_>, Vec<_>) = questions.flatten().partition(|package| package.header.is_none());
    [own, built].map(|packages| packages.iter().map(|package| package.name.to_string()).collect())
}

/// The findings if a host's package manager says this.
fn findings(bench: &mut Bench, host: &str, said: &str) -> String {
    bench.answer(host, |question| match question {
        Question::Install(_) => Answer::Bytes(said.as_bytes().to_vec()),
        Question::Resolve(_) => Answer::Bytes(b"10.0.0.1\n10.0.0.11\n10.0.0.12\n".to_vec()),
        _ => Answer::Bytes(Vec::new()),
    });
    bench.findings()
}

const YES: &str = "Dependencies resolved.\nOperation aborted.\n";

#[test]
fn what_the_hosts_repositories_are_to_bring_must_be_there() {
    let provided = |name: &str| {
        INVENTORY.replace(r#"repo = "dist""#, &format!(r#"repo = "dist", provided = ["{name}"]"#))
    };
    let mut bench = Bench::with(&provided("docker"));
    assert_eq!(asked(&bench, "a1")[0], ["nftables", "docker"]);
    assert_eq!(asked(&bench, "m1")[0], ["nftables"], "a master needs no Docker");
    let found =
        findings(&mut bench, "a1", "No match for argument: docker\nError: Unable to find a match: docker\n");
    let expected = "exclude provided a1: `[packages] provided` lists docker, which is neither installed nor \
         available from the host's repositories | Install docker, add a repository that contains it to the \
         host, or remove it from `[packages] provided`.\n";
    assert_eq!(found, expected);

    // A package with another name can take its place.
    let mut bench = Bench::with(&provided("docker-ce"));
    assert_eq!(asked(&bench, "a1")[0], ["nftables", "docker-ce"]);
    assert!(!asked(&bench, "a1")[1].contains(&"docker".to_owned()));
    bench.facts("a1").packages.insert("docker-ce".parse().unwrap(), installed("docker-ce-20.10.24-3.x86_64"));
    assert_eq!(asked(&bench, "a1")[0], ["nftables"], "it is there already");
    assert_eq!(findings(&mut bench, "a1", YES), "");
}

#[test]
fn every_objection_of_a_package_manager_has_its_remedy() {
    for (said, check, seen, remedy) in [
        (
            "Error: Failed to download metadata for repo 'site': Cannot download repomd.xml: All mirrors were tried",
            "repositories",
            "`site` does not respond",
            "`enabled=0` under `[site]`",
        ),
        (
            "No match for argument: ./mesos.rpm\nError: Unable to find a match",
            "transaction",
            "mesos is excluded",
            "`exclude=`",
        ),
        (
            " Problem: package docker-1 requires iptables, but none of the providers can be installed\n\
             - package iptables-1-1.noarch is filtered out by modular filtering",
            "transaction",
            "iptables-1-1.noarch is filtered out",
            "module_hotfixes=1",
        ),
        (
            "  - nothing provides java-headless needed by marathon-1",
            "transaction",
            "java-headless",
            "Add a repository",
        ),
        (
            "file /usr/bin/docker from install of docker-20.10-1.noarch conflicts with file from package podman-docker-5-1.noarch\n\
             Operation aborted.",
            "transaction",
            "/usr/bin/docker belongs to podman-docker-5-1.noarch",
            "`dnf remove`",
        ),
        ("localpkg_gpgcheck=1\nOperation aborted.", "transaction", "not signed", "`--sign KEY`"),
        (
            "installing package mesos-1 needs 12MB more space on the /usr filesystem\nOperation aborted.",
            "transaction",
            "12MB",
            "Free some space",
        ),
    ] {
        let found = findings(&mut Bench::new(), "a1", said);
        assert!(
            found.starts_with(&format!("exclude {check} a1: ")) && found.lines().count() == 1,
            "{said}: {found}"
        );
        assert!(found.contains(seen) && found.contains(remedy), "{said}: {found}");
    }
    assert_eq!(findings(&mut Bench::new(), "a1", YES), "");
    let unclear = findings(&mut Bench::new(), "a1", "Traceback:\nImportError: libdnf\n");
    assert!(unclear.starts_with("warn transaction a1: ") && unclear.contains("ImportError"), "{unclear}");
}

#[test]
fn a_package_that_can_stay_is_named() {
    let mut bench = Bench::new();
    bench.facts("a1").packages.insert("docker-ce".parse().unwrap(), installed("docker-ce-20.10.24-3.x86_64"));
    let said = " Problem: package docker-ce-20.10.24-3.x86_64 conflicts with docker provided by docker-20.10-1.x86_64";
    let found = findings(&mut bench, "a1", said);
    assert!(found.contains("`provided = [\"docker-ce\"]`"), "{found}");
}

#[test]
fn signed_packages_need_a_known_key() {
    let mut bench = Bench::new();
    bench.set.manifest.signed_by = Some("0123456789ABCDEF0123456789ABCDEF01234567".to_owned());
    let found =
        findings(&mut bench, "a1", "localpkg_gpgcheck=yes\ngpg-pubkey-8483c65d-5ccc5b19\nOperation aborted.");
    assert!(found.contains("does not have the signing key 0123456789"), "{found}");
    assert_eq!(
        findings(&mut bench, "a1", "localpkg_gpgcheck=yes\ngpg-pubkey-01234567-5ccc5b19\nOperation aborted."),
        ""
    );
    assert_eq!(findings(&mut bench, "a1", "localpkg_gpgcheck=0\nOperation aborted."), "");
}

#[test]
fn a_key_that_the_hosts_rpm_cannot_use_excludes_it() {
    let mut bench = Bench::new();
    let key = model::PackageKey {
        fingerprint: "a".repeat(40).parse().unwrap(),
        owner: "packager".to_owned(),
        text: "".into(),
        kind: model::KeyKind::EllipticCurve,
    };
    bench.desired.iter_mut().for_each(|desired| desired.set_keys(std::slice::from_ref(&key)));
    let asked = FactsQuery::about(&bench.desired[0]).facts;
    assert!(asked.iter().any(|fact| fact.name.as_str() == "package_keys_rpm"));
    bench.fact("a1", "package_keys_rpm", "4.14.3");
    bench.fact("a2", "package_keys_rpm", "4.16.1.3");
    let found = bench.findings();
    assert!(
        found.starts_with("exclude package-manager a1: rpm 4.14.3 on the host cannot use the key aaaa"),
        "{found}"
    );
    assert!(found.contains("rsa4096") && found.lines().count() == 1, "{found}");
}

fn on_centos_7() -> Bench {
    let mut bench = Bench::new();
    let facts = bench.facts("a1");
    (facts.os_id, facts.os_like, facts.os_version) = ("centos".into(), "rhel fedora".into(), "7".into());
    bench
}

#[test]
fn centos_7_is_switched_to_its_archive_and_keeps_its_base_repository() {
    use planner::checks::el7_archives::{CENTOS_ARCHIVE, CENTOS_SECOND_ARCHIVE, EPEL_ARCHIVE, EPEL_RELEASE};
    let said = "Cannot find a valid baseurl for repo: base/7/x86_64\n\
                Cannot retrieve metalink for repository: epel/x86_64. Please verify its path and try again\n\
                Cannot find a valid baseurl for repo: extras/7/x86_64\n\
                failure: repodata/repomd.xml from mesosphere: [Errno 256] No more mirrors to try.\n\
                           Requires: /usr/bin/python3\n";
    let found = findings(&mut on_centos_7(), "a1", said);
    let line =
        |words: &str| found.lines().find(|line| line.contains(words)).unwrap_or_else(|| panic!("{found}"));
    assert!(line("repositories `base`, `extras` do not respond").contains(CENTOS_ARCHIVE), "{found}");
    assert!(line("`extras` do not respond").contains(CENTOS_SECOND_ARCHIVE), "{found}");
    assert!(line("`epel` does not respond").contains(EPEL_ARCHIVE), "{found}");
    assert!(line("`mesosphere` does not respond").contains("`enabled=0` under `[mesosphere]`"), "{found}");
    assert!(found.matches("enabled=0").count() == 1 && !found.contains("python3"), "{found}");
    assert!(!findings(&mut Bench::new(), "a1", said).contains("under `[base]`"));
    assert!(findings(&mut on_centos_7(), "a1", "Requires: libglog.so.0()(64bit)").contains(EPEL_RELEASE));

    let (manual, distribution) =
        (include_str!("../../../../../docs/hosts.md"), include_str!("../../../../../specs/distros/el7.toml"));
    for command in [CENTOS_ARCHIVE, CENTOS_SECOND_ARCHIVE, EPEL_RELEASE, EPEL_ARCHIVE] {
        assert!(manual.contains(command) && distribution.contains(command), "{command}");
    }
}

#[test]
fn a_dry_run_without_an_answer_is_not_a_success() {
    let mut bench = Bench::new();
    bench.answer("a1", |question| match question {
        Question::Install(_) => Answer::Failed { status: 143, said: "no response within 240 s".to_owned() },
        Question::Resolve(_) => Answer::Bytes(b"10.0.0.1\n10.0.0.11\n10.0.0.12\n".to_vec()),
        _ => Answer::Bytes(Vec::new()),
    });
    let found = bench.findings();
    assert!(found.starts_with("warn transaction a1: ") && found.contains("within 240 s"), "{found}");
}
