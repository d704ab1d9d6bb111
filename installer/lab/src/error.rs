//! Lab errors.

use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

use camino::Utf8PathBuf;
use ipnet::Ipv4Net;
use local::program::ProgramError;

use model::diagnostic::{Explain, Explanation};

/// Why a lab command failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Required programs or root privileges are missing on this machine.
    #[error("{0}")]
    Missing(Missing),
    /// Another run of this tool holds the lab's lock.
    #[error("the lab in {dir} is locked by another run")]
    Locked { dir: Utf8PathBuf },
    /// There is no lab in this directory.
    #[error("there is no lab in {dir}")]
    NoLab {
        /// The directory in which a lab was expected.
        dir: Utf8PathBuf,
    },
    /// The directory contains files that the lab would overwrite.
    #[error("{dir} contains {found}, which does not belong to a lab and would be overwritten")]
    NotEmpty {
        /// The directory that was chosen for the lab.
        dir: Utf8PathBuf,
        /// The name of the conflicting file.
        found: &'static str,
    },
    /// No host of the lab has this name.
    #[error("the lab in {dir} has no host `{name}`")]
    UnknownHost {
        dir: Utf8PathBuf,
        /// The host name that was not found.
        name: String,
        /// Help text that suggests a similar host name, or lists all host names.
        help: String,
    },
    /// The command needs a running host.
    #[error("{name} is not running")]
    NotRunning {
        /// The name of the host that is not running.
        name: String,
        dir: Utf8PathBuf,
    },
    /// The existing lab uses a different subnet from the requested one.
    #[error("the lab in {dir} already uses the subnet {is}, not {asked}")]
    OtherSubnet {
        dir: Utf8PathBuf,
        /// The subnet that the lab already uses.
        is: Ipv4Net,
        asked: Ipv4Net,
    },
    /// The subnet is in use on this machine.
    #[error("the subnet {subnet} overlaps {other}, which this machine reaches through {device}")]
    Overlap {
        subnet: Ipv4Net,
        /// The destination of the existing route that overlaps the requested subnet.
        other: Ipv4Net,
        /// The network device that the overlapping route uses.
        device: String,
        /// An unused subnet to suggest instead.
        example: Ipv4Net,
    },
    #[error(
        "the subnet {subnet} is too small for {hosts} hosts, because the lab assigns addresses from \
         {first} upward"
    )]
    SubnetTooSmall {
        subnet: Ipv4Net,
        /// The number of hosts that the lab would have.
        hosts: usize,
        /// The first host's address.
        first: Ipv4Addr,
    },
    /// The machine's limit of inotify instances would be exceeded.
    #[error(
        "{hosts} more hosts would exceed this machine's limit of {limit} inotify instances, of which \
         {used} are in use"
    )]
    Inotify {
        /// The number of additional hosts that would be booted.
        hosts: usize,
        /// The number of inotify instances that root's processes already use on this machine.
        used: usize,
        /// The maximum number of inotify instances per user: `fs.inotify.max_user_instances`.
        limit: usize,
        /// The value to which the error message suggests raising `fs.inotify.max_user_instances`.
        enough: usize,
    },
    #[error("the number of masters must be odd, but is {masters}: an even number adds no fault tolerance")]
    EvenMasters { masters: usize },
    /// The lab would have no hosts.
    #[error("a lab needs at least one host")]
    NoHosts,
    /// The base image of a host was deleted.
    #[error("the base image {image} of {name} no longer exists")]
    ImageGone {
        /// The name of the host whose base image is missing.
        name: String,
        /// The expected path of the image.
        image: Utf8PathBuf,
        dir: Utf8PathBuf,
    },
    /// The base image cannot be created.
    #[error("building the base image failed; last lines of {log}:\n{tail}")]
    Image {
        /// The path of the image build's log.
        log: Utf8PathBuf,
        /// The last lines of the log.
        tail: String,
    },
    /// A host terminated during boot.
    #[error("{name} exited during boot; last lines of {log}:\n{tail}")]
    Ended {
        /// The name of the host that terminated.
        name: String,
        /// The path of the host's console log.
        log: Utf8PathBuf,
        /// The last lines of the log.
        tail: String,
    },
    /// A wait for a condition, such as a host finishing its boot, timed out.
    #[error("timed out after {}s waiting for {what}; last state: {last}", limit.as_secs())]
    TimedOut {
        /// What was waited for, as a phrase that completes "waiting for …".
        what: String,
        /// The state that the last check before the timeout observed.
        last: String,
        limit: Duration,
        remedy: String,
    },
    /// An operation failed on several hosts. Holds one error for each host.
    #[error("{}", join(.0))]
    Hosts(Vec<Error>),
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// The lab's state file is invalid.
    #[error("{path} is not a valid lab state file")]
    Record {
        /// The path of the state file.
        path: Utf8PathBuf,
        #[source]
        source: serde_json::Error,
    },
    /// The lab was created by a newer version of the tool.
    #[error("{path} {later}")]
    LaterRecord {
        /// The path of the lab's state file.
        path: Utf8PathBuf,
        /// The file's format version, which is newer than this tool supports.
        later: model::LaterFormat,
    },
    /// A path is not UTF-8.
    #[error("the path {0} is not valid UTF-8")]
    Path(String),
    #[error("{doing} failed")]
    Io {
        /// A description of the operation that failed.
        doing: String,
        #[source]
        source: std::io::Error,
    },
}

impl Explain for Error {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Missing(missing) => missing.help().fold(error, Explanation::with_help),
            Self::Locked { .. } => error.with_help("wait for that run to finish, then try again"),
            Self::NoLab { dir } => error.with_help(format!("create one with `lab up --dir {dir}`")),
            Self::NotEmpty { .. } => error.with_help("pass --dir with a dedicated directory"),
            Self::UnknownHost { help, .. } => error.with_help(help),
            Self::NotRunning { dir, .. } => error.with_help(format!("boot it with `lab up --dir {dir}`")),
            Self::OtherSubnet { dir, .. } => error.with_help(format!(
                "remove the lab with `lab down --dir {dir}` first, or pass another --dir"
            )),
            Self::Overlap { example, .. } => {
                error.with_help(format!("choose another subnet with --subnet, for example {example}"))
            }
            Self::SubnetTooSmall { .. } => error.with_help("choose a larger subnet with --subnet"),
            Self::Inotify { enough, .. } => error.with_help(format!(
                "raise the limit with `sysctl -w fs.inotify.max_user_instances={enough}`, or remove \
                 another lab first"
            )),
            Self::EvenMasters { .. } => {
                error.with_help("pass an odd number to --masters, for example 1 or 3")
            }
            Self::NoHosts => error.with_help("pass --masters or --agents"),
            Self::ImageGone { dir, .. } => error
                .with_help(format!("Recreate the lab with `lab down --dir {dir}` and `lab up --dir {dir}`.")),
            Self::Image { .. } => error.with_help(
                "check that a Debian mirror is reachable (--mirror selects another), and that 1 GB of \
                 disk space is free",
            ),
            Self::Ended { .. } => error.with_help("fix the cause, then run `lab up` again"),
            Self::TimedOut { remedy, .. } => error.with_help(remedy),
            Self::Hosts(errors) => Explanation::all(errors.iter().map(Self::explanation)).unwrap_or(error),
            Self::Program(inner) => inner.explanation(),
            Self::Record { .. } => error.with_help(
                "if another version of the tool created the lab, remove the lab with that version",
            ),
            Self::LaterRecord { later, .. } => later.explanation().with_message(self),
            Self::Path(..) => error.with_help("choose another directory with --dir"),
            Self::Io { .. } => error,
        }
    }
}

/// What this machine is missing to run a lab: programs, root privileges, or both.
#[derive(Debug, PartialEq, Eq)]
pub struct Missing {
    /// Whether root privileges are missing.
    pub(super) root: bool,
    pub(super) programs: Vec<&'static str>,
    /// The command that installs the missing programs.
    pub(super) install: Option<String>,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot run a lab on this machine:")?;
        if !self.programs.is_empty() {
            write!(f, "\n  missing: {}", self.programs.join(", "))?;
        }
        if self.root {
            write!(
                f,
                "\n  not running as root, which is required to create namespaces, mounts and a bridge"
            )?;
        }
        Ok(())
    }
}

impl Missing {
    fn help(&self) -> impl Iterator<Item = String> {
        let install = self.install.iter().map(|install| format!("install the missing packages: {install}"));
        install.chain(self.root.then(|| "run the same command as root, for example with sudo".to_owned()))
    }
}

/// The kind of an error, which determines the exit status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The command's arguments cannot be satisfied, or this machine is missing a prerequisite.
    Usage,
    /// Another run of this tool holds the lab's lock.
    Locked,
    Failed,
}

impl Error {
    pub fn kind(&self) -> Kind {
        match self {
            Error::Locked { .. } => Kind::Locked,
            Error::Missing(_)
            | Error::NoLab { .. }
            | Error::NotEmpty { .. }
            | Error::UnknownHost { .. }
            | Error::NotRunning { .. }
            | Error::OtherSubnet { .. }
            | Error::Overlap { .. }
            | Error::SubnetTooSmall { .. }
            | Error::Inotify { .. }
            | Error::EvenMasters { .. }
            | Error::NoHosts
            | Error::ImageGone { .. }
            | Error::Record { .. }
            | Error::LaterRecord { .. }
            | Error::Path(_) => Kind::Usage,
            Error::Image { .. }
            | Error::Ended { .. }
            | Error::TimedOut { .. }
            | Error::Hosts(_)
            | Error::Program(_)
            | Error::Io { .. } => Kind::Failed,
        }
    }

    /// The number of failed hosts; 0 if the error is not about hosts.
    pub fn failed_hosts(&self) -> usize {
        match self {
            Error::Hosts(errors) => errors.len(),
            Error::Ended { .. } | Error::TimedOut { .. } => 1,
            _ => 0,
        }
    }

    /// Returns a closure for [`Result::map_err`] that wraps an I/O error with `doing`, a description of the failed
    /// operation.
    pub(super) fn io(doing: impl Into<String>) -> impl FnOnce(std::io::Error) -> Error {
        let doing = doing.into();
        |source| Error::Io { doing, source }
    }
}

/// The last `lines` lines of a text.
pub(super) fn tail(text: &str, lines: usize) -> String {
    let all: Vec<&str> = text.trim_end().lines().collect();
    all.get(all.len().saturating_sub(lines)..).unwrap_or_default().join("\n")
}

/// Joins the errors of several hosts, with their causes, into one text.
fn join(errors: &[Error]) -> String {
    let texts: Vec<String> = errors.iter().map(Error::to_string).collect();
    texts.join("\n")
}
