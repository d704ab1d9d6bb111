//! Credentials in a running cluster: tasks continue, clients without credentials are refused, every secret can be
//! replaced, and no other user can read one. The hosts are hardened.

use config::roles::{Catalogue, VarKind};
use data::Data;

use crate::hardening;
use crate::harness::{Lab, text};

#[test]
fn callers_without_credentials_are_refused() {
    let mut lab = Lab::up("credentials", 1, 1);
    // The test begins with switching them on in a running cluster.
    lab.set("access", "secrets", false);
    lab.install_zookeeper_client("master-1");
    lab.harden(&["master-1", "agent-1"]);
    hardening::apply_fails_until_tasks_can_start(&lab);
    let tasks = lab.launch_workload();
    assert_eq!(asked(&lab), ["405", "200", "written"], "without credentials everyone may do everything");

    // If the masters required credentials at once, they would reject the agent, which
    // has none yet, and end its tasks.
    lab.unset("access", "secrets");
    let refused = lab.apply().exit(4);
    refused.assert_check("credentials", "master-1", &["mesos_authentication"]);
    refused.assert_check("credentials", "agent-1", &["without a credential"]);
    lab.set("vars", "mesos_authentication", "accepted");
    let mut said = format!("{:?}", lab.apply().exit(0));
    assert!(lab.status_text().contains("admit agents and frameworks without credentials"));
    lab.run("verify", &[]).exit(0);
    lab.unset("vars", "mesos_authentication");
    said += &format!("{:?}", lab.apply().exit(0));
    assert_eq!(lab.tasks(), tasks, "the tasks went on");

    assert_eq!(asked(&lab), ["403", "401", "NoAuthError"]);
    lab.run("verify", &[]).exit(0);
    an_open_znode_is_protected_again(&lab);
    assert_eq!(lab.run("plan", &["--detailed-exitcode"]).exit(0).totals(), [0, 2, 0, 0, 0]);

    znodes_are_handed_over(&lab);
    a_lost_file_is_not_made_anew(&mut lab);
    said += &every_secret_is_replaced(&lab);
    assert_eq!(lab.tasks(), tasks, "the tasks went on");
    lab.apps("remove", &["address-mesos", "address-docker"]).exit(0);
    lab.await_tasks(0);
    hardening::a_reboot_stays_within_the_ssh_limit(&lab);
    lab.on("agent-1", "rm /etc/mesos-slave/credential && systemctl restart mesos-slave");
    lab.apply().exit(0).assert_check("credentials", "agent-1", &["without a credential"]);

    let file = fs_err::read_to_string(lab.path("secrets.toml")).unwrap();
    let mut secrets: toml::Table = file.parse().unwrap();
    secrets.remove("format");
    assert_eq!(secrets.len(), 5);
    for host in ["master-1", "agent-1"] {
        said += &text(&lab.command("explain", &["--host", host]).output().unwrap().stdout);
        for secret in secrets.values().map(|secret| secret.as_str().unwrap()) {
            assert!(!said.contains(secret), "it is told");
            // Everything that other users of the host can read: files, and the arguments of
            // programs, including this script.
            let turned: String = secret.chars().rev().collect();
            let script = format!(
                "echo {turned} | rev >/run/wanted && ! setpriv --reuid=65534 --regid=65534 --clear-groups \
                 grep -rslF -f /run/wanted /etc /var /opt /tmp /usr/lib/systemd /proc/[0-9]*/cmdline"
            );
            lab.on(host, &script);
        }
    }
}

fn an_open_znode_is_protected_again(lab: &Lab) {
    let program = "/usr/local/libexec/calico-mesos-install/zookeeper-rights";
    let open = || lab.on("master-1", &format!("{program} --open /etc/mesos/zk-masters"));
    open();
    lab.run("verify", &[]).exit(1).assert_check(
        "strangers-refused",
        "master-1",
        &["/mesos writable by anyone"],
    );
    let started = lab.started("master-1", "mesos-master");
    lab.apply().exit(0);
    assert_eq!(lab.started("master-1", "mesos-master"), started);
    lab.run("verify", &[]).exit(0);

    // The manual's commands for a lost password set the same ACL.
    open();
    let documents = fs_err::read_to_string("../../docs/credentials.md").unwrap();
    let commands = documents.split_once("    java -cp").unwrap().1.split_once("    END\n").unwrap().0;
    let file: toml::Table = fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse().unwrap();
    let commands = format!("java -cp{commands}END\n").replace("\n    ", "\n");
    lab.on("master-1", &commands.replace("SECRET", file["mesos_zookeeper_secret"].as_str().unwrap()));
}

fn znodes_are_handed_over(lab: &Lab) {
    let program = "/usr/local/libexec/calico-mesos-install/zookeeper-rights";
    let tests = include_str!("zookeeper_rights.py");
    lab.on("master-1", &format!("python3 - {program} {}:2181 <<'END'\n{tests}END", lab.address(101)));
}

fn a_lost_file_is_not_made_anew(lab: &mut Lab) {
    lab.set("access", "secrets", "lost.toml");
    lab.apply().exit(4).assert_check("secrets", "master-1", &["lost.toml is missing or empty"]);
    assert!(!lab.path("lost.toml").exists());
    lab.set("access", "secrets", false);
    lab.apply().exit(4).assert_check("credentials", "master-1", &["would lose the ZooKeeper password"]);
    lab.unset("access", "secrets");
}

/// Replaces the secrets that the built-in roles declare, half of them in each of two runs. Returns what the runs said.
fn every_secret_is_replaced(lab: &Lab) -> String {
    let read = || fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse::<toml::Table>().unwrap();
    let (roles, old) = (Catalogue::load(&Data::built_in()).unwrap(), read());
    let declared = roles.variables().filter(|(_, variable)| variable.kind == VarKind::Secret);
    let declared: Vec<&str> = declared.map(|(name, _)| name.as_str()).collect();
    // Root on an agent cannot stop the runs of others, and a lost file comes back.
    lab.on("agent-1", "rm /etc/mesos/agent-credential");
    let mut said = String::new();
    for names in declared.chunks(declared.len().div_ceil(2)) {
        let mut file = read();
        for name in names {
            assert!(file.remove(*name).is_some(), "give a host of this test the role with {name}");
        }
        fs_err::write(lab.path("secrets.toml"), file.to_string()).unwrap();
        let run = lab.apply().exit(0);
        run.assert_check("secrets", "master-1", names);
        said += &format!("{run:?}");
    }
    lab.run("verify", &[]).exit(0);
    for name in declared {
        let secret = old[name].as_str().unwrap();
        assert!(
            said.contains(&format!("generate the secret {name} ")) && read()[name] != old[name],
            "{name}"
        );
        for host in ["master-1", "agent-1"] {
            lab.on(host, &format!("! grep -rslF -e '{secret}' /etc"));
        }
    }
    // The services that store a password refuse the old one.
    let (address, secret) = (lab.address(101), |name: &str| old[name].as_str().unwrap());
    let marathon = format!(
        "curl -s -o /dev/null -w '%{{http_code}}' -u 'marathon:{}' http://{address}:8080/v2/apps",
        secret("marathon_secret")
    );
    assert_eq!(lab.on("master-1", &marathon), "401");
    let zookeeper = format!(
        "python3 -c \"from kazoo.client import KazooClient as Client; \
         client = Client('{address}:2181', auth_data=[('digest', 'masters:{}')]); client.start(); client.create('/mesos/old')\"",
        secret("mesos_zookeeper_secret")
    );
    assert!(lab.try_on("master-1", &zookeeper).1.contains("NoAuthError"));
    said
}

/// The answers to a framework, a client of Marathon and a client of ZooKeeper without credentials.
fn asked(lab: &Lab) -> Vec<String> {
    let address = lab.address(101);
    let script = format!(
        r#"cat >/tmp/stranger.py <<'END'
import urllib.error, urllib.request
from kazoo.client import KazooClient

def ask(url):
    try:
        return urllib.request.urlopen(url)
    except urllib.error.HTTPError as error:
        return error

master = "http://{address}:5050"
print(ask(master + "/api/v1/scheduler").status)
print(ask("http://{address}:8080/v2/apps").status)
client = KazooClient(hosts="{address}:2181")
client.start()
[leader] = [name for name in client.get_children("/mesos") if name.startswith("json.info_")]
try:
    client.set("/mesos/" + leader, client.get("/mesos/" + leader)[0])
    print("written")
except Exception as error:
    print(type(error).__name__)
END
python3 /tmp/stranger.py"#
    );
    // After a restart of the master, an election and the registration of the agent take a moment.
    let answers = lab.eventually_on("master-1", "the answers to strangers", &script);
    answers.lines().map(str::to_owned).collect()
}
