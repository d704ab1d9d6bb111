//! Validated types for names, paths, digests, versions and package identities.
//!
//! A value of these types is valid by construction; no other crate validates it again. This is the lowest crate of the
//! workspace and does no I/O. Start with [`HostName`] and [`HostPath`] for the pattern, and with [`diagnostic`] for
//! errors in files.

pub mod diagnostic;
mod digest;
mod format;
mod interned;
mod key_kind;
mod name;
mod os_release;
mod package;
mod package_key;
mod path;
mod port;
pub mod project;
pub mod text;
mod version;

pub use digest::Digest;
pub use format::{Format, LaterFormat};
pub use interned::{Interned, Pool};
pub use key_kind::KeyKind;
pub use name::{
    AccountName, AttributeName, CheckName, ClusterName, ContainerizerName, FactName, GroupName, HostName,
    KeyFingerprint, KeyPattern, NameError, PackageName, RoleName, RunName, SettingName, SystemWord, UnitName,
    UrlPath, UserName, VarName,
};
pub use os_release::OsRelease;
pub use package::{Arch, Nevra};
pub use package_key::PackageKey;
pub use path::{HostPath, Mode};
pub use port::PortRange;
pub use version::Version;

/// Implements the conversions that `#[serde(try_from = "String", into = "String")]` needs, by `FromStr` and `Display`.
#[macro_export]
macro_rules! stored_as_text {
    ($type:ty) => {
        impl TryFrom<String> for $type {
            type Error = <Self as std::str::FromStr>::Err;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$type> for String {
            fn from(value: $type) -> String {
                value.to_string()
            }
        }
    };
}
