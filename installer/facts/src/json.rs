//! JSON from hosts.

use serde::de::DeserializeOwned;
use serde_json::Value;

/// The maximum number of arrays and objects in a JSON document. Once parsed, each takes a hundred times as much memory
/// as its text. The state of a Mesos master with ten thousand tasks reaches a tenth of this limit.
const MOST: usize = 1 << 20;

/// The maximum document size in bytes, which is also the size limit of a query response.
const LONGEST: usize = 16 << 20;

/// Parses a text from a host; `None` if it is not JSON, or would take too much memory.
pub fn json(text: &str) -> Option<Value> {
    json_as(text)
}

/// Like [`json`], but keeps only the fields that `T` declares.
pub fn json_as<T: DeserializeOwned>(text: &str) -> Option<T> {
    let count = text.bytes().filter(|byte| b"{[".contains(byte)).count();
    (count <= MOST && text.len() <= LONGEST).then(|| serde_json::from_str(text).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_cannot_fill_the_memory_with_empty_objects() {
        let nested = |count: usize| format!("[{}{{}}]", "{},".repeat(count - 2));
        assert!(json(&nested(MOST)).is_some());
        assert_eq!(json(&nested(MOST + 1)), None);
    }
}
