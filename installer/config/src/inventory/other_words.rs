//! Words that mean a key of another name or place: those of other tools, and keys below the wrong header.

use std::collections::BTreeMap;

/// Words of other tools for keys of a host.
pub(super) const OF_HOSTS: [(&str, &str); 26] = [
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

/// The words that are no variables of a host or group, whose table is `table` and has these `keys`: below a
/// header for the variables, all keys belong to them.
pub(super) fn no_variables(table: &str, keys: &[&str]) -> BTreeMap<String, String> {
    let own = keys.iter().map(|key| ((*key).to_owned(), format!("{key}` in `{table}` instead of in `vars")));
    let of_ansible = of_ansible().into_iter().map(|(word, here)| (word.to_owned(), here.to_owned()));
    own.chain(of_ansible).collect()
}

/// The words that Ansible's variables have for SSH settings.
pub(super) fn of_ansible() -> BTreeMap<&'static str, &'static str> {
    OF_HOSTS.into_iter().filter(|(word, _)| word.starts_with("ansible_")).collect()
}
