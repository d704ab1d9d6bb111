//! Looks at tasks on their agents: their output, their ends, their use of resources and their connections.

pub mod blocked;
pub mod ends;
pub mod logs;
pub(crate) mod programs;
pub mod usage;
