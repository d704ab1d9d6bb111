//! The pages of commands and of checks.

use std::fmt::Write as _;

use calico_mesos_install::commands::{Cli, Exit};
use clap::builder::StyledStr;
use clap::{Arg, ArgAction, Command, CommandFactory as _};
use config::roles::{Catalogue, PortRef};
use data::Data;
use facts::finding::Level;
use planner::checks;
use services::verify;

use super::{cell, head};

pub(crate) fn page() -> String {
    let mut tool = Cli::command();
    tool.build();
    let mut page = head(
        "Commands",
        "The text of `--help` and the man pages, on one page. `calico-mesos-install man --out DIR` writes the man pages,\n\
         `calico-mesos-install completions SHELL` prints the completions.",
    );
    let visible = |command: &&Command| !command.is_hide_set() && command.get_name() != "help";
    for command in tool.get_subcommands().filter(visible) {
        one(command, &mut page, 2);
    }
    page.push_str("\n## Options of every command\n");
    let global: Vec<&Arg> = tool.get_arguments().filter(|arg| arg.is_global_set()).collect();
    options(&global, &mut page);
    page + &exit_statuses()
}

fn one(command: &Command, page: &mut String, level: usize) {
    let name = command.get_bin_name().unwrap().strip_prefix("calico-mesos-install ").unwrap();
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ");
    let about = text(command.get_long_about().or_else(|| command.get_about()));
    write!(page, "\n{} `{name}`\n\n{about}\n\n    {usage}\n", "#".repeat(level)).unwrap();
    let own: Vec<&Arg> = command.get_arguments().filter(|arg| !arg.is_global_set() && !hidden(arg)).collect();
    options(&own, page);
    if let Some(more) = command.get_after_long_help() {
        let mut code = false;
        page.push('\n');
        for line in more.to_string().trim().lines() {
            let line = line.trim_end();
            // Examples are indented by two spaces; a Markdown code block needs four, and an empty line before it.
            if let Some(example) = line.strip_prefix("  ") {
                let gap = if code { "" } else { "\n" };
                writeln!(page, "{gap}    {example}").unwrap();
                code = true;
            } else {
                // The text after an example has its own empty line.
                let gap = if code && !line.is_empty() { "\n" } else { "" };
                writeln!(page, "{gap}{line}").unwrap();
                code = false;
            }
        }
    }
    for inner in command.get_subcommands().filter(|inner| inner.get_name() != "help") {
        one(inner, page, level + 1);
    }
}

fn hidden(arg: &Arg) -> bool {
    arg.is_hide_set() || ["help", "version"].contains(&arg.get_id().as_str())
}

fn options(args: &[&Arg], page: &mut String) {
    if args.is_empty() {
        return;
    }
    page.push_str("\n| argument | meaning | default |\n|---|---|---|\n");
    for arg in args {
        let help = text(arg.get_long_help().or_else(|| arg.get_help()));
        let words: Vec<String> =
            arg.get_possible_values().iter().map(|word| format!("`{}`", word.get_name())).collect();
        let takes = matches!(arg.get_action(), ArgAction::Set | ArgAction::Append);
        let words =
            if words.is_empty() || !takes { String::new() } else { format!(" One of {}.", words.join(", ")) };
        let env = arg.get_env().map(|env| format!(" Environment: `{}`.", env.to_string_lossy()));
        let default: Vec<String> =
            arg.get_default_values().iter().map(|value| format!("`{}`", value.to_string_lossy())).collect();
        let default = if takes { default.join(", ") } else { String::new() };
        let dot = if help.ends_with(['.', ']']) { "" } else { "." };
        let meaning = cell(&format!("{help}{dot}{words}{}", env.unwrap_or_default()));
        writeln!(page, "| `{}` | {meaning} | {default} |", cell(&name(arg))).unwrap();
    }
}

fn name(arg: &Arg) -> String {
    let value = arg
        .get_value_names()
        .unwrap_or_default()
        .iter()
        .map(|name| name.to_string())
        .collect::<Vec<_>>()
        .join(" ");
    let takes = matches!(arg.get_action(), ArgAction::Set | ArgAction::Append);
    match (arg.get_short(), arg.get_long()) {
        (None, None) => value,
        (short, long) => {
            let short = short.map(|short| format!("-{short}"));
            let names = short.into_iter().chain(long.map(|long| format!("--{long}")));
            let names = names.collect::<Vec<_>>().join(", ");
            if takes { format!("{names} {value}") } else { names }
        }
    }
}

fn text(text: Option<&StyledStr>) -> String {
    text.map(ToString::to_string).unwrap_or_default()
}

pub(crate) fn checks(data: &Data) -> String {
    let roles = Catalogue::load(data).unwrap();
    let mut page = head(
        "Checks",
        "Commands run these checks before any change, on all hosts at once; `plan` and `validate --hosts` run those of `apply`.\n\
         `restore` omits the checks with which a restored role protects its running members. `--skip-check NAME`\n\
         skips a check. The level of a check\n\
         determines what happens if it fails:\n\n\
         - *excludes*: the host is not changed. The run continues with the others, as if the host were unreachable, and\n\
           exits with status 1: problems that one host reports about itself must not prevent changes to the others.\n\
         - *refuses*: no host is changed, and the exit status is 4. These problems affect the whole cluster. The last check,\n\
           `remaining-hosts`, refuses a run if the others exclude more than half of its hosts, or so many with a role that no\n\
           majority remains for those that need it, for example the only master.\n\
         - *warns*: the run continues.\n\n\
         Excluded hosts do not count as failures for `[rollout] max_failures`, which limits the failures that a change causes.\n\n\
         | check | requires that | level | commands | data | reason | fix |\n|---|---|---|---|---|---|---|",
    );
    for check in checks::all(&roles) {
        let level = match check.level {
            Level::Failed => "refuses",
            Level::Excluded => "excludes",
            Level::Passed | Level::Skipped | Level::Warned => "warns",
        };
        let whole = check.commands.iter().map(|command| format!("`{}`", command.name()));
        let partial =
            check.partial_commands().into_iter().map(|command| format!("`{}` (in part)", command.name()));
        let commands = Vec::from_iter(whole.chain(partial)).join(", ");
        let checks::Check { name, about, looks_at, why, remedy, .. } = check;
        let [about, looks_at, why, remedy] = [about, looks_at, why, remedy].map(|text| cell(&text));
        writeln!(page, "| `{name}` | {about} | {level} | {commands} | {looks_at} | {why} | {remedy} |")
            .unwrap();
    }
    page.push_str(
        "\n## Requirements of roles\n\nThe requirements that role files define, with the check that each belongs to.\n\n\
         | role | check | requires that | data | reason | fix |\n|---|---|---|---|---|---|\n",
    );
    for role in roles.iter() {
        for requirement in &role.requires {
            let looks_at = requirement.looks_at();
            let texts = [&requirement.about.value, &looks_at, &requirement.reason, &requirement.remedy];
            let [about, looks_at, why, remedy] = texts.map(|text| cell(text));
            writeln!(
                page,
                "| `{}` | `{}` | {about} | {looks_at} | {why} | {remedy} |",
                role.name,
                requirement.check()
            )
            .unwrap();
        }
    }
    page.push_str(
        "\n## Ports\n\nThe check `ports` requires that no other program uses one of these ports on a host with the role. The check\n\
         `reachability` connects to the ports for clients, from every host whose roles connect to the role. It skips the BGP\n\
         port between hosts that already run calico-node, because a connection would reset their session; `verify` checks those sessions.\n\n\
         The [firewall](../network.md#the-firewall) admits only the listed [clients](../writing-a-role.md#ports).\n\n\
         | port | role | purpose | clients |\n|---|---|---|---|\n",
    );
    for role in roles.iter() {
        for port in role.all_ports() {
            let number = match &port.port.value {
                PortRef::Number(number) => number.to_string(),
                PortRef::Range(range) => range.to_string(),
                PortRef::Var(name) => {
                    let default =
                        roles.variable(name.as_str()).and_then(|variable| variable.default.as_ref());
                    let default = default.map(|value| value.to_string().replace('"', "")).unwrap_or_default();
                    format!("{default} (`{name}`)")
                }
            };
            let text = cell(&port.description);
            let clients = model::diagnostic::commas(
                port.clients.iter().flatten().map(|client| format!("`{}`", client.value)),
            );
            writeln!(page, "| {number}, {} | `{}` | {text} | {clients} |", port.protocol, role.name).unwrap();
        }
    }
    page.push_str(
        "\n## What `verify` proves\n\nEach check is a separate `check` line with `--json`, and has an entry in\n\
         [Troubleshooting](../troubleshooting.md).\n\n| check | proves that | defined in |\n|---|---|---|\n",
    );
    for (name, about) in verify::all(&roles) {
        let rules = || roles.iter().flat_map(|role| role.verify.iter().map(move |rule| (role, rule)));
        let of_name = || rules().filter(|(_, rule)| rule.name.as_str() == name);
        let mut asked: Vec<String> = of_name().map(|(role, _)| format!("`{}`", role.name)).collect();
        asked.dedup();
        let (about, asked) = (cell(about), asked.join(", "));
        writeln!(page, "| [`{name}`](../troubleshooting.md#{name}) | {about} | {asked} |").unwrap();
    }
    page
}

pub(crate) fn exit_statuses() -> String {
    let mut page = String::from(
        "\n## Exit statuses\n\n\
         They are the same for every command except `policy --from --to`, where 0 means allowed, 1 denied, and 2 also that the result\n\
         depends on addresses.\n\n| status | meaning |\n|---|---|\n",
    );
    for exit in Exit::ALL {
        writeln!(page, "| {} | {} |", exit.status(), cell(exit.meaning())).unwrap();
    }
    page
}
