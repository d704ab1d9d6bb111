//! The operator's folder: an inventory with the defaults, and its secrets and certificates.

use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt as _;

use camino::Utf8PathBuf;
use config::inventory::{Inventory, PathBase};
use config::resolve::Cluster;
use config::roles::VarKind;
use config::secrets;
use config::tls::{self, Access};
use data::Data;
use model::diagnostic::Source;

const HEAD: &str = "cluster = { name = 'demo', release = '0.28', containerizers = ['mesos', 'docker'] }\n";

pub(crate) struct Site {
    directory: tempfile::TempDir,
    certificates: Access,
}

impl Site {
    pub(crate) fn new() -> Self {
        let directory =
            tempfile::Builder::new().permissions(std::fs::Permissions::from_mode(0o700)).tempdir().unwrap();
        Self { directory, certificates: Access::Issue }
    }

    /// A site whose five hosts keep their certificates whatever their roles: RSA keys would take most of a simulation's time.
    pub(crate) fn with_lasting_certificates() -> Self {
        let site = Self::new();
        site.cluster(&[1, 2, 3, 4, 5].map(|number| (number, &["master"][..])));
        Self { certificates: Access::Read, ..site }
    }

    /// The cluster with these hosts, given by their numbers and roles.
    pub(crate) fn cluster(&self, hosts: &[(usize, &[&str])]) -> Cluster {
        let has = |role: &str| hosts.iter().any(|(_, roles)| roles.contains(&role));
        let mut text = HEAD.to_owned();
        if has("mesos-master") && !has("zookeeper") {
            text += "[external.zookeeper]\nservers = [\"zk.example.org:2181\"]\n";
        }
        for (number, roles) in hosts {
            writeln!(
                text,
                "[[hosts]]\nname = \"m{number}\"\naddress = \"10.0.0.{number}\"\nroles = {roles:?}"
            )
            .unwrap();
        }
        let (mut cluster, diagnostics) = testkit::fixtures::resolve(&text, &Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        let directory = Utf8PathBuf::from_path_buf(self.directory.path().to_owned()).unwrap();
        let inventory =
            Inventory::parse(&Source::new("inventory.toml", text), &PathBase { directory, home: None })
                .unwrap();

        // The secrets are fixed, because the snapshots have their fingerprints.
        let names = cluster.roles.variables().filter(|(_, variable)| variable.kind == VarKind::Secret);
        let lines: Vec<String> = names.map(|(name, _)| format!("{name} = \"simulated-{name}\"\n")).collect();
        let file = inventory.access.secrets.as_ref().unwrap();
        fs_err::write(file, lines.concat()).unwrap();
        fs_err::set_permissions(file, std::fs::Permissions::from_mode(0o600)).unwrap();
        secrets::load(&inventory, &mut cluster, Access::Issue).unwrap();

        let diagnostics =
            tls::load(&inventory, &mut cluster, self.certificates, jiff::Timestamp::now()).unwrap();
        assert!(
            diagnostics.is_empty() && cluster.hosts.iter().all(|host| host.credentials.is_some()),
            "{diagnostics}"
        );
        cluster.drafts.save().unwrap();
        cluster
    }
}
