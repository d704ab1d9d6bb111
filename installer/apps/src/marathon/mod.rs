//! The Marathon client. Each request is sent from a Marathon host, since only those have the password.

pub mod api;

use std::time::Duration;

use serde_json::Value;

use self::api::{ApiError, Call, Info};
use crate::definition::parse_id;
use crate::hosts::{Hosts, PAUSE};
use crate::view::{App, is_plain};
use config::resolve::ClusterHost;
use facts::{Answer, HttpRequest, Question};
use model::HostName;
use model::diagnostic::{Explain, Explanation};

/// The maximum number of an app's versions that are read. Marathon keeps 25 by default.
const MOST_VERSIONS: usize = 50;

/// How often a command sends a request that gets no response. An overloaded Marathon misses some.
pub(crate) const ATTEMPTS: usize = 3;

/// Marathon instances. Any of them will do, because each forwards requests to the leader.
#[derive(Debug, Clone)]
pub(crate) struct Marathon {
    instances: Vec<(HostName, HttpRequest)>,
    /// Whether requests that are safe to repeat get [`ATTEMPTS`].
    repeats: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum MarathonError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{}", .0.message)]
    Unreachable(Explanation),
    #[error("it is unknown whether Marathon has made the change")]
    Unconfirmed(Explanation),
    #[error("Marathon's response exceeds the limit of 16 MiB")]
    TooLong,
    #[error("Marathon's response is not a valid app")]
    NoApp,
}

impl Explain for MarathonError {
    fn explanation(&self) -> Explanation {
        let explanation = Explanation::of(self);
        match self {
            Self::Unreachable(why) => why.clone(),
            Self::Unconfirmed(why) => Explanation { causes: vec![why.without_help()], ..explanation }
                .with_help("Check the application with `apps list`, or run the command again."),
            Self::TooLong => {
                explanation.with_help("Remove unused applications, or shorten their definitions.")
            }
            Self::Api(_) | Self::NoApp => explanation,
        }
    }
}

impl MarathonError {
    pub(crate) fn is_not_found(&self) -> bool {
        self.has_status(404)
    }

    /// Whether a deployment of the app is in progress, or Marathon is killing or counting its tasks.
    pub(crate) fn is_locked(&self) -> bool {
        self.has_status(409)
    }

    pub(crate) fn is_invalid(&self) -> bool {
        self.has_status(422)
    }

    fn has_status(&self, status: u16) -> bool {
        matches!(self, Self::Api(error) if error.status == status)
    }

    /// Whether every instance would respond alike.
    fn is_final(&self) -> bool {
        self.is_not_found() || self.is_locked() || self.is_invalid() || matches!(self, Self::TooLong)
    }
}

impl Marathon {
    /// The instances among these hosts.
    pub(crate) fn on<'a>(hosts: impl IntoIterator<Item = &'a ClusterHost>) -> Self {
        let instance = |host: &ClusterHost| {
            let port = host.port("marathon_port").unwrap_or(8080);
            (host.name.clone(), HttpRequest::get(host.interface(), port, "/"))
        };
        let instances = hosts.into_iter().filter(|host| host.runs("marathon")).map(instance).collect();
        Self { instances, repeats: false }
    }

    pub(crate) fn hosts(&self) -> impl Iterator<Item = &HostName> {
        self.instances.iter().map(|(host, _)| host)
    }

    /// Narrows the client to the first instance that responds, so that no request goes to two of them.
    pub(crate) fn find(&self, hosts: &mut dyn Hosts, pause: Duration) -> Result<(Self, Info), Explanation> {
        if self.instances.is_empty() {
            return Err(no_instance());
        }
        let mut causes = Vec::new();
        for instance in &self.instances {
            match send(hosts, instance, &Call::info(), pause) {
                Ok(info) => {
                    return Ok((
                        Self { instances: vec![instance.clone()], repeats: true },
                        Info::read(&info),
                    ));
                }
                Err(MarathonError::Unreachable(why)) => causes.push(why),
                Err(error) => causes.push(error.explanation().prefixed(format!("{}: ", instance.0))),
            }
        }
        let silent = Explanation::new(
            "no Marathon instance responds",
            "run `status`, and check `journalctl -u marathon.service` on the hosts",
        );
        Err(causes.into_iter().fold(silent, Explanation::and))
    }

    /// Has the hosts send a request when this run ends, even if it is killed.
    pub(crate) fn defer(&self, hosts: &mut dyn Hosts, call: &Call) -> Result<(), Explanation> {
        self.instances.iter().try_for_each(|(host, address)| hosts.defer(host, &[request(address, call)]))
    }

    /// Uses the connections to the instances' hosts, so that these do not time out.
    pub(crate) fn ping(&self, hosts: &mut dyn Hosts) {
        self.hosts()
            .for_each(|host| drop(hosts.answers(host, &[Question::Script(":".to_owned())], Duration::ZERO)));
    }

    pub(crate) fn call(&self, hosts: &mut dyn Hosts, call: &Call) -> Result<Value, MarathonError> {
        self.call_after(Duration::ZERO, hosts, call)
    }

    /// Tries one instance after another, so Marathon may receive the request twice.
    pub(crate) fn call_after(
        &self,
        pause: Duration,
        hosts: &mut dyn Hosts,
        call: &Call,
    ) -> Result<Value, MarathonError> {
        let attempts = if self.repeats && ["GET", "PUT"].contains(&call.method) { ATTEMPTS } else { 1 };
        let mut last = MarathonError::Unreachable(no_instance());
        for pause in [pause].into_iter().chain([PAUSE; ATTEMPTS]).take(attempts) {
            for instance in &self.instances {
                match send(hosts, instance, call, pause) {
                    Err(error) if !error.is_final() => last = error,
                    // The change may be rejected because its first request has arrived.
                    Err(_) if self.repeats && matches!(last, MarathonError::Unconfirmed(_)) => {
                        return Err(last);
                    }
                    result => return result,
                }
            }
        }
        Err(last)
    }

    /// Sends a change, and repeats it while the app is locked, up to the time `until` or an interrupt.
    pub(crate) fn change(
        &self,
        hosts: &mut dyn Hosts,
        call: &Call,
        until: Duration,
    ) -> Result<Value, MarathonError> {
        let mut result = self.call(hosts, call);
        while result.as_ref().is_err_and(MarathonError::is_locked)
            && hosts.elapsed() < until
            && !hosts.is_cancelled()
        {
            result = self.call_after(PAUSE, hosts, call);
        }
        result
    }

    /// An app with all keys that Marathon reports; `None` if it does not exist.
    pub(crate) fn definition(&self, hosts: &mut dyn Hosts, id: &str) -> Result<Option<Value>, MarathonError> {
        match self.call(hosts, &Call::app(&format!("{id}?embed=app.readiness"))) {
            Ok(json) => Ok(json.get("app").cloned()),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn app(&self, hosts: &mut dyn Hosts, id: &str, pause: Duration) -> Result<App, MarathonError> {
        App::read(&self.call_after(pause, hosts, &Call::app(id))?["app"]).ok_or(MarathonError::NoApp)
    }

    /// The versions of an app that Marathon still has, newest first. They are timestamps, which sort as strings.
    pub(crate) fn versions(&self, hosts: &mut dyn Hosts, id: &str) -> Result<Vec<String>, MarathonError> {
        let listed = self.history(hosts, &format!("{id}/versions"))?.unwrap_or_default();
        let listed = listed["versions"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let mut versions = Vec::from_iter(listed.map(ToOwned::to_owned));
        versions.sort_unstable_by(|one, other| other.cmp(one));
        versions.truncate(MOST_VERSIONS);
        Ok(versions)
    }

    /// An app's definition at a version; `None` if Marathon no longer has it.
    pub(crate) fn version(
        &self,
        hosts: &mut dyn Hosts,
        id: &str,
        version: &str,
    ) -> Result<Option<Value>, MarathonError> {
        if !is_plain(&version.replace(':', "")) {
            return Ok(None);
        }
        self.history(hosts, &format!("{id}/versions/{version}"))
    }

    fn history(&self, hosts: &mut dyn Hosts, path: &str) -> Result<Option<Value>, MarathonError> {
        match self.call(hosts, &Call::app(path)) {
            Err(error) if error.is_not_found() => Ok(None),
            result => result.map(Some),
        }
    }

    /// The sorted IDs of the apps in a group and its subgroups.
    pub(crate) fn apps_below(
        &self,
        hosts: &mut dyn Hosts,
        group: &str,
    ) -> Result<Vec<String>, MarathonError> {
        let listed = self.call(hosts, &Call::apps_below(group))?;
        let apps = listed["apps"].as_array().into_iter().flatten();
        let ids = apps.filter_map(|app| parse_id(app["id"].as_str()?).ok());
        let mut ids: Vec<String> = ids.filter(|id| id.starts_with(&format!("{group}/"))).collect();
        ids.sort();
        Ok(ids)
    }
}

fn request(address: &HttpRequest, call: &Call) -> Question {
    let Call { method, path, body } = call.clone();
    Question::Http(HttpRequest { method, path, body, ..address.clone() })
}

fn send(
    hosts: &mut dyn Hosts,
    (host, address): &(HostName, HttpRequest),
    call: &Call,
    pause: Duration,
) -> Result<Value, MarathonError> {
    let is_change = call.method != "GET";
    let response = match hosts.ask(host, &[request(address, call)], pause).map(|mut answers| answers.pop()) {
        Err(why) if is_change => return Err(MarathonError::Unconfirmed(why)),
        Err(why) => return Err(MarathonError::Unreachable(why)),
        Ok(Some(answer)) if answer.is_truncated() => return Err(MarathonError::TooLong),
        Ok(Some(Answer::Bytes(bytes))) => bytes,
        Ok(_) => Vec::new(),
    };
    // Only a client error is a rejection. Marathon also responds with 503 if a change is slow, and still makes it.
    call.read(&response).map_err(|error| match is_change && !(400..500).contains(&error.status) {
        true => MarathonError::Unconfirmed(Explanation::of(&error)),
        false => error.into(),
    })
}

fn no_instance() -> Explanation {
    Explanation::new(
        "no selected host with the role `marathon` is reachable",
        "add the role to a host in the inventory, or select other hosts with --limit",
    )
}
