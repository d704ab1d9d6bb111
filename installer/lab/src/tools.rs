//! Checks the tools that a lab needs on this machine; all missing ones are reported at once.

use local::program;

use super::Error;
use super::error::Missing;

/// A required program, with the names of the Debian and Fedora packages that provide it.
struct Tool {
    program: &'static str,
    debian: &'static str,
    fedora: &'static str,
}

const fn tool(program: &'static str, debian: &'static str, fedora: &'static str) -> Tool {
    Tool { program, debian, fedora }
}

/// The programs required for booting hosts.
const TO_BOOT: &[Tool] = &[
    tool("systemd-nspawn", "systemd-container", "systemd-container"),
    tool("ip", "iproute2", "iproute"),
    tool("ssh-keygen", "openssh-client", "openssh"),
    tool("mount", "mount", "util-linux"),
    tool("chroot", "coreutils", "coreutils"),
    tool("unshare", "util-linux", "util-linux"),
    tool("nsenter", "util-linux", "util-linux-core"),
    tool("setsid", "util-linux", "util-linux"),
    tool("setpriv", "util-linux", "util-linux"),
];

/// The programs required for building the base image, in addition to [`TO_BOOT`].
const TO_BUILD: &[Tool] = &[tool("debootstrap", "debootstrap", "debootstrap")];

/// Debian's keyring, which verifies the packages of the image.
const KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// The programs required for logging in to a host.
const TO_LOG_IN: &[Tool] = &[tool("ssh", "openssh-client", "openssh-clients")];

/// What a lab command is about to do, which determines the programs that it requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    /// Building the base image and booting hosts.
    BuildAndBoot,
    /// Booting, rebooting, inspecting or stopping hosts.
    Boot,
    /// Logging in to a host with `ssh`.
    LogIn,
}

/// Checks that this machine has the tools for the work.
///
/// # Errors
///
/// [`Error::Missing`] with everything missing.
pub(super) fn check(work: Work) -> Result<(), Error> {
    let mut tools: Vec<&Tool> = Vec::new();
    match work {
        Work::BuildAndBoot => tools.extend(TO_BOOT.iter().chain(TO_BUILD)),
        Work::Boot => tools.extend(TO_BOOT),
        Work::LogIn => tools.extend(TO_LOG_IN),
    }
    let keyring = Tool { program: KEYRING, debian: "debian-archive-keyring", fedora: "debian-keyring" };
    if work == Work::BuildAndBoot {
        tools.push(&keyring);
    }
    let root = work == Work::LogIn || rustix::process::geteuid().is_root();
    match missing(&tools, root, is_there, is_there("apt-get")) {
        None => Ok(()),
        Some(missing) => Err(Error::Missing(missing)),
    }
}

fn missing(tools: &[&Tool], root: bool, is_there: impl Fn(&str) -> bool, has_apt: bool) -> Option<Missing> {
    let lacking: Vec<&&Tool> = tools.iter().filter(|tool| !is_there(tool.program)).collect();
    if root && lacking.is_empty() {
        return None;
    }
    let mut packages: Vec<&str> =
        lacking.iter().map(|tool| if has_apt { tool.debian } else { tool.fedora }).collect();
    packages.sort_unstable();
    packages.dedup();
    let command = if has_apt { "apt-get install -y" } else { "dnf install -y" };
    Some(Missing {
        root: !root,
        programs: lacking.iter().map(|tool| tool.program).collect(),
        install: (!packages.is_empty()).then(|| format!("{command} {}", packages.join(" "))),
    })
}

/// Whether a program is in the search path or, for an absolute path, exists.
fn is_there(program: &str) -> bool {
    if program.starts_with('/') {
        fs_err::metadata(program).is_ok()
    } else {
        program::find(program).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    #[test]
    fn everything_is_named_at_once() {
        let tools: Vec<&Tool> = TO_BOOT.iter().chain(TO_BUILD).collect();
        let some = |program: &str| !["systemd-nspawn", "debootstrap", "unshare", "setsid"].contains(&program);
        insta::assert_snapshot!(Error::Missing(missing(&tools, false, some, true).unwrap()).explanation(), @r"
        cannot run a lab on this machine:
          missing: systemd-nspawn, unshare, setsid, debootstrap
          not running as root, which is required to create namespaces, mounts and a bridge
        install the missing packages: apt-get install -y debootstrap systemd-container util-linux
        run the same command as root, for example with sudo
        ");
        insta::assert_snapshot!(Error::Missing(missing(&tools, true, some, false).unwrap()).explanation(), @r"
        cannot run a lab on this machine:
          missing: systemd-nspawn, unshare, setsid, debootstrap
        install the missing packages: dnf install -y debootstrap systemd-container util-linux
        ");
    }

    #[test]
    fn nothing_missing_is_fine() {
        assert_eq!(missing(&TO_BOOT.iter().collect::<Vec<_>>(), true, |_| true, true), None);
    }

    #[test]
    fn programs_and_files_are_there_or_not() {
        assert!(is_there("sh"));
        assert!(!is_there("/no/such/file"));
    }
}
