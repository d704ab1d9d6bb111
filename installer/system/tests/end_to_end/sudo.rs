//! Users that become root through sudo, with and without a password.

use crate::harness::{Lab, Run};
use testkit::eventually::{LIMIT, eventually};

const VARIABLE: &str = "CALICO_MESOS_INSTALL_BECOME_PASSWORD";

#[test]
fn users_become_root_through_sudo_and_passwords_stay_secret() {
    let mut lab = Lab::up("sudo", 1, 1).without_marathon().without_docker();
    let cluster = lab.inventory["hosts"].as_array().unwrap().clone();
    // The whole cluster is installed at the end.
    lab.set_roles("master-1", &["zookeeper"]);
    lab.set_roles("agent-1", &["etcd"]);
    let file = lab.dir().join("operator.password");
    let secret = fs_err::read_to_string(&file).unwrap().trim().to_owned();

    lab.set("ssh", "user", "operator");
    let none = lab.apply().exit(1);
    assert_refused(&lab, &none, "sudo requires a password");
    let wrong = run_with(&lab, "not-the-password").exit(1);
    assert_refused(&lab, &wrong, "sudo rejected");
    assert!(wrong.to_string().contains("the password was not sent"), "{wrong}");

    // The password in the environment.
    let log = lab.path("run.log");
    let mut command = lab.command("apply", &["--yes", "-vv", "--log-file", log.as_str()]);
    command.env(VARIABLE, &secret);
    let watch = lab.watch_processes("agent-1");
    let run = Run::of(command).exit(0);
    assert_eq!(run.totals(), [2, 0, 0, 0, 0], "{run}");
    let processes = lab.watched_processes("agent-1", &watch);
    assert!(processes.contains("sudo"), "the host's processes were watched");
    let log = fs_err::read_to_string(&log).unwrap();
    assert!(log.contains("step-finished"), "{log}");
    let said = run.events.iter().map(ToString::to_string).collect::<String>() + &run.stderr;
    for (what, text) in [("log", &log), ("output", &said), ("process list", &processes)] {
        assert!(!text.contains(&secret), "the password is in the {what}");
    }
    let left = format!(
        "grep -rlF -- '{secret}' /var/lib/calico-mesos-install /etc /tmp /var/tmp /home 2>/dev/null || true"
    );
    assert_eq!(lab.on("agent-1", &left), "");

    // The password in a file, and a user without a password for sudo: nothing is left to do.
    lab.set("ssh", "become_password_file", file.as_str());
    assert_eq!(lab.apply().exit(0).totals(), [0, 2, 0, 0, 0]);
    let table = lab.inventory["ssh"].as_table_mut().unwrap();
    table.remove("become_password_file");
    lab.set("ssh", "user", "deploy");
    assert_eq!(lab.apply().exit(0).totals(), [2, 0, 0, 0, 0], "the firewall admits the other user's tunnels");
    lab.on("master-1", "echo '# by hand' >> /etc/zookeeper/zoo.cfg");
    assert_eq!(lab.apply().exit(0).totals(), [1, 1, 0, 0, 0]);
    lab.run("reset", &["--yes", "--purge-data"]).exit(0);
    lab.set_hosts(cluster);
    install_behind_a_jump_host(&mut lab, file.as_str());
}

/// The agent's sshd listens on an address and a port that only the master reaches, root does not log in, sudo wants a
/// password, dnf wants signatures, and /tmp is not executable.
fn install_behind_a_jump_host(lab: &mut Lab, password: &str) {
    let (dist, [key, _]) = lab.signed_packages("http://packages.example.org");
    lab.set("packages", "repo", dist.as_str());
    lab.set("packages", "keys", vec![key.as_str()]);
    lab.on("agent-1", "echo localpkg_gpgcheck=1 >>/etc/dnf/dnf.conf && mount -t tmpfs -o noexec none /tmp");
    let beside = |number: u8| format!("ip address add 198.51.100.{number}/24 dev eth0");
    lab.on("master-1", &beside(1));
    let sshd = "printf '%s\\n' 'ListenAddress 198.51.100.2:2222' 'PermitRootLogin no' > /etc/ssh/sshd_config.d/00-hard.conf";
    // The answer comes before the server that gives it ends.
    let restart = "systemd-run -q --on-active=1 systemctl restart ssh.service";
    lab.on("agent-1", &format!("{}; {sshd}; {restart}", beside(2)));
    let agent = std::net::SocketAddr::from((lab.address(102).parse::<std::net::Ipv4Addr>().unwrap(), 22));
    eventually("the agent's sshd to be out of reach", LIMIT, || match std::net::TcpStream::connect(agent) {
        Ok(_) => Err("it answers"),
        Err(_) => Ok(()),
    });

    let ssh = toml::toml! {
        address = "198.51.100.2"
        port = 2222
        user = "operator"
        jump = "deploy@master-1"
    };
    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    let host = hosts.iter_mut().find(|host| host["name"].as_str() == Some("agent-1")).unwrap();
    host.as_table_mut().unwrap().insert("ssh".to_owned(), ssh.into());
    lab.set_hosts(hosts);
    lab.set("ssh", "become_password_file", password);
    let run = lab.run("apply", &["--yes", "--accept-new-host-keys"]).exit(0);
    assert_eq!(run.totals(), [2, 0, 0, 0, 0], "{run}");
    lab.run("verify", &[]).exit(0);
}

fn run_with(lab: &Lab, password: &str) -> Run {
    let mut command = lab.command("apply", &["--yes"]);
    command.env(VARIABLE, password);
    Run::of(command)
}

#[track_caller]
fn assert_refused(lab: &Lab, run: &Run, why: &str) {
    for host in ["master-1", "agent-1"] {
        let error = run.error(host);
        assert!(error.contains(why) && error.contains("operator") && error.lines().count() > 1, "{error}");
        lab.on(
            host,
            "! ls -d /var/lib/calico-mesos-install /var/cache/calico-mesos-install /etc/mesos 2>/dev/null",
        );
    }
}

impl Lab {
    /// Lets a host record the command lines of its processes repeatedly, until [`Lab::watched_processes`].
    fn watch_processes(&self, host: &str) -> String {
        let script = "while :; do cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ; sleep 0.02; done >> /root/processes 2>/dev/null";
        self.on(host, &format!("systemd-run -q --unit=watch-processes bash -c '{script}'"));
        "watch-processes".to_owned()
    }

    fn watched_processes(&self, host: &str, unit: &str) -> String {
        self.on(host, &format!("systemctl stop {unit}; tr '\\0' '\\n' < /root/processes | sort -u"))
    }
}
