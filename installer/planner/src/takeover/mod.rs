//! Compares the programs that run on a host with those that the inventory would start there.

mod competing;
mod difference;
mod directives;
pub(crate) mod layout;
mod lines;
mod planned;
mod protections;
mod values;

pub use competing::site_files;
pub(crate) use competing::{
    Competitor, added_settings, compares_marathon, competitors, flag_file, former_marathon_user,
    unapplied_variables,
};
pub use difference::{Difference, differences, keeps};
pub(crate) use directives::kills_children;
pub(crate) use lines::{Line, pool_lines, quoted};
pub(crate) use planned::has_secrets;
pub(crate) use protections::dropped_protections;
pub(crate) use values::{NETWORK_ISOLATOR, znode};
