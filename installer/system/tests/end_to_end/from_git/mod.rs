//! The example repository of `docs/team.md` on two labs. Each cluster is one host, and staging lies behind a poor line.

mod poor_line;
mod repository;

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;

use self::poor_line::PoorLine;
use self::repository::{Ci, Machine, Variables};
use crate::harness::Lab;
use system::packages::{packages, release};
use testkit::page::{Page, root};

const HOST: &str = "master-1";

const SECRETS: [&str; 6] = [
    "TLS_PASSPHRASE",
    "MARATHON_SECRET",
    "MESOS_AGENT_SECRET",
    "MESOS_FRAMEWORK_SECRET",
    "MESOS_MARATHON_SECRET",
    "MESOS_ZOOKEEPER_SECRET",
];

const COMMIT: &str = "git -c user.name=Operator -c user.email=operator@example.org commit -qam change";

#[test]
fn two_clusters_are_run_from_git() {
    let [staging, production] = std::thread::scope(|scope| {
        ["team-staging", "team-production"]
            .map(|name| scope.spawn(move || Lab::up(name, 1, 0)))
            .map(|it| it.join().unwrap())
    });
    let line = PoorLine::to(staging.address(101));
    let operator = copy_the_example();
    let mut of_staging =
        set_up(&operator, "staging", &staging, &json!({"address": "127.0.0.1", "port": line.port}));
    let mut of_production = set_up(&operator, "production", &production, &json!({}));
    on(&operator, &shown("team.md", "--export").join("\n"));
    on(&operator, COMMIT);
    pull_requests_are_checked(&mut of_staging);
    of_production.run("pull_request", "check").unwrap();

    std::thread::scope(|scope| {
        scope.spawn(|| {
            merge_and_night(&mut of_staging, &staging);
            assert!(line.cuts() > 3, "one run has passed all breaks, but there were only {}", line.cuts());
            only_a_host_that_needs_it_reboots(&of_staging, &staging);
        });
        merge_and_night(&mut of_production, &production);
        the_backup_is_restored(&of_production, &production);
    });
    let authority = |lab: &Lab| lab.on(HOST, "cat /etc/calico/tls/ca.pem");
    assert_ne!(authority(&staging), authority(&production));
}

#[track_caller]
fn on(machine: &Machine, script: &str) -> String {
    machine.run(script, &Variables::new()).unwrap()
}

/// The commands of the block that contains `text` on a page.
fn shown(page: &str, text: &str) -> Vec<String> {
    let page = Page::read(&Path::new("docs").join(page));
    let block = page.blocks.iter().find(|block| block.text.contains(text)).unwrap();
    block.shown().into_iter().map(|shown| shown.command).collect()
}

/// The operator's machine, with the lab's release and a key for backups.
fn copy_the_example() -> Machine {
    let operator = Machine::new(&format!("cp -r {}/docs/examples/team/. . && git init -q", root().display()));
    on(&operator, "ci/check staging && ci/check production");
    on(
        &operator,
        &format!("ln -s {} dist && sed -i 's/\"0.28\"/\"{}\"/' common.toml", packages(), release()),
    );
    // Other clusters share the processors, and a member that waits for them is no reason for an election.
    on(
        &operator,
        r"sed -i '/^\[vars\]/a etcd_heartbeat_interval = 300\netcd_election_timeout = 3000' common.toml",
    );
    on(
        &operator,
        "git add . && gpg --batch --passphrase '' --quick-generate-key backups@example.org future-default",
    );
    operator
}

/// Gives a cluster the lab's host, and follows the page.
fn set_up<'a>(operator: &'a Machine, cluster: &'a str, lab: &Lab, ssh: &serde_json::Value) -> Ci<'a> {
    let host = json!({"name": HOST, "address": lab.address(101), "roles": ["master", "agent"], "ssh": ssh});
    fs_err::write(operator.path(&format!("{cluster}/hosts.json")), json!({"hosts": [host]}).to_string())
        .unwrap();
    let random = |name: &str| (name.to_owned(), on(operator, "openssl rand -hex 24").trim().to_owned());
    let mut secrets = Variables::from(SECRETS.map(random));
    secrets.insert("SSH_KEY".to_owned(), fs_err::read_to_string(lab.dir().join("id_ed25519")).unwrap());
    let ci = Ci { origin: operator, cluster, secrets, artifacts: BTreeMap::new() };
    by_operator(&ci, &shown("team.md", "ci/seal").join("\n").replace("staging", cluster)).unwrap();
    ci
}

/// Runs a script on the operator's machine, with the cluster's secrets, and its key in an agent.
fn by_operator(ci: &Ci<'_>, script: &str) -> Result<String, (i32, String)> {
    let agent = r#"eval "$(ssh-agent -s)" >/dev/null; trap 'ssh-agent -k >/dev/null' EXIT; printenv SSH_KEY | ssh-add -q -"#;
    ci.origin.run(&format!("{agent}\n{script}"), &ci.secrets)
}

fn pull_requests_are_checked(ci: &mut Ci<'_>) {
    ci.run("pull_request", "check").unwrap();
    on(ci.origin, &format!("sed -i 's/ports 5432/ports 22,5432/' common.toml && {COMMIT}"));
    let (_, said) = ci.run("pull_request", "check").unwrap_err();
    assert!(said.contains("must be denied: --from web --to db --port 22"), "{said}");
    on(ci.origin, "git reset -q --hard HEAD^");
}

fn merge_and_night(ci: &mut Ci<'_>, lab: &Lab) {
    ci.run("push", "plan").unwrap();
    ci.run("push", "apply").unwrap();
    ci.run("schedule", "drift").unwrap();
    let said = ci.run("schedule", "backup").unwrap();
    assert!(
        said.contains("the backup on standard output") && said.contains("+ etcd from master-1"),
        "{said}"
    );

    lab.on(HOST, "chmod o+w /etc/etcd/etcd.conf");
    let (status, said) = ci.run("schedule", "drift").unwrap_err();
    assert!(status == 3 && said.contains("/etc/etcd/etcd.conf"), "{status}: {said}");
    lab.on(HOST, "chmod o-w /etc/etcd/etcd.conf");
}

fn the_backup_is_restored(ci: &Ci<'_>, lab: &Lab) {
    let (file, bytes) = &ci.artifacts["backup-production"];
    fs_err::write(ci.origin.path(file), bytes).unwrap();
    let commands = shown("team.md", "--decrypt");
    let set_aside = || lab.try_on(HOST, "ls -d /var/lib/calico-mesos-install/backup/before-restore-*").0 == 0;

    let (status, said) = by_operator(ci, &commands[1].replace(" | ", " | head -c -1 | ")).unwrap_err();
    assert!(status == 4 && said.contains("is truncated"), "{status}: {said}");
    let said = by_operator(ci, &commands[0]).unwrap();
    assert!(said.contains("move the etcd data aside") && !set_aside(), "{said}");
    by_operator(ci, &commands[1]).unwrap();
    assert!(set_aside());

    let unread = "calico-mesos-install backup production/inventory.toml --out - | true";
    let (status, said) = by_operator(ci, unread).unwrap_err();
    assert!(status == 2 && said.contains("is incomplete"), "{status}: {said}");
}

/// With the manual's command, and the host's own dnf.
fn only_a_host_that_needs_it_reboots(ci: &Ci<'_>, lab: &Lab) {
    let boot = || {
        let id = lab.on(HOST, "cat /proc/sys/kernel/random/boot_id");
        // The shared connection would outlive the boot.
        lab.disconnect(HOST);
        id
    };
    let reboot =
        shown("maintenance.md", "check-update")[0].replace("inventory.toml", "staging/inventory.toml --yes");
    let old = lab.build_package("patched", "Version: 1\nRelease: 1", "%files");
    lab.add_repository(HOST, &old, "true");
    lab.on(HOST, "dnf -y install patched");
    let before = boot();
    let said = by_operator(ci, &reboot).unwrap();
    assert!(said.contains("reboot: 1 unchanged"), "{said}");

    let (status, said) = by_operator(ci, &reboot.replace("check-update", "no-such-verb")).unwrap_err();
    assert!(status == 4 && said.contains("no-such-verb"), "{status}: {said}");
    assert_eq!(boot(), before);

    let new = lab.build_package("patched", "Version: 2\nRelease: 1", "%files");
    lab.add_repository(HOST, &new, "true");
    lab.on(HOST, "dnf clean all");
    lab.disconnect(HOST);
    by_operator(ci, &reboot).unwrap();
    assert_ne!(boot(), before);
    assert_eq!(lab.on(HOST, "rpm -q --qf '%{VERSION}' patched"), "2");
}
