//! The operator's directory, which keeps a cluster's certificates and secrets between runs.

use camino::Utf8PathBuf;
use config::inventory::{Inventory, PathBase};
use config::resolve::Cluster;
use config::tls::Access;
use data::Data;
use model::diagnostic::Source;

pub(crate) struct Operator(tempfile::TempDir);

impl Operator {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self) -> &std::path::Path {
        self.0.path()
    }

    /// Resolves an inventory, and issues the missing certificates and secrets.
    pub(crate) fn cluster(&self, text: &str) -> Cluster {
        let (mut cluster, diagnostics) = testkit::fixtures::resolve(text, &Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        let directory = Utf8PathBuf::from_path_buf(self.0.path().to_owned()).unwrap();
        let base = PathBase { directory, home: None };
        let inventory = Inventory::parse(&Source::new("inventory.toml", text), &base).unwrap();
        config::secrets::load(&inventory, &mut cluster, Access::Issue).unwrap();
        config::tls::load(&inventory, &mut cluster, Access::Issue, jiff::Timestamp::now()).unwrap();
        cluster.drafts.save().unwrap();
        cluster
    }
}
