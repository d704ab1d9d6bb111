//! `lab`: local hosts for development and tests.

use std::os::unix::process::CommandExt as _;
use std::time::Instant;

use camino::{Utf8Path, Utf8PathBuf};
use clap::{Subcommand, ValueHint};
use ipnet::Ipv4Net;

use super::{Common, Exit, Failure};
use crate::line::{Answer, LabState, Summary};
use crate::report::{eprintln, json_line, println, show_table, show_verbatim};
use crate::support::{cache, examples};
use config::roles::{Catalogue, HostKind};
use deploy::event::Totals;
use lab::{self, Contents, HostStatus, Kind, LabEvent, Systemd};
use model::diagnostic::{Explanation, suggestion};

/// Arguments of `lab`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

/// The location of a lab.
#[derive(Debug, clap::Args)]
struct Dir {
    /// The lab directory.
    #[arg(long, value_name = "DIR", default_value = ".lab", value_hint = ValueHint::DirPath)]
    dir: Utf8PathBuf,
}

/// A host of a lab.
#[derive(Debug, clap::Args)]
struct Host {
    #[command(flatten)]
    dir: Dir,
    /// The host's name, for example `agent-1`.
    name: String,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create and boot the hosts. Existing hosts are kept.
    #[command(after_long_help = examples::LAB_UP)]
    Up(Up),
    /// Delete the hosts with all their data.
    #[command(after_long_help = examples::LAB_DOWN)]
    Down(Dir),
    /// Show the status of the hosts.
    #[command(after_long_help = examples::LAB_STATUS)]
    Status(Dir),
    /// Log in to a host, or run a command on it.
    #[command(after_long_help = examples::LAB_SSH)]
    Ssh(Ssh),
    /// Reboot a host. Its disk is kept.
    #[command(after_long_help = examples::LAB_REBOOT)]
    Reboot(Host),
    /// Simulate a power loss on one host or all hosts. `lab up` boots them again.
    #[command(after_long_help = examples::LAB_POWER_OFF)]
    PowerOff(Hosts),
    /// Disconnect a host from the network.
    #[command(after_long_help = examples::LAB_CUT)]
    Cut(Host),
    /// Reconnect one host, or all disconnected hosts, to the network.
    #[command(after_long_help = examples::LAB_MEND)]
    Mend(Hosts),
    /// Print the path of the hosts' base image, building it if needed.
    #[command(after_long_help = examples::LAB_IMAGE)]
    Image(Image),
}

/// One host of a lab, or all.
#[derive(Debug, clap::Args)]
struct Hosts {
    #[command(flatten)]
    dir: Dir,
    /// The host's name [default: all hosts]
    name: Option<String>,
}

#[derive(Debug, clap::Args)]
struct Up {
    #[command(flatten)]
    dir: Dir,
    /// The minimum number of masters, which must be odd [default: 1 in a new lab]
    #[arg(long, value_name = "N")]
    masters: Option<usize>,
    /// The minimum number of agents [default: 2 in a new lab]
    #[arg(long, value_name = "N")]
    agents: Option<usize>,
    /// The subnet of the hosts, which nothing else on this machine may use [default: 172.24.197.0/24]
    #[arg(long, value_name = "CIDR")]
    subnet: Option<Ipv4Net>,
    /// The release to write into a new lab's inventory
    #[arg(long, value_name = "RELEASE", default_value = "lab")]
    release: String,
    /// Add a variable to `[vars]` in a new lab's inventory. The value is a string unless it is valid TOML. Can be
    /// repeated
    #[arg(long = "var", value_name = "NAME=VALUE", value_parser = variable)]
    vars: Vec<(String, String)>,
    /// Only check that the hosts can be created, and print their inventory unless --json is given
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    image: Image,
}

/// Parses `NAME=VALUE`.
fn variable(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) =
        text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Options for where the base image of lab hosts is cached and what it is built from.
#[derive(Debug, clap::Args)]
struct Image {
    /// The cache directory for the base image [default: calico-mesos-install/lab in $XDG_CACHE_HOME or /var/cache]
    #[arg(long, value_name = "DIR")]
    image_cache: Option<Utf8PathBuf>,
    /// The Debian mirror for building the base image
    #[arg(long, value_name = "URL")]
    mirror: Option<String>,
    /// The Debian version for new hosts. Versions 11 and 13 run firewalld
    #[arg(long, value_name = "VERSION", default_value = "12", value_parser = ["11", "12", "13"])]
    debian: String,
}

impl Image {
    fn options(&self) -> lab::ImageOptions {
        let cache = self.image_cache.clone().unwrap_or_else(|| cache::of_this_machine().join("lab"));
        let release = match self.debian.as_str() {
            "11" => "bullseye",
            "13" => "trixie",
            _ => "bookworm",
        };
        lab::ImageOptions { cache, release, mirror: self.mirror.clone() }
    }
}

#[derive(Debug, clap::Args)]
struct Ssh {
    #[command(flatten)]
    host: Host,
    /// The login user: `root`, `operator` (sudo with a password) or `deploy` (sudo without a password)
    #[arg(long, short, default_value = "root", value_hint = ValueHint::Username)]
    user: String,
    /// The command to run [default: a shell]
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

impl From<lab::Error> for Failure {
    fn from(error: lab::Error) -> Failure {
        let exit = match error.kind() {
            Kind::Usage => Exit::Usage,
            Kind::Locked => Exit::Locked,
            Kind::Failed => Exit::HostFailed,
        };
        Failure::new(exit, error)
    }
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let output = Output { json: common.json, start: Instant::now() };
    let (name, result) = match &args.command {
        Command::Up(args) => ("up", up(&output, args, contents(common, args)?)),
        Command::Down(Dir { dir }) => ("down", down(&output, dir)),
        Command::Status(Dir { dir }) => ("status", status(&output, dir)),
        // `ssh` replaces this process and has its own output.
        Command::Ssh(args) => return Err(ssh(args)?.into()),
        Command::Reboot(host) => ("reboot", reboot(&output, host)),
        Command::PowerOff(hosts) => ("power-off", power_off(&output, hosts)),
        Command::Cut(host) => ("cut", cut(&output, host)),
        Command::Mend(host) => ("mend", mend(&output, host)),
        Command::Image(args) => ("image", image(&output, args)),
    };
    let counts = match &result {
        Ok((changed, unchanged)) => (*changed, *unchanged, 0),
        Err(error) => (0, 0, error.failed_hosts()),
    };
    output.summary(name, counts);
    result.map(|_| Exit::Done).map_err(Failure::from)
}

/// The result of a `lab` command: the number of hosts that it changed, and the number that it left unchanged.
type Counts = (usize, usize);

fn reboot(output: &Output, Host { dir, name }: &Host) -> Result<Counts, lab::Error> {
    let systemd = lab::reboot(&dir.dir, name)?;
    output.host(name, LabState::Running, true, &format!("has rebooted, {}", describe(&systemd)));
    Ok((1, 0))
}

fn power_off(output: &Output, Hosts { dir, name }: &Hosts) -> Result<Counts, lab::Error> {
    let hosts = lab::power_off(&dir.dir, name.as_deref())?;
    for (name, changed) in &hosts {
        output.host(
            name,
            LabState::Stopped,
            *changed,
            if *changed { "is powered off" } else { "was already powered off" },
        );
    }
    let changed = hosts.iter().filter(|(_, changed)| *changed).count();
    Ok((changed, hosts.len() - changed))
}

fn cut(output: &Output, Host { dir, name }: &Host) -> Result<Counts, lab::Error> {
    let changed = lab::cut(&dir.dir, name)?;
    output.host(
        name,
        LabState::Cut,
        changed,
        if changed { "is disconnected" } else { "was already disconnected" },
    );
    Ok((usize::from(changed), usize::from(!changed)))
}

fn mend(output: &Output, Hosts { dir, name }: &Hosts) -> Result<Counts, lab::Error> {
    let names = match name {
        Some(name) => vec![name.clone()],
        None => lab::status(&dir.dir)?.into_iter().map(|host| host.name).collect(),
    };
    let mut counts = (0, 0);
    for name in &names {
        let changed = lab::mend(&dir.dir, name)?;
        output.host(
            name,
            LabState::Running,
            changed,
            if changed { "is connected" } else { "was already connected" },
        );
        counts = (counts.0 + usize::from(changed), counts.1 + usize::from(!changed));
    }
    Ok(counts)
}

/// Returns the settings to write into the inventory of a new lab. Masters and agents get the default roles that the
/// role files define for them, and agents get all containerizers.
fn contents(common: &Common, args: &Up) -> Result<Contents, Failure> {
    let (data, release) = (common.data()?, args.release.as_str());
    let releases = || data.stems("specs/releases", ".toml");
    if !releases().any(|known| known == release) {
        let help = suggestion(release, "releases", releases());
        return Err(Failure::usage(Explanation::new(format!("unknown release `{release}`"), help)));
    }
    let roles = Catalogue::load(&data).map_err(Failure::usage)?;
    let names = |hosts| roles.layout(hosts).into_iter().cloned().collect();
    Ok(Contents {
        release: release.to_owned(),
        packages: "dist".into(),
        containerizers: roles.containerizers().map(|known| known.name.value.clone()).collect(),
        is_in_ci: crate::support::is_in_ci(),
        vars: args.vars.iter().cloned().collect(),
        masters: names(HostKind::Masters),
        agents: names(HostKind::Agents),
    })
}

fn up(output: &Output, args: &Up, contents: Contents) -> Result<Counts, lab::Error> {
    let options = lab::UpOptions {
        dir: args.dir.dir.clone(),
        masters: args.masters,
        agents: args.agents,
        subnet: args.subnet,
        image: args.image.options(),
        contents,
    };
    if args.dry_run {
        let inventory = lab::dry_run(&options)?;
        if !output.json {
            show_verbatim(&inventory);
        }
        return Ok((0, 0));
    }
    let brought = lab::up(&options, &|event| output.progress(&event))?;
    for (names, changed) in [(&brought.booted, true), (&brought.running, false)] {
        names.iter().for_each(|name| output.json_host(name, LabState::Running, changed));
    }
    let (booted, running) = (brought.booted.len(), brought.running.len());
    output.text(&format!(
        "{booted} booted, {running} already running ({:.1} s); the inventory is {}",
        output.start.elapsed().as_secs_f64(),
        brought.inventory
    ));
    Ok((booted, running))
}

fn image(output: &Output, args: &Image) -> Result<Counts, lab::Error> {
    let image = lab::image(&args.options(), &|event| output.progress(&event))?;
    if output.json {
        json_line(Answer::Image { path: image.as_str() });
    } else {
        println!("{image}");
    }
    Ok((0, 0))
}

fn down(output: &Output, dir: &Utf8Path) -> Result<Counts, lab::Error> {
    let done = lab::down(dir)?;
    done.hosts.iter().for_each(|name| output.json_host(name, LabState::Gone, true));
    match done.hosts.len() {
        0 => output.text(&format!("there is no lab in {dir}; any leftovers were removed")),
        1 => output.text("1 host was deleted"),
        hosts => output.text(&format!("{hosts} hosts were deleted")),
    }
    if let Some(kept) = &done.kept_inventory {
        output.text(&format!("the inventory was edited manually and is kept as {kept}"));
    }
    Ok((done.hosts.len(), 0))
}

fn status(output: &Output, dir: &Utf8Path) -> Result<Counts, lab::Error> {
    let hosts = lab::status(dir)?;
    if output.json {
        for host in &hosts {
            json_line(Answer::LabHost {
                name: &host.name,
                state: state(host),
                changed: false,
                address: Some(host.address.into()),
                role: Some(host.role.as_str()),
                systemd: host.systemd.as_ref().map(|systemd| systemd.state.as_str()),
                failed_units: host.systemd.as_ref().map_or(&[][..], |systemd| &systemd.failed_units),
            });
        }
    } else {
        let row = |host: &HostStatus| {
            let systemd = host.systemd.as_ref().map_or("-".to_owned(), describe);
            [host.name.clone(), host.address.to_string(), state(host).to_string(), systemd]
        };
        println!("{}", show_table(["host", "address", "state", "systemd"], hosts.iter().map(row).collect()));
    }
    Ok((0, hosts.len()))
}

fn state(host: &HostStatus) -> LabState {
    match (&host.systemd, host.connected) {
        (None, _) => LabState::Stopped,
        (Some(_), true) => LabState::Running,
        (Some(_), false) => LabState::Cut,
    }
}

fn describe(systemd: &Systemd) -> String {
    if systemd.failed_units.is_empty() {
        systemd.state.clone()
    } else {
        format!("{}: {}", systemd.state, systemd.failed_units.join(", "))
    }
}

/// Replaces this process with `ssh`, logged in to a lab host, so that the user gets the exit status of `ssh`. Returns
/// only on failure.
fn ssh(args: &Ssh) -> Result<lab::Error, lab::Error> {
    let login = lab::login(&args.host.dir.dir, &args.host.name)?;
    let source = std::process::Command::new("ssh")
        .args(["-F", "none", "-o", "IdentitiesOnly=yes", "-o", "StrictHostKeyChecking=yes"])
        .args(["-o", "GlobalKnownHostsFile=none", "-o", "LogLevel=ERROR", "-o", "ConnectTimeout=10"])
        // Use a faster key exchange algorithm. The default takes a tenth of a second, which is wasted on a connection
        // that never leaves this machine.
        .args(["-o", "KexAlgorithms=curve25519-sha256"])
        .arg("-o")
        .arg(format!("UserKnownHostsFile=\"{}\"", login.known_hosts))
        .arg("-i")
        .arg(login.key)
        .arg(format!("{}@{}", args.user, login.address))
        .arg("--")
        .args(&args.command)
        .exec();
    Ok(lab::Error::Io { doing: "starting `ssh`".to_owned(), source })
}

/// The output of the lab commands: text on standard error, or JSON on standard output.
struct Output {
    json: bool,
    start: Instant,
}

impl Output {
    fn progress(&self, event: &LabEvent) {
        let line = match event {
            LabEvent::WaitingForImage => "waiting for another run to build the base image".to_owned(),
            LabEvent::BuildingImage { image } => {
                format!("building the base image {image}; this is needed only once and takes about a minute")
            }
            LabEvent::BuiltImage { took } => format!("built the base image in {} s", took.as_secs()),
            LabEvent::Up { was_running: true, .. } => return,
            LabEvent::Up { name, address, took, systemd, .. } => {
                format!("{name} is up at {address} after {:.1} s, {}", took.as_secs_f64(), describe(systemd))
            }
        };
        self.text(&line);
    }

    fn host(&self, name: &str, state: LabState, changed: bool, text: &str) {
        self.json_host(name, state, changed);
        self.text(&format!("{name} {text}"));
    }

    fn json_host(&self, name: &str, state: LabState, changed: bool) {
        if self.json {
            let (address, role, systemd) = (None, None, None);
            json_line(Answer::LabHost { name, state, changed, address, role, systemd, failed_units: &[] });
        }
    }

    fn text(&self, line: &str) {
        if !self.json {
            eprintln!("{line}");
        }
    }

    /// With `--json`, prints the summary line with the numbers of changed, unchanged and failed hosts.
    fn summary(&self, command: &str, (changed, unchanged, failed): (usize, usize, usize)) {
        if self.json {
            let hosts = Totals { changed, unchanged, failed, ..Totals::default() };
            json_line(&Summary::new(format!("lab {command}"), hosts, changed, self.start));
        }
    }
}
