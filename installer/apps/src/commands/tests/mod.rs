//! The commands on a model of Marathon, with a fault at every step.

mod copies;
mod databases;
mod deployments;
mod model;
mod volumes;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};

use self::model::Model;
use super::*;
use crate::Definitions;
use crate::fake::{Fault, SITE, at_every_step};
use crate::view::View;

const ID: &str = "/shop/app";
const DEPLOY: DeployOptions = DeployOptions { force: false, waits: true, timeout: Duration::from_secs(40) };
const PLAIN: LaunchOptions =
    LaunchOptions { deploy: DEPLOY, keeps_instances: false, rolls_back: false, dry_run: false };
const FORCE: LaunchOptions = LaunchOptions { deploy: DeployOptions { force: true, ..DEPLOY }, ..PLAIN };
const ROLLBACK: LaunchOptions = LaunchOptions { rolls_back: true, ..PLAIN };
const FORCED_ROLLBACK: LaunchOptions = LaunchOptions { rolls_back: true, ..FORCE };

fn app(command: &str, instances: usize, minimum: f64) -> Value {
    json!({"id": ID, "cmd": command, "instances": instances, "healthChecks": [{}],
        "upgradeStrategy": {"minimumHealthCapacity": minimum}})
}

impl Model {
    fn running(app: &Value) -> Self {
        let mut model = Self::default();
        assert_eq!(model.launch(app, PLAIN).kind, AppOutcome::Running);
        model.fewest_healthy = model.live().len();
        model
    }

    fn session(&mut self) -> Result<Session<'_>, CommandError> {
        Session::open(&SITE.0, &SITE.1, &BTreeSet::new(), self)
    }

    fn command(&mut self, work: impl FnOnce(&mut Session<'_>) -> Result<Outcome, CommandError>) -> Outcome {
        let outcome = self.session().and_then(|mut session| work(&mut session));
        outcome.unwrap_or_else(|error| Outcome::failed(ID, format!("{error:?}")))
    }

    fn launch(&mut self, app: &Value, options: LaunchOptions) -> Outcome {
        let mut definitions = Definitions::default();
        definitions.add(app.clone()).unwrap();
        self.command(|session| Ok(launch(session, definitions, Vec::new(), options)?.remove(0)))
    }

    fn restart(&mut self, options: DeployOptions) -> Outcome {
        self.command(|session| Ok(restart(session, &[ID.to_owned()].into(), options).remove(0)))
    }

    fn view(&mut self) -> View {
        let mut session = self.session().unwrap();
        let mut view = session.view().unwrap();
        session.probe_agents(&mut view);
        view
    }

    /// What `apps list` shows.
    fn condition(&mut self) -> String {
        let view = self.view();
        let (condition, cause) = view.condition(&view.apps[0]);
        format!("{condition}: {}", cause.unwrap_or_default())
    }
}

#[track_caller]
fn assert_outcome(outcome: &Outcome, kind: AppOutcome, text: &str) {
    assert!(outcome.kind == kind && outcome.text.to_string().contains(text), "{outcome:?}");
}

#[test]
fn logs_of_a_group_list_its_apps() {
    let options = LogsOptions { task: None, lines: 1, with_mesos: false, follow_while: None };
    let mut model = Model::running(&app("good", 1, 1.0));
    let outcome = model.command(|session| Ok(logs(session, "/shop", &options)?.unwrap()));
    assert_outcome(&outcome, AppOutcome::Failed, "one of its apps: /shop/app");
}

#[test]
fn a_response_above_the_limit_is_reported_as_such() {
    let mut model = Model::running(&app("good", 1, 1.0));
    model.versions[0]["env"] = json!({"LONG": "x".repeat(16 << 20)});
    assert!(model.session().unwrap().view().unwrap_err().message.ends_with("the limit of 16 MiB"));
}
