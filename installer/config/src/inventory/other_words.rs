//! Hints for unknown keys: names that other tools use, and valid keys placed under the wrong table header.

use std::collections::BTreeMap;

/// Names that other tools, such as Ansible, use for the settings of a host. Each is paired with the equivalent key in
/// `[[hosts]]`.
pub(super) const HOST_KEY_HINTS: [(&str, &str); 26] = [
    ("access_ip", "address"),
    ("ansible_host", "address` in `ssh"),
    ("ansible_port", "port` in `ssh"),
    ("ansible_private_key_file", "identity_file` in `ssh"),
    ("ansible_ssh_common_args", "jump` in `ssh"),
    ("ansible_ssh_host", "address` in `ssh"),
    ("ansible_ssh_port", "port` in `ssh"),
    ("ansible_ssh_private_key_file", "identity_file` in `ssh"),
    ("ansible_ssh_user", "user` in `ssh"),
    ("ansible_user", "user` in `ssh"),
    ("bastion", "ssh = { jump = \"…\" }"),
    ("host", "address"),
    ("hostname", "name"),
    ("internal_address", "address"),
    ("ip", "address"),
    ("port", "ssh = { port = … }"),
    ("private_address", "address"),
    ("private_ip", "address"),
    ("public_address", "ssh = { address = \"…\" }"),
    ("public_ip", "ssh = { address = \"…\" }"),
    ("rack", "attributes = { rack = \"…\" }"),
    ("role", "roles"),
    ("ssh_address", "ssh = { address = \"…\" }"),
    ("ssh_port", "ssh = { port = … }"),
    ("user", "ssh = { user = \"…\" }"),
    ("zone", "attributes = { zone = \"…\" }"),
];

/// Builds the hints for known names that are not variables, but appear in the `vars` of a host or group. `keys` are the
/// valid keys of the enclosing `table`. Such a key ends up in `vars` by mistake if it is written below the `vars` table
/// header.
pub(super) fn misplaced_key_hints(table: &str, keys: &[&str]) -> BTreeMap<String, String> {
    let own = keys.iter().map(|key| ((*key).to_owned(), format!("{key}` directly in `{table}")));
    let ansible_hints = ansible_hints().into_iter().map(|(word, here)| (word.to_owned(), here.to_owned()));
    own.chain(ansible_hints).collect()
}

/// Ansible's SSH variable names, each with the equivalent inventory key.
pub(super) fn ansible_hints() -> BTreeMap<&'static str, &'static str> {
    HOST_KEY_HINTS.into_iter().filter(|(word, _)| word.starts_with("ansible_")).collect()
}
