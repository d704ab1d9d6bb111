//! Unprotected ports, and firewalls of hosts outside the run.

use facts::{Answer, Firewall, Question};
use planner::checks::Surroundings;

use super::{Bench, INVENTORY};

fn with_firewall(kind: &str) -> Bench {
    let mut bench = Bench::with(&format!("{INVENTORY}\naccess.firewall = '{kind}'"));
    bench.skip.remove("exposure");
    bench
}

#[test]
fn exposed_ports_get_one_warning() {
    assert_eq!(with_firewall("nftables").findings(), "");
    assert_eq!(with_firewall("external").findings(), "");
    let mut bench = with_firewall("host");
    let warning = bench.findings();
    assert!(warning.lines().count() == 1 && warning.contains("zookeeper on a1, a2, m1"), "{warning}");
    bench.facts.values_mut().for_each(|facts| facts.system.firewall = Some(Firewall::default()));
    let warning = bench.findings();
    assert!(
        warning.contains("in 192.168.0.0/16 to mesos-agent") && !warning.contains("zookeeper"),
        "{warning}"
    );
}

#[test]
fn a_host_that_cannot_load_the_table_is_excluded() {
    let mut bench = with_firewall("nftables");
    bench.fact("a1", "firewall_obstacle", "nft reports: Operation not supported");
    let found = bench.findings();
    assert!(found.starts_with("exclude nftables a1") && found.contains("firewall = \"external\""), "{found}");
}

#[test]
fn a_missing_nftables_is_installed_and_tested_before_all_other_steps() {
    let mut bench = with_firewall("nftables");
    let steps = |bench: &Bench| {
        let plans = bench.plans();
        let input = bench.input(&plans);
        input.hosts[0].plan.unwrap().steps.iter().map(|step| step.action.clone()).collect::<Vec<_>>()
    };
    let all = steps(&bench);
    let texts = Vec::from_iter(all.iter().map(ToString::to_string));
    assert!(texts[0].starts_with("install nftables") && texts[1] == "test the firewall's table", "{texts:?}");
    assert!(
        !texts[2..].iter().any(|text| text.starts_with("install") && text.contains("nftables")),
        "{texts:?}"
    );

    let planner::plan::Remote::Run(test) = all[1].kind().remote("run") else { panic!("no command") };
    let with_nft = |nft: &str| {
        let mut shell = std::process::Command::new("bash");
        shell.args(["-c", &format!("nft() {{ {nft}; }}; export -f nft; exec bash \"${{@:2}}\""), "bash"]);
        let output = shell.args(test.command.words()).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    assert_eq!(with_nft("cat >/dev/null"), (true, String::new()));
    let failed = with_nft("echo 'x:1:1: Error: Operation not supported' >&2; return 1");
    assert_eq!(failed, (false, "nft reports: Operation not supported\n".to_owned()));

    for facts in bench.facts.values_mut() {
        facts.packages.insert("nftables".parse().unwrap(), super::installed("nftables-0.8-14.x86_64"));
    }
    assert!(steps(&bench).iter().all(|action| *action != all[1]));
}

#[test]
fn a_left_out_host_must_admit_a_new_one_unless_it_is_down() {
    let is_refused = |reachable: fn(u16) -> bool| {
        let mut bench = with_firewall("nftables");
        bench.desired.retain(|desired| desired.host.as_str() == "a2");
        let plans = bench.plans();
        let subject = bench.input(&plans).hosts.remove(0);
        let surroundings = Surroundings::new(&bench.cluster, &[(&subject.host.name, subject.facts)].into());
        let answer = |question: Question| {
            let Question::Connect { port, .. } = question else { return None };
            let rejected = Answer::Failed { status: 1, said: "No route to host".to_owned() };
            Some((question, if reachable(port) { Answer::Bytes(Vec::new()) } else { rejected }))
        };
        let answers = surroundings.questions(&subject).into_iter().filter_map(answer).collect();
        bench.answers.insert("a2".to_owned(), answers);
        bench.findings().contains("Add `m1` to `--limit`")
    };
    assert_eq!(
        [is_refused(|port| port == 22), is_refused(|_| true), is_refused(|_| false)],
        [true, false, false]
    );
}
