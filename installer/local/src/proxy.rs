//! Proxy settings from the environment. Different programs read different proxy variables, so this module picks the
//! proxy once, for use by every program.

/// The proxy for the scheme `http` or `https`. Falls back to `all_proxy`, and then to the proxy of the other scheme.
pub fn address(scheme: &str) -> Option<String> {
    let found = [scheme, "all", "https", "http"].into_iter().find_map(variable);
    found.filter(|address| !address.is_empty())
}

/// The hosts that are reached without the proxy, separated by commas.
pub fn exceptions() -> Option<String> {
    variable("no")
}

/// Reads the variable `PREFIX_proxy`, first in lower case and then in upper case.
fn variable(prefix: &str) -> Option<String> {
    let name = format!("{prefix}_proxy");
    std::env::var(&name).or_else(|_| std::env::var(name.to_uppercase())).ok()
}
