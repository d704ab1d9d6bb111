//! What the product relies on from each program, asked of the program itself.
//!
//! The same tests pass with the stand-ins and with the real programs, so a stand-in cannot agree with the product alone.

mod calico;
mod marathon;
pub(crate) mod marathon_lb;
mod marathon_state;
mod mesos;
pub(crate) mod mesos_dns;
mod reservations;
