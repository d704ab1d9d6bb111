//! The table of the built-in checks, which apply to every host regardless of its roles.

use super::Command::{self, Apply, Reboot, Reset, Restore, Rollback, Status, Verify};
use super::{
    Check, Input, Problem, architecture, clock, containers, data_space, downgrade, etcd_upgrade, firewall,
    flags, frameworks, host, identity, images, layout, left_out, membership, mounts, moved_data,
    other_clusters, peers, policy, ports, protections, remaining, repositories, requirements, restore,
    running_apps, secrets, security, source_address, tls, transaction, unapplied, undo, unit_files, update,
    work_dir,
};
use facts::finding::{Finding, Level};

/// A built-in check, independent of roles.
pub(super) struct BuiltIn {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) looks_at: &'static str,
    pub(super) why: &'static str,
    pub(super) remedy: &'static str,
    pub(super) level: Level,
    /// The commands that run the whole check.
    pub(super) commands: &'static [Command],
    pub(super) judge: Judge,
}

/// A part of a built-in check that has its own list of commands.
pub(super) struct Part {
    pub(super) check: &'static str,
    pub(super) commands: &'static [Command],
    pub(super) judge: Judge,
}

pub(super) enum Judge {
    /// The check uses the facts that were gathered from the hosts.
    Facts(fn(&Input<'_>) -> Vec<Problem>),
    /// The check uses the hosts' responses to additional queries, which take another round trip.
    Answers(fn(&Input<'_>) -> Vec<Problem>),
    /// The check has no code of its own, and only evaluates the `[[requires]]` entries in role files.
    Requirements,
    /// Like `Facts`, but `--skip-check` does not apply, because the run could not succeed.
    Mandatory(fn(&Input<'_>) -> Vec<Problem>),
    /// The engine runs the check, which needs queries of its own or a backup.
    Engine,
    /// The check uses the findings of all checks that ran before it.
    Findings(fn(&Input<'_>, &[Finding]) -> Vec<Problem>),
}

/// The built-in checks, in the order in which their results are printed. Role files can add to them with `[[requires]]`
/// entries. An entry that uses the name of a built-in check extends that check; any other name defines a new check.
pub(super) const BUILT_IN: &[BuiltIn] = &[
    BuiltIn {
        name: layout::LAYOUT,
        about: "each daemon that the run takes over runs from its usual package and unit, and an etcd has Calico's \
             records (no other check runs if this one fails)",
        looks_at: "the running programs, with their units, command lines and users",
        why: "the daemon would run beside its replacement, or the replacement would start on unknown data",
        remedy: "use `[external.*]`, or `init --import` with `--calico-only` and `--replace-agents`",
        level: Level::Failed,
        commands: &[Apply],
        judge: Judge::Facts(layout::unknown),
    },
    BuiltIn {
        name: unapplied::UNAPPLIED,
        about: "a daemon that the tool did not start comes back from its restart with no setting that the plan omits",
        looks_at: "the running flags, and the units, drop-ins and files that the next start would read",
        why: "an edit that nobody has applied could keep the daemon down, or make an agent kill its tasks",
        remedy: "undo the edit",
        level: Level::Failed,
        commands: &[Apply, Rollback, Reboot, Reset],
        judge: Judge::Facts(unapplied::problems),
    },
    BuiltIn {
        name: "ownership",
        about: "the host was not installed for another cluster or under another name, and the local secrets \
             file and certificates do not belong to another cluster (a host that fails the check is \
             excluded; another cluster's secrets file or certificates refuse the whole run)",
        looks_at: "the host's receipt (its record of what the tool installed), and the cluster names \
             recorded in the secrets file and the `[tls]` directory",
        why: "two inventories that manage the same host would revert each other's changes on every run",
        remedy: "correct the address in the inventory, or take over the host with `--adopt`; give each \
             cluster its own secrets file (`secrets`) and TLS directory (`dir`)",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(|input| {
            [host::ownership(input), other_clusters::files(input)].into_iter().flatten().collect()
        }),
    },
    BuiltIn {
        name: "update",
        about: "the host was not installed by a newer version of the tool; after an upgrade of the tool, the \
             plan removes no protection that the inventory leaves to its default",
        looks_at: "the tool version recorded on the host, and the files that the plan removes",
        why: "an older version of the tool would undo the changes of a newer one, and a default that changed \
             between versions must not silently disable a security feature",
        remedy: "upgrade the tool; or read `docs changelog` and set the variable that the check reports",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(update::update),
    },
    BuiltIn {
        name: "systemd",
        about: "the host runs systemd, and none of the units that its roles need is masked",
        looks_at: "PID 1 and the unit states",
        why: "services are systemd units, and masked units cannot start",
        remedy: "use another host, or unmask the unit",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(host::systemd),
    },
    BuiltIn {
        name: "unit-files",
        about: "the inventory reproduces the arguments and environment of the site's units and drop-ins that start \
                a running service, and no other unit file overrides a packaged one (the check only warns about \
                other drop-ins, and about a service that the tool already manages)",
        looks_at: "the files in `systemd/system` under `/etc`, `/run`, `/usr/local/lib` and `/usr/lib`, and the \
                   running programs",
        why: "the service would run another program, or with other settings and data",
        remedy: "add the running values to the inventory, or move the unit file away and leave the service running",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(unit_files::foreign),
    },
    BuiltIn {
        name: "package-manager",
        about: "rpm and either dnf or yum are installed, rpm's database is readable, and rpm supports the \
             signing keys in `[packages] keys`",
        looks_at: "`rpm`, `dnf` and `yum` on the host",
        why: "packages cannot be installed without these programs, and a damaged database would make \
             installed packages appear to be missing",
        remedy: "install dnf and rpm, run `rpm --rebuilddb`, or sign with a plain RSA key",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(host::package_manager),
    },
    BuiltIn {
        name: "paths",
        about: "each file that the tool manages either does not exist yet or is a regular file, and root can \
             write to every path that the plan changes",
        looks_at: "the file types and mounts at these paths, and whether root can write to them",
        why: "the tool cannot replace a directory, or a file that is immutable, read-only or a mount point",
        remedy: "move the existing directory, or make the path writable",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(host::paths),
    },
    BuiltIn {
        name: mounts::MOUNTS,
        about: "the file systems that hold data directories are mounted (a missing mount on an ensemble \
             member refuses the whole run; on any other host, it excludes only that host)",
        looks_at: "the current mounts, `/etc/fstab`, mount units in `/etc/systemd/system`, and the mounts \
             recorded by the last run",
        why: "an empty mount point looks as if the data were lost, and services would write new data to the \
             disk underneath it",
        remedy: "mount the file system",
        level: Level::Failed,
        commands: &[Apply, Restore, Rollback, Verify, Status],
        judge: Judge::Facts(mounts::missing),
    },
    BuiltIn {
        name: "disk-space",
        about: "the file systems have enough free space for uploads, packages, data and logs",
        looks_at: "free space, compared with the sizes of the packages to upload and install; free space and \
             inodes in the data directories",
        why: "a package installation that runs out of disk space leaves packages partly installed",
        remedy: "free some space, or enlarge the file system",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(host::disk_space),
    },
    BuiltIn {
        name: "memory",
        about: "the host has enough memory for its services, and does not offer more memory to Mesos than it \
             has; a host that runs an ensemble member is not swapping heavily",
        looks_at: "the host's memory and used swap space, and the memory that it is configured to offer",
        why: "the kernel kills processes when memory runs out",
        remedy: "use a larger host, or offer less memory",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(host::memory),
    },
    BuiltIn {
        name: "kernel-modules",
        about: "the kernel modules that the roles require are available, and can be loaded",
        looks_at: "`/sys/module` and `/lib/modules` of the running kernel, `/etc/modprobe.d`, `kernel.modules_disabled`",
        why: "without these modules, services start but their network traffic is lost",
        remedy: "install the package that contains the kernel modules",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(host::kernel_modules),
    },
    BuiltIn {
        name: "hostname",
        about: "host names are unique, match the inventory and persist across reboots",
        looks_at: "each host's current host name, and `/etc/hostname`",
        why: "services register under the current host name, so hosts with the same name replace each \
             other's registrations",
        remedy: "set the name with `hostnamectl set-hostname NAME`",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(identity::hostname),
    },
    BuiltIn {
        name: "address",
        about: "each host's inventory address is assigned to one of its interfaces, and is not a network or \
             broadcast address",
        looks_at: "the addresses of the host's interfaces, with their networks",
        why: "services must bind to the inventory address, and cannot if it is a NAT address that exists \
             only on a router or in the cloud",
        remedy: "set `address` to the interface's address, and `ssh = { address = … }` to the NAT address",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(identity::address),
    },
    BuiltIn {
        name: "machine-id",
        about: "machine IDs are unique (a host is excluded only if its ID has changed to a duplicate since \
             the last run; other duplicates, such as clones of one image, cause a warning)",
        looks_at: "`/etc/machine-id` on all hosts",
        why: "hosts with the same ID get their DHCP leases and logs mixed up",
        remedy: "generate a new ID with `systemd-machine-id-setup` on all but one of the hosts, and reboot them",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(identity::machine_id),
    },
    BuiltIn {
        name: "clock",
        about: "each host's clock is within 30 s of the median of all hosts' clocks (or the host is \
                excluded), and so is this machine's (or the check warns); the certificates are valid at that time",
        looks_at: "the time on each host, corrected for how long the query took",
        why: "with a wrong clock, certificates are rejected and logs cannot be compared",
        remedy: "set the clock, and synchronise it with NTP",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(clock::clock),
    },
    BuiltIn {
        name: "time-zone",
        about: "the hosts have the same time zone",
        looks_at: "the UTC offset of each host",
        why: "services log in local time, so logs from different time zones cannot be compared",
        remedy: "set the same time zone on all hosts",
        level: Level::Warned,
        commands: &[Apply, Restore],
        judge: Judge::Facts(identity::time_zone),
    },
    BuiltIn {
        name: "unfinished-restore",
        about: "the host is not in the middle of a restore",
        looks_at: "a marker file that `restore` keeps on the host",
        why: "services that start before the restore has finished could have no data, or assign IP addresses \
             that tasks already use",
        remedy: "run `restore` again",
        level: Level::Excluded,
        commands: &[Apply, Rollback, Verify, Status],
        judge: Judge::Facts(restore::unfinished),
    },
    BuiltIn {
        name: "membership",
        about: "no running ensemble (such as ZooKeeper or etcd) has split into separate groups, and the \
             members that the inventory adds or removes can join or leave safely",
        looks_at: "what each member reports about itself and the other members",
        why: "members that form a separate ensemble look healthy, but do not have the cluster's data",
        remedy: "follow the help that the check prints, then run the command again",
        level: Level::Failed,
        commands: &[Apply],
        judge: Judge::Facts(membership::membership),
    },
    BuiltIn {
        name: "left-members",
        about: "ensemble members that were removed from the inventory are no longer running",
        looks_at: "whether a remaining member can still connect to the removed members",
        why: "a removed member keeps its old member list, and members with different lists can elect two \
             leaders",
        remedy: "keep the removed members' hosts in the inventory for one more run, with `roles = []`",
        level: Level::Failed,
        commands: &[Apply],
        judge: Judge::Answers(membership::left),
    },
    BuiltIn {
        name: "ports",
        about: "the ports of the host's services are not used by other programs",
        looks_at: "the processes that listen on these ports, and the systemd units that they belong to",
        why: "a service whose port is taken fails to start, and systemd would restart it endlessly",
        remedy: "configure another port for the service, or stop the other program unless a running cluster needs it",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(ports::ports),
    },
    BuiltIn {
        name: "versions",
        about: "the software on the host has versions that the host's roles support",
        looks_at: "package versions, and the versions that the roles' scripts detect on the host, such as \
             Docker's",
        why: "a service fails with incompatible software, at startup or later",
        remedy: "update the package, or install it from the tool's repository",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Requirements,
    },
    BuiltIn {
        name: "downgrade",
        about: "the run does not downgrade a package that was installed without this tool",
        looks_at: "the versions of the installed packages, compared with those in the tool's repository",
        why: "an older version may be unable to read data written by a newer one",
        remedy: "keep the installed package by listing it in `[packages] provided`, or define a release that \
             uses the installed version",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(downgrade::downgrade),
    },
    BuiltIn {
        name: "etcd-upgrade",
        about: "an upgrade of etcd skips no minor version",
        looks_at: "the versions of the running etcd and of its package, compared with the one in the tool's repository",
        why: "etcd may be unable to read its data, and the old package does not return",
        remedy: "keep that etcd with `[external.etcd]`, or first upgrade it one minor version at a time",
        level: Level::Failed,
        commands: &[Apply],
        judge: Judge::Facts(etcd_upgrade::unsupported),
    },
    BuiltIn {
        name: "architecture",
        about: "no package that the run installs is already installed for another architecture",
        looks_at: "the architectures of the installed packages",
        why: "both would stay installed, and the run would fail after replacing the other packages",
        remedy: "remove the package from rpm's database, as the check describes",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(architecture::other_architectures),
    },
    BuiltIn {
        name: "provided",
        about: "each package listed in `[packages] provided` is installed, or available from the host's own \
             repositories",
        looks_at: "the result of a dry run of the installation with dnf or yum",
        why: "a missing package would make the installation fail in the middle of the run",
        remedy: "install the package, add a repository that contains it, or remove it from `[packages] provided`",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Answers(transaction::provided),
    },
    BuiltIn {
        name: "repositories",
        about: "the host's own package repositories are reachable",
        looks_at: "the result of a dry run of the installation with dnf or yum",
        why: "if one repository fails, dnf and yum install nothing, not even uploaded packages",
        remedy: "correct the repository in /etc/yum.repos.d, or disable it unless it is the distribution's; on CentOS 7, \
             switch to the archive (docs/hosts.md#centos-7)",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Answers(repositories::reachable),
    },
    BuiltIn {
        name: "transaction",
        about: "the host's package manager can install the packages: all dependencies are available (not \
             hidden by an exclude list, version lock or dnf module), no file conflicts with another package, \
             and the packages are signed if the host requires it",
        looks_at: "the result of a dry run of the installation with rpm and dnf or yum",
        why: "the package installation would otherwise fail in the middle of the run",
        remedy: "follow the help that the check prints, or keep the host's own package with `[packages] \
             provided`",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Answers(transaction::transaction),
    },
    BuiltIn {
        name: "secrets",
        about: "the secrets file (`[access] secrets`) matches the secrets on the hosts (if only some differ, \
             the check warns that the run replaces them); a CI job generates secrets or a CA only at a path that \
             the inventory sets",
        looks_at: "the secrets in the files that the tool wrote on the hosts",
        why: "with a secrets file that is missing, empty or from another cluster, the run would replace all \
             secrets on the hosts",
        remedy: "get the cluster's secrets file from a backup or from another operator",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(secrets::secrets),
    },
    BuiltIn {
        name: "old-secrets",
        about: "no secret returns to a value that an earlier run replaced (only a warning without `[rollout] \
             strict`)",
        looks_at: "the digests of earlier secrets in the host's receipt",
        why: "the old value may have leaked",
        remedy: "get the current secrets",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(secrets::old),
    },
    BuiltIn {
        name: frameworks::CHECK,
        about: "the run kills no task of a framework other than Marathon (only a warning without `[rollout] \
             strict`)",
        looks_at: "the tasks of each agent that the run restarts, drains or stops",
        why: "a drain moves only Marathon's tasks, and a task without checkpointing does not survive its \
             agent's restart",
        remedy: "wait for the tasks to finish, or exclude their agents with `--limit`",
        level: Level::Failed,
        commands: &[Apply, Rollback, Reboot, Reset],
        judge: Judge::Engine,
    },
    BuiltIn {
        name: apps::health::marathon_state::CHECK.name,
        about: "Marathon can load its tasks, if the run restarts or stops Marathon, ZooKeeper or a Mesos master",
        looks_at: "Marathon's applications and tasks",
        why: "after the election, Marathon would launch and replace no task",
        remedy: "move each reported application to an ID and volume path without a dot",
        level: Level::Failed,
        commands: &[Apply, Rollback, Reboot],
        judge: Judge::Engine,
    },
    BuiltIn {
        name: "tls-authority",
        about: "when the CA changes, each host trusts the new CA before it gets a certificate from that CA, \
             and keeps trusting the old CA while the old certificates are in use",
        looks_at: "the CA certificates that the tool installed on the host",
        why: "if the CA directory is missing on the operator's machine, the tool creates a second CA that \
             the hosts do not trust",
        remedy: "restore the CA directory, or replace the CA by following the three steps in docs/tls.md",
        level: Level::Excluded,
        commands: &[Apply, Restore, Verify, Status],
        judge: Judge::Facts(tls::authority),
    },
    BuiltIn {
        name: "tls-key",
        about: "on Enterprise Linux 7, the host's certificate has an RSA key",
        looks_at: "the certificate configured in `[tls]`, and /etc/os-release",
        why: "its curl cannot use other keys, so health checks over TLS would fail",
        remedy: "get a certificate with an RSA key",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(tls::key_type),
    },
    BuiltIn {
        name: "tls-expiry",
        about: "no certificate is about to expire",
        looks_at: "the certificates on the host and those configured in `[tls]`, and the host's clock",
        why: "a service that restarts after its certificate has expired cannot connect to other services",
        remedy: "run `apply`; if you provide your own certificates, renew them first",
        level: Level::Warned,
        commands: &[Apply, Restore, Verify, Status],
        judge: Judge::Facts(tls::expiry),
    },
    BuiltIn {
        name: "tls-revocation",
        about: "the run does not change the certificate revocation list unnoticed: the check warns if \
             certificates are revoked or become valid again (`[rollout] strict` refuses a rollback or an \
             outdated CA directory that makes a host's certificate valid again)",
        looks_at: "the revocation list on the host, compared with the one that the run would install",
        why: "a host with a revoked certificate is denied access, and an outdated copy of the CA directory \
             would make revoked certificates valid again",
        remedy: "include the host in the run, or get the current CA directory",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(tls::revocation),
    },
    BuiltIn {
        name: "takeover",
        about: "the first run on a host changes no setting that a running application relies on, and drops no \
             password or access rule",
        looks_at: "the arguments and environment of the running programs, Mesos' flags, and Marathon's applications",
        why: "an application could lose its user, its definition, its addresses, or the only agents that it may run on",
        remedy: "add the inventory line that the check prints, or start from `init --import`",
        level: Level::Failed,
        commands: &[Apply],
        judge: Judge::Answers(running_apps::takeover),
    },
    BuiltIn {
        name: "undo",
        about: "a rollback switches neither TLS nor credentials on or off, leaves the masters with no later \
             user or role of Marathon, and cuts off no host that was added later",
        looks_at: "the files and settings in the run record, compared with the host's receipt, \
             `/etc/hosts` and the network policy",
        why: "etcd, ZooKeeper and the masters keep state that the earlier files alone do not undo",
        remedy: "restore the setting in the inventory, and run `apply`",
        level: Level::Failed,
        commands: &[Rollback],
        judge: Judge::Facts(undo::irreversible),
    },
    BuiltIn {
        name: "work-dir",
        about: "no agent or master has its work directory below `/tmp` or `/var/tmp`",
        looks_at: "`mesos_agent_work_dir` and `mesos_master_work_dir`",
        why: "the system deletes old files there, such as checkpoints and the data in volumes",
        remedy: "move to a persistent directory, as the check describes",
        level: Level::Warned,
        commands: &[Apply],
        judge: Judge::Facts(work_dir::temporary),
    },
    BuiltIn {
        name: "stray-flags",
        about: "flag directories, in which a program such as Mesos reads every file as a command-line \
             option, contain only files that the tool manages, or whose running values the inventory reproduces",
        looks_at: "the files in the roles' flag directories",
        why: "a leftover file, for example an editor's backup, can prevent a service from starting or change its behaviour",
        remedy: "delete the file, or set the option in the inventory",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(flags::stray_flags),
    },
    BuiltIn {
        name: "selinux",
        about: "the host's SELinux policy defines the types that the roles use to label directories (the \
             check also warns if SELinux confines Docker's containers)",
        looks_at: "the SELinux mode, and the types in the SELinux policy",
        why: "SELinux denies containers access to directories that are not labelled for them",
        remedy: "check the SELinux types of the directories that containers use",
        level: Level::Warned,
        commands: &[Apply, Restore],
        judge: Judge::Facts(security::selinux),
    },
    BuiltIn {
        name: "firewalld",
        about: "if firewalld is running, `firewall-cmd` can configure it (only a warning), and the \
                host's rules fit into its receipt",
        looks_at: "the state of `firewalld.service`, and the output of `firewall-cmd --state`",
        why: "without `firewall-cmd`, the tool cannot open the ports of the services",
        remedy: "repair `firewall-cmd`, or open the ports by hand",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Facts(security::firewalld),
    },
    BuiltIn {
        name: "open-ports",
        about: "firewalld, if it is running, accepts connections to the cluster's ports only from cluster \
             hosts and the networks in `[access]`",
        looks_at: "the open ports in the firewalld zone that the host's address belongs to",
        why: "the tool does not close ports that were opened by hand, so a client outside the cluster could \
             use them to modify the cluster",
        remedy: "close the ports, and add the networks of your clients to `[access]`",
        level: Level::Warned,
        commands: &[Apply, Restore],
        judge: Judge::Facts(security::open_ports),
    },
    BuiltIn {
        name: "exposure",
        about: "a firewall closes the cluster's ports to strangers",
        looks_at: "`firewall` in `[access]`, the `clients` of each port, and whether firewalld is running",
        why: "ZooKeeper and Mesos cannot authenticate all clients, so whoever reaches them controls the cluster",
        remedy: "remove `firewall` from `[access]`, or set it to \"external\" if you protect the ports yourself",
        level: Level::Warned,
        commands: &[Apply, Restore, Verify],
        judge: Judge::Facts(security::exposure),
    },
    BuiltIn {
        name: "admission",
        about: "the nftables firewall does not separate the hosts of the run from those that `--limit` leaves out",
        looks_at: "the addresses that each host admits, and connections to the hosts that are left out",
        why: "a new host could not join, and a leaving one would be cut off while its tasks run",
        remedy: "add the listed hosts to `--limit`",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Answers(firewall::left_out),
    },
    BuiltIn {
        name: "source-address",
        about: "with the nftables firewall, every host connects to the others from its `address`",
        looks_at: "each host's routes to the services that it uses",
        why: "the firewall would cut the host off",
        remedy: "set `src` on the host's routes, or change its `address`",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Answers(source_address::rejected),
    },
    BuiltIn {
        name: services::task_path::CHECK.name,
        about: "tasks with their own addresses can start on an agent that is new or gets new firewall rules (tested \
             after the changes, so the host fails instead)",
        looks_at: "connections from a short-lived Calico endpoint to the agent and its name server",
        why: "a site's firewall or kernel settings can cut tasks off while all services are healthy",
        remedy: "run the command that the check prints, and make its change permanent",
        level: Level::Excluded,
        commands: &[Apply],
        judge: Judge::Engine,
    },
    BuiltIn {
        name: "names",
        about: "every host resolves the names of the other hosts to their inventory addresses",
        looks_at: "name lookups that run on each host",
        why: "services connect to each other by these names",
        remedy: "add the names to DNS or `/etc/hosts`",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Answers(peers::names),
    },
    BuiltIn {
        name: "reachability",
        about: "every host can reach the ports that its services use on other hosts (\"connection refused\" \
             counts as reachable)",
        looks_at: "a test connection from the host to each of these ports",
        why: "a firewall that blocks these ports would otherwise be noticed only later, when services hang \
             waiting for each other",
        remedy: "open the ports in firewalls and security groups between the hosts",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Answers(peers::reachability),
    },
    BuiltIn {
        name: "spare-members",
        about: "an ensemble member is restarted only if enough other members are healthy to keep the quorum, \
             counting the members that `--limit` excludes",
        looks_at: "the restarts in the plan, and a test connection to each member that is not part of the \
             run",
        why: "if the restart breaks the quorum, the ensemble is unavailable until the restarted member is \
             back",
        remedy: "repair the other members first",
        level: Level::Excluded,
        commands: &[Apply, Restore],
        judge: Judge::Answers(left_out::spare_members),
    },
    BuiltIn {
        name: "needed-services",
        about: "a running service is restarted only if the services that it newly needs are running \
             or part of the run, and loses none while it is outside the run",
        looks_at: "the restarts in the plan, and a test connection to each member that `--limit` excludes",
        why: "Docker would come back without its cluster store, or Mesos-DNS without names",
        remedy: "add the needed service's hosts to `--limit`",
        level: Level::Excluded,
        commands: &[Apply],
        judge: Judge::Answers(left_out::needed_services),
    },
    BuiltIn {
        name: "containers",
        about: "Docker's restart deletes no container for good, kills no task of a site's stopped agent, and stops no container that serves an `[external.*]` \
             endpoint (with `live-restore`, containers keep running)",
        looks_at: "the containers outside Mesos, their ports, and the units that run them",
        why: "a container with `--rm` cannot be started again, and the cluster needs its external services \
             during the run",
        remedy: "run the container without `--rm` or from a unit, or move the service to another host",
        level: Level::Excluded,
        commands: &[Apply, Restore, Rollback, Reset],
        judge: Judge::Facts(containers::containers),
    },
    BuiltIn {
        name: super::FIRST_RUN,
        about: "after the first run on a host that was in use, its agent has the same ID and its containers run, \
             unless the plan announced otherwise (a missing port is only a warning)",
        looks_at: "the agent's ID, the containers and the listening ports, before and after the host's steps",
        why: "a fault that no other check foresees must not reach further hosts",
        remedy: "start the containers again; accept a changed ID by skipping the check for that host",
        level: Level::Failed,
        commands: &[Apply],
        judge: Judge::Engine,
    },
    BuiltIn {
        name: super::LOST_TASKS,
        about: "after each restart on an agent, the tasks that the plan did not announce to kill still run, unless \
             they have finished, were stopped by their framework, or were crashing already",
        looks_at: "the agent's checkpoints, before and after the restart",
        why: "a fault that no other check foresees must not reach further agents",
        remedy: "find the cause on that agent before you run the command again",
        level: Level::Failed,
        commands: &[Apply, Rollback, Reboot, Reset],
        judge: Judge::Engine,
    },
    BuiltIn {
        name: "bgp-peers",
        about: "the run does not change the AS number of a peer whose session is established",
        looks_at: "the host's peers in etcd, and BIRD's sessions",
        why: "a mistyped number would end the working sessions of all hosts at once",
        remedy: "correct `calico_bgp_peers`, or renumber the peer first",
        level: Level::Failed,
        commands: &[Apply, Restore, Rollback],
        judge: Judge::Engine,
    },
    BuiltIn {
        name: "policy",
        about: "no task uses a netgroup or network that the run would remove, and no network in the \
             inventory has the same name as a different, existing network",
        looks_at: "the cluster's current network policy, the tasks that use it, and the receipt (record of \
             earlier runs) on the host that applies the policy",
        why: "the tasks in a removed netgroup would lose all connections that the netgroup allows",
        remedy: "remove the tasks or the conflicting network first, or keep the group in the inventory",
        level: Level::Failed,
        commands: &[Apply, Restore, Rollback],
        judge: Judge::Facts(policy::policy),
    },
    BuiltIn {
        name: "policy-host",
        about: "the run includes an agent that can apply the network policy (without one, the run is refused \
             if the rules have changed; if the tool cannot determine whether they have, it only warns)",
        looks_at: "`--limit`, the reachable hosts, and the cluster's current network policy",
        why: "without such an agent, changes to the policy's rules would not take effect",
        remedy: "run the command again, and include an agent",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Facts(policy::host),
    },
    BuiltIn {
        name: "images",
        about: "each Docker image name refers to the same image on all hosts",
        looks_at: "the digests that the hosts recorded when they pulled the images",
        why: "a tag can be moved to another image in the registry, so hosts that pull at different times can \
             get different images",
        remedy: "pin the image to a digest in the inventory",
        level: Level::Warned,
        commands: &[Apply, Restore],
        judge: Judge::Facts(images::images),
    },
    BuiltIn {
        name: "remaining-hosts",
        about: "at most half of the hosts are excluded by other checks, each role that the remaining \
             hosts depend on keeps a majority of its hosts, and a new cluster with TLS keeps its first agent",
        looks_at: "the results of the other checks",
        why: "a problem that affects most hosts probably has a common cause, and services cannot start \
             without the services that they depend on",
        remedy: "fix the problems on the excluded hosts",
        level: Level::Failed,
        commands: &[Apply, Restore],
        judge: Judge::Findings(remaining::remaining),
    },
];

/// The parts of checks, mostly for commands to which the whole check does not apply.
pub(super) const PARTS: &[Part] = &[
    Part { check: "update", commands: &[Rollback, Reboot, Reset], judge: Judge::Facts(update::later_tool) },
    Part { check: "disk-space", commands: &[Verify, Status], judge: Judge::Facts(data_space::nearly_full) },
    Part { check: "membership", commands: &[Rollback], judge: Judge::Mandatory(membership::other_members) },
    Part { check: "membership", commands: &[Rollback], judge: Judge::Facts(moved_data::moved) },
    Part { check: "membership", commands: &[Restore], judge: Judge::Engine },
    Part { check: "left-members", commands: &[Restore], judge: Judge::Engine },
    Part { check: "left-hosts", commands: &[Rollback], judge: Judge::Engine },
    Part { check: "ip-pool", commands: &[Rollback], judge: Judge::Engine },
    Part {
        check: "marathon-framework",
        commands: &[Apply],
        judge: Judge::Answers(running_apps::changed_user),
    },
    Part { check: "takeover", commands: &[Apply], judge: Judge::Facts(protections::dropped) },
    Part {
        check: "docker-command",
        commands: &[Rollback, Reboot],
        judge: Judge::Facts(|input| requirements::of_check(input, "docker-command")),
    },
    Part {
        check: "localhost",
        commands: &[Rollback, Reboot],
        judge: Judge::Facts(|input| requirements::of_check(&input.changing(), "localhost")),
    },
    // This is the inventory's user, which a rollback may be about to replace.
    Part {
        check: "task-user",
        commands: &[Reboot],
        judge: Judge::Facts(|input| requirements::of_check(&input.changing(), "task-user")),
    },
    Part { check: "tls-revocation", commands: &[Rollback], judge: Judge::Facts(tls::revived_by_record) },
    Part { check: "undo", commands: &[Rollback], judge: Judge::Facts(undo::later_hosts) },
    Part { check: "old-secrets", commands: &[Rollback], judge: Judge::Facts(secrets::old_in_record) },
    Part {
        check: "tls-revocation",
        commands: &[Apply, Restore, Rollback, Reboot, Reset],
        judge: Judge::Mandatory(tls::unsigned_list),
    },
];

impl From<&BuiltIn> for Check {
    fn from(check: &BuiltIn) -> Self {
        let BuiltIn { name, about, looks_at, why, remedy, level, commands, .. } = *check;
        let [name, about, looks_at, why, remedy] = [name, about, looks_at, why, remedy].map(str::to_owned);
        Self { name, about, looks_at, why, remedy, level, commands: commands.iter().copied().collect() }
    }
}
