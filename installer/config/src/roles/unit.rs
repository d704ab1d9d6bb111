//! `[[units]]`: systemd units that a role runs.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{PortRef, Scope};
use crate::desired::Rolling;
use model::diagnostic::{Diagnostic, Document, Spanned, TimeSpan};
use model::{
    ContainerizerName, FactName, HostPath, PackageName, RoleName, SettingName, UnitName, UrlPath, VarName,
};

/// A systemd unit to run.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleUnit {
    /// Its name.
    #[schemars(extend("examples" = ["web.service"]))]
    pub name: Spanned<UnitName>,
    /// Whether the unit is a quorum member. If so, a restart must leave a majority of the members running, and the
    /// rolling restart stops as soon as one member fails.
    #[serde(default)]
    pub quorum: bool,
    /// The number of hosts that may restart the unit at the same time: `one`, or the number in
    /// `[rollout] agents_at_once`.
    #[serde(default)]
    pub rolling: Rolling,
    /// A string that appears only in the leader's health check response; `{host}` stands for the host's name. The
    /// leader restarts last.
    #[schemars(extend("examples" = ["Mode: leader"]))]
    pub leader: Option<String>,
    /// A string that appears in the leader's health check response once the leader is ready.
    #[schemars(extend("examples" = ["recovered"]))]
    pub leader_has: Option<String>,
    /// Other roles whose files the unit reads, if they are on the same host.
    #[serde(default)]
    pub reads_roles: Vec<Spanned<RoleName>>,
    /// The packages whose changes restart the unit; the first one's version is shown as the service version [default:
    /// the packages of its role and of the roles that it reads]
    pub packages: Option<Vec<Spanned<PackageName>>>,
    /// Settings to apply to the service before it starts.
    #[serde(default)]
    pub settings: Vec<RoleSetting>,
    /// The template of a shell script for hosts that are not yet members of the role's ensemble. The script either
    /// starts a new ensemble or joins the existing members, and starts the unit by calling `start`.
    #[schemars(extend("examples" = ["web/first-start"]))]
    pub first_start: Option<Spanned<String>>,
    /// Health checks, in addition to the unit being active.
    #[serde(default)]
    pub health: Vec<RoleHealth>,
    /// The template of a shell script that prints why the restarted unit has not yet rejoined its cluster, and prints
    /// nothing once the unit has rejoined. Unlike a health check, the script runs only while the tool waits for the
    /// unit, so it may query other hosts.
    #[schemars(extend("examples" = ["web/rejoined"]))]
    pub rejoined: Option<Spanned<String>>,
    /// The template of a shell script that removes what the stopped service leaves behind, such as processes, network
    /// interfaces and packet filter rules. The script runs after the unit is stopped by `reset` or because the host
    /// lost the role, and runs again if that run was interrupted.
    #[schemars(extend("examples" = ["web/cleanup"]))]
    pub cleanup: Option<Spanned<String>>,
    /// The timeout for the unit to become healthy after it starts.
    #[serde(default = "timeout")]
    #[schemars(extend("default" = "60s"))]
    #[serde(rename = "patience")]
    timeout: TimeSpan,
    /// Settings that the service persists and cannot change later, such as a Mesos agent's resources.
    pub identity: Option<RoleIdentity>,
    /// The tasks that the service runs.
    pub tasks: Option<RoleTasks>,
    /// Set this if restarting the unit kills tasks that other services run on the host. The value is the name of the
    /// fact that lists those tasks, in the same format as `listed_by` in `tasks`.
    #[schemars(extend("examples" = ["web_tasks"]))]
    pub ends_tasks: Option<Spanned<FactName>>,
    /// The container image, if the unit runs a container.
    pub image: Option<RoleImage>,
    /// The unit runs only on hosts with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
}

fn timeout() -> TimeSpan {
    Duration::from_secs(60).into()
}

/// The tasks that a service runs. They survive a service restart unless the service's identity or a file in `ended_by`
/// changes.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleTasks {
    /// The name of the fact that lists the tasks. Its value is the number of tasks followed by the task names,
    /// separated by spaces.
    #[schemars(extend("examples" = ["web_tasks"]))]
    pub listed_by: Spanned<FactName>,
    /// If one of these paths changes, the next restart of the service kills the tasks. Directories have a trailing `/`.
    #[serde(default)]
    #[schemars(extend("examples" = [["/etc/web/work_dir"]]))]
    pub ended_by: Vec<String>,
}

/// The identity of a service: settings that it stores and cannot change later, such as a Mesos agent's resources. If
/// these settings change in the configuration, the plan deletes the stored identity and states why.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleIdentity {
    /// The files, and directories with a trailing `/`, that configure the identity.
    #[serde(default)]
    #[schemars(extend("examples" = [["/etc/web/attributes/"]]))]
    pub files: Vec<String>,
    /// Files that change the identity only when their existing content is replaced. Creating one of them does not.
    #[serde(default)]
    #[schemars(extend("examples" = [["/etc/web/address"]]))]
    pub replaced: Vec<String>,
    /// A variable of type path: the service's data directory.
    #[schemars(extend("examples" = ["web_data_dir"]))]
    pub below: Spanned<VarName>,
    /// The path to delete so that the service starts with a new identity, relative to the data directory in `below`.
    #[schemars(extend("examples" = ["meta/slaves/latest"]))]
    pub forgets: String,
}

/// The container image that a unit runs. The image's digest is pinned by the inventory, or otherwise by the first pull.
/// If the digest on the host differs from the pinned one, the plan restarts the unit and shows both digests.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleImage {
    /// The variable of type image that holds the image name.
    #[schemars(extend("examples" = ["web_image"]))]
    pub var: Spanned<VarName>,
    /// A fact of type text that reports the image's current digest on the host, as `sha256:…`. If a different digest
    /// was recorded earlier, that digest follows.
    #[schemars(extend("examples" = ["web_image_digest"]))]
    pub digest: Spanned<FactName>,
}

/// A setting that is stored in a service and not in a file of the host.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleSetting {
    /// Its name.
    #[schemars(extend("examples" = ["quota"]))]
    pub name: Spanned<SettingName>,
    /// The template of the desired value, in the format that the `read` script prints. If the template renders to white
    /// space only, the setting is left unchanged.
    #[schemars(extend("examples" = ["web/quota.wanted"]))]
    pub wanted: Spanned<String>,
    /// The template of a shell script that prints the current value, or fails if it cannot determine the value. The
    /// script gets the desired value in `$wanted`. In a rollback, `$wanted` is the value of the earlier run.
    #[schemars(extend("examples" = ["web/quota.read"]))]
    pub read: Spanned<String>,
    /// The template of a shell script that applies the desired value, `$wanted`. The script's first argument is the
    /// value that an earlier run applied.
    #[schemars(extend("examples" = ["web/quota.write"]))]
    pub write: Spanned<String>,
    /// Whether each host applies the setting, or only the role's first host in the inventory.
    #[serde(default)]
    pub scope: Scope,
    /// Whether the unit's own service stores the setting. If the setting cannot be read before the unit starts, it is
    /// applied once the unit is healthy. A rollback leaves such a setting unchanged.
    #[serde(default)]
    pub stored_by_unit: bool,
    /// A role whose units must have started, restarted or stopped on all hosts before the setting is applied. If this
    /// key is set, the setting is applied after the host's own units have started, instead of before this unit starts.
    pub after: Option<Spanned<RoleName>>,
    /// Whether the running service can undo the setting at any time, for example if the setting is a cleanup of
    /// leftovers that can reappear. If so, a wrong value at the end of a run is not a failure, and the next run
    /// corrects it.
    #[serde(default)]
    pub recurs: bool,
    /// Whether the value is the fingerprint of a secret. The plan then labels the value as a fingerprint, so that it is
    /// not confused with the secret itself.
    #[serde(default)]
    pub fingerprint: bool,
    /// Whether an empty desired value removes what earlier runs applied, as does a rollback to a run without the
    /// setting. The scripts then get an empty `$wanted`, and `read` prints nothing if there is nothing to remove.
    #[serde(default)]
    pub removable: bool,
    /// A value that is applied last: once the role's units and its other settings have succeeded on all hosts of the run.
    #[schemars(extend("examples" = ["off"]))]
    pub last_value: Option<String>,
    /// A check that can refuse a run that would write the setting.
    pub guard: Option<RoleGuard>,
}

/// A check of a setting's new value. It runs before any change, if the current value is readable and differs.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleGuard {
    /// The template of a read-only shell script that prints why the value must not be applied, or nothing. It gets the
    /// same values as `write`.
    #[schemars(extend("examples" = ["web/quota.guard"]))]
    pub script: Spanned<String>,
    /// The help text.
    #[schemars(extend("examples" = ["Delete some pages first."]))]
    pub remedy: String,
}

impl RoleSetting {
    pub fn templates(&self) -> impl Iterator<Item = &Spanned<String>> {
        [&self.wanted, &self.read, &self.write]
            .into_iter()
            .chain(self.guard.iter().map(|guard| &guard.script))
    }
}

/// A health check that runs on the unit's own host. It sends a request to a port or runs a script, and specifies the
/// response that a healthy service gives.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
#[schemars(tag = "kind")]
pub enum RoleHealth {
    /// The port accepts connections.
    Tcp {
        /// The port.
        port: Spanned<PortRef>,
    },
    /// `GET path` returns status 200.
    Http {
        /// The port.
        port: Spanned<PortRef>,
        /// The path of the URL.
        #[schemars(extend("examples" = ["/health"]))]
        path: UrlPath,
        /// A string that the body must contain.
        contains: Option<String>,
        /// The directory with `ca.pem`, `cert.pem` and `key.pem`. If the role writes these files, the request uses TLS.
        #[schemars(extend("examples" = ["/etc/web/tls"]))]
        tls: Option<HostPath>,
    },
    /// Sends one line over TCP and expects a string in the response.
    Line {
        /// The port.
        port: Spanned<PortRef>,
        /// The line to send.
        #[schemars(extend("examples" = ["ruok"]))]
        send: String,
        /// A string that the response must contain.
        #[schemars(extend("examples" = ["imok"]))]
        contains: String,
    },
    /// Runs a shell script as root, which must print the expected string within 20 seconds. Quorum members cannot use
    /// this kind of check, because they check each other's health and cannot run each other's scripts.
    Script {
        /// Its template, relative to `templates/`.
        #[schemars(extend("examples" = ["web/health"]))]
        template: Spanned<String>,
        /// A string that the output must contain. Any other output is shown as the reason for the failure.
        #[schemars(extend("examples" = ["all is well"]))]
        contains: String,
    },
}

impl RoleHealth {
    pub fn port(&self) -> Option<&Spanned<PortRef>> {
        match self {
            Self::Tcp { port } | Self::Http { port, .. } | Self::Line { port, .. } => Some(port),
            Self::Script { .. } => None,
        }
    }

    /// The script template, if this is a script check.
    fn script(&self) -> Option<&Spanned<String>> {
        match self {
            Self::Script { template, .. } => Some(template),
            _ => None,
        }
    }
}

impl RoleUnit {
    /// The timeout for the unit to become healthy after it starts.
    pub fn timeout(&self) -> Duration {
        self.timeout.into()
    }

    /// The templates of the unit's scripts, excluding the scripts of its `settings`.
    pub fn scripts(&self) -> impl Iterator<Item = &Spanned<String>> {
        let health = self.health.iter().filter_map(RoleHealth::script);
        [&self.first_start, &self.rejoined, &self.cleanup].into_iter().flatten().chain(health)
    }

    pub(super) fn check(&self, document: &mut Document) {
        for script in self.health.iter().filter_map(RoleHealth::script).filter(|_| self.quorum) {
            let diagnostic = Diagnostic::new(
                &script.place,
                "a unit with `quorum = true` cannot use a script as its health check, because quorum \
                 members check each other over the network",
            );
            document.push(diagnostic.help(
                "use a health check that connects to a port, or move the script to the unit's `rejoined` \
                 key",
            ));
        }
        for port in self.health.iter().filter_map(RoleHealth::port) {
            if let PortRef::Range(range) = &port.value {
                let diagnostic = Diagnostic::new(
                    &port.place,
                    format!("a health check needs a single port, not the range `{range}`"),
                );
                document.push(diagnostic.help("write the port that the health check connects to"));
            }
        }
    }
}
