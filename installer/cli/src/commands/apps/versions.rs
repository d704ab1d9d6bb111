//! `apps rollback` and `apps scale`.

use super::session::{Kind, with_hosts};
use super::{RollbackArgs, ScaleArgs};
use crate::commands::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{Paint as _, indented, json_line, println};
use apps::commands::{self, AppVersion, DeployOptions, LaunchOptions};

pub(super) fn rollback(common: &Common, args: &RollbackArgs) -> Result<Exit, Failure> {
    if args.list {
        return list(common, args);
    }
    // The deployment that is to be undone is often unfinished.
    let deploy = DeployOptions { force: true, waits: true, timeout: args.timeout };
    let options = LaunchOptions { deploy, keeps_instances: true, rolls_back: false, dry_run: args.dry_run };
    let command = if args.dry_run { "apps rollback --dry-run" } else { "apps rollback" };
    with_hosts(common, &args.hosts, command, Kind::Request, |session, _| {
        Ok(commands::go_back(session, &args.app, args.to.as_deref(), options)?)
    })
}

pub(super) fn scale(common: &Common, args: &ScaleArgs) -> Result<Exit, Failure> {
    let options = LaunchOptions {
        deploy: args.deploy.options(),
        keeps_instances: false,
        rolls_back: false,
        dry_run: args.dry_run,
    };
    let command = if args.dry_run { "apps scale --dry-run" } else { "apps scale" };
    with_hosts(common, &args.hosts, command, Kind::Request, |session, _| {
        Ok(commands::scale(session, &args.app, args.count.into(), options)?)
    })
}

fn list(common: &Common, args: &RollbackArgs) -> Result<Exit, Failure> {
    with_hosts(common, &args.hosts, "apps rollback --list", Kind::Inspect, |session, _| {
        let versions = commands::versions(session, &args.app);
        for version in versions.iter().flatten() {
            if common.json { json_line(Answer::AppVersion(version)) } else { show(version) }
        }
        Ok(Vec::from_iter(versions.err().map(|outcome| *outcome)))
    })
}

fn show(AppVersion { version, current, changes, .. }: &AppVersion) {
    let changes: String = changes.iter().map(|line| format!("\n    {}", indented(line, 6))).collect();
    println!("{}{}{changes}", version.bold(), if *current { " (current)" } else { "" });
}
