//! Compares a definition with the cluster, and with the app that it replaces.

pub(crate) mod advice;
pub mod balancer;
pub(crate) mod update;
