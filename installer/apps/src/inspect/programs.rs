//! Runs Python programs on agents. They are sent with each request, so they need no `apply`.

use serde::de::DeserializeOwned;
use transport::Command;

use crate::hosts::Hosts;
use config::resolve::ClusterHost;
use config::shell::with_functions;
use facts::Question;
use model::diagnostic::{Explanation, shortened};

/// The module that all programs import.
const RUNNING: &str =
    concat!(include_str!("running.py"), "import sys\nsys.modules['running'] = sys.modules[__name__]\n");

/// The command that runs a program. Its first argument is the agent's work directory.
pub(crate) fn command<S: Into<String>>(program: &str, arguments: impl IntoIterator<Item = S>) -> Command {
    let script = with_functions(
        "find_agent_work_dir </dev/null\nexec python3 -ISc \"$1\" \"${work:-/tmp/mesos}\" \"${@:2}\"",
    );
    Command::bash(&script, [format!("{RUNNING}{program}")]).args(arguments)
}

/// Runs a command that prints JSON on each of these agents, all at once.
pub(super) fn on_all<T: DeserializeOwned>(
    hosts: &mut dyn Hosts,
    agents: &[&ClusterHost],
    command: impl Fn(&ClusterHost) -> Command,
) -> Vec<Result<T, Explanation>> {
    let question = |agent| vec![Question::Script(format!("{} 2>&1", command(agent).to_shell()))];
    let asked = Vec::from_iter(agents.iter().map(|agent| (&agent.name, question(agent))));
    let parse = |(agent, answers): (&&ClusterHost, Result<Vec<facts::Answer>, Explanation>)| {
        let answer = answers?.pop().unwrap_or(facts::Answer::Nothing);
        let text = answer.text().unwrap_or_else(|| answer.absence_of_script());
        let last = text.lines().next_back().unwrap_or_default();
        let failure = || {
            format!("{}: cannot examine the tasks: {}", agent.name, shortened(last.to_owned(), 300)).into()
        };
        facts::json_as(last).ok_or_else(failure)
    };
    agents.iter().zip(hosts.ask_all(&asked)).map(parse).collect()
}
