//! Decodes a task's file `task.updates`: records of the type `StatusUpdateRecord`, each after its length
//! (src/messages/messages.proto and include/mesos/mesos.proto of 0.28.2).

use prost::Message;

/// The values of `TaskState`.
pub(super) const RUNNING: i32 = 1;
pub(super) const FINISHED: i32 = 2;
pub(super) const FAILED: i32 = 3;
pub(super) const KILLED: i32 = 4;
pub(super) const LOST: i32 = 5;
pub(super) const ERROR: i32 = 7;

#[derive(Clone, PartialEq, Message)]
struct Record {
    #[prost(message, optional, tag = "2")]
    update: Option<Update>,
}

#[derive(Clone, PartialEq, Message)]
struct Update {
    #[prost(message, optional, tag = "4")]
    status: Option<Status>,
}

/// A `TaskStatus`. Its field `data` is left out, since that has a container's environment.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Status {
    #[prost(int32, tag = "2")]
    pub(super) state: i32,
    #[prost(bytes, tag = "4")]
    pub(super) message: Vec<u8>,
    #[prost(double, tag = "6")]
    pub(super) timestamp: f64,
    #[prost(bool, optional, tag = "8")]
    pub(super) healthy: Option<bool>,
}

/// The agent may be writing the last record, so an incomplete one is skipped.
pub(super) fn statuses(mut file: &[u8]) -> Vec<Status> {
    let records = std::iter::from_fn(|| {
        let (length, rest) = file.split_first_chunk()?;
        let (record, rest) = rest.split_at_checked(u32::from_le_bytes(*length).try_into().ok()?)?;
        file = rest;
        Record::decode(record).ok()
    });
    records.filter_map(|record| record.update?.status).collect()
}

/// The file for updates that each have a state, a message, a time and a health.
#[cfg(any(test, feature = "test-support"))]
pub fn encoded(updates: &[(&str, &str, u32, Option<bool>)]) -> Vec<u8> {
    let states = [("RUNNING", RUNNING), ("FINISHED", FINISHED), ("KILLED", KILLED), ("LOST", LOST)];
    let record = |&(state, message, time, healthy): &(&str, &str, u32, Option<bool>)| {
        let state = states.iter().find(|(name, _)| *name == state).map_or(FAILED, |(_, number)| *number);
        let status = Status { state, message: message.into(), timestamp: time.into(), healthy };
        let bytes = Record { update: Some(Update { status: Some(status) }) }.encode_to_vec();
        [&(bytes.len() as u32).to_le_bytes()[..], &bytes].concat()
    };
    updates.iter().flat_map(record).collect()
}
