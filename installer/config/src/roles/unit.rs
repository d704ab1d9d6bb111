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
    /// Whether the unit is a quorum member. If so, a restart must leave a majority running, and no further member is
    /// restarted after one fails.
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
    /// The template of a shell script that starts the unit by calling `start`, for hosts that are not yet members of
    /// the role's ensemble: they start a new ensemble or join the existing members.
    #[schemars(extend("examples" = ["web/first-start"]))]
    pub first_start: Option<Spanned<String>>,
    /// Health checks, in addition to the unit being active.
    #[serde(default)]
    pub health: Vec<RoleHealth>,
    /// The template of a shell script that prints why the restarted unit has not yet rejoined its cluster, and prints
    /// nothing once it has. Unlike health checks, it runs only while the tool waits for the unit, so it may query other
    /// hosts.
    #[schemars(extend("examples" = ["web/rejoined"]))]
    pub rejoined: Option<Spanned<String>>,
    /// The template of a shell script that removes what the stopped service leaves behind, such as processes, interfaces and
    /// filter rules. `reset` runs it after the stop, and again after an interruption.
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
    /// Set this if restarting the unit kills tasks of other services on the host. It is the fact that lists those
    /// tasks, in the same format as for `tasks`.
    #[schemars(extend("examples" = ["web_tasks"]))]
    pub ends_tasks: Option<Spanned<FactName>>,
    /// The image that it runs, if it is a container.
    pub image: Option<RoleImage>,
    /// Only with this containerizer.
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
    /// The fact that lists the tasks: the count followed by the names, separated by spaces.
    #[schemars(extend("examples" = ["web_tasks"]))]
    pub listed_by: Spanned<FactName>,
    /// Files, and directories with a trailing `/`, whose change makes the next restart kill the tasks.
    #[serde(default)]
    #[schemars(extend("examples" = [["/etc/web/work_dir"]]))]
    pub ended_by: Vec<String>,
}

/// The identity of a service. If the configured identity changes, the plan deletes the stored one and states why.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleIdentity {
    /// The files, and directories with a trailing `/`, that configure the identity.
    #[serde(default)]
    #[schemars(extend("examples" = [["/etc/web/attributes/"]]))]
    pub files: Vec<String>,
    /// Files that change the identity if their content is replaced, but not if they are new.
    #[serde(default)]
    #[schemars(extend("examples" = [["/etc/web/address"]]))]
    pub replaced: Vec<String>,
    /// A variable of type path: the service's data directory.
    #[schemars(extend("examples" = ["web_data_dir"]))]
    pub below: Spanned<VarName>,
    /// The path inside that directory to delete, so that the service starts with a new identity.
    #[schemars(extend("examples" = ["meta/slaves/latest"]))]
    pub forgets: String,
}

/// The image that a unit runs. If the digest on the host differs from the one pinned by the inventory or by the first
/// pull, the plan restarts the unit and shows both digests.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleImage {
    /// The variable of type image that holds the image name.
    #[schemars(extend("examples" = ["web_image"]))]
    pub var: Spanned<VarName>,
    /// A fact of type text: the digest of the image on the host as `sha256:…`, followed by the recorded digest if the
    /// two differ.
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
    /// The template of the desired value, as the read script prints it; if it renders to white space only, the
    /// setting is left unchanged.
    #[schemars(extend("examples" = ["web/quota.wanted"]))]
    pub wanted: Spanned<String>,
    /// The template of a shell script that prints the current value, and fails if it is unknown. `$wanted` is the
    /// desired value, or in a rollback the value of the earlier run.
    #[schemars(extend("examples" = ["web/quota.read"]))]
    pub read: Spanned<String>,
    /// The template of a shell script that applies `$wanted`; its first argument is the value of an earlier run.
    #[schemars(extend("examples" = ["web/quota.write"]))]
    pub write: Spanned<String>,
    /// Whether each host applies the setting, or only the role's first host in the inventory.
    #[serde(default)]
    pub scope: Scope,
    /// Whether the setting is stored by the unit itself. If it cannot be read yet, it is applied once the unit is
    /// healthy instead of before the unit starts. A rollback leaves it unchanged.
    #[serde(default)]
    pub stored_by_unit: bool,
    /// A role whose units must have started or restarted on all hosts first. The setting is then applied after the
    /// host's own units have started, instead of before this unit starts.
    pub after: Option<Spanned<RoleName>>,
    /// Whether the running service can revert the setting at any time, as can happen with a cleanup. A difference at
    /// the end of a run is then not a failure, and is left to the next run.
    #[serde(default)]
    pub recurs: bool,
    /// Whether the value is the fingerprint of a secret. The plan labels it as such, so that it is not confused with
    /// the secret itself.
    #[serde(default)]
    pub fingerprint: bool,
}

impl RoleSetting {
    /// Its templates.
    pub fn templates(&self) -> [&Spanned<String>; 3] {
        [&self.wanted, &self.read, &self.write]
    }
}

/// A health check that runs on the unit's own host: a request to a port or a script, with the response expected from a
/// healthy service.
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
    /// A shell script, run as root, must print a string within 20 seconds. Not allowed for quorum members, which check
    /// each other's health.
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
    /// The port to connect to.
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

    /// The templates of its scripts, without those of settings.
    pub fn scripts(&self) -> impl Iterator<Item = &Spanned<String>> {
        let health = self.health.iter().filter_map(RoleHealth::script);
        [&self.first_start, &self.rejoined, &self.cleanup].into_iter().flatten().chain(health)
    }

    pub(super) fn check(&self, document: &mut Document) {
        for script in self.health.iter().filter_map(RoleHealth::script).filter(|_| self.quorum) {
            let diagnostic = Diagnostic::new(
                &script.place,
                "a quorum member cannot have a script health check, because the other members cannot \
                     run it",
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
