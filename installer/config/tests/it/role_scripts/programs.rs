//! Every program that a script on a host calls comes with a package, or is checked before any change.
//!
//! shfmt parses the scripts. A program whose name is in a variable is not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use config::desired::{DesiredHost, Probe};
use config::inventory::{Parsed, PathBase};
use config::render::{self, Templates};
use config::tls;
use data::Data;
use model::diagnostic::Source;
use serde_json::Value;

use crate::role_scripts::{Place, fact, host};

const INVENTORY: &str = r#"
cluster = { name = "demo", release = "0.28", containerizers = ["mesos", "docker"] }
hosts = [
    { name = "m{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },
    { name = "a1", address = "10.0.0.4", roles = ["agent"], containerizers = ["mesos"] },
    { name = "a2", address = "10.0.0.5", roles = ["agent", "marathon-lb"] },
]
"#;

const BUILT_IN: &str = ". : [ break builtin cd command compgen continue declare echo eval exec exit export false hash kill local mapfile printf pwd read return set shift \
                        shopt source test trap true type ulimit umask unset wait";

/// Programs that hosts need not have, with the reasons.
const EXEMPT: [(&str, &str); 8] = [
    ("rpm rpmkeys", "the check `package-manager`"),
    ("firewall-cmd", "called only where firewalld runs"),
    (
        "chcon matchpathcon restorecon semanage setenforce",
        "called only with SELinux, whose policy brings them or their substitutes",
    ),
    ("nft", "without it, there are no tables to read or remove"),
    ("ipset", "a site that has ipsets has the program"),
    ("openssl", "a faster sha256sum, if it is there"),
    ("docker", "a host without the role has the scripts for images, and no unit that runs them"),
    ("start", "the function that `first_start` is given"),
];

/// Programs that run their first argument that is neither an option, a number nor a variable.
const RUNNERS: [&str; 6] = ["env", "exec", "nohup", "setsid", "timeout", "xargs"];

/// The commands and the functions of scripts.
#[derive(Default)]
struct Calls {
    /// Each with the beginning of a script that has it.
    commands: BTreeMap<String, String>,
    functions: BTreeSet<String>,
    read: BTreeSet<String>,
}

impl Calls {
    fn add(&mut self, script: &str) {
        if !self.read.insert(script.to_owned()) {
            return;
        }
        let mut shfmt = Command::new("shfmt");
        shfmt.args(["--to-json", "--language-dialect=bash"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = shfmt.spawn().unwrap_or_else(|error| panic!("shfmt: {error}\nRun scripts/setup"));
        child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "this is no shell script:\n{script}");
        // The tree is deeper than the JSON parser's limit, so single nodes are cut out of it.
        let tree = String::from_utf8(output.stdout).unwrap();
        let lines = tree.lines().map(|line| (line.len(), line.trim_ascii_start()));
        let tree: Vec<_> = lines.map(|(length, text)| (length - text.len(), text)).collect();
        for node in nodes(&tree, "FuncDecl") {
            self.functions.insert(node["Name"]["Value"].as_str().unwrap().to_owned());
        }
        for node in nodes(&tree, "CallExpr") {
            let words: Vec<String> = node["Args"].as_array().into_iter().flatten().map(word).collect();
            self.call(&words, script);
        }
    }

    fn call(&mut self, words: &[String], script: &str) {
        let Some((program, arguments)) = words.split_first() else { return };
        if !program.contains('$') {
            let lines = script.lines().filter(|line| line.contains(program.as_str()));
            self.commands.entry(program.clone()).or_insert_with(|| lines.take(2).collect());
        }
        let is_option =
            |word: &String| word.starts_with(['-', '$']) || word.contains('=') || word.parse::<f32>().is_ok();
        let inner = match program.as_str() {
            "bash" | "sh" => {
                let after =
                    arguments.iter().skip_while(|word| !(word.starts_with('-') && word.ends_with('c')));
                after.skip(1).take(1).filter(|text| !text.starts_with('$')).for_each(|text| self.add(text));
                None
            }
            "runuser" => arguments.iter().position(|word| word == "--").map(|at| at + 1),
            "unshare" => arguments.iter().position(|word| !is_option(word)),
            // What follows a program in a variable are its arguments.
            name if RUNNERS.contains(&name) => {
                arguments.iter().position(|word| word.starts_with('$') || !is_option(word))
            }
            _ => None,
        };
        if let Some(inner) = inner.and_then(|at| arguments.get(at..)) {
            self.call(inner, script);
        }
    }
}

/// The nodes of a type in the lines of shfmt's JSON with their depths, each without what is more than six levels below it.
fn nodes(lines: &[(usize, &str)], kind: &str) -> Vec<Value> {
    let first = format!("\"Type\": \"{kind}\"");
    let starts = lines.iter().enumerate().filter(|(_, (_, line))| line.starts_with(&first));
    let node = |(at, (start, _)): (usize, &(usize, &str))| {
        let inside = lines.iter().skip(at).take_while(|(depth, _)| depth >= start);
        let near: String = inside.filter(|(depth, _)| *depth <= start + 6).map(|(_, line)| *line).collect();
        serde_json::from_str(&format!("{{{near}}}")).unwrap()
    };
    starts.map(node).collect()
}

/// The text of a word, with `$` for each expansion.
fn word(node: &Value) -> String {
    let part = |part: &Value| match part["Type"].as_str().unwrap_or_default() {
        "Lit" | "SglQuoted" => part["Value"].as_str().unwrap_or_default().to_owned(),
        "DblQuoted" => word(part),
        _ => "$".to_owned(),
    };
    node["Parts"].as_array().into_iter().flatten().map(part).collect()
}

fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Adds the shell files below a folder.
fn add_directory(calls: &mut Calls, directory: &Path) {
    for path in fs_err::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            add_directory(calls, &path);
        } else if path.extension().is_some_and(|extension| extension == "sh") {
            calls.add(&fs_err::read_to_string(path).unwrap());
        }
    }
}

/// Adds a file if it is a script, or the programs of its `Exec…=` lines if it is a unit.
fn add_file(calls: &mut Calls, text: &str) {
    match text.lines().next().and_then(|line| line.strip_prefix("#!")) {
        Some("/bin/sh" | "/bin/bash") => calls.add(text),
        Some(interpreter) => calls.add(interpreter),
        None => {
            let commands = text.lines().filter_map(|line| line.strip_prefix("Exec")?.split_once('='));
            commands.for_each(|(_, command)| calls.add(command.trim_start_matches('-')));
        }
    }
}

fn add_roles(calls: &mut Calls, host: &DesiredHost) {
    let facts = host.facts.iter().map(|fact| &fact.script);
    let of_units = host.units.iter().flat_map(|unit| unit.rejoined.iter().chain(&unit.cleanup));
    facts.chain(host.scripts.values()).chain(of_units).for_each(|script| calls.add(&script.to_string()));
    for unit in &host.units {
        unit.first_start.iter().for_each(|start| calls.add(&start.script));
        unit.settings
            .iter()
            .flat_map(|setting| [&setting.read, &setting.write])
            .for_each(|script| calls.add(script));
        for check in &unit.health {
            if let Probe::Script { script, .. } = &check.probe {
                calls.add(&script.to_string());
            }
        }
    }
    host.files.values().for_each(|file| add_file(calls, &file.content.to_string()));
}

fn name_of(program: &str) -> &str {
    program.rsplit('/').next().unwrap()
}

/// The programs that the host's packages contain or require, and those that its roles write.
fn brought(host: &DesiredHost) -> BTreeSet<String> {
    let mut programs: BTreeSet<String> =
        host.files.keys().map(|path| name_of(path.as_str()).to_owned()).collect();
    for package in &host.packages {
        if package.name.as_str() == config::desired::firewall::PACKAGE {
            programs.insert("nft".to_owned());
            continue;
        }
        let spec = fs_err::read_to_string(top().join(format!("specs/{}.spec.tera", package.name))).unwrap();
        let required = spec.split("Requires: ").skip(1).filter_map(|rest| rest.split_whitespace().next());
        let files = spec.split("%files").skip(1).flat_map(str::split_whitespace);
        programs.extend(required.chain(files).map(|program| name_of(program).to_owned()));
        programs.extend(spec.contains("distro.requires.java").then(|| "java".to_owned()));
    }
    programs
}

/// The hosts of the inventory without and with TLS, which has scripts of its own.
fn hosts() -> Vec<DesiredHost> {
    let (data, directory) = (Data::built_in(), tempfile::tempdir().unwrap());
    let mut hosts = testkit::fixtures::rendered(&format!("{INVENTORY}tls.mode = 'off'"), &data)
        .unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let text =
        format!("{INVENTORY}tls = {{ mode = \"generate\", dir = \"{}/tls\" }}\n", directory.path().display());
    let base = PathBase { directory: "/operator".into(), home: None };
    let inventory = Parsed::new(&Source::new("inventory.toml", &text), &base).inventory;
    let (mut cluster, diagnostics) = testkit::fixtures::resolve(&text, &data);
    assert!(diagnostics.is_empty(), "{diagnostics}");
    tls::load(&inventory, &mut cluster, tls::Access::Issue, jiff::Timestamp::now()).unwrap();
    let templates = Templates::load(&data, &cluster.roles).unwrap();
    hosts.extend(render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}")));
    hosts
}

#[test]
#[ignore = "needs shfmt"]
fn every_program_that_scripts_call_comes_with_a_package_or_is_checked() {
    let mut own = Calls::default();
    for directory in
        ["config", "facts", "apps", "planner", "deploy"].map(|name| format!("installer/{name}/src"))
    {
        add_directory(&mut own, &top().join(directory));
    }
    // For backups, the tool takes Python on a host without it.
    own.commands.remove("tar");
    // The import looks for a forward policy of iptables, which a host without the program does not have.
    own.commands.remove("iptables-save");
    let (mut unchecked, mut all) = (BTreeMap::new(), BTreeSet::new());
    for host in hosts().iter().filter(|host| ["m1", "a1", "a2"].contains(&host.host.as_str())) {
        let mut calls = Calls::default();
        add_roles(&mut calls, host);
        let check = fact(host, "host_missing_programs");
        let checked = check.split_once("for program in").unwrap().1.split(';').next().unwrap();
        let lists = [checked, BUILT_IN].into_iter().chain(EXEMPT.map(|(programs, _)| programs));
        let mut known = brought(host);
        known.extend(lists.flat_map(str::split_whitespace).map(str::to_owned));
        known.extend(own.functions.union(&calls.functions).cloned());
        for (program, lines) in own.commands.iter().chain(&calls.commands) {
            all.insert(name_of(program).to_owned());
            if !known.contains(name_of(program)) {
                unchecked.insert(format!("{program} on {}", host.host), lines.clone());
            }
        }
    }
    // From a script of the tool, a file of a role, after `exec`, and in the text of `sh -c`.
    for program in ["flock", "tar", "unshare", "chroot"] {
        assert!(all.contains(program), "{program} was not found among {all:?}");
    }
    assert!(
        unchecked.is_empty(),
        "add these to templates/host/programs.fact if a minimal Enterprise Linux has them, or else to `Requires:` of a \
         package: {unchecked:#?}"
    );
}

#[test]
fn the_check_names_the_programs_that_are_missing() {
    let place = Place::new();
    let script = fact(&host("a1", "", |_| ()), "host_missing_programs");
    let missing = |script: &str| place.says(&format!("PATH={}\n{script}", place.path("bin").display()));
    let all = missing(&script);
    assert!(all.starts_with("awk base64 ") && all.contains(" nsenter "), "{all}");
    all.split(' ')
        .filter(|program| !["sh", "ss"].contains(program))
        .for_each(|program| place.program(program, ""));
    fs_err::copy("/bin/sh", place.path("bin/sh")).unwrap();
    assert_eq!(missing(&script), "ss");
    place.program("ss", "");
    assert_eq!(missing(&script), "none");
}
