//! The steps towards the defaults that a rollback undoes, and those that it refuses.

use std::sync::Arc;

use facts::finding::{Finding, Level};
use planner::checks::Command;
use planner::plan::Action;

use super::Bench;
use super::replacing::Operator;

const OPEN: &str = "access.secrets = false\ntls.mode = 'off'";
const SECRETS: &str = "tls.mode = 'off'";
const BOTH: &str = "";

fn inventory(keys: &str, roles: &str) -> String {
    format!(
        "cluster = {{ name = 't', release = 'lab', containerizers = ['mesos'] }}\n{keys}\nhosts = [\
         {{ name = 'm1', address = '10.0.0.1', roles = ['master'] }}, \
         {{ name = 'a1', address = '10.0.0.11', roles = [{roles}] }}]"
    )
}

fn run(operator: &Operator, keys: &str) -> Bench {
    operator.run_of(0, inventory(keys, "'agent'")).saved()
}

fn found(bench: &Bench, command: Command, check: &str) -> Vec<Finding> {
    bench.problems(command).into_iter().filter(|finding| finding.name == check).collect()
}

/// The reasons for which `undo` refuses a rollback to the bench's desired states.
fn refusals(bench: &Bench) -> Vec<String> {
    assert_eq!(found(bench, Command::Apply, "undo"), []);
    let text = |finding: Finding| {
        assert!(finding.level == Level::Failed && finding.remedy.unwrap().contains("`apply`"));
        format!("{}: {}", finding.host.unwrap(), finding.seen.split(':').next().unwrap())
    };
    found(bench, Command::Rollback, "undo").into_iter().map(text).collect()
}

#[test]
fn a_rollback_switches_neither_tls_nor_credentials() {
    let operator = Operator::new();
    for (earlier, later, change) in [
        (OPEN, SECRETS, "disable credentials"),
        (SECRETS, OPEN, "enable credentials"),
        (SECRETS, BOTH, "disable TLS"),
        (BOTH, SECRETS, "enable TLS"),
    ] {
        let mut rollback = run(&operator, earlier).after(&run(&operator, later));
        let expected = ["m1", "a1"].map(|host| format!("{host}: the rollback would {change}"));
        assert_eq!(refusals(&rollback), expected);
        // The access rules are in the services' data.
        rollback.facts("m1").units.clear();
        assert_eq!(refusals(&rollback), expected, "stopped services");
    }
}

#[test]
fn a_rollback_may_return_to_accepted_credentials_and_remove_an_agent() {
    let operator = Operator::new();
    let later = run(&operator, BOTH);
    let accepted = run(&operator, &format!("{BOTH}\nvars.mesos_authentication = 'accepted'"));
    let without_agent = operator.run_of(0, inventory(BOTH, ""));
    for earlier in [accepted, without_agent] {
        assert_eq!(refusals(&earlier.after(&later)), [""; 0]);
    }
}

#[test]
fn a_rollback_keeps_the_name_of_a_later_host_that_is_in_use() {
    let operator = Operator::new();
    let second = "'agent'] }, { name = 'a2', address = '10.0.0.12', roles = ['agent'";
    let rollback = |keys: &str| {
        let grown = || operator.run_of(0, inventory(BOTH, second)).saved();
        let (earlier, mut rollback) = (run(&operator, keys), grown().after(&grown()));
        for (desired, then) in rollback.desired.iter_mut().zip(earlier.desired) {
            let now = std::mem::replace(&mut desired.blocks, then.blocks);
            let facts = rollback.facts.get_mut(desired.host.as_str()).unwrap();
            facts.blocks = now.into_iter().map(|(path, block)| (path, block.content)).collect();
        }
        rollback
    };
    let mut cut_off = rollback(BOTH);
    assert_eq!(refusals(&cut_off), ["m1: that run did not include a2"]);
    cut_off.facts("a2").receipt = None;
    assert_eq!(refusals(&cut_off), [""; 0], "the run that added it failed");
    assert_eq!(refusals(&rollback("vars.name_resolution = 'dns'")), [""; 0]);
}

#[test]
fn the_masters_get_the_earlier_user_and_role_or_the_rollback_is_refused() {
    let operator = Operator::new();
    let with = |user: &str, role: &str| {
        let text = inventory(&format!("{SECRETS}\nvars.marathon_options.mesos_role = 'db'"), "'agent'");
        let own =
            format!("['master'], vars.marathon_options = {{ mesos_user = '{user}', mesos_role = '{role}' }}");
        operator.run_of(0, text.replace("['master']", &own)).saved()
    };
    let rollback = with("root", "").after(&with("nobody", "db"));
    assert_eq!(refusals(&rollback), [""; 0]);
    let steps = rollback.plans().remove(0).unwrap().steps;
    assert!(
        steps.iter().any(|step| matches!(&step.action, Action::Set(set) if set.to == "role=* user=root"))
    );

    // Earlier versions recorded only the options that the inventory set.
    for (recorded, user, role, kept) in [
        (None, "nobody", "", Some("user=nobody")),
        (Some("role=db"), "nobody", "db", Some("user=nobody")),
        (Some("user=root"), "root", "db", Some("role=db")),
        (None, "root", "", None),
    ] {
        let mut rollback = with("root", "").after(&with(user, role));
        for unit in &mut rollback.desired[0].units {
            unit.settings.retain_mut(|setting| {
                setting.name.as_str() != "marathon-registration"
                    || recorded.map(|recorded| setting.wanted = recorded.to_owned()).is_some()
            });
        }
        let expected = kept.map(|kept| format!("m1: the masters would keep Marathon's `{kept}`"));
        assert_eq!(refusals(&rollback), Vec::from_iter(expected), "{recorded:?}");
    }
}

#[test]
fn strict_mode_keeps_a_revoked_certificate_revoked() {
    let operator = Operator::new();
    let earlier = run(&operator, BOTH);
    fs_err::remove_file(operator.0.path().join("tls/a1.pem")).unwrap();
    let later = run(&operator, BOTH);
    // An outdated copy of the directory renders the same files as the earlier run.
    let mut outdated = Bench::of(earlier.cluster.clone()).after(&later);
    for command in [Command::Apply, Command::Rollback] {
        for (is_strict, level) in [(false, Level::Warned), (true, Level::Failed)] {
            outdated.cluster.rollout.strict = is_strict;
            let levels = found(&outdated, command, "tls-revocation").into_iter().map(|it| it.level);
            assert_eq!(Vec::from_iter(levels), [level], "{command:?}");
        }
    }
    assert_eq!(found(&later.after(&earlier), Command::Rollback, "tls-revocation"), []);
}

#[test]
fn strict_mode_restarts_no_agent_on_which_felix_or_tasks_cannot_start() {
    let operator = Operator::new();
    let keys = format!("{SECRETS}\nrollout.strict = true");
    let mut bench = run(&operator, &keys).after(&run(&operator, &keys));
    bench.fact("a1", "calico_resolves_localhost", "no");
    bench.fact("a1", "mesos_agent_missing_user", "nobody");
    Arc::make_mut(bench.desired[1].files.values_mut().next().unwrap()).content = "earlier".into();
    let is_refused = |command, check| found(&bench, command, check).iter().any(Finding::fails);
    assert!(is_refused(Command::Rollback, "localhost") && is_refused(Command::Reboot, "localhost"));
    assert!(is_refused(Command::Reboot, "task-user"));
    assert!(!is_refused(Command::Rollback, "task-user"), "the rollback may restore the earlier user");
}
