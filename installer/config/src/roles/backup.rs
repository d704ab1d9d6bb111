//! `[backup]` and `[restore]`: the data that a role saves, and what a restore does to its services.

use model::diagnostic::{Diagnostic, Document, Spanned};
use schemars::JsonSchema;
use serde::Deserialize;

/// The role's data in a backup. Without scripts, the role's `data` directories are copied while its services run.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleBackup {
    /// A description of what is saved, for the operator.
    #[schemars(extend("examples" = ["the uploaded files"]))]
    pub contains: Spanned<String>,
    /// What is not saved although the operator might expect it.
    pub omits: Option<String>,
    /// The hosts on which the data is saved and loaded.
    #[serde(default)]
    pub kind: BackupKind,
    /// The files and directories inside the role's `data` directories that hold the data; by default all of them. A
    /// restore moves them aside.
    #[serde(default)]
    pub entries: Vec<Spanned<String>>,
    /// The template of a script that writes a consistent copy of the data to its working directory while the services
    /// run. If it renders empty, the role is skipped.
    pub save: Option<Spanned<String>>,
    /// The template of a script that restores the copy from its working directory while the services are stopped.
    pub load: Option<Spanned<String>>,
    /// The copies that members make before a membership change, for `backup --from-copies`. The newest copy across all
    /// hosts is used.
    pub copies: Option<RoleCopies>,
}

/// The copies of a role's data in `/var/lib/calico-mesos-install/backup/`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleCopies {
    /// The template of a script that prints one line per copy: its Unix timestamp, its directory name and, if the copy
    /// must not be used, the reason.
    pub list: Spanned<String>,
    /// The template of a script that does the same as `save`, but reads the copy in the directory `$COPY` and does not
    /// use the services.
    pub convert: Spanned<String>,
}

/// The hosts on which the data of a role is saved and loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BackupKind {
    /// Each host has its own data.
    #[default]
    PerHost,
    /// All hosts have the same data. One healthy host saves it, and all hosts load it.
    Replicated,
    /// One healthy ensemble member saves the data. The first member loads it and starts alone, and the others join
    /// through `first_start`.
    Seeded,
}

/// What happens to a role when its data, or the data of a role that it needs, is restored. By default its units are
/// stopped before the restore and started afterwards.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleRestore {
    /// The consequences, which the operator sees with the plan.
    pub effect: Option<String>,
    /// Whether the role's units keep running.
    #[serde(default)]
    pub keeps_running: bool,
    /// Whether its units start only after those of the other roles, on all hosts.
    #[serde(default)]
    pub starts_last: bool,
    /// A step that accounts for changes on the host since the backup. It runs once the restored services are healthy,
    /// and must succeed on all hosts before any other service starts.
    pub reconcile: Option<RoleReconcile>,
}

/// A step that reconciles a host with the restored data.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleReconcile {
    /// The step in the plan, in the imperative.
    #[schemars(extend("examples" = ["empty the cache"]))]
    pub step: String,
    /// The reason for the step.
    pub reason: String,
    /// The template of its script.
    pub script: Spanned<String>,
}

impl RoleBackup {
    /// Checks that the keys are consistent with each other, with the role's `data` directories, and with how members
    /// join.
    pub(super) fn check(&self, has_directories: bool, can_join: bool, document: &mut Document) {
        let mut diagnostic = |at: &Spanned<String>, what: &str, help: &str| {
            document.push(Diagnostic::new(&at.place, what).help(help));
        };
        match (&self.save, &self.load) {
            (Some(one), None) | (None, Some(one)) => {
                diagnostic(
                    one,
                    "`save` and `load` must be set together",
                    "set both, or neither to copy the `data` directories",
                );
            }
            (None, None) if !has_directories => {
                diagnostic(
                    &self.contains,
                    "the role has no data to back up",
                    "list its directories in `data`, or set `save` and `load`",
                );
            }
            _ => {}
        }
        if self.kind == BackupKind::Seeded && !can_join {
            let help = "set `member` in `[ensemble]` and `first_start` in the role's unit, or use a different \
                 backup `kind`";
            diagnostic(
                &self.contains,
                "a `seeded` backup is restored on one host, but the role does not define how the other \
                 hosts join that host",
                help,
            );
        }
        let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(['/', '\n', '*']);
        for entry in self.entries.iter().filter(|entry| !is_name(entry)) {
            diagnostic(
                entry,
                "invalid file or directory name",
                "use the name of a file or directory directly inside a `data` directory, without `/` or \
                 `*`",
            );
        }
    }
}
