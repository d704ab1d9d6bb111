//! Rejects a hook that is missing from the Mesos agent's module list.
//!
//! The check reads the rendered files, because the two flags come from several templates, which an operator may
//! have overridden.

use serde_json::Value;

use super::{Origin, Work};
use model::HostPath;
use model::diagnostic::Diagnostic;

const HOOKS_FLAG: &str = "/etc/mesos-slave/hooks";
const MODULES_FLAG: &str = "/etc/mesos-slave/modules";
const MODULES_VARIABLE: &str = "MESOS_MODULES=";

impl<'a> Work<'_, 'a> {
    pub(super) fn reject_unloaded_hooks(&mut self) {
        if let Some(diagnostic) = self.unloaded_hook() {
            self.diagnostics.push(diagnostic);
        }
    }

    fn unloaded_hook(&self) -> Option<Diagnostic> {
        let (hooks, origin) = self.file_at(HOOKS_FLAG).filter(|(hooks, _)| !hooks.starts_with("file://"))?;
        let list = self.module_list()?;
        let modules = || items(&list["libraries"]).flat_map(|library| items(&library["modules"]));
        let hook = hooks.split(',').find(|hook| modules().all(|module| module["name"] != *hook))?;
        let help = match origin {
            Origin::Entry(_) => "add the module and its library to `mesos_agent_modules`",
            Origin::Role(_) => {
                "update your copies of the templates calico-mesos/modules.json, mesos-agent/modules.json and \
                 mesos-agent/default, or remove this role from the hosts"
            }
        };
        let message = format!("no module file loads the hook `{hook}`, so agents would not start");
        Some(Diagnostic::new(origin.place(), message).help(help))
    }

    /// The JSON of `--modules`: null if there is none, and `None` if it is in a file that no role has.
    fn module_list(&self) -> Option<Value> {
        let from_environment = || {
            let (_, rest) =
                self.files.values().find_map(|(file, _)| file.content.split_once(MODULES_VARIABLE))?;
            rest.lines().next()
        };
        let Some(flag) = self.file_at(MODULES_FLAG).map(|(flag, _)| flag).or_else(from_environment) else {
            return Some(Value::Null);
        };
        let path = flag.trim_start_matches("file://");
        let mut declared = self.cluster.roles_of(self.host).flat_map(|role| &role.files);
        match self.file_at(path) {
            Some((json, _)) => serde_json::from_str(json).ok(),
            // The file's template has rendered to nothing.
            None if declared.any(|file| file.path.fixed().is_some_and(|own| own.as_str() == path)) => {
                Some(Value::Null)
            }
            None => serde_json::from_str(flag).ok(),
        }
    }

    fn file_at(&self, path: &str) -> Option<(&str, Origin<'a>)> {
        let (file, origin) = self.files.get(&path.parse::<HostPath>().ok()?)?;
        Some((file.content.trim(), *origin))
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
