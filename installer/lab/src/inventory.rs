//! The inventory of a lab.

use std::collections::BTreeMap;

use camino::{Utf8Component, Utf8Path, Utf8PathBuf};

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
    /// Whether this is a CI job, which generates secrets and a CA only where the inventory says.
    pub is_in_ci: bool,
    /// The inventory's `[vars]`, which apply to all hosts. Each value is parsed as a TOML value if possible, and is
    /// otherwise written as a string.
    pub vars: BTreeMap<String, String>,
    /// The inventory roles to assign to each master host.
    pub masters: Vec<RoleName>,
    /// The inventory roles to assign to each agent host.
    pub agents: Vec<RoleName>,
}

/// Renders the lab's inventory. The repository path in `contents` must be relative to the inventory's directory.
pub(super) fn inventory(record: &Record, contents: &Contents) -> String {
    let hosts: String = record.hosts.iter().map(|host| host_table(host, contents)).collect();
    let packages = quote(contents.packages.as_str());
    let release = quote(&contents.release);
    let containerizers: Vec<String> =
        contents.containerizers.iter().map(|name| quote(name.as_str())).collect();
    let containerizers = containerizers.join(", ");
    let gateway = record.gateway();
    let paths = if contents.is_in_ci { "secrets = \"secrets.toml\"\n\n[tls]\ndir = \"tls\"\n" } else { "" };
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

[access]
from = ["{gateway}"]
{paths}{vars}{hosts}"#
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
            is_in_ci: false,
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

        [access]
        from = ["172.24.197.1"]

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
    fn a_lab_in_ci_keeps_its_secrets_in_its_directory() {
        let mut record = Record::new(LabId::of(Utf8Path::new("/x")), "172.24.197.0/24".parse().unwrap());
        record.grow(1, 0).unwrap();
        let text = inventory(&record, &Contents { is_in_ci: true, ..contents("dist") });
        let table: toml::Table = text.parse().unwrap();
        assert_eq!(table["access"]["secrets"].as_str(), Some("secrets.toml"));
        assert_eq!(table["tls"]["dir"].as_str(), Some("tls"));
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
