//! The table of checks for every host, independent of its roles.

use super::{
    Check, Input, Problem, downgrade, flags, host, identity, images, left_out, membership, mounts,
    other_clusters, peers, policy, ports, remaining, restore, secrets, security, tls, transaction, update,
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
    pub(super) judge: Judge,
}

pub(super) enum Judge {
    /// Uses the facts.
    Facts(fn(&Input<'_>) -> Vec<Problem>),
    /// Uses the responses to additional queries, which take another round trip.
    Answers(fn(&Input<'_>) -> Vec<Problem>),
    /// Uses the requirements of the roles only.
    Requirements,
    /// Uses the findings of all checks before it.
    Findings(fn(&Input<'_>, &[Finding]) -> Vec<Problem>),
}

/// The built-in checks, in the order of their output. Requirements of roles are added to one of them by name, or
/// define their own.
pub(super) const BUILT_IN: &[BuiltIn] = &[
    BuiltIn {
        name: "ownership",
        about: "the host was not installed for another cluster or under another name, and the secrets and \
             certificates do not belong to another cluster",
        looks_at: "the receipt on the host, and the cluster names recorded in the secrets file and the `[tls]` \
             directory",
        why: "two inventories would revert each other's changes on every run",
        remedy: "correct the address in the inventory, or take over the host with `--adopt`; give each \
             cluster its own `secrets` and `dir`",
        level: Level::Failed,
        judge: Judge::Facts(|input| {
            [host::ownership(input), other_clusters::files(input)].into_iter().flatten().collect()
        }),
    },
    BuiltIn {
        name: "update",
        about: "the host was not installed by a newer version of the tool, and upgrading the tool does not \
             remove a key or password from any of the host's roles",
        looks_at: "the version in the host's receipt, and the plan",
        why: "an older version would undo the changes of a newer one, and a changed default must not \
             silently disable a security feature",
        remedy: "upgrade the tool; or read its CHANGELOG.md and set the variable that the check reports",
        level: Level::Failed,
        judge: Judge::Facts(update::update),
    },
    BuiltIn {
        name: "systemd",
        about: "the host runs systemd, and none of its required units is masked",
        looks_at: "PID 1 and the unit states",
        why: "services are systemd units, and masked units cannot start",
        remedy: "use another host, or unmask the unit",
        level: Level::Excluded,
        judge: Judge::Facts(host::systemd),
    },
    BuiltIn {
        name: "package-manager",
        about: "rpm and either dnf or yum are installed, rpm's database is readable, and rpm can use `[packages] keys`",
        looks_at: "`rpm`, `dnf` and `yum` on the host",
        why: "packages cannot be installed otherwise, and a damaged database looks like an empty one",
        remedy: "install dnf and rpm, run `rpm --rebuilddb`, or sign with a plain RSA key",
        level: Level::Excluded,
        judge: Judge::Facts(host::package_manager),
    },
    BuiltIn {
        name: "paths",
        about: "the path of each managed file is free or holds a regular file, and root can write to every \
             path that the plan changes",
        looks_at: "the file types at these paths, mounts, and root's write permission",
        why: "a managed file cannot replace a directory, or a file that is immutable, read-only or a mount \
             point",
        remedy: "move the existing directory, or make the path writable",
        level: Level::Excluded,
        judge: Judge::Facts(host::paths),
    },
    BuiltIn {
        name: mounts::MOUNTS,
        about: "the file systems of data directories are mounted; a failure stops the run on an ensemble \
             member, and only excludes any other host",
        looks_at: "the current mounts, `/etc/fstab`, mount units in `/etc/systemd/system`, and the mounts \
             recorded by the last run",
        why: "an empty mount point looks like lost data, and services would write to the underlying disk",
        remedy: "mount the file system",
        level: Level::Failed,
        judge: Judge::Facts(mounts::missing),
    },
    BuiltIn {
        name: "disk-space",
        about: "the file systems have enough free space for uploads, packages, data and logs",
        looks_at: "free space, compared with the sizes of the packages to upload and install; free space and \
             inodes in the data directories",
        why: "a transaction that runs out of disk space leaves packages partly installed",
        remedy: "free some space, or enlarge the file system",
        level: Level::Excluded,
        judge: Judge::Facts(host::disk_space),
    },
    BuiltIn {
        name: "memory",
        about: "the host has enough memory for its services, does not offer more memory than it has, and is \
             not swapping heavily if it runs a quorum member",
        looks_at: "the host's memory, compared with the resources that its roles offer",
        why: "the kernel kills processes when memory runs out",
        remedy: "use a larger host, or offer less memory",
        level: Level::Excluded,
        judge: Judge::Facts(host::memory),
    },
    BuiltIn {
        name: "kernel-modules",
        about: "the kernel modules that the roles require are available, and can be loaded",
        looks_at: "`/sys/module` and `/lib/modules` of the running kernel, `/etc/modprobe.d`, `kernel.modules_disabled`",
        why: "without these modules, services start but their network traffic is lost",
        remedy: "install the package that contains the kernel modules",
        level: Level::Excluded,
        judge: Judge::Facts(host::kernel_modules),
    },
    BuiltIn {
        name: "hostname",
        about: "host names are unique, match the inventory and persist across reboots",
        looks_at: "the host names reported by the kernels, and `/etc/hostname`",
        why: "services register under the kernel's host name, and duplicates replace each other",
        remedy: "set the name with `hostnamectl set-hostname NAME`",
        level: Level::Excluded,
        judge: Judge::Facts(identity::hostname),
    },
    BuiltIn {
        name: "address",
        about: "each host's inventory address is assigned to one of its interfaces, and is not a network or \
             broadcast address",
        looks_at: "the addresses of the host's interfaces, with their networks",
        why: "services bind to this address, which is impossible if a cloud or a router translates it (NAT)",
        remedy: "set `address` to the interface's address, and `ssh = { address = … }` to the translated one",
        level: Level::Excluded,
        judge: Judge::Facts(identity::address),
    },
    BuiltIn {
        name: "machine-id",
        about: "machine IDs are unique; hosts that have always shared an ID, such as clones of one image, \
             only cause a warning",
        looks_at: "`/etc/machine-id` on all hosts",
        why: "hosts with the same ID get their DHCP leases and logs mixed up",
        remedy: "generate a new ID with `systemd-machine-id-setup` on all but one of the hosts, and reboot them",
        level: Level::Excluded,
        judge: Judge::Facts(identity::machine_id),
    },
    BuiltIn {
        name: "clock",
        about: "the clocks of all hosts differ by at most 30 s",
        looks_at: "the clocks of all hosts, corrected for the duration of the query",
        why: "with a wrong clock, certificates are rejected and logs cannot be compared",
        remedy: "set the clock, and synchronise it with NTP",
        level: Level::Excluded,
        judge: Judge::Facts(identity::clock),
    },
    BuiltIn {
        name: "time-zone",
        about: "the hosts have the same time zone",
        looks_at: "the UTC offset of each host",
        why: "services log in local time, so logs from different time zones cannot be compared",
        remedy: "set the same time zone on all hosts",
        level: Level::Warned,
        judge: Judge::Facts(identity::time_zone),
    },
    BuiltIn {
        name: "unfinished-restore",
        about: "the host is not in the middle of a restore",
        looks_at: "a marker file that `restore` keeps on the host",
        why: "services could start without data, or assign IP addresses that tasks already use",
        remedy: "run `restore` again",
        level: Level::Excluded,
        judge: Judge::Facts(restore::unfinished),
    },
    BuiltIn {
        name: "membership",
        about: "running ensembles are not split, and their membership can be changed safely",
        looks_at: "what each member reports about itself and the other members",
        why: "members that start a separate ensemble look healthy, but have no data",
        remedy: "follow the help that the check prints, then run the command again",
        level: Level::Failed,
        judge: Judge::Facts(membership::membership),
    },
    BuiltIn {
        name: "left-members",
        about: "members that were removed from the inventory are no longer running with an outdated member \
             list",
        looks_at: "connections from a remaining member to the removed ones",
        why: "members with different lists can elect two leaders",
        remedy: "keep their hosts in the inventory for one more run, with `roles = []`",
        level: Level::Failed,
        judge: Judge::Answers(membership::left),
    },
    BuiltIn {
        name: "ports",
        about: "the ports of the host's services are not used by other programs",
        looks_at: "the processes that listen on the ports of the roles, with their units",
        why: "the service would fail to start, and systemd would restart it endlessly",
        remedy: "stop the other program, or configure another port for the service",
        level: Level::Excluded,
        judge: Judge::Facts(ports::ports),
    },
    BuiltIn {
        name: "versions",
        about: "the versions of other software on the host are compatible with the roles' services",
        looks_at: "the versions of packages, and the facts that roles define",
        why: "a service fails with incompatible software, at startup or later",
        remedy: "update the package, or install it from the tool's repository",
        level: Level::Excluded,
        judge: Judge::Requirements,
    },
    BuiltIn {
        name: "downgrade",
        about: "no package that was installed outside this tool would be downgraded",
        looks_at: "the installed packages, compared with those in the repository",
        why: "an older version may be unable to read data written by a newer one",
        remedy: "keep the installed package with `[packages] provided`, or add a release with its version",
        level: Level::Excluded,
        judge: Judge::Facts(downgrade::downgrade),
    },
    BuiltIn {
        name: "provided",
        about: "the hosts' own repositories contain the packages listed in `[packages] provided`",
        looks_at: "the result of a dry run of the installation with dnf or yum",
        why: "the transaction would fail in the middle of the run",
        remedy: "install the package, add a repository that contains it, or remove it from `[packages] provided`",
        level: Level::Excluded,
        judge: Judge::Answers(transaction::provided),
    },
    BuiltIn {
        name: "repositories",
        about: "the host's own package repositories are reachable",
        looks_at: "the result of a dry run of the installation with dnf or yum",
        why: "if one repository fails, dnf and yum install nothing, not even uploaded packages",
        remedy: "correct the repository in /etc/yum.repos.d, or disable it",
        level: Level::Excluded,
        judge: Judge::Answers(transaction::repositories),
    },
    BuiltIn {
        name: "transaction",
        about: "the host's package manager accepts the packages: no dependency is missing or hidden by an \
             exclude list, version lock or module, no files conflict with another package, and signature \
             requirements are met",
        looks_at: "the result of a dry run of the installation with rpm and dnf or yum",
        why: "the transaction would fail in the middle of the run",
        remedy: "follow the help that the check prints, or keep the host's own package with `[packages] \
             provided`",
        level: Level::Excluded,
        judge: Judge::Answers(transaction::transaction),
    },
    BuiltIn {
        name: "secrets",
        about: "the secrets file (`[access] secrets`) matches the hosts; secrets that the run replaces are \
             listed",
        looks_at: "the secrets in managed files on the hosts",
        why: "a secrets file that is missing, empty or from another cluster would replace all secrets",
        remedy: "get the cluster's secrets file from a backup or from another operator",
        level: Level::Failed,
        judge: Judge::Facts(secrets::secrets),
    },
    BuiltIn {
        name: "tls-authority",
        about: "each host trusts a new CA before it gets certificates from that CA, and trusts the old CA \
             while its certificates are in use",
        looks_at: "the CA certificates in managed files on the host",
        why: "if the CA directory is missing on the operator's machine, the tool creates a second CA that \
             the hosts do not trust",
        remedy: "restore the CA directory, or replace the CA in three steps",
        level: Level::Excluded,
        judge: Judge::Facts(tls::authority),
    },
    BuiltIn {
        name: "tls-expiry",
        about: "no certificate is about to expire",
        looks_at: "the certificates on the host and those configured in `[tls]`, and the host's clock",
        why: "a service that restarts after its certificate has expired cannot connect to the others",
        remedy: "run `apply`; if you provide your own certificates, renew them first",
        level: Level::Warned,
        judge: Judge::Facts(tls::expiry),
    },
    BuiltIn {
        name: "tls-revocation",
        about: "changes to the certificate revocation list are reported",
        looks_at: "the revocation list on the host, compared with the one that the run would install",
        why: "a host with a revoked certificate is denied access, and an outdated copy of the CA directory \
             would make revoked certificates valid again",
        remedy: "include the host in the run, or get the current CA directory",
        level: Level::Warned,
        judge: Judge::Facts(tls::revocation),
    },
    BuiltIn {
        name: "stray-flags",
        about: "flag directories, in which a program reads every file as an option, contain no unknown files",
        looks_at: "the files in the roles' flag directories",
        why: "a leftover file, for example an editor's backup, can prevent a service from starting or change its behaviour",
        remedy: "delete the file, or set the option in the inventory",
        level: Level::Excluded,
        judge: Judge::Facts(flags::stray_flags),
    },
    BuiltIn {
        name: "selinux",
        about: "the SELinux policy defines the types that the roles use; warns if SELinux is enforcing",
        looks_at: "the SELinux mode, and the types in the SELinux policy",
        why: "containers are denied access to directories with other types",
        remedy: "check the SELinux types of the directories that containers use",
        level: Level::Warned,
        judge: Judge::Facts(security::selinux),
    },
    BuiltIn {
        name: "firewalld",
        about: "firewalld can be configured, if it is running",
        looks_at: "firewalld's unit and `firewall-cmd --state`",
        why: "the ports of the services would stay closed",
        remedy: "repair `firewall-cmd`, or open the ports by hand",
        level: Level::Warned,
        judge: Judge::Facts(security::firewalld),
    },
    BuiltIn {
        name: "open-ports",
        about: "firewalld, if it is running, accepts connections to the cluster's ports only from cluster \
             hosts and the networks in `[access]`",
        looks_at: "the open ports in the zone of the host's address",
        why: "ports that were opened by hand stay open, so a client outside the cluster could modify the \
             cluster",
        remedy: "close the ports, and add the networks of your clients to `[access]`",
        level: Level::Warned,
        judge: Judge::Facts(security::open_ports),
    },
    BuiltIn {
        name: "names",
        about: "every host resolves the names of all others to their addresses",
        looks_at: "the host's own resolver",
        why: "services connect to each other by these names",
        remedy: "add the names to DNS or `/etc/hosts`",
        level: Level::Excluded,
        judge: Judge::Answers(peers::names),
    },
    BuiltIn {
        name: "reachability",
        about: "every host can reach the ports on other hosts that its roles connect to; \"connection \
             refused\" counts as reachable",
        looks_at: "a connection to each of these ports, from the host itself",
        why: "a firewall between hosts would otherwise be noticed only when services wait for each other",
        remedy: "open the ports in firewalls and security groups between the hosts",
        level: Level::Excluded,
        judge: Judge::Answers(peers::reachability),
    },
    BuiltIn {
        name: "spare-members",
        about: "an ensemble member restarts only while enough other members are serving, including those \
             excluded by `--limit`",
        looks_at: "the plan, and a connection to each member that is not part of the run",
        why: "without a quorum, the ensemble is unavailable until the member is back",
        remedy: "repair the other members first",
        level: Level::Excluded,
        judge: Judge::Answers(left_out::spare_members),
    },
    BuiltIn {
        name: "policy",
        about: "no task uses a netgroup or network that would be removed, and no existing network has the \
             same name as a declared one",
        looks_at: "the stored network policy with its tasks, and the receipt of the host that applies it",
        why: "the tasks in a removed group would lose all connections that the group allows",
        remedy: "remove the tasks or the conflicting network first, or keep the group in the inventory",
        level: Level::Failed,
        judge: Judge::Facts(policy::policy),
    },
    BuiltIn {
        name: "policy-host",
        about: "the run includes an agent that can apply the network policy; if not, the run is refused when \
             the rules are known to have changed",
        looks_at: "`--limit`, the reachable hosts, and the stored network policy",
        why: "changed rules would not take effect",
        remedy: "run the command again, and include an agent",
        level: Level::Failed,
        judge: Judge::Facts(policy::host),
    },
    BuiltIn {
        name: "images",
        about: "each image name refers to the same image on all hosts",
        looks_at: "the digests that the hosts recorded when they pulled the images",
        why: "a registry can move a tag to another image between two pulls",
        remedy: "pin the image to a digest in the inventory",
        level: Level::Warned,
        judge: Judge::Facts(images::images),
    },
    BuiltIn {
        name: "remaining-hosts",
        about: "the other checks exclude at most half of the hosts, and every role that others depend on \
             keeps a majority of its hosts",
        looks_at: "the results of the other checks",
        why: "a problem that affects most hosts has a common cause, and services cannot start without \
             their dependencies",
        remedy: "fix the problems on the excluded hosts",
        level: Level::Failed,
        judge: Judge::Findings(remaining::remaining),
    },
];

impl From<&BuiltIn> for Check {
    fn from(check: &BuiltIn) -> Self {
        let BuiltIn { name, about, looks_at, why, remedy, level, .. } = *check;
        let [name, about, looks_at, why, remedy] = [name, about, looks_at, why, remedy].map(str::to_owned);
        Self { name, about, looks_at, why, remedy, level }
    }
}
