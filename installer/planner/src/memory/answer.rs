//! An in-memory host's response to the facts query, in the format of `gather.sh`.

use std::fmt::{Display, Write as _};

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::MemoryHost;
use facts::{Answer, Facts, FactsQuery, FileFacts, ModuleState, Nonce, SettingFacts};

struct Records(String);

impl Records {
    /// Adds a record. Like `gather.sh`, this encodes a field in Base64 unless it contains only plain characters.
    fn add(&mut self, kind: &str, fields: &[&dyn Display]) {
        self.0.push_str(kind);
        for field in fields {
            let text = field.to_string();
            let is_plain = text.bytes().all(|c| c.is_ascii_alphanumeric() || b" ._:/@+,~%-".contains(&c));
            let _ = match is_plain {
                true => write!(self.0, "\t{text}"),
                false => write!(self.0, "\t={}", BASE64_STANDARD.encode(text)),
            };
        }
        self.0.push('\n');
    }
}

impl MemoryHost {
    /// The output that the real fact-gathering script would print for `query` on this simulated host. The host is
    /// assumed to be fully installed, and to have no firewalld, no SELinux and no other listening processes.
    pub fn answer(&self, query: &FactsQuery, nonce: &Nonce, seconds: i64) -> String {
        let facts = self.facts(query);
        let mut records = Records(format!("begin\t{nonce}\n"));
        records.add("clock", &[&seconds]);
        about_host(&facts, &mut records);
        about_files(&facts, query, &mut records);
        for installed in facts.packages.values() {
            let nevra = &installed.nevra;
            let fields: [&dyn Display; 6] = [
                &nevra.name,
                &nevra.epoch,
                &nevra.version,
                &nevra.release,
                &nevra.arch,
                &installed.header_sha1,
            ];
            records.add("package", &fields);
        }
        records.add("uptime", &[&facts.uptime.as_secs()]);
        for (name, unit) in &facts.units {
            let reload = if unit.needs_reload { "yes" } else { "no" };
            let properties = [
                format!("Id={name}"),
                format!("LoadState={}", unit.load),
                format!("ActiveState={}", unit.active),
                format!("SubState={}", unit.sub),
                format!("UnitFileState={}", unit.enabled),
                format!("NeedDaemonReload={reload}"),
                format!("ActiveEnterTimestampMonotonic={}", unit.started.as_micros()),
                String::new(),
            ];
            properties.iter().for_each(|property| {
                let _ = writeln!(records.0, "{property}");
            });
        }
        for (name, value) in &facts.settings {
            match value {
                SettingFacts::Value(value) => records.add("setting", &[name, &0, value]),
                SettingFacts::Unreadable(status) => records.add("setting", &[name, status, &""]),
            }
        }
        facts.unanswered.iter().for_each(|name| records.add("unanswered", &[name, &143]));
        facts.values.iter().for_each(|(name, value)| records.add("value", &[name, value]));
        for (id, answer) in facts.answers.iter().enumerate() {
            let (status, bytes) = match answer {
                Answer::Nothing => continue,
                Answer::Bytes(bytes) => (0, bytes.as_slice()),
                Answer::Failed { status, said } => (*status, said.as_bytes()),
            };
            let _ = writeln!(records.0, "answer\t{id}\t{status}\t={}", BASE64_STANDARD.encode(bytes));
        }
        let _ = writeln!(records.0, "end\t{nonce}\t{seconds}");
        records.0
    }
}

fn about_host(facts: &Facts, records: &mut Records) {
    records.add("hostname", &[&facts.hostname]);
    records.add("machine-id", &[&facts.machine_id]);
    records.add("kernel", &[&facts.kernel, &facts.arch]);
    records.add("init", &[&facts.init]);
    for (key, value) in
        [("ID", &facts.os_id), ("VERSION_ID", &facts.os_version), ("PRETTY_NAME", &facts.os_name)]
    {
        records.add("os", &[&key, value]);
    }
    records.add("memory", &[&(facts.memory >> 10)]);
    facts.manager.iter().for_each(|manager| records.add("manager", &[&manager.program()]));
    if facts.rpm {
        records.add("rpm", &[&"yes"]);
    }
    facts.free.iter().for_each(|(mount, free)| records.add("free", &[&(free >> 10), mount]));
    if let Some(receipt) = &facts.receipt {
        let _ = writeln!(records.0, "receipt\t={}", BASE64_STANDARD.encode(receipt.to_text()));
    }
    if facts.system.container {
        records.add("container", &[&"yes"]);
    }
    for (name, state) in &facts.environment.modules {
        let state = match state {
            ModuleState::Loaded => "loaded",
            ModuleState::Available => "available",
            ModuleState::Missing => "missing",
            ModuleState::Forbidden => "forbidden",
            ModuleState::Unknown => "unknown",
        };
        records.add("module", &[name, &state]);
    }
    for network in &facts.environment.networks {
        records.add("network", &[&network.interface, &network.address]);
    }
}

fn about_files(facts: &Facts, query: &FactsQuery, records: &mut Records) {
    for (path, text) in &facts.blocks {
        let _ = match query.blocks.get(path).filter(|expected| *expected == text) {
            Some(_) => writeln!(records.0, "same-block\t{path}"),
            None => writeln!(records.0, "block\t{path}\t={}", BASE64_STANDARD.encode(&*text.joined())),
        };
    }
    for (path, file) in &facts.files {
        let FileFacts { digest, owner, group, mode, kind, content } = &**file;
        records.add("stat", &[kind, mode, owner, group, path]);
        let Some(digest) = digest else { continue };
        records.add("digest", &[digest, path]);
        let is_expected = query.files.get(path).is_some_and(|expected| *expected == Some(*digest));
        if let Some(content) = content.as_ref().filter(|_| !is_expected) {
            let _ = writeln!(records.0, "content\t{path}\t={}", BASE64_STANDARD.encode(content));
        }
    }
}
