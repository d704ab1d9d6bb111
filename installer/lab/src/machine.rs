//! Hosts as containers: prepared once, then booted by systemd-nspawn with a persistent root directory.

use std::io::{BufRead as _, BufReader, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use local::program;

use super::error::tail;
use super::files::{self, Layout};
use super::record::{Host, Record};
use super::wait::{self, Seen};
use super::{Error, control_group, network, process};

const PREPARE: &str = include_str!("scripts/prepare-host.sh");
const BOOT: &str = concat!(include_str!("scripts/mount-root.sh"), include_str!("scripts/boot-host.sh"));
const ENTER: &str = concat!(include_str!("scripts/mount-root.sh"), include_str!("scripts/enter-host.sh"));

/// System calls that would affect the whole machine, and so are forbidden in lab hosts. A system call filter blocks
/// them. Dropping the capabilities that allow them is not an option, because privileged containers need those
/// capabilities.
const FORBIDDEN_CALLS: &str =
    "adjtimex clock_adjtime clock_settime settimeofday init_module finit_module delete_module kexec_load";

/// The boot timeout. Booting normally takes seconds, but much longer with many hosts on a slow machine.
const BOOT_LIMIT: Duration = Duration::from_secs(120);

/// The polling interval for a booting host.
const INTERVAL: Duration = Duration::from_millis(100);

/// The state of a host's systemd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Systemd {
    /// The output of `systemctl is-system-running`: `running`, `degraded`, `starting`, …
    pub state: String,
    pub failed_units: Vec<String>,
}

impl Systemd {
    /// Whether booting has finished, with or without failed units.
    fn is_settled(&self) -> bool {
        ["running", "degraded"].contains(&self.state.as_str())
    }
}

/// Creates a host's directories and its identity, such as its machine ID and SSH host key. Returns the public SSH host
/// key. This is idempotent.
///
/// # Errors
///
/// A program failed, or a directory cannot be created.
pub(super) fn prepare(
    layout: &Layout,
    machine: &str,
    image: &Utf8Path,
    host: &Host,
    key: &str,
) -> Result<String, Error> {
    // A killed run may have left processes of this host behind.
    process::kill(|| process::of_machine(machine))?;
    let directory = layout.host(&host.name);
    // As with the base image, other users of this machine must not have access to the host's files.
    files::private_directory(&directory)?;
    for part in ["upper", "work", "root"] {
        fs_err::create_dir_all(directory.join(part)).map_err(Error::io("creating a host's directories"))?;
    }
    // The overlay's `upper` directory determines the mode of the host's `/`. Set the mode explicitly, so that the
    // host's users can access `/` whatever this process's umask is.
    fs_err::set_permissions(directory.join("upper"), std::fs::Permissions::from_mode(0o755))
        .map_err(Error::io("creating a host's directories"))?;
    let link = directory.join("image");
    if link.symlink_metadata().is_err() {
        fs_err::os::unix::fs::symlink(image, &link).map_err(Error::io("linking the base image"))?;
    }
    let address = host.address.to_string();
    // The child runs in a PID namespace that is killed when this process exits. If this process is killed before that
    // namespace exists, the child may survive. The `--machine` argument then lets `lab down` find it.
    let password = fs_err::File::open(layout.password())
        .map_err(Error::io("reading the password of the user `operator`"))?;
    let mut prepare = program::command("setpriv");
    prepare
        .args(["--pdeathsig", "KILL", "unshare", "--pid", "--fork", "--kill-child=KILL"])
        .args(["--mount", "--propagation", "slave", "sh", "-c", ENTER, "sh", directory.as_str(), PREPARE])
        .args([host.name.as_str(), &address, &host.machine_id, key, &format!("--machine={machine}")])
        .stdin(password.into_file());
    let text = program::capture(&mut prepare, &format!("preparing the host {}", host.name))?;
    Ok(text.trim().to_owned())
}

/// Whether the host is running or booting.
///
/// # Errors
///
/// `/proc` cannot be read.
pub(super) fn is_running(record: &Record, host: &Host) -> Result<bool, Error> {
    Ok(!process::of_machine(&record.id.machine(host.name.as_str()))?.is_empty())
}

/// Boots the host unless it is already running, and waits until it is reachable. Returns the state of its systemd, and
/// whether it was already running.
///
/// # Errors
///
/// The host terminates during boot, or is not up in time.
pub(super) fn boot(layout: &Layout, record: &Record, host: &Host) -> Result<(Systemd, bool), Error> {
    if is_running(record, host)? {
        match wait_until_up(layout, record, host, None, None) {
            // The host was shutting down and has now exited, so boot it again below.
            Err(Error::Ended { .. }) => {}
            other => return other.map(|systemd| (systemd, true)),
        }
    }
    let mut child = start(layout, record, host)?;
    let systemd = wait_until_up(layout, record, host, None, Some(&mut child))?;
    Ok((systemd, false))
}

/// Starts systemd-nspawn in a session of its own, so that it outlives this process and its terminal.
fn start(layout: &Layout, record: &Record, host: &Host) -> Result<Child, Error> {
    let directory = layout.host(&host.name);
    if !directory.join("image").exists() {
        let image = directory.join("image").read_link_utf8().unwrap_or_default();
        return Err(Error::ImageGone { name: host.name.to_string(), image, dir: layout.dir().to_owned() });
    }
    let machine = record.id.machine(host.name.as_str());
    let console =
        fs_err::File::create(layout.console(&host.name)).map_err(Error::io("creating a console log"))?;
    let errors = console.try_clone().map_err(Error::io("creating a console log"))?;
    let groups: Vec<Utf8PathBuf> = control_group::make(&record.id, host.name.as_str())?;
    Command::new("setsid")
        // Use a PID namespace, because killing systemd-nspawn alone would leave the host running.
        .args(["unshare", "--pid", "--fork", "--kill-child=KILL", "--mount-proc", "--propagation", "slave"])
        .args(["sh", "-c", BOOT, "sh", directory.as_str()])
        .args(groups)
        .args(["--", "--quiet", "--boot", "--register=no", "--keep-unit", "--console=pipe"])
        .args(["--resolv-conf=off", "--timezone=off", "--link-journal=no"])
        // Like a real host, the container may configure its network, run privileged containers and load BPF programs.
        // It cannot change this machine's clock or kernel modules.
        .args(["--capability=all", "--system-call-filter=add_key keyctl bpf"])
        .arg(format!("--system-call-filter=~{FORBIDDEN_CALLS}"))
        .arg(format!("--machine={machine}"))
        .arg(format!("--network-namespace-path={}", network::namespace_path(&machine)))
        // Let the host write its network kernel parameters, so that it can enable packet forwarding. They affect only
        // the host's own network namespace.
        .env("SYSTEMD_NSPAWN_API_VFS_WRITABLE", "network")
        .stdin(Stdio::null())
        .stdout(console.into_file())
        .stderr(errors.into_file())
        .spawn()
        .map_err(Error::io("starting `setsid`"))
}

/// Reboots the host and waits until it is reachable again.
///
/// # Errors
///
/// The host is not running, or does not come back in time.
pub(super) fn reboot(layout: &Layout, record: &Record, host: &Host) -> Result<Systemd, Error> {
    let machine = record.id.machine(host.name.as_str());
    let not_running = || Error::NotRunning { name: host.name.to_string(), dir: layout.dir().to_owned() };
    let leader = process::leader(&machine)?.ok_or_else(not_running)?;
    // systemd may close the connection before it responds, so the exit status is ignored. The wait below detects a
    // failure.
    program::run(inside(leader).args(["systemctl", "reboot"]), &format!("rebooting {}", host.name))?;
    wait_until_up(layout, record, host, Some(leader), None)
}

/// Waits until the host's systemd has finished booting. If the host is connected to the network, also waits until its
/// sshd responds.
///
/// `old` is the PID of the host's init process before a reboot. `child` is the process that runs the host, if this run
/// started it; the wait fails if that process exits.
fn wait_until_up(
    layout: &Layout,
    record: &Record,
    host: &Host,
    old: Option<i32>,
    mut child: Option<&mut Child>,
) -> Result<Systemd, Error> {
    let log = layout.console(&host.name);
    let machine = record.id.machine(host.name.as_str());
    let connected = network::is_connected(record, host)?;
    let what = format!("{} to boot", host.name);
    let remedy =
        format!("check {log}, then run `lab reboot {name}`, or `lab down` and `lab up`", name = host.name);
    wait::until(&what, &remedy, INTERVAL, BOOT_LIMIT, || {
        let ended = match child.as_deref_mut() {
            Some(child) => {
                child.try_wait().map_err(Error::io("checking whether systemd-nspawn is running"))?.is_some()
            }
            None => process::of_machine(&machine)?.is_empty(),
        };
        if ended {
            let text = fs_err::read(&log).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
            let tail = tail(&text.unwrap_or_default(), 10);
            return Err(Error::Ended { name: host.name.to_string(), log: log.clone(), tail });
        }
        let Some(leader) = process::leader(&machine)?.filter(|leader| Some(*leader) != old) else {
            return Ok(Seen::NotYet("systemd has not started".to_owned()));
        };
        let systemd = query_systemd(leader)?;
        if !systemd.is_settled() {
            return Ok(Seen::NotYet(format!("systemd is `{}`", systemd.state)));
        }
        if connected && !sshd_responds(host) {
            return Ok(Seen::NotYet("sshd does not respond".to_owned()));
        }
        Ok(Seen::Done(systemd))
    })
}

/// The state of the host's systemd; `None` if the host is not running.
///
/// # Errors
///
/// `nsenter` cannot be run.
pub(super) fn systemd(record: &Record, host: &Host) -> Result<Option<Systemd>, Error> {
    process::leader(&record.id.machine(host.name.as_str()))?.map(query_systemd).transpose()
}

fn query_systemd(leader: i32) -> Result<Systemd, Error> {
    let script = "systemctl is-system-running; systemctl list-units --failed --plain --no-legend";
    let output = program::run(inside(leader).args(["sh", "-c", script]), "querying a host's systemd")?;
    Ok(parse(&String::from_utf8_lossy(&output.stdout)))
}

fn parse(text: &str) -> Systemd {
    let mut lines = text.lines();
    let state = lines.next().map(str::trim).filter(|state| !state.is_empty()).unwrap_or("starting");
    let failed_units = lines.filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect();
    Systemd { state: state.to_owned(), failed_units }
}

/// Returns a command that runs inside the host through `nsenter`, so it works without a network connection.
///
/// The command has a timeout because it could otherwise hang. A host that is powering off suspends its processes before
/// killing them, and `nsenter` suspends itself when its child is suspended.
fn inside(leader: i32) -> Command {
    let mut command = program::command("timeout");
    command
        .args(["--signal=KILL", "10", "nsenter", "--target", &leader.to_string()])
        .args(["--mount", "--uts", "--ipc", "--net", "--pid", "--"]);
    command
}

/// Waits until packets reach the host again, whether or not its sshd is running.
///
/// # Errors
///
/// No packet arrived within 15 s.
pub(super) fn wait_until_reachable(host: &Host) -> Result<(), Error> {
    let what = format!("{} to become reachable", host.name);
    let remedy = "the host's network link is up; check whether the host is running (`lab status`), and whether it \
         drops packets to port 22";
    wait::until(&what, remedy, INTERVAL, Duration::from_secs(15), || {
        match TcpStream::connect_timeout(&SocketAddr::from((host.address, 22)), Duration::from_secs(1)) {
            Ok(_) => Ok(Seen::Done(())),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(Seen::Done(())),
            Err(error) => Ok(Seen::NotYet(error.to_string())),
        }
    })
}

/// Whether the host's sshd sends its banner.
fn sshd_responds(host: &Host) -> bool {
    let limit = Duration::from_secs(2);
    let Ok(stream) = TcpStream::connect_timeout(&SocketAddr::from((host.address, 22)), limit) else {
        return false;
    };
    if stream.set_read_timeout(Some(limit)).is_err() {
        return false;
    }
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).is_ok() && line.starts_with("SSH-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_units_are_named() {
        assert_eq!(
            parse("degraded\na.service loaded failed failed A b\nb.mount loaded failed failed B\n"),
            Systemd {
                state: "degraded".to_owned(),
                failed_units: vec!["a.service".into(), "b.mount".into()]
            }
        );
    }

    #[test]
    fn no_answer_means_starting() {
        assert_eq!(parse(""), Systemd { state: "starting".to_owned(), failed_units: vec![] });
        assert!(!parse("").is_settled());
        assert!(parse("running\n").is_settled());
    }
}
