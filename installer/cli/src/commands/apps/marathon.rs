//! Access to Marathon through the SSH session of one of its hosts.

use std::time::Duration;

use serde_json::Value;

use crate::commands::Failure;
use apps::api::{ApiError, Call, Info};
use apps::parse_id;
use config::resolve::ClusterHost;
use deploy::host::{Host, HostError};
use deploy::run::Run;
use facts::{Answer, HttpRequest, Question};
use model::diagnostic::{Explain, Explanation, with_causes};

/// A reachable Marathon instance. Any instance will do, because each knows all apps.
pub(in crate::commands) struct Marathon<'f, 'h> {
    /// The current run of this tool, which holds the connections to the hosts.
    pub(super) run: &'f mut Run<'h>,
    on: &'h ClusterHost,
    port: u16,
    /// The Marathon instance's version, and the leader that it reports.
    pub(in crate::commands) info: Info,
}

/// Why a request to Marathon failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(in crate::commands) enum MarathonError {
    /// The host could not be queried.
    Host(#[from] HostError),
    /// Marathon rejected the request.
    Api(#[from] ApiError),
}

impl Explain for MarathonError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::Host(inner) => inner.explanation(),
            Self::Api(inner) => inner.explanation(),
        }
    }
}

impl MarathonError {
    /// Whether Marathon reports that the app does not exist.
    pub(in crate::commands) fn is_unknown(&self) -> bool {
        matches!(self, Self::Api(error) if error.is_unknown())
    }
}

impl<'f, 'h> Marathon<'f, 'h> {
    /// Finds the first Marathon instance that responds, in inventory order.
    ///
    /// # Errors
    /// No selected host has the role `marathon`, or no instance responds. The error lists the reasons.
    pub(in crate::commands) fn find(run: &'f mut Run<'h>) -> Result<Self, Failure> {
        let mut silent = Vec::new();
        let mut found = None;
        for member in run.hosts.iter_mut().filter(|host| host.resolved.has("marathon")) {
            let on = member.resolved;
            let port = on.port("marathon_port").unwrap_or(8080);
            match &mut member.connection {
                Err(error) => silent.push(format!("{}: {}", on.name, with_causes(error))),
                Ok(known) => {
                    let host = known.host.as_mut();
                    match call(host, on, port, &Call::info(), Duration::ZERO) {
                        Ok(info) => {
                            found = Some((on, port, Info::read(&info)));
                            break;
                        }
                        Err(error) => silent.push(format!("{}: {}", on.name, with_causes(&error))),
                    }
                }
            }
        }
        if let Some((on, port, info)) = found {
            return Ok(Self { run, on, port, info });
        }
        Err(Failure::new(
            crate::commands::Exit::HostFailed,
            match silent.is_empty() {
                true => Explanation::new(
                    "no selected host has the role `marathon`",
                    "add the role to a host in the inventory, or select other hosts with --limit",
                ),
                false => Explanation::new(
                    format!("no Marathon instance responds\n{}", silent.join("\n")),
                    "run `status`, and check `journalctl -u marathon.service` on the hosts",
                ),
            },
        ))
    }

    /// The HTTP port of this Marathon instance.
    pub(in crate::commands) fn port(&self) -> u16 {
        self.port
    }

    /// The name of the host that runs this Marathon instance.
    pub(in crate::commands) fn name(&self) -> &model::HostName {
        &self.on.name
    }

    /// Returns an app as Marathon reports it; `None` if there is no app with this ID.
    pub(super) fn app(&mut self, id: &str) -> Result<Option<Value>, MarathonError> {
        match self.call(&Call::app(id), Duration::ZERO) {
            Ok(json) => Ok(json.get("app").cloned()),
            Err(error) if error.is_unknown() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends a request after waiting for `pause` on the host.
    ///
    /// # Errors
    /// The host could not be queried, or Marathon rejected the request.
    pub(in crate::commands) fn call(
        &mut self,
        call_: &Call,
        pause: Duration,
    ) -> Result<Value, MarathonError> {
        let (on, port) = (self.on, self.port);
        call(self.host(on.name.as_str())?, on, port, call_, pause)
    }

    /// Returns the sorted IDs of all apps in the Marathon group `group` and its subgroups.
    pub(super) fn apps_below(&mut self, group: &str) -> Result<Vec<String>, MarathonError> {
        let listed = self.call(&Call::apps_below(group), Duration::ZERO)?;
        let ids = listed["apps"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|app| parse_id(app["id"].as_str()?).ok());
        let mut ids: Vec<String> = ids.filter(|id| id.starts_with(&format!("{group}/"))).collect();
        ids.sort();
        Ok(ids)
    }

    /// Returns the reason why the app `id` is stuck, failing or otherwise not running normally, if one is known.
    /// `status` and `apps list` show the same text.
    pub(super) fn cause(&mut self, id: &str) -> Option<String> {
        let view = self.run.view().ok()??;
        view.condition(view.app(id)?).1
    }

    /// Returns the connection to the host `name`. Fails if that host is not selected or could not be connected to.
    pub(super) fn host(&mut self, name: &str) -> Result<&mut (dyn Host + 'h), HostError> {
        match self
            .run
            .hosts
            .iter_mut()
            .find(|host| host.name().as_str() == name)
            .map(|host| &mut host.connection)
        {
            Some(Ok(connected)) => Ok(connected.host.as_mut()),
            Some(Err(error)) => Err(HostError::Stopped(format!("{name}: {}", with_causes(error)).into())),
            None => Err(HostError::Stopped(format!("{name} is not among the selected hosts").into())),
        }
    }
}

/// Sends a request to the Marathon instance on a host, after waiting for `pause` on that host.
///
/// # Errors
/// The host could not be queried, or Marathon rejected the request.
pub(in crate::commands) fn call(
    host: &mut (dyn Host + '_),
    on: &ClusterHost,
    port: u16,
    call: &Call,
    pause: Duration,
) -> Result<Value, MarathonError> {
    let Call { method, path, body } = call.clone();
    let request = HttpRequest { method, body, ..HttpRequest::get(on.interface(), port, path) };
    let answers = host.ask(&[Question::Http(request)], pause)?;
    let bytes = match answers.first() {
        Some(Answer::Bytes(bytes)) => bytes.as_slice(),
        _ => &[],
    };
    Ok(call.read(bytes)?)
}
