//! The project's address, which only the maker of a build knows.

/// The value of `CALICO_MESOS_INSTALL_URL` at compile time, unless it was unset or empty.
pub const URL: Option<&str> = match option_env!("CALICO_MESOS_INSTALL_URL") {
    Some(url) if !url.is_empty() => Some(url),
    _ => None,
};

/// The sentence that asks for a bug report.
pub fn report_bug() -> String {
    match URL {
        Some(url) => format!("Please report this bug at <{url}>."),
        None => "Please report this bug to the supplier of this program.".to_owned(),
    }
}
