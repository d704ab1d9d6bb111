//! The list of commands in `--help`, grouped by task. clap itself has headings only for options.

use std::fmt::Write as _;

use clap::Command;

/// The sections of the command list in `--help`: each heading, with the names of the commands under it.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Commands to prepare a cluster", &["init", "validate", "sources", "build", "lab"]),
    ("Commands to install and change a cluster", &["plan", "apply", "reboot", "rollback", "reset"]),
    ("Commands to inspect a cluster", &["status", "verify", "logs", "report"]),
    ("Commands for applications and network policy", &["apps", "policy"]),
    ("Commands for backups", &["backup", "restore"]),
    ("Commands for reference", &["docs", "explain", "render", "schema", "completions", "man"]),
];

/// Returns the clap command `tool` with a help template that lists the subcommands under the headings of `GROUPS`.
pub(crate) fn grouped(tool: Command) -> Command {
    let header = *tool.get_styles().get_header();
    let literal = *tool.get_styles().get_literal();
    let width = tool.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or_default();
    let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        let _ = writeln!(template, "\n{header}{heading}:{header:#}");
        for command in names.iter().filter_map(|name| tool.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(template, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }
    let _ = write!(template, "\n{header}Global options:{header:#}\n{{options}}{{after-help}}");
    tool.help_template(template)
}
