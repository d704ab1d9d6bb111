//! Network policy rules, and the connections that they allow. This crate does no I/O.
//!
//! A [`Policy`] gives each [`Group`] of tasks a [`Profile`] of [`Rule`]s. [`Policy::decide`] determines what happens to
//! a packet between two [`Party`]s. The [`Matrix`], the effects of a [`Change`] and the expectations of `verify` are
//! all derived from that decision.
//!
//! [`Declared`] is the policy in an inventory. [`Stored`] is the policy of a running cluster, which a [`Program`] on
//! one host reads and writes.

mod change;
mod decide;
mod declared;
mod desired;
mod group;
mod import;
mod matrix;
mod party;
mod profile;
mod program;
mod question;
mod rule;
mod stored;
mod syntax;
mod traffic;
mod warnings;

pub use change::{Change, Effect, Obstacle};
pub use decide::{Cause, Decision, Packet, Ruling, Service, Verdict};
pub use declared::{Declared, DeclaredList, Reason};
pub use desired::{Applied, DesiredPolicy};
pub use group::{Group, Kind, NameError, Tag};
pub use import::import;
pub use matrix::{Matrix, Reach};
pub use party::{Party, Site, SiteHost};
pub use profile::{Direction, Policy, Profile};
pub use program::Program;
pub use question::PartyError;
pub use rule::{Action, Ports, Protocol, Rule, Side};
pub use stored::Stored;
pub use syntax::{SyntaxError, WrittenRule};
pub use traffic::Traffic;
pub use warnings::warnings;

/// The maximum number of groups that an inventory may declare.
pub const MOST_GROUPS: usize = 1000;

/// The maximum total number of rules, after each `hosts` condition is expanded to addresses.
pub const MOST_RULES: usize = 10_000;
