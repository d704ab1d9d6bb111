//! `apps render`: prints definitions and policies without contacting a host.

use std::time::Instant;

use serde_json::json;

use super::{RenderArgs, rendered, version_of_release};
use crate::commands::{Common, Exit, Failure};
use crate::line::{Answer, Summary};
use crate::report::{json_line, println, show_verbatim};
use crate::support::load;
use apps::Catalogue;
use model::diagnostic::quantity;

pub(super) fn run(common: &Common, args: &RenderArgs) -> Result<Exit, Failure> {
    let started = Instant::now();
    let loaded = load::load(common, &args.inventory)?;
    let data = common.data()?;
    let catalogue = Catalogue::load(&data).map_err(Failure::usage)?;
    let version = match args.marathon.clone() {
        Some(version) => version,
        None => version_of_release(&data, &loaded.inventory.release)?,
    };
    let samples = rendered(&catalogue, &loaded.cluster, &args.samples, &version)?;
    if args.names {
        for sample in catalogue.iter().filter(|sample| samples.iter().any(|it| it.name == sample.name)) {
            match common.json {
                true => json_line(Answer::Sample { name: &sample.name, description: &sample.description }),
                false => println!("{:16} {}", sample.name, sample.description),
            }
        }
    } else if args.policy {
        for sample in &samples {
            let Some(policy) = &sample.policy else { continue };
            match common.json {
                true => json_line(Answer::Policy { sample: &sample.name, commands: policy }),
                false => show_verbatim(policy),
            }
        }
    } else if let Some(directory) = &args.out {
        for sample in &samples {
            let write = |name: String, text: &str| {
                fs_err::create_dir_all(directory)
                    .and_then(|()| fs_err::write(directory.join(name), text))
                    .map_err(|error| {
                        Failure::usage(format!("cannot write the application definitions: {error}"))
                    })
            };
            write(format!("{}.json", sample.name), &text(&sample.apps))?;
            if let Some(policy) = &sample.policy {
                write(format!("{}.policy", sample.name), policy)?;
            }
        }
        if !common.json {
            println!("{directory}: {} for Marathon {version}", quantity(samples.len(), "sample"));
        }
    } else if common.json {
        for sample in &samples {
            for app in &sample.apps {
                json_line(Answer::Definition { sample: &sample.name, app });
            }
        }
    } else {
        let apps: Vec<_> = samples.iter().flat_map(|sample| sample.apps.clone()).collect();
        show_verbatim(&text(&apps));
    }
    if common.json {
        let summary = Summary::without_hosts("apps render", started);
        json_line(&Summary { samples: Some(samples.len()), ..summary });
    }
    Ok(Exit::Done)
}

/// Formats a single app definition as a JSON object, and several as a JSON list. Marathon's `POST /v2/apps` accepts
/// only an object, and `PUT /v2/apps` accepts both forms.
fn text(apps: &[apps::AppDefinition]) -> String {
    match apps {
        [app] => app.to_text(),
        apps => format!("{:#}\n", json!(apps)),
    }
}
