//! The operator's directory, which keeps a cluster's certificates and secrets between runs.

use std::fs::{DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};

use camino::Utf8PathBuf;
use config::inventory::{Inventory, PathBase};
use config::resolve::Cluster;
use config::tls::Access;
use data::Data;
use model::diagnostic::Source;
use openssl::pkey::PKey;
use openssl::rsa::Rsa;

pub(crate) struct Operator(tempfile::TempDir);

impl Operator {
    /// A directory with a short CA key, since the tool's own would take longer to generate than most tests take to run.
    pub(crate) fn new() -> Self {
        let operator = Self::empty();
        let tls = operator.path().join("tls");
        DirBuilder::new().mode(0o700).create(&tls).unwrap();
        let key = PKey::from_rsa(Rsa::generate(2048).unwrap()).unwrap();
        fs_err::write(tls.join("ca.key"), key.private_key_to_pem_pkcs8().unwrap()).unwrap();
        fs_err::set_permissions(tls.join("ca.key"), Permissions::from_mode(0o600)).unwrap();
        operator
    }

    pub(crate) fn empty() -> Self {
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
