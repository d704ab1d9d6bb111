//! Local hosts for development and tests: containers with systemd, sshd, rpm and dnf, and their own addresses.
//!
//! A host is a systemd-nspawn container with a root directory overlaid on a shared base image (`image`), a network
//! namespace connected to the lab's bridge (`network`), and its own cgroups. The names of all its resources on this
//! machine are derived from the lab directory (`names`), so [`down`] finds them without any record. This crate does not
//! depend on what is installed on the hosts. Start with [`up()`].

mod command;
mod control_group;
mod error;
mod files;
mod image;
mod inventory;
mod limits;
mod machine;
mod names;
mod network;
mod process;
mod record;
mod tools;
mod up;
mod wait;

use std::net::Ipv4Addr;
use std::time::Duration;

use camino::Utf8PathBuf;

pub use command::{Down, HostStatus, Login, cut, down, login, mend, power_off, reboot, status};
pub use error::{Error, Kind, Missing};
pub use image::{ImageOptions, image};
pub use inventory::Contents;
pub use machine::Systemd;
pub use record::Role;
pub use up::{DEFAULT_SUBNET, UpOptions, UpReport, dry_run, up};

/// An event of a lab command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LabEvent {
    /// Another run is building the base image.
    WaitingForImage,
    /// The base image is being built.
    BuildingImage {
        /// Its path.
        image: Utf8PathBuf,
    },
    /// The base image was built.
    BuiltImage {
        /// The duration.
        took: Duration,
    },
    /// A host is up: its systemd has booted, and its sshd responds unless the network is disconnected.
    Up {
        /// The host.
        name: String,
        /// Its address.
        address: Ipv4Addr,
        /// Whether the host was already running.
        was_running: bool,
        /// The duration.
        took: Duration,
        /// The state of its systemd.
        systemd: Systemd,
    },
}

/// The receiver of events, called from several threads.
pub trait Progress: Sync {
    /// Receives an event.
    fn event(&self, event: LabEvent);
}

impl<F: Fn(LabEvent) + Sync> Progress for F {
    fn event(&self, event: LabEvent) {
        self(event);
    }
}
