//! The files below `docs/ci/` have the formats of their platforms, and contain valid commands of the tool.

use build::{Distro, Release};
use calico_mesos_install::commands::Cli;
use clap::Parser as _;
use data::Data;
use serde_yaml_ng::Value;

fn text(name: &str) -> String {
    fs_err::read_to_string(format!("{}/../../docs/ci/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn read(name: &str) -> Value {
    serde_yaml_ng::from_str(&text(name)).unwrap()
}

/// The texts of a list.
fn texts(list: &Value) -> Vec<String> {
    list.as_sequence().unwrap().iter().map(|item| item.as_str().unwrap().to_owned()).collect()
}

/// Parses every command of the tool in these scripts, and returns their number.
fn parse_commands(scripts: &[String]) -> usize {
    let mut parsed = 0;
    for line in scripts.join("\n").replace("\\\n", " ").lines() {
        let Some(at) = line.find("calico-mesos-install build") else { continue };
        let command = line[at..].split(" | ").next().unwrap();
        let command = command.replace("${{ matrix.distro }}", "debian12");
        assert_eq!(command.contains("--check"), parsed == 0, "the check comes first: {line}");
        let words = shlex::split(&command).expect(line);
        if let Err(error) = Cli::try_parse_from(&words) {
            panic!("{line}\n{error}");
        }
        parsed += 1;
    }
    parsed
}

fn profiles() -> Vec<String> {
    Data::built_in().stems("specs/distros", ".toml").map(String::from).collect()
}

#[test]
fn github_actions() {
    let file = read("github.yml");
    // YAML 1.1 takes `on` for true.
    let on = file.get("on").or_else(|| file.get(Value::Bool(true))).unwrap();
    assert!(on.get("pull_request").is_some() && on.get("push").is_some());
    let job = &file["jobs"]["packages"];
    assert!(job["runs-on"].is_string() && job["timeout-minutes"].is_number());
    assert_eq!(texts(&job["strategy"]["matrix"]["distro"]), ["el8"]);
    assert!(text("github.yml").contains(&format!("[{}]", profiles().join(", "))));
    let steps = job["steps"].as_sequence().unwrap();
    for step in steps {
        let kinds = ["uses", "run"].into_iter().filter(|kind| step.get(*kind).is_some()).count();
        assert_eq!(kinds, 1, "{step:?}");
        let known = ["name", "uses", "run", "with", "if", "env"];
        for key in step.as_mapping().unwrap().keys() {
            assert!(known.contains(&key.as_str().unwrap()), "{key:?}");
        }
    }
    let uses: Vec<&str> = steps.iter().filter_map(|step| step["uses"].as_str()).collect();
    for action in ["actions/checkout@", "actions/cache@", "actions/upload-artifact@"] {
        assert!(uses.iter().any(|used| used.starts_with(action)), "{action}");
    }
    let runs: Vec<String> = steps.iter().filter_map(|step| Some(step["run"].as_str()?.to_owned())).collect();
    assert_eq!(parse_commands(&runs), 3);
    assert!(!runs.iter().any(|run| run.contains("gh pr comment")), "jobs would replace each other's comment");
    assert_eq!(file["jobs"]["comment"]["needs"], "packages");
    assert!(!runs.iter().any(|run| run.contains("secrets.")), "a secret in a script ends up in the log");
}

#[test]
fn gitlab() {
    let file = read("gitlab.yml");
    let stages = texts(&file["stages"]);
    let jobs = file
        .as_mapping()
        .unwrap()
        .iter()
        .filter(|(name, _)| !["stages", "variables", "workflow"].contains(&name.as_str().unwrap()));
    let mut scripts = Vec::new();
    for (name, job) in jobs {
        assert!(stages.contains(&job["stage"].as_str().unwrap().to_owned()), "{name:?}");
        assert!(job["image"].is_string(), "{name:?}");
        for key in ["before_script", "script"] {
            scripts.extend(job.get(key).map(texts).unwrap_or_default());
        }
    }
    let packages = &file["packages"];
    let matrix = packages["parallel"]["matrix"].as_sequence().unwrap();
    assert_eq!(matrix.iter().map(|job| &job["DISTRO"]).collect::<Vec<_>>(), ["el8"]);
    let builds = scripts.iter().filter(|script| script.contains("calico-mesos-install build"));
    assert!(
        builds.into_iter().all(|script| script.contains("--backend host") && !script.contains("container"))
    );
    assert_eq!(packages["artifacts"]["reports"]["junit"], "junit.xml");
    assert!(texts(&packages["cache"]["paths"]).contains(&"dist".to_owned()));
    assert_eq!(parse_commands(&scripts), 3);
    // A job without rules is in the pipeline of a merge request only if the workflow says so.
    assert_eq!(file["workflow"]["rules"][0]["if"], "$CI_PIPELINE_SOURCE == \"merge_request_event\"");
    assert!(texts(&packages["artifacts"]["paths"]).contains(&"report-$DISTRO.md".to_owned()));
}

#[test]
fn gitlab_has_the_image_and_the_build_requirements_of_every_profile() {
    let data = Data::built_in();
    let uncommented = text("gitlab.yml").replace("# - DISTRO", "- DISTRO").replace("#   IMAGE", "  IMAGE");
    let job = &serde_yaml_ng::from_str::<Value>(&uncommented).unwrap()["packages"];
    let stubs =
        ["apt-get", "dnf", "yum", "sed"].map(|name| format!("{name}() {{ echo \"$@\"; }}\n")).concat();
    let script = stubs + job["before_script"][0].as_str().unwrap();
    for name in profiles() {
        let distro = Distro::load(&data, &name).unwrap();
        let mut matrix = job["parallel"]["matrix"].as_sequence().unwrap().iter();
        let image = &matrix.find(|entry| entry["DISTRO"] == name).expect(&name)["IMAGE"];
        assert_eq!(*image, distro.container.as_ref().unwrap().image);

        let output = std::process::Command::new("bash").args(["-euc", &script]).env("DISTRO", &name).output();
        let installed = String::from_utf8(output.unwrap().stdout).unwrap();
        let release = Release::load(&data, "0.28").unwrap().on(&distro);
        let needed = release.packages.values().flat_map(|recipe| &recipe.build_requires).map(String::as_str);
        let needed = needed.chain(["rpmbuild", "createrepo_c", "tar", "cpio", "git", "gpg", "rpmsign"]);
        let macros = distro.build_requires.get("systemd-macros");
        for require in needed.map(|name| &distro.build_requires[name]).chain(macros) {
            let package = &require.package;
            assert!(installed.split_whitespace().any(|word| word == package), "{name} needs {package}");
        }
    }
}

#[test]
#[ignore = "needs jq"]
fn the_comment_in_gitlab_has_every_distribution_even_one_that_failed_before_its_build() {
    let (file, directory) = (read("gitlab.yml"), tempfile::tempdir().unwrap());
    let run = |script: &Value, distro: &str, status: &str| {
        let mut sh = std::process::Command::new("sh");
        sh.args(["-ec", script.as_str().unwrap()]).current_dir(&directory);
        sh.envs([("RELEASE", "0.28"), ("DISTRO", distro), ("CI_JOB_STATUS", status)]);
        assert!(sh.status().unwrap().success());
    };
    let report = &file["packages"]["after_script"][0];
    run(report, "el8", "failed");
    fs_err::write(directory.path().join("build.jsonl"), r#"{"type":"package-unchanged","package":"mesos"}"#)
        .unwrap();
    run(report, "el9", "success");
    run(&file["comment"]["script"][1], "", "");
    assert_eq!(
        fs_err::read_to_string(directory.path().join("comment.md")).unwrap(),
        "### Release 0.28 for el8: failed\n### Release 0.28 for el9: success\n- unchanged mesos\n"
    );
}

#[test]
fn the_workflows_need_no_clone_of_the_tool() {
    for name in ["github.yml", "gitlab.yml"] {
        // GitLab's job makes its own.
        let text = serde_yaml_ng::to_string(&read(name)).unwrap().replace(".tool-source/scripts/", "");
        for of_clone in ["installer/", "scripts/", "Cargo."] {
            assert!(!text.contains(of_clone), "{name} uses {of_clone}");
        }
        assert!(text.contains("\"${TOOL_URL:?") && text.contains("\"${TOOL_REV:?"), "{text}");
    }
    assert!(text("github.yml").contains(concat!("\" ", env!("CARGO_PKG_NAME"))));
}

/// Earlier versions run on Node 20, which GitHub has retired.
#[test]
fn actions_run_on_node_24() {
    let first = [("checkout", 5), ("cache", 5), ("upload-artifact", 6), ("download-artifact", 7)];
    for file in ["github.yml", "../examples/team/.github/workflows/clusters.yml"] {
        let text = serde_yaml_ng::to_string(&read(file)).unwrap();
        for used in text.lines().filter_map(|line| line.split_once("uses: actions/")) {
            let (action, version) = used.1.split_once("@v").unwrap();
            let (_, first) = first.iter().find(|(name, _)| *name == action).unwrap();
            assert!(version.parse::<u32>().unwrap() >= *first, "{file}: {}", used.1);
        }
    }
}
