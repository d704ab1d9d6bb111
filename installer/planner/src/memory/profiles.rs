//! The network policy on an in-memory host: a model of the program that [`policy::Program`] sends its requests to.

use std::collections::BTreeMap;

use model::Digest;
use serde_json::{Value, json};

use super::MemoryError;

/// Requests refer to a Docker network's Calico profile by this prefix followed by the network's name. In the stored
/// policy, the profile is named after the network ID instead.
const NETWORK: &str = "network ";

/// The profiles and networks of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryProfiles {
    /// The keys `rules` and `tags` of each profile, with their JSON.
    pub keys: BTreeMap<String, BTreeMap<&'static str, String>>,
    /// Network names by ID.
    pub networks: BTreeMap<String, String>,
    /// The tasks that use each profile.
    pub tasks: BTreeMap<String, Vec<String>>,
    /// How many more writes succeed before the simulated policy program is killed; `None` for no limit.
    pub writes_left: Option<usize>,
}

impl MemoryProfiles {
    /// The output of a script that reads the policy; `None` for any other script.
    pub fn read(&self, script: &str) -> Option<String> {
        let request = request(script, "read")?;
        let mut profiles = json!(self.keys);
        for (id, tasks) in self.tasks.iter().filter(|_| request["tasks"] == true) {
            profiles[id]["tasks"] = json!(tasks);
        }
        let networks = if request["networks"] == true { json!(self.networks) } else { json!({}) };
        Some(json!({ "policy": { "profiles": profiles, "networks": networks, "unusable": {} } }).to_string())
    }

    /// Runs a script that changes the policy, one key after another.
    ///
    /// # Errors
    /// The script has no request, tasks use a profile that it removes, or it was killed.
    pub fn write(&mut self, script: &str) -> Result<(), MemoryError> {
        let mut request = request(script, "write").ok_or("the script has no request")?;
        let written = request["write"].as_array().into_iter().flatten();
        for name in written.filter_map(|profile| profile["id"].as_str()?.strip_prefix(NETWORK)) {
            self.count_write()?;
            self.networks.insert(id_of(name), name.to_owned());
        }
        replace_names(&mut request);
        for profile in request["write"].as_array().into_iter().flatten() {
            let id = profile["id"].as_str().ok_or("a profile has no ID")?;
            for (key, value) in [("rules", profile), ("tags", &profile["tags"])] {
                self.count_write()?;
                self.keys.entry(id.to_owned()).or_default().insert(key, value.to_string());
            }
        }
        for id in request["remove"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            if self.tasks.contains_key(id) {
                return Err(format!("tasks use {id}").into());
            }
            self.count_write()?;
            self.keys.remove(id);
            self.networks.remove(id);
        }
        Ok(())
    }

    fn count_write(&mut self) -> Result<(), MemoryError> {
        self.writes_left = self.writes_left.map(|left| left.checked_sub(1).ok_or("killed")).transpose()?;
        Ok(())
    }
}

/// Extracts the JSON request from a shell script that calls the Python policy program with `verb` (`read` or `write`).
fn request(script: &str, verb: &str) -> Option<Value> {
    let (_, call) = script.split_once(&format!("python3 -I - {verb} "))?;
    serde_json::from_str(call.lines().nth(1)?).ok()
}

fn id_of(network: &str) -> String {
    Digest::of(network).to_string()
}

/// Replaces network names with their IDs.
fn replace_names(value: &mut Value) {
    match value {
        Value::Object(entries) => entries.values_mut().for_each(replace_names),
        Value::Array(items) => items.iter_mut().for_each(replace_names),
        Value::String(text) => {
            if let Some(name) = text.strip_prefix(NETWORK) {
                *text = id_of(name);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
