//! The inventory of a lab.

use std::collections::BTreeMap;

use camino::{Utf8Component, Utf8Path, Utf8PathBuf};
use serde::Deserialize;

use model::{ContainerizerName, RoleName};

use super::record::{Host, Record, Role};

/// The settings of a lab's inventory besides its hosts.
#[derive(Debug, Clone)]
pub struct Contents {
    /// The name of the release to install on the lab's hosts.
    pub release: String,
    /// The directory of the package repository.
    pub packages: Utf8PathBuf,
    /// The containerizers of the agents.
    pub containerizers: Vec<ContainerizerName>,
    /// Additional tables for the inventory. This machine's address is added to `[access] from`, if that key exists.
    pub tables: toml::Table,
    /// The inventory's `[vars]`, which apply to all hosts. Each value is parsed as a TOML value if possible, and is
    /// otherwise written as a string.
    pub vars: BTreeMap<String, String>,
    /// The inventory roles to assign to each master host.
    pub masters: Vec<RoleName>,
    /// The inventory roles to assign to each agent host.
    pub agents: Vec<RoleName>,
}

/// The parts of another inventory that a lab reads.
#[derive(Deserialize)]
struct Other {
    cluster: Cluster,
    #[serde(default)]
    vars: toml::Table,
    #[serde(default)]
    hosts: Vec<Hosts>,
    #[serde(flatten)]
    tables: toml::Table,
}

#[derive(Deserialize)]
struct Cluster {
    containerizers: Option<Vec<ContainerizerName>>,
}

#[derive(Deserialize)]
struct Hosts {
    roles: Vec<RoleName>,
}

impl Contents {
    /// Adds those of the roles in `offered` that a host of `inventory` has, so that new hosts are like its own.
    #[must_use]
    pub fn with_roles_in_use(mut self, offered: &Self, inventory: &str) -> Self {
        let hosts = toml::from_str::<Other>(inventory).map(|other| other.hosts).unwrap_or_default();
        for (own, offered) in [(&mut self.masters, &offered.masters), (&mut self.agents, &offered.agents)] {
            for role in offered {
                if !own.contains(role) && hosts.iter().any(|host| host.roles.contains(role)) {
                    own.push(role.clone());
                }
            }
        }
        self
    }

    /// Copies the host-independent settings from another inventory: the containerizers, `[rollout]`, `[access]`, `[tls]`,
    /// and any additional roles of masters and agents. Variables are copied too, unless `self` already sets them.
    ///
    /// # Errors
    ///
    /// The text is not an inventory.
    pub fn with_settings_of(mut self, inventory: &str) -> Result<Self, toml::de::Error> {
        let other: Other = toml::from_str(inventory)?;
        self.containerizers = other.cluster.containerizers.unwrap_or(self.containerizers);
        self.tables = other.tables;
        self.tables.retain(|name, _| ["rollout", "access", "tls"].contains(&name));
        for roles in [&mut self.masters, &mut self.agents] {
            if let Some(hosts) =
                other.hosts.iter().find(|hosts| !roles.is_empty() && hosts.roles.starts_with(roles))
            {
                roles.clone_from(&hosts.roles);
            }
        }
        for (name, value) in other.vars {
            self.vars.entry(name).or_insert_with(|| value.to_string());
        }
        Ok(self)
    }
}

/// Renders the lab's inventory. The repository path in `contents` must be relative to the inventory's directory.
pub(super) fn inventory(record: &Record, contents: &Contents) -> String {
    let hosts: String = record.hosts.iter().map(|host| host_table(host, contents)).collect();
    let packages = quote(contents.packages.as_str());
    let release = quote(&contents.release);
    let containerizers: Vec<String> =
        contents.containerizers.iter().map(|name| quote(name.as_str())).collect();
    let containerizers = containerizers.join(", ");
    let mut tables = contents.tables.clone();
    if let Some(from) = tables.get_mut("access").and_then(|access| access.get_mut("from")?.as_array_mut()) {
        from.push(record.gateway().to_string().into());
    }
    let tables = if tables.is_empty() { String::new() } else { format!("\n{tables}") };
    let vars: String = contents.vars.iter().map(|(name, value)| variable(name, value)).collect();
    let vars = if vars.is_empty() { vars } else { format!("\n[vars]\n{vars}") };
    format!(
        r#"# Local hosts made by `lab up`. Change what you like: `lab up` only ever adds hosts at the end.

[cluster]
name = "lab"
release = {release}
containerizers = [{containerizers}]

[packages]
repo = {packages}

[ssh]
user = "root"
identity_file = "id_ed25519"
known_hosts = "known_hosts"
{tables}{vars}{hosts}"#
    )
}

/// Renders the inventory's `[[hosts]]` entry for one host.
pub(super) fn host_table(host: &Host, contents: &Contents) -> String {
    let Host { name, address, .. } = host;
    let roles = match host.role {
        Role::Master => &contents.masters,
        Role::Agent => &contents.agents,
    };
    let roles: Vec<String> = roles.iter().map(|role| format!("\"{role}\"")).collect();
    let roles = roles.join(", ");
    format!("\n[[hosts]]\nname = \"{name}\"\naddress = \"{address}\"\nroles = [{roles}]\n")
}

/// Formats a variable as a TOML line.
fn variable(name: &str, value: &str) -> String {
    let is_bare = name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    let name = if is_bare { name.to_owned() } else { quote(name) };
    format!("{name} = {}\n", value.parse::<toml::Value>().unwrap_or_else(|_| value.into()))
}

/// Formats `text` as a quoted TOML string.
fn quote(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

/// Returns the relative path from the directory `from` to `to`. Both must be absolute.
pub(super) fn relative(from: &Utf8Path, to: &Utf8Path) -> Utf8PathBuf {
    let common = from.components().zip(to.components()).take_while(|(a, b)| a == b).count();
    let up = from.components().skip(common).map(|_| Utf8Component::ParentDir);
    up.chain(to.components().skip(common)).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::names::LabId;

    /// Returns inventory settings that use the built-in roles.
    pub(crate) fn contents(packages: &str) -> Contents {
        let role = |name: &str| vec![name.parse().unwrap()];
        Contents {
            release: "lab".to_owned(),
            packages: packages.into(),
            containerizers: vec!["mesos".parse().unwrap()],
            tables: toml::Table::new(),
            vars: BTreeMap::new(),
            masters: role("master"),
            agents: role("agent"),
        }
    }

    #[test]
    fn hosts_are_named_one_by_one() {
        let mut record = Record::new(LabId::of(Utf8Path::new("/x")), "172.24.197.0/24".parse().unwrap());
        record.grow(1, 1).unwrap();
        insta::assert_snapshot!(inventory(&record, &contents("../dist")), @r#"
        # Local hosts made by `lab up`. Change what you like: `lab up` only ever adds hosts at the end.

        [cluster]
        name = "lab"
        release = "lab"
        containerizers = ["mesos"]

        [packages]
        repo = "../dist"

        [ssh]
        user = "root"
        identity_file = "id_ed25519"
        known_hosts = "known_hosts"

        [[hosts]]
        name = "master-1"
        address = "172.24.197.101"
        roles = ["master"]

        [[hosts]]
        name = "agent-1"
        address = "172.24.197.102"
        roles = ["agent"]
        "#);
    }

    #[test]
    fn new_hosts_get_the_roles_of_init_that_the_lab_has() {
        let mut record = Record::new(LabId::of(Utf8Path::new("/x")), "172.24.197.0/24".parse().unwrap());
        record.grow(1, 1).unwrap();
        let like_init =
            contents("dist").with_settings_of(include_str!("../../../inventory.example.toml")).unwrap();
        let mut like_earlier_init = like_init.clone();
        like_earlier_init.agents.pop();
        for lab in [&like_init, &like_earlier_init, &contents("dist")] {
            let new = contents("dist").with_roles_in_use(&like_init, &inventory(&record, lab));
            assert_eq!((&new.masters, &new.agents), (&lab.masters, &lab.agents));
        }
    }

    #[test]
    fn odd_paths_are_quoted() {
        let mut record = Record::new(LabId::of(Utf8Path::new("/x")), "172.24.197.0/24".parse().unwrap());
        record.grow(1, 0).unwrap();
        let odd = "a \"b\" \\c";
        let table: toml::Table = inventory(&record, &contents(odd)).parse().unwrap();
        assert_eq!(table["packages"]["repo"].as_str(), Some(odd));
    }

    #[test]
    fn variables_arrive_with_their_types() {
        let mut record = Record::new(LabId::of(Utf8Path::new("/x")), "172.24.197.0/24".parse().unwrap());
        record.grow(1, 0).unwrap();
        let vars = toml::toml! { pause = "2s"  count = 3  "odd name" = { a = ["b"] } };
        let given = [("pause", "2s"), ("count", "3"), ("odd name", r#"{ a = ["b"] }"#)];
        let given = given.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let text = inventory(&record, &Contents { vars: given, ..contents("dist") });
        let table: toml::Table = text.parse().unwrap();
        assert_eq!((table["vars"].as_table(), table["hosts"].as_array().unwrap().len()), (Some(&vars), 1));
    }

    #[test]
    fn relative_paths() {
        let way = |from: &str, to: &str| relative(Utf8Path::new(from), Utf8Path::new(to)).into_string();
        assert_eq!(way("/x/.lab", "/x/dist"), "../dist");
        assert_eq!(way("/x", "/x/dist"), "dist");
        assert_eq!(way("/tmp/lab", "/home/me/dist"), "../../home/me/dist");
    }
}
