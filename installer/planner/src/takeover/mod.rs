//! Compares the programs that run on a host with those that the inventory would start there.

mod difference;
mod lines;
mod planned;
mod values;

pub use difference::{Difference, differences, keeps};
pub(crate) use lines::{Line, pool_lines, quoted};
