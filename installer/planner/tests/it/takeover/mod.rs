//! Takeovers and imports of the hand-made cluster. `recorded/` has the responses of the real programs, shortened.

mod import;
mod plan;
mod unmanaged;

use std::convert::Infallible;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use data::Data;
use facts::running::Running;
use facts::{Answer, HttpRequest, Question};
use planner::import::{Imported, Options, Site, SiteHost};
use serde_json::Value;

const MASTER: &str = include_str!("recorded/master-1.json");
const HOSTS: [&str; 3] =
    [MASTER, include_str!("recorded/agent-1.json"), include_str!("recorded/agent-2.json")];

/// Replacements in a text.
type Edits<'a> = &'a [(&'a str, &'a str)];

fn edited(text: &str, edits: Edits<'_>) -> String {
    edits.iter().fold(text.to_owned(), |text, (old, new)| text.replace(old, new))
}

fn answer(recording: &Value, question: &Question) -> Answer {
    let text = match question {
        Question::Script(_) => {
            let items = recording["processes"].as_array().into_iter().flatten();
            let line = |item: &Value| {
                Some(format!("{} {}\n", item[0].as_str()?, BASE64_STANDARD.encode(item[1].as_str()?)))
            };
            String::from_iter(items.filter_map(line)) + "end\n"
        }
        Question::Http(HttpRequest { port, path, .. }) => match &recording[format!("{port}{path}")] {
            Value::Null => return Answer::Nothing,
            body => format!("HTTP/1.0 200 OK\r\n\r\n{body}"),
        },
        Question::Line { send, .. } => recording[send].as_str().unwrap_or_default().to_owned(),
        _ => return Answer::Nothing,
    };
    Answer::Bytes(text.into_bytes())
}

fn read(recording: &str) -> Running {
    let recording = serde_json::from_str(recording).unwrap_or_default();
    Running::read(|asked| Ok::<_, Infallible>(asked.iter().map(|it| answer(&recording, it)).collect()))
        .unwrap()
}

fn site(edits: Edits<'_>) -> Site {
    edits.iter().for_each(|(old, _)| assert!(HOSTS.concat().contains(old), "{old}"));
    let hosts = HOSTS.map(|recording| {
        let running = read(&edited(recording, edits));
        SiteHost::new(running.clone(), &running.hostname).unwrap()
    });
    Site { hosts: hosts.into(), ..Site::default() }
}

fn imported(site: &Site, calico_only: bool) -> Imported {
    let options = Options { calico_only, schema: "schema.json", user: Some("root"), ..Options::default() };
    let imported = planner::import::import(site, &options, &Data::built_in()).unwrap();
    let (_, diagnostics) = testkit::fixtures::resolve(&imported.text, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}\n{}", imported.text);
    imported
}

#[test]
fn fuzz_running_programs() {
    testkit::fuzz::feed("running programs", &HOSTS.map(str::as_bytes), |bytes| {
        read(&String::from_utf8_lossy(bytes)).other_hosts(false);
    });
}
