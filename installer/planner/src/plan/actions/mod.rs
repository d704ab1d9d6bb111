//! All actions of the tool on hosts: a closed set, with one file for each.
//!
//! Each file defines the action's data (its JSON form), its text, its execution on a host ([`Remote`], as data) and its
//! manual form ([`ManualStep`]). A new action needs such a file and a variant of [`Action`].

mod arm;
mod await_healthy;
mod confirm;
mod disable;
mod drain;
mod enable;
mod files;
mod forget;
mod hold;
mod import_key;
mod load_data;
mod manual_step;
mod mark_restore;
mod packages;
mod payload;
mod publish;
mod purge_data;
mod reboot;
mod reconcile;
mod reload;
mod reload_systemd;
mod remote;
mod remove_block;
mod remove_file;
mod remove_key;
mod restart;
mod restore_file;
mod role_data;
mod run_command;
mod save_data;
mod send_data;
mod set;
mod set_aside;
mod set_policy;
mod set_system;
mod start;
mod start_containers;
mod stop;
mod test_firewall;
mod unset_system;
mod upload;
mod write_block;
mod write_file;

pub use arm::{Arm, Kept};
pub use await_healthy::AwaitHealthy;
pub use confirm::Confirm;
pub use disable::Disable;
pub use drain::Drain;
pub use enable::Enable;
pub use forget::Forget;
pub use hold::Hold;
pub use import_key::ImportKey;
pub use load_data::LoadData;
pub use manual_step::ManualStep;
pub use mark_restore::MarkRestore;
pub use packages::{PackageChange, Packages};
pub use payload::Payload;
pub use publish::Publish;
pub use purge_data::PurgeData;
pub use reboot::Reboot;
pub use reconcile::Reconcile;
pub use reload::Reload;
pub use reload_systemd::ReloadSystemd;
pub use remote::{Invocation, Remote, ScriptRecord, Transfer};
pub use remove_block::RemoveBlock;
pub use remove_file::RemoveFile;
pub use remove_key::RemoveKey;
pub use restart::Restart;
pub use restore_file::RestoreFile;
pub use role_data::RoleData;
pub use run_command::RunCommand;
pub use save_data::SaveData;
pub use send_data::SendData;
pub use set::Set;
pub use set_aside::SetAside;
pub use set_policy::SetPolicy;
pub use set_system::SetSystem;
pub use start::Start;
pub use start_containers::{Noting, StartContainers};
pub use stop::Stop;
pub use test_firewall::TestFirewall;
pub use unset_system::UnsetSystem;
pub use upload::{Upload, cached_name};
pub use write_block::WriteBlock;
pub use write_file::{FileChange, WriteFile};

use std::fmt;

use model::{HostName, RoleName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use config::desired::ManagedUnit;

/// Defines the shell function `confirm`, which cancels the automatic rollback that an `Arm` step has scheduled.
pub const CONFIRM_SCRIPT: &str = include_str!("confirm.sh");

/// Defines the shell function `on_disk`, which syncs files to disk so that they are complete after a power failure.
const ON_DISK_SCRIPT: &str = include_str!("on_disk.sh");

/// An action on a host. Its text is in the imperative: `restart web.service`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum Action {
    /// Imports a package key into rpm's keyring.
    ImportKey(ImportKey),
    /// Removes from rpm's keyring a package key that an earlier run imported.
    RemoveKey(RemoveKey),
    /// Uploads an RPM to the host's upload directory.
    Upload(Upload),
    /// Publishes a mirror's uploads as a repository for dnf and yum.
    Publish(Publish),
    /// Changes packages in a single transaction.
    Packages(Packages),
    /// Has the kernel check a table like the firewall's, and changes nothing.
    TestFirewall(TestFirewall),
    /// Keeps `dnf upgrade` and `yum update` from replacing packages.
    Hold(Hold),
    /// Writes a file, atomically.
    WriteFile(WriteFile),
    /// Removes a file that an earlier run wrote and that the inventory no longer requires.
    RemoveFile(RemoveFile),
    /// Restores the original of a file that an earlier run replaced.
    RestoreFile(RestoreFile),
    /// Deletes a service's data directory.
    PurgeData(PurgeData),
    /// Copies the data of a running role to the backup on the operator's machine.
    SaveData(SaveData),
    /// Sends a role's part of a backup to the host, and unpacks it in one of the tool's directories.
    SendData(SendData),
    /// Moves the data of a stopped role, if it has any, to one of the tool's directories.
    SetAside(SetAside),
    /// Installs a stopped role's data from the backup part that was unpacked on the host.
    LoadData(LoadData),
    /// Runs a role's script that reconciles restored data with changes on the host since the backup was made.
    Reconcile(Reconcile),
    /// Creates or removes the marker file that keeps other commands from starting services in the middle of a restore.
    MarkRestore(MarkRestore),
    /// Removes the tool's own files: receipt, records of runs, uploads.
    Forget(Forget),
    /// Writes or updates the tool's block of lines in a file that it shares with others, such as `/etc/hosts`.
    WriteBlock(WriteBlock),
    /// Removes the tool's block of lines from a file that it shares with others, such as `/etc/hosts`.
    RemoveBlock(RemoveBlock),
    /// Arms an automatic rollback: the host undoes the next changes unless a new connection confirms them in time.
    Arm(Arm),
    /// Confirms the changes since `arm` over a new connection, so that the host keeps them.
    Confirm(Confirm),
    /// Applies a setting of the operating system, at runtime and permanently.
    SetSystem(SetSystem),
    /// Reverts a setting that an earlier run applied and that the inventory no longer requires.
    UnsetSystem(UnsetSystem),
    /// Reloads a unit of the operating system.
    Reload(Reload),
    /// Reloads systemd's unit files.
    ReloadSystemd(ReloadSystemd),
    /// Applies a setting that is stored in a service.
    Set(Set),
    /// Changes the network policy of the cluster.
    SetPolicy(SetPolicy),
    /// Enables a unit, so that it starts at boot.
    Enable(Enable),
    /// Disables a unit without stopping it.
    Disable(Disable),
    /// Moves the tasks of a unit's service to other hosts before a restart that would kill them.
    Drain(Drain),
    /// Runs the operator's command before a reboot.
    RunCommand(RunCommand),
    /// Reboots the host, and waits until it has booted and is reachable again.
    Reboot(Reboot),
    /// Starts a unit that is not running.
    Start(Start),
    /// Restarts a running unit after a change of a file or package that it uses.
    Restart(Restart),
    /// Ensures that the containers which a restart of Docker has stopped run again.
    StartContainers(StartContainers),
    /// Stops and disables a unit that an earlier run installed and that the inventory no longer requires.
    Stop(Stop),
    /// Waits until a unit is healthy.
    AwaitHealthy(AwaitHealthy),
}

pub trait ActionKind: fmt::Display {
    /// The symbol that marks the action in a printed plan.
    fn sign(&self) -> Sign;

    fn changes_host(&self) -> bool {
        true
    }

    /// The unit whose startup this action is part of. `None` for an action that stops a unit, since stops happen
    /// earlier in the plan.
    fn starts_unit(&self) -> Option<&UnitName> {
        None
    }

    /// The running unit that the action restarts or reloads.
    fn restarts(&self) -> Option<&UnitName> {
        None
    }

    /// The unit that this action starts or restarts in order to pick up changed files. The unit is marked on the host
    /// when those files change. If the run is interrupted before this action, the mark makes the next run restart the
    /// unit.
    fn must_follow(&self) -> Option<&UnitName> {
        self.restarts()
    }

    /// The health checks that must pass before the action runs.
    fn waits_for(&self) -> Option<&ManagedUnit> {
        None
    }

    /// The action's changes to a file, as a unified diff.
    fn diff(&self) -> Option<&str> {
        None
    }

    /// Whether the action keeps a backup of the file that it replaces or removes.
    fn keeps_backup(&self) -> bool {
        false
    }

    /// The script that executes this action together with adjacent actions in one round trip; `None` if the action runs
    /// alone.
    fn batch(&self) -> Option<Batch> {
        None
    }

    /// Mutable access to the list of units that this action marks on the host as needing a restart. The action sets the
    /// marks before it changes the units' files or packages.
    fn marks(&mut self) -> Option<&mut Payload<[UnitName]>> {
        None
    }

    /// Describes how to execute the action on a host. `run` is the name of the current run.
    fn remote(&self, run: &str) -> Remote<'_>;

    /// The instructions with which an operator can perform the action by hand on `host`.
    fn manual_step(&self, host: &HostName) -> ManualStep;
}

/// The symbol that marks an action in a printed plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sign {
    /// Adds or changes something.
    Add,
    Remove,
    /// Restarts or reloads something.
    Restart,
    /// Has no effect on services or users.
    Neutral,
}

/// A script that executes several steps in one round trip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Batch {
    /// The script that changes files, and the sections that the tool manages in shared files.
    Files,
    /// The script that changes operating system settings.
    System,
    /// The script that downloads packages from mirror hosts.
    Fetch,
}

/// Evaluates to the struct inside an [`Action`], whichever variant it is.
macro_rules! kind {
    ($action:expr, $kind:ident) => {
        match $action {
            Action::ImportKey($kind) => $kind,
            Action::RemoveKey($kind) => $kind,
            Action::Upload($kind) => $kind,
            Action::Publish($kind) => $kind,
            Action::Packages($kind) => $kind,
            Action::TestFirewall($kind) => $kind,
            Action::Hold($kind) => $kind,
            Action::WriteFile($kind) => $kind,
            Action::RemoveFile($kind) => $kind,
            Action::RestoreFile($kind) => $kind,
            Action::PurgeData($kind) => $kind,
            Action::SaveData($kind) => $kind,
            Action::SendData($kind) => $kind,
            Action::SetAside($kind) => $kind,
            Action::LoadData($kind) => $kind,
            Action::Reconcile($kind) => $kind,
            Action::MarkRestore($kind) => $kind,
            Action::Forget($kind) => $kind,
            Action::WriteBlock($kind) => $kind,
            Action::RemoveBlock($kind) => $kind,
            Action::Arm($kind) => $kind,
            Action::Confirm($kind) => $kind,
            Action::SetSystem($kind) => $kind,
            Action::UnsetSystem($kind) => $kind,
            Action::Reload($kind) => $kind,
            Action::ReloadSystemd($kind) => $kind,
            Action::Set($kind) => $kind,
            Action::SetPolicy($kind) => $kind,
            Action::Enable($kind) => $kind,
            Action::Disable($kind) => $kind,
            Action::Drain($kind) => $kind,
            Action::RunCommand($kind) => $kind,
            Action::Reboot($kind) => $kind,
            Action::Start($kind) => $kind,
            Action::Restart($kind) => $kind,
            Action::StartContainers($kind) => $kind,
            Action::Stop($kind) => $kind,
            Action::AwaitHealthy($kind) => $kind,
        }
    };
}

/// Two actions are equal if they serialize to the same JSON in a saved plan. This lets a saved plan be compared with a
/// newly computed one.
impl PartialEq for Action {
    fn eq(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
            && self.saved_form() == other.saved_form()
    }
}

impl Eq for Action {}

impl Action {
    /// The action's JSON as it appears in a saved plan. It omits data that only the execution needs, such as file
    /// contents and scripts.
    pub fn saved_form(&self) -> String {
        // Serialization cannot fail: all keys are strings.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// The action as an [`ActionKind`] trait object.
    pub fn kind(&self) -> &dyn ActionKind {
        kind!(self, kind)
    }

    /// The action as a mutable [`ActionKind`] trait object, for filling in the data that its execution needs.
    pub(super) fn kind_mut(&mut self) -> &mut dyn ActionKind {
        kind!(self, kind)
    }

    pub fn changes_host(&self) -> bool {
        self.kind().changes_host()
    }

    /// The objects that the action deletes from a service.
    pub fn deletes(&self) -> &[super::Deletion] {
        match self {
            Self::Set(set) => &set.deletes,
            _ => &[],
        }
    }

    /// The health checks that must pass before the action runs.
    pub fn waits_for(&self) -> Option<&ManagedUnit> {
        self.kind().waits_for()
    }

    /// If this change is deferred until just before a unit restarts, returns that unit.
    pub fn held_by(&self) -> Option<&UnitName> {
        match self {
            Self::WriteFile(file) => file.held_by.as_ref(),
            Self::RemoveFile(file) => file.held_by.as_ref(),
            Self::Packages(packages) => packages.held_by.as_ref(),
            _ => None,
        }
    }

    /// Whether the action belongs to the first part of a host's plan, which runs before any unit is started.
    pub(crate) fn precedes_units(&self) -> bool {
        self.starts_unit().is_none() && !matches!(self, Self::SetPolicy(_)) && !self.follows_restarts()
    }

    /// Whether the action runs after all units of its host have restarted.
    pub(crate) fn follows_restarts(&self) -> bool {
        matches!(self, Self::UnsetSystem(unset) if unset.follows_restarts())
    }

    /// Some settings may be applied only after a certain role's units have started on all hosts. If this action applies
    /// such a setting, returns that role.
    pub(crate) fn after_role(&self) -> Option<&RoleName> {
        let Self::Set(set) = self else { return None };
        set.after.as_ref()
    }

    /// The unit whose startup this action is part of.
    pub fn starts_unit(&self) -> Option<&UnitName> {
        self.kind().starts_unit()
    }
}

/// The action's text, in the imperative.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.kind().fmt(f)
    }
}
