//! The page of `explain` agrees with the plan: executed by bash, it writes the desired files, and takes
//! the same steps in the same order.

use std::io::Write as _;
use std::process::{Command, Stdio};

use config::desired::DesiredHost;
use config::inventory::Rollout;
use data::Data;
use model::Digest;
use planner::explain::Explanation;
use planner::plan::Action;

const INVENTORY: &str = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos", "docker"]

[[hosts]]
name = "master-{1..3}"
address = "10.0.0.{1..3}"
roles = ["master"]

[[hosts]]
name = "agent-1"
address = "10.0.0.4"
roles = ["agent"]
attributes = { rack = "it's\"a\"" }
"#;

fn explained(hosts: &[DesiredHost], index: usize) -> Explanation<'_> {
    let packages = testkit::fixtures::packages(hosts);
    Explanation::new("demo", hosts, index, Some(&packages), Rollout::default()).unwrap()
}

/// The page of the first host.
fn page(desired: Vec<DesiredHost>) -> String {
    explained(&desired, 0).page()
}

/// Stand-ins for programs, which only print their arguments; `install` writes below `$ROOT`.
const PROGRAMS: &str = r#"
say() { echo "$*" >&9; }
dnf() { shift 2; say "packages $*"; }
rpm() { :; }
sed() { if [ "$1" = -i ]; then say "edit $3: ${2#*=}"; else command sed "$@"; fi; }
sleep() { exit 9; }
ssh() { :; }
scp() { say "upload $1"; }
sha256sum() { cat >/dev/null; }
modprobe() { say "set module $1"; }
sysctl() { say "set sysctl ${2%%=*} = ${2#*=}"; }
curl() { echo '{"health":"true"} "slave/registered":1'; }
systemctl() { case $1 in is-active) wait=$3 ;; daemon-reload) say "reload" ;; *) say "$1 $2" ;; esac; }
install() { [ "$1" = -D ] && mkdir -p "$ROOT$(dirname "$9")" && cat >"$ROOT$9" && say "write $9 $3 $5 $7"; }
"#;

/// Executes the commands of a page with bash, and returns what they did, one step a line.
fn follow(page: &str, root: &std::path::Path) -> Vec<String> {
    let mut script = PROGRAMS.to_owned();
    for block in page.split("```sh\n").skip(1) {
        let block = block.split("\n```").next().unwrap();
        // Settings need running services, so only their place in the order is checked.
        if block.starts_with("bash -s -- <<'SETTING'") {
            script.push_str("say set\n");
            continue;
        }
        // This test needs the kernel.
        if block.ends_with("| grep -x none") {
            script.push_str("say test\n");
            continue;
        }
        // Only the start itself is compared, not the other commands of a first start.
        if let Some(first) = block.strip_prefix("start() { systemctl start ") {
            script.push_str(&format!("say start {}\n", first.split(';').next().unwrap()));
            continue;
        }
        match block.strip_prefix("until systemctl is-active --quiet ") {
            Some(unit) => script.push_str(&format!("say wait {}\n", unit.split([' ', '\n']).next().unwrap())),
            None => script.push_str(&format!("{block}\n")),
        }
    }
    let mut bash = Command::new("bash")
        .args(["-eu", "-c", "exec 9>&1 >&2; source /dev/stdin"])
        .env("ROOT", root)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    bash.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = bash.wait_with_output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap().lines().map(ToOwned::to_owned).collect()
}

fn wanted(action: &Action) -> String {
    let cached = |digest: &Digest| format!("/var/cache/calico-mesos-install/{digest}.rpm");
    match action {
        Action::Upload(upload) => format!("upload /srv/re po/{}.rpm", upload.package.name),
        Action::Packages(packages) => {
            // nftables comes from the host's own repositories.
            let file =
                |name: &str| if name == "nftables" { name.to_owned() } else { cached(&Digest::of(name)) };
            let files = Vec::from_iter(packages.changes.iter().map(|change| file(change.name().as_str())));
            format!("packages {}", files.join(" "))
        }
        Action::WriteFile(file) => format!("write {} {} {} {}", file.path, file.owner, file.group, file.mode),
        Action::WriteBlock(block) => format!("write {} root root 0644", block.path),
        Action::SetSystem(set) => format!("set {}", set.setting),
        Action::Hold(hold) => {
            let names = Vec::from_iter(hold.packages.iter().map(ToString::to_string)).join(" ");
            format!("edit /etc/dnf/dnf.conf: BEGIN-calico-mesos-install {names} END-calico-mesos-install")
        }
        Action::ReloadSystemd(_) => "reload".to_owned(),
        Action::TestFirewall(_) => "test".to_owned(),
        Action::Set(_) => "set".to_owned(),
        Action::Enable(enable) => format!("enable {}", enable.unit),
        Action::Start(start) => format!("start {}", start.unit),
        Action::AwaitHealthy(wait) => format!("wait {}", wait.unit),
        other => panic!("not on a bare host: {other}"),
    }
}

#[test]
fn who_follows_the_page_does_what_the_plan_does() {
    let hosts = testkit::fixtures::rendered(INVENTORY, &Data::built_in()).unwrap();
    for (index, host) in hosts.iter().enumerate() {
        let explanation = explained(&hosts, index);
        let (graph, plan) = (explanation.graph(), explanation.plan());
        let root = tempfile::tempdir().unwrap();
        let did = follow(&explanation.page(), root.path());
        let nodes = graph.nodes.iter().filter(|node| node.host == index);
        let steps: Vec<usize> = nodes.flat_map(|node| node.steps.iter().copied()).collect();
        assert_eq!(steps.len(), plan.steps.len(), "the graph has every step once");
        let wanted: Vec<String> = steps.iter().map(|step| wanted(&plan.steps[*step].action)).collect();
        assert_eq!(did, wanted, "{}", host.host);
        for (path, block) in &host.blocks {
            let written = root.path().join(path.relative());
            let before = fs_err::read_to_string(path.as_str()).unwrap();
            assert!(fs_err::read_to_string(&written).unwrap().ends_with(&before), "{path}");
            // The facts read it in this way.
            let script = format!("{}block_lines {path} \"$0\"", config::shell::BLOCK);
            let read = Command::new("sh").args(["-c", &script]).arg(written).output().unwrap();
            assert_eq!(String::from_utf8(read.stdout).unwrap(), block.content.joined(), "{path}");
        }
        for (path, file) in host.files.iter().filter(|(_, file)| file.only_with.is_none()) {
            let written = fs_err::read_to_string(root.path().join(path.relative())).unwrap();
            assert_eq!(written, *file.content, "{path}");
        }
    }
}

#[test]
fn a_secret_is_not_on_the_page() {
    let mut desired = testkit::fixtures::rendered(INVENTORY, &Data::built_in()).unwrap();
    let path = "/etc/zookeeper/zoo.cfg".parse().unwrap();
    let file = std::sync::Arc::make_mut(desired[0].files.get_mut(&path).unwrap());
    file.secret = true;
    file.content = "hunter2\n".into();
    let page = page(desired);
    assert!(!page.contains("hunter2"));
    assert!(page.contains("chmod 0644 /etc/zookeeper/zoo.cfg"), "{page}");
}

#[test]
fn others_are_waited_for_where_the_graph_does() {
    let desired = testkit::fixtures::rendered(INVENTORY, &Data::built_in()).unwrap();
    let page = page(desired);
    // Without the numbers, which depend on the other services of a master.
    let headings: Vec<&str> = page
        .lines()
        .filter_map(|line| Some(line.strip_prefix("## ")?.split_once(". ")?.1))
        .filter(|heading| heading.contains("ait"))
        .collect();
    let ours = headings.iter().position(|heading| heading.contains("mesos-master")).unwrap();
    insta::assert_snapshot!(headings[..=ours].join("\n"), @r"
    Wait for the other ensemble members
    Wait for the other ensemble members
    Wait until `cluster-firewall.service` is healthy
    Wait for the other ensemble members
    Wait until `etcd.service` is healthy
    Wait for the other ensemble members
    Wait until `marathon-watchdog.service` is healthy
    Wait for the other ensemble members
    Wait until `volume-gate.service` is healthy
    Wait for the other ensemble members
    Wait until `zookeeper.service` is healthy
    Wait for `zookeeper`
    Wait for the other ensemble members
    Wait until `mesos-master.service` is healthy
    ");
    assert!(page.contains("healthy on 2 of 3 hosts: master-1, master-2, master-3"));
}

#[test]
fn more_agents_add_no_steps() {
    let headings = |agents: u8| {
        let inventory = INVENTORY.replace("agent-1", &format!("agent-{{1..{agents}}}"));
        let inventory = inventory.replace("10.0.0.4", &format!("10.0.1.{{1..{agents}}}"));
        let hosts = testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap();
        [0, 3, hosts.len() - 1].map(|index| {
            let page = explained(&hosts, index).page();
            // The values of settings can list the hosts.
            let headings = page.lines().filter(|line| line.starts_with("## "));
            Vec::from_iter(headings.map(|line| line.split(" to `").next().unwrap().to_owned()))
        })
    };
    assert_eq!(headings(30), headings(4));
}
