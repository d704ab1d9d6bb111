//! The ways in which TLS cuts off a node that is not in the inventory.

use facts::{Answer, SettingFacts};
use planner::left_hosts::{Answers, LeftHosts};

use super::replacing::Operator;
use super::{Bench, INVENTORY};

fn without_a2() -> String {
    INVENTORY.replace("{1..2}", "1").replace("{11..12}", "11")
}

/// Returns the refusals and the deletions, given etcd's users. Every probe of a2 succeeds.
fn decide(mut bench: Bench, users: &str, is_forced: bool) -> Vec<String> {
    for (name, value) in [("former-agents", "a2 (10.0.0.12)"), ("etcd-users", users)] {
        bench.facts("m1").settings.insert(name.parse().unwrap(), SettingFacts::Value(value.to_owned()));
    }
    let plans = bench.plans();
    let input = bench.input(&plans);
    let hosts = LeftHosts::find(&input, &Answers::new());
    let answers = hosts.questions(&input, &Answers::new()).into_iter().map(|(host, questions)| {
        (host, questions.into_iter().map(|question| (question, Answer::Bytes(Vec::new()))).collect())
    });
    let decision = hosts.decide(&input, &answers.collect(), is_forced);
    let mut plan = plans[0].as_ref().unwrap().clone();
    decision.deletions.apply_to(&mut plan, &bench.desired[0], &bench.facts["m1"]);
    let refusals = decision.findings.into_iter().filter(|it| it.fails()).map(|it| it.seen);
    refusals
        .chain(plan.steps.iter().flat_map(|step| step.action.deletes()).map(ToString::to_string))
        .collect()
}

#[test]
fn a_live_node_keeps_its_access_to_etcd_unless_the_check_is_skipped() {
    let operator = Operator::new();
    let secured = operator.run_of(0, INVENTORY.to_owned()).saved();
    let plain = operator.run_of(0, format!("{INVENTORY}tls.mode = 'off'"));
    let revoked = operator.run_of(0, without_a2()).saved();
    let after = |earlier: &Bench| operator.run_of(0, without_a2()).after(earlier);
    for (earlier, users, cause) in [
        (&plain, "off", "etcd would require TLS"),
        (&secured, "m1 a1", "its certificate would be revoked"),
        (&revoked, "m1 a1 a2?", "it would have no etcd user"),
        (&revoked, "off", "it would have no etcd user"),
    ] {
        let expected = format!("a2 still runs (its agent responds on port 5051), but {cause}");
        assert_eq!(decide(after(earlier), users, false)[0], expected);
    }
    assert_eq!(decide(after(&revoked), "guest? m1 a1?", false), [""; 0], "it is locked out already");

    let both =
        ["delete the etcd user a2: its permissions", "delete Calico's records of a2: its BGP peer entry"];
    assert_eq!(decide(after(&secured), "m1 a1 a2?", true), both);
    assert_eq!(decide(after(&revoked), "m1 a1", true), both[1..]);
    let host = "{ name = 'a2', address = '10.0.0.12', roles = [] }";
    let retiring = without_a2().replace(r#"["agent"] },"#, &format!("['agent'] }}, {host}"));
    assert_eq!(decide(operator.run_of(0, retiring).after(&secured), "m1 a1", false), both);
}

/// The refusals of a run without a2, whose agent is alive or not.
fn without_an_agent(bench: &Bench, is_alive: bool) -> Vec<String> {
    let plans = bench.plans();
    let mut input = bench.input(&plans);
    input.hosts.retain(|subject| subject.host.name.as_str() != "a2");
    let hosts = LeftHosts::find(&input, &Answers::new());
    let answer = if is_alive { Answer::Bytes(Vec::new()) } else { Answer::Nothing };
    let answers = hosts.questions(&input, &Answers::new()).into_iter().map(|(host, questions)| {
        (host, questions.into_iter().map(|question| (question, answer.clone())).collect())
    });
    hosts.decide(&input, &answers.collect(), false).findings.into_iter().map(|it| it.seen).collect()
}

#[test]
fn the_masters_do_not_lock_out_a_live_agent_outside_the_run() {
    let refusal = "a2 still runs (its agent responds on port 5051), but the masters would require a credential that \
         this run does not give it";
    let operator = Operator::new();
    let run = |vars: &str| operator.run_of(0, format!("{INVENTORY}{vars}"));
    let accepting = || run("vars.mesos_authentication = 'accepted'");
    let (plain, accepted) = (run("access.secrets = false"), accepting().saved());
    let required = run("");
    assert_eq!(without_an_agent(&required, true), [""; 0], "the masters are new");
    assert_eq!(without_an_agent(&accepting().after(&plain), true), [""; 0]);
    assert_eq!(without_an_agent(&run("").after(&accepted), true), [refusal]);

    let replace = |name: &str| {
        operator
            .write_secrets(|text| text.split_inclusive('\n').filter(|it| !it.starts_with(name)).collect());
        run("").saved().after(&required)
    };
    assert_eq!(without_an_agent(&replace("mesos_framework_secret"), true), [""; 0]);
    let replaced = replace("mesos_agent_secret");
    assert_eq!(without_an_agent(&replaced, true), [refusal]);
    assert_eq!(without_an_agent(&replaced, false), [""; 0]);
}
