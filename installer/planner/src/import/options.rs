//! What the operator asks of an import.

#[derive(Debug, Clone, Copy, Default)]
pub struct Options<'a> {
    pub calico_only: bool,
    /// Whether agents get the tool's own role, however they run now.
    pub replaces_agents: bool,
    /// The path of the inventory's JSON schema.
    pub schema: &'a str,
    /// The SSH user and port that the operator gave.
    pub user: Option<&'a str>,
    pub port: Option<u16>,
}
