//! The comment by which a rendered script identifies its template, also when it comes from a receipt or a run record.

const PREFIX: &str = "# template: ";

/// Prepends the comment. A blank script stays blank, which means that it does not apply to the host.
pub(crate) fn with_origin(template: &str, script: &str) -> String {
    if script.trim().is_empty() {
        return script.to_owned();
    }
    format!("{PREFIX}templates/{}\n{script}", template.escape_debug())
}

/// The path of the template from which a script was rendered; `None` for the tool's own scripts.
pub fn template_of(script: &str) -> Option<&str> {
    let path = script.lines().find_map(|line| line.strip_prefix(PREFIX))?;
    // A stored script comes from a host.
    (path.len() <= 200 && !path.contains(char::is_control)).then_some(path)
}
