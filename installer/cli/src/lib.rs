//! The command line of `calico-mesos-install`: arguments, commands, output and journals.
//!
//! This is the top crate of the workspace and a good starting point. The commands are implemented in the crates
//! below, each of which has a front page like this one:
//!
//! | crate | topic |
//! |---|---|
//! | [`cluster`] | from an inventory to the desired state of every host, and to a plan with reasons |
//! | [`deploy`] | a run: connecting, gathering facts, asking for consent, changing hosts, confirming the result |
//! | [`transport`] | remote commands, and the verification of host keys |
//! | [`build`] | from sources to RPMs and a repository |
//! | [`lab`] | local hosts for development and tests |
//! | [`model`] | the common types of all crates: names, paths, digests, mistakes |
//! | [`local`] | atomic replacement of local files, and locks between concurrent runs |
//!
//! To follow one command, start with its file in [`commands`], for example `apply`. [`report`] shows the events of a
//! run, [`journal`] parses the journals of past runs. `docs/design.md` explains the design decisions.

pub mod alike;
pub mod commands;
pub mod escape;
pub mod journal;
pub mod line;
pub mod report;
