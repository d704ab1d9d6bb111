//! The documents agree with the behaviour of the tool.

mod addresses;
mod commands;
mod links;
mod manual;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use calico_mesos_install::commands::Cli;
use clap::{CommandFactory as _, Parser as _};
use testkit::page::Page;

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

fn readme() -> String {
    fs_err::read_to_string(root().join("README.md")).unwrap()
}

#[test]
fn the_commands_of_the_readme_are_those_of_the_tool() {
    let has: BTreeSet<String> =
        Cli::command().get_subcommands().map(|command| command.get_name().to_owned()).collect();
    let readme = readme();
    let table = readme.split("## Commands").nth(1).unwrap().split("\n\n").nth(1).unwrap();
    let shown: BTreeSet<String> = table
        .lines()
        .skip(2)
        .flat_map(|row| row.split('|').nth(1).unwrap().split(", "))
        .map(|command| command.trim().trim_matches('`').split(' ').next().unwrap().to_owned())
        .collect();
    assert_eq!(shown, has);
}

/// The tests on booted hosts run the quick start.
#[test]
fn the_readmes_way_to_a_lab_is_that_of_the_quick_start() {
    let commands = |page: Page| {
        let blocks = page.blocks.into_iter().filter(|block| block.kind == "console");
        Vec::from_iter(blocks.flat_map(|block| block.shown()).map(|shown| shown.command))
    };
    let tested = commands(Page::read("docs/quick-start.md".as_ref()));
    let shown = commands(Page::read("README.md".as_ref()).section("a-lab-step-by-step"));
    assert!(shown.last().unwrap().contains("--tasks"));
    for command in shown {
        assert!(tested.iter().any(|tested| tested.starts_with(&command)), "{command}");
    }
}

/// `CONTRIBUTING.md` lists the tests behind the statements in `docs/security.md`.
#[test]
fn statements_on_security_name_tests_that_exist() {
    let page = fs_err::read_to_string(root().join("CONTRIBUTING.md")).unwrap();
    let named: BTreeSet<&str> = page
        .split('`')
        .filter(|word| {
            word.matches('_').count() > 3 && word.chars().all(|c| c.is_ascii_lowercase() || c == '_')
        })
        .collect();
    assert!(named.len() > 5, "{named:?}");
    let files = walkdir::WalkDir::new(root().join("installer")).into_iter().map(Result::unwrap);
    let code: Vec<String> = files
        .filter(|file| file.path().extension().is_some_and(|extension| extension == "rs"))
        .map(|file| fs_err::read_to_string(file.path()).unwrap())
        .collect();
    let is_there = |name: &&str| code.iter().any(|text| text.contains(&format!("fn {name}(")));
    let missing: Vec<&str> = named.into_iter().filter(|name| !is_there(name)).collect();
    assert!(missing.is_empty(), "no test has these names: {missing:?}");
}

#[test]
fn the_commands_behave_as_recorded() {
    trycmd::TestCases::new().case("tests/cmd/*.trycmd");
}

#[test]
fn every_command_has_examples_and_every_example_is_right() {
    fn check(command: &clap::Command, path: &str) {
        for inner in command.get_subcommands().filter(|inner| inner.get_name() != "help") {
            let path = format!("{path} {}", inner.get_name());
            let help = inner.get_after_long_help().map(ToString::to_string).unwrap_or_default();
            let examples: Vec<&str> =
                help.lines().filter_map(|line| line.strip_prefix("  calico-mesos-install ")).collect();
            assert!(
                help.starts_with("Examples:\n") && !examples.is_empty(),
                "`{path}` has no examples in its help"
            );
            for example in examples {
                let words =
                    shlex::split(example).unwrap().into_iter().take_while(|word| word != "|" && word != ">");
                let parsed = Cli::try_parse_from(std::iter::once("tool".to_owned()).chain(words));
                assert!(parsed.is_ok(), "{example}: {}", parsed.err().unwrap());
            }
            assert!(help.lines().all(|line| line.chars().count() <= 80), "`{path}`: a line is too long");
            check(inner, &path);
        }
    }
    check(&Cli::command(), "calico-mesos-install");
}

#[test]
fn the_help_lists_each_command_once_in_a_line_of_80_columns() {
    let help = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install")).arg("-h").output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let groups = help.split("\n\n").filter(|part| part.starts_with("Commands "));
    let lines: Vec<&str> = groups.flat_map(|group| group.lines().skip(1)).collect();
    assert!(lines.iter().all(|line| line.len() <= 80), "{help}");
    let mut listed: Vec<&str> = lines.iter().filter_map(|line| line.split_whitespace().next()).collect();
    let tool = Cli::command();
    let mut all: Vec<&str> = tool.get_subcommands().map(clap::Command::get_name).collect();
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all);
}

#[test]
fn completions_and_man_pages_are_made_for_every_command() {
    let tool = || Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    for shell in ["bash", "zsh", "fish"] {
        let output = tool().args(["completions", shell]).output().unwrap();
        assert!(output.status.success() && String::from_utf8_lossy(&output.stdout).contains("apply"));
    }
    // bash must have completions for every command on the line.
    let bash = String::from_utf8(tool().args(["completions", "bash"]).output().unwrap().stdout).unwrap();
    for command in
        bash.split("cmd=\"").skip(1).filter_map(|rest| rest.split('"').next()).filter(|c| !c.is_empty())
    {
        assert!(bash.contains(&format!("\n        {command})\n")), "no completions for {command}");
    }
    let directory = tempfile::tempdir().unwrap();
    assert!(tool().args(["man", "--out"]).arg(directory.path()).status().unwrap().success());
    fn pages(directory: &Path, command: &clap::Command, name: &str) {
        for inner in command.get_subcommands() {
            let name = format!("{name}-{}", inner.get_name());
            let page = fs_err::read_to_string(directory.join(format!("{name}.1"))).unwrap();
            assert!(page.contains("Examples:"), "{name}");
            pages(directory, inner, &name);
        }
    }
    pages(directory.path(), &Cli::command(), "calico-mesos-install");
}
