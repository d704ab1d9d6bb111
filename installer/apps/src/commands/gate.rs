//! Requests to `volume-gate`, which runs as a command on a Marathon host. Each can safely be repeated.

use std::time::Duration;

use serde::Deserialize;
use transport::Command;

use super::session::Session;
use crate::view::standings::Standings;
use crate::volumes::Holder;
use model::diagnostic::{Explanation, shortened};

/// Prints nothing if the host has no gate that keeps a history.
const GATE: &str = r#"cd /usr/local/libexec/calico-mesos-install 2>/dev/null && [ -e volume_rule.py ] || exit 0; exec ./volume-gate "$@""#;

/// `History` in templates/volume-gate/volume_rule.py describes these.
#[derive(Debug, Clone, Copy)]
pub(super) enum Request<'a> {
    Show,
    Drop(&'a Holder),
    Release(&'a Holder),
    Adopt { task: &'a Holder, source: &'a Holder },
    AwaitMove { from: &'a str },
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Response {
    Standings(Standings),
    Refusal(String),
}

impl Session<'_> {
    /// Sends a request about an application, and returns the standings after it. Waits up to `timeout` for Marathon
    /// and ZooKeeper.
    pub(super) fn gate(
        &mut self,
        request: Request<'_>,
        app: &str,
        timeout: Duration,
    ) -> Result<Standings, Explanation> {
        let words = match request {
            Request::Show => vec!["show", app],
            Request::Drop(it) => vec!["drop", app, &it.task],
            Request::Release(it) => vec!["release", app, &it.task],
            Request::Adopt { task, source } => vec!["adopt", app, &task.task, &source.task],
            Request::AwaitMove { from } => vec!["await-move", app, from],
        };
        let command = Command::script(GATE, words);
        let output = self.retry(timeout, |session| {
            let host = session.marathon.hosts().next().ok_or("no Marathon instance responds")?;
            session.hosts.run(host, "query volume-gate", &command)
        })?;
        match facts::json_as(&String::from_utf8_lossy(&output)) {
            Some(Response::Standings(standings)) if standings.is_valid() => Ok(standings),
            Some(Response::Refusal(why)) => {
                Err(Explanation::new(shortened(why, 300), "check the application with `apps list`"))
            }
            _ if output.is_empty() => Err(Explanation::new(
                format!("{} has no current volume-gate", self.marathon_name()),
                "run `apply` first; a Marathon that your site manages cannot have one",
            )),
            _ => Err(Explanation::new(
                "volume-gate lists a task or a volume with an invalid ID",
                "check the output of `apps list --json`",
            )),
        }
    }
}
