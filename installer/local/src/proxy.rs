//! The proxy of the environment. Programs differ in the variables that they read, so it is determined once for all.

/// The proxy for the scheme `http` or `https`: its own, otherwise the one for all, otherwise that of the other scheme.
pub fn address(scheme: &str) -> Option<String> {
    let found = [scheme, "all", "https", "http"].into_iter().find_map(variable);
    found.filter(|address| !address.is_empty())
}

/// The hosts that are reached without the proxy, separated by commas.
pub fn exceptions() -> Option<String> {
    variable("no")
}

/// `PREFIX_proxy`, in lower or else in upper case.
fn variable(prefix: &str) -> Option<String> {
    let name = format!("{prefix}_proxy");
    std::env::var(&name).or_else(|_| std::env::var(name.to_uppercase())).ok()
}
