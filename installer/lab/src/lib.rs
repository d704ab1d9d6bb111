//! Local hosts for development and tests: containers with systemd, sshd, rpm and dnf, and their own addresses.
//!
//! Each host is a systemd-nspawn container. Its root directory is an overlay on a shared base image (module `image`).
//! It has its own cgroups, and a network namespace connected to the lab's bridge (module `network`).
//!
//! The names of all these resources are derived from the path of the lab directory (module `names`), so [`down`] finds
//! them even without the lab's state file. This crate does not depend on what is installed on the hosts. Start with
//! [`up()`].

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

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LabEvent {
    /// Another run is building the base image.
    WaitingForImage,
    /// The base image is being built.
    BuildingImage {
        /// The path that the finished image will have.
        image: Utf8PathBuf,
    },
    BuiltImage {
        /// How long the image took to build.
        took: Duration,
    },
    /// A host has finished booting. Its sshd also responds, unless the host is disconnected from the network.
    Up {
        name: String,
        address: Ipv4Addr,
        /// Whether the host was already running.
        was_running: bool,
        /// How long it took until the host was up.
        took: Duration,
        /// The state of the host's systemd.
        systemd: Systemd,
    },
}

/// Receives progress events from a lab command. It may be called from several threads.
pub trait Progress: Sync {
    fn event(&self, event: LabEvent);
}

impl<F: Fn(LabEvent) + Sync> Progress for F {
    fn event(&self, event: LabEvent) {
        self(event);
    }
}
