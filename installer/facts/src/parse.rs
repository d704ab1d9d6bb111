//! Parses the output of `gather.sh`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::compact::compact;
use super::environment::Reader;
use super::records::{Record, records};
use super::{
    Answer, Facts, FactsQuery, FileFacts, InstalledPackage, Nonce, PackageManager, ParseFactsError, Question,
    SettingFacts, System, UnitFacts, questions, space,
};
use config::receipt::Receipt;
use model::{Digest, HostPath, Mode, Nevra, UnitName};

/// The record kinds that carry file contents or responses, and can therefore be long.
const LONG: [&str; 3] = ["content", "block", questions::ANSWER];

/// The maximum total size in bytes of all output records whose kind is not in [`LONG`]. A host with every role uses a
/// tenth of this limit.
const SHORT_LIMIT: usize = 2 << 20;

/// The maximum size in bytes of a file whose content `gather.sh` returns.
const CONTENT_LIMIT: usize = 256 << 10;

/// The maximum number of entries that a host may report for temporary changes that a run has yet to undo, such as an
/// agent drain. Drains run one at a time, so a run leaves only a few entries on each host.
const MOST_UNFINISHED: usize = 1000;

/// The kinds of records that may occur only once.
const SINGULAR: &[&str] = &[
    "clock",
    "zone",
    "hostname",
    "boot-name",
    "machine-id",
    "boot-id",
    "kernel",
    "init",
    "memory",
    "manager",
    "rpm",
    "held",
    "receipt",
    "requirements",
    "container",
    "enforcing",
    "firewall",
    "uptime",
];

/// Parses a host's response to a facts query. A package, file or unit is kept only if it is listed in the query or in
/// the host's receipt.
///
/// # Errors
/// The response is incomplete, contains an invalid or unrequested record, or contains a receipt that users other than
/// root can write.
pub fn parse(query: &FactsQuery, nonce: &Nonce, text: &str) -> Result<Facts, ParseFactsError> {
    let records = records(text, nonce)?;
    let answers = vec![Answer::Nothing; query.probes.len()];
    let mut facts = Facts { clock_end: records.end, answers, ..Facts::default() };
    let mut properties: Vec<(String, String)> = Vec::new();
    let mut environment = Reader::default();
    let mut seen = BTreeSet::new();
    let questions: Vec<Question> = query.probes.iter().map(Question::of_health).collect();
    let mut short = 0;
    let mut measured = BTreeMap::new();
    for mut record in records {
        if !LONG.contains(&record.kind) {
            short += record.length();
            if short > SHORT_LIMIT {
                return Err(record.wrong("the response exceeds the size limit"));
            }
        }
        if SINGULAR.contains(&record.kind) {
            record.once(&mut seen)?;
        }
        match record.kind {
            "clock" => facts.clock = record.seconds()?,
            "zone" => facts.zone = record.text()?,
            "hostname" => facts.hostname = record.text()?,
            "boot-name" => facts.boot_name = record.text()?.trim().to_owned(),
            "machine-id" => facts.machine_id = record.text()?,
            "boot-id" => facts.boot_id = record.text()?,
            "kernel" => (facts.kernel, facts.arch) = (record.text()?, record.text()?),
            "init" => facts.init = record.text()?,
            "os" => {
                let field = match record.text()?.as_str() {
                    "ID" => &mut facts.os_id,
                    "ID_LIKE" => &mut facts.os_like,
                    "VERSION_ID" => &mut facts.os_version,
                    "PRETTY_NAME" => &mut facts.os_name,
                    _ => return Err(record.wrong("unexpected os-release field")),
                };
                *field = record.text()?.trim_matches(['"', '\'']).to_owned();
            }
            "memory" => facts.memory = record.kib()?,
            // The total swap size is reported first. The free size follows, and is subtracted from it.
            "swap" => {
                let is_total = record.text()? == "Total";
                let bytes = record.kib()?;
                facts.swapped = if is_total { bytes } else { facts.swapped.saturating_sub(bytes) };
            }
            "manager" => {
                facts.manager = match record.text()?.as_str() {
                    "dnf" => Some(PackageManager::Dnf),
                    "yum" => Some(PackageManager::Yum),
                    _ => return Err(record.wrong("expected dnf or yum")),
                }
            }
            "rpm" => facts.rpm = true,
            "held" => {
                facts.held =
                    Some(record.text()?.split([' ', ',']).filter_map(|name| name.parse().ok()).collect())
            }
            "fault" => facts.fault = Some(record.text()?),
            "pending" => {
                let file = record.text()?;
                match file.rsplit('/').next().unwrap_or_default() {
                    super::RESTORE_MARK => facts.is_restoring = true,
                    super::workload::STOPPED_MARK => facts.has_stopped_containers = true,
                    super::workload::BASELINE_MARK => facts.has_baseline = true,
                    unit => facts.pending.extend(unit.parse::<UnitName>().ok()),
                }
            }
            "unfinished" if facts.unfinished.len() >= MOST_UNFINISHED => {
                return Err(record.wrong("too many unfinished runs"));
            }
            "unfinished" => facts.unfinished.push(String::from_utf8_lossy(&record.bytes()?).into_owned()),
            "locked" => facts.is_locked = true,
            "free" => {
                let bytes = record.kib()?;
                facts.free.insert(record.text()?, bytes);
            }
            "space" => measured.extend([space::read(&mut record)?]),
            "cached" => {
                let size = record.parsed()?;
                facts.cache.insert(record.text()?, size);
            }
            // Check that only root can change the receipt. The receipt determines which services are stopped and which
            // files are deleted.
            "above" => {
                let (owner, mode) = (record.text()?, record.text()?);
                if owner != "0" || u32::from_str_radix(&mode, 8).map_or(true, |mode| mode & 0o022 != 0) {
                    return Err(ParseFactsError::NotOnlyRoots(record.text()?));
                }
            }
            "receipt" if query.with_receipt => {
                let receipt = Receipt::from_text(&record.bytes()?);
                facts.damaged_receipt = matches!(receipt, Ok(None));
                facts.later_receipt = receipt.as_ref().err().copied();
                facts.receipt = receipt.ok().flatten();
            }
            "requirements" => facts.requirements = String::from_utf8_lossy(&record.bytes()?).into(),
            "package" => facts.add_package(record.package()?),
            "package-contents" => {
                facts.package_contents.insert(record.parsed()?, Digest::of(record.bytes()?));
            }
            "stat" => {
                let file = record.stat()?;
                facts.files.insert(record.parsed()?, file.into());
            }
            "digest" => {
                let digest = record.parsed()?;
                let path: HostPath = record.parsed()?;
                if let Some(file) = facts.files.get_mut(&path) {
                    file.digest = Some(digest);
                }
            }
            "content" => {
                let path: HostPath = record.parsed()?;
                let bytes = record.bytes()?;
                if bytes.len() > CONTENT_LIMIT {
                    return Err(record.wrong("the file content exceeds the size limit"));
                }
                if let Some(file) = facts.files.get_mut(&path) {
                    file.content = Some(bytes);
                }
            }
            "uptime" => facts.uptime = Duration::from_secs(record.parsed()?),
            // `systemctl show` prints one property per line, and an empty line after each unit.
            "" => unit(&mut facts.units, &mut properties),
            // Limit the length of the line. No requested systemd property is much longer than a unit name.
            property if property.contains('=') && property.len() < 300 => {
                properties.extend(
                    property.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned())),
                );
            }
            questions::ANSWER => Question::read(&questions, &mut record, &mut facts.answers)?,
            "setting" => {
                let name: model::SettingName = record.parsed()?;
                let setting = match record.parsed()? {
                    // Read as bytes: in a large cluster, a value can exceed the length limit of a text field.
                    0 => SettingFacts::Value(String::from_utf8_lossy(&record.bytes()?).trim().to_owned()),
                    status => {
                        let said = record.bytes()?;
                        if let Some(asked) = query.settings.iter().find(|setting| setting.name == name) {
                            facts.note_unread(asked, status, &said);
                        }
                        SettingFacts::Unreadable(status)
                    }
                };
                facts.settings.insert(name, setting);
            }
            "value" => {
                let (name, value) = (record.text()?, record.text()?.trim().to_owned());
                let asked = query.facts.iter().find(|fact| fact.name.as_str() == name);
                if let Some(fact) = asked.filter(|fact| !value.is_empty() && fact.kind.fits(&value)) {
                    facts.values.insert(fact.name.clone(), value);
                }
            }
            "unanswered" => {
                let (name, status): (model::FactName, u8) = (record.parsed()?, record.parsed()?);
                if let Some(asked) = query.facts.iter().find(|fact| fact.name == name) {
                    facts.note_unanswered(asked, status, &record.bytes()?);
                }
            }
            "requires" => {
                let (package, other, version) = (record.text()?, record.text()?, record.text()?);
                let asked = |name: &str| query.packages.iter().find(|asked| asked.as_str() == name).cloned();
                if let (Some(package), Some(other)) = (asked(&package), asked(&other)) {
                    facts.exact_requires.entry(package).or_default().insert(other, version.trim().to_owned());
                }
            }
            "block" => {
                let (path, bytes) = (record.parsed()?, record.bytes()?);
                facts.blocks.insert(path, (*String::from_utf8_lossy(&bytes)).into());
            }
            "same-block" => {
                let path: HostPath = record.parsed()?;
                let expected = query
                    .blocks
                    .get(&path)
                    .ok_or_else(|| record.wrong("the tool did not request the managed block of this file"))?;
                facts.blocks.insert(path, expected.clone());
            }
            "module" => {
                let (name, state) = (record.text()?, record.text()?);
                if ["loaded", "built-in"].contains(&state.as_str()) {
                    facts.system.modules.insert(name.clone());
                }
                environment.module(name, &state);
            }
            kind if System::KINDS.contains(&kind) => facts.system.record(&mut record)?,
            _ => environment.record(&mut record)?,
        }
    }
    unit(&mut facts.units, &mut properties);
    facts.environment = environment.end();
    facts.data_space = space::of_directories(&query.data, &measured);
    retain_requested(query, &mut facts);
    compact(query, &mut facts);
    Ok(facts)
}

/// Discards the information about any package, file or unit that was not requested. An item counts as requested if it
/// is listed in the query or in the host's receipt.
fn retain_requested(query: &FactsQuery, facts: &mut Facts) {
    let Facts { receipt, packages, files, units, blocks, pending, environment, .. } = facts;
    let receipt = receipt.as_ref();
    let of_receipt: BTreeSet<&UnitName> = receipt.into_iter().flat_map(|receipt| &receipt.units).collect();
    let has_unit =
        |unit: &UnitName| query.units().any(|asked| asked == unit.as_str()) || of_receipt.contains(unit);
    let blocks_of_receipt: BTreeSet<&HostPath> =
        receipt.into_iter().flat_map(|receipt| &receipt.blocks).collect();
    packages.retain(|name, _| {
        query.packages.contains(name) || receipt.is_some_and(|receipt| receipt.packages.contains_key(name))
    });
    let is_managed = |path: &HostPath| {
        query.files.contains_key(path) || receipt.is_some_and(|receipt| receipt.files.contains_key(path))
    };
    files.retain(|path, _| is_managed(path) || receipt.is_some_and(|it| it.set_aside.contains_key(path)));
    blocks.retain(|path, _| query.blocks.contains_key(path) || blocks_of_receipt.contains(path));
    units.retain(|unit, _| has_unit(unit));
    pending.retain(has_unit);
    let has_directory = |file: &String| {
        let directory = file.rsplit_once('/').map(|(directory, _)| directory);
        query.flag_folders.iter().any(|asked| Some(asked.as_str()) == directory)
    };
    environment.flag_files.retain(has_directory);
    environment
        .foreign_unit_files
        .retain(|file| !file.parse::<HostPath>().is_ok_and(|path| is_managed(&path)));
}

/// Converts the properties of a unit, as printed by `systemctl show`.
fn unit(units: &mut BTreeMap<UnitName, UnitFacts>, properties: &mut Vec<(String, String)>) {
    let of = |key: &str| properties.iter().find(|(name, _)| name == key).map_or("", |(_, value)| value);
    let since_boot = |key: &str| Duration::from_micros(of(key).parse().unwrap_or_default());
    if let Ok(name) = of("Id").parse() {
        let facts = UnitFacts {
            load: of("LoadState").to_owned(),
            active: of("ActiveState").to_owned(),
            sub: of("SubState").to_owned(),
            enabled: of("UnitFileState").to_owned(),
            needs_reload: of("NeedDaemonReload") == "yes",
            // Use the later of the two timestamps. A unit becomes active only when its start is complete, so during a
            // start only the first timestamp is up to date.
            started: since_boot("InactiveExitTimestampMonotonic")
                .max(since_boot("ActiveEnterTimestampMonotonic")),
        };
        units.insert(name, facts);
    }
    properties.clear();
}

impl Record<'_> {
    fn stat(&mut self) -> Result<FileFacts, ParseFactsError> {
        let kind = self.text()?;
        let mode = format!("{:0>4}", self.text()?).parse::<Mode>().map_err(|error| self.wrong(error))?;
        Ok(FileFacts { digest: None, owner: self.text()?, group: self.text()?, mode, kind, content: None })
    }

    fn package(&mut self) -> Result<InstalledPackage, ParseFactsError> {
        let nevra = Nevra {
            name: self.parsed()?,
            epoch: self.parsed()?,
            version: self.text()?,
            release: self.text()?,
            arch: self.text()?,
        };
        Ok(InstalledPackage { nevra, header_sha1: self.text()? })
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD as BASE64;

    use super::*;
    use config::desired::{FactKind, HealthCheck, HostFact, Probe, Setting};
    use model::OsRelease;

    #[test]
    fn a_unit_that_is_being_started_counts_as_started() {
        let show = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let mut units = BTreeMap::new();
        let begun = show("InactiveExitTimestampMonotonic", "9000000");
        let before = show("ActiveEnterTimestampMonotonic", "5000000");
        unit(&mut units, &mut vec![show("Id", "a.service"), begun, before]);
        assert_eq!(units["a.service"].started, Duration::from_secs(9));
    }

    /// Parses a response that consists of `records`.
    fn read(query: &FactsQuery, records: &str) -> Result<Facts, ParseFactsError> {
        let nonce = Nonce::new(1);
        parse(query, &nonce, &format!("begin\t{nonce}\n{records}end\t{nonce}\t0\n"))
    }

    fn ask_this_machine(query: &FactsQuery) -> Facts {
        ask_with(query, &[]).unwrap()
    }

    /// Runs the query on this machine, with these shell scripts in place of programs. An error is the script's message.
    fn ask_with(query: &FactsQuery, stubs: &[(&str, &str)]) -> Result<Facts, String> {
        let directory = tempfile::tempdir().unwrap();
        for (name, script) in stubs {
            // Another thread's child could inherit a descriptor of this process, and make the program "busy".
            let write = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
            let path = directory.path().join(name);
            assert!(Command::new("sh").args(["-c", write]).arg(path).arg(script).status().unwrap().success());
        }
        let nonce = Nonce::new(1);
        let command = query.command(&nonce);
        let mut child = Command::new(&command.words()[0])
            .args(&command.words()[1..])
            .env("PATH", format!("{}:{}", directory.path().display(), std::env::var("PATH").unwrap()))
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        std::io::Write::write_all(&mut child.stdin.take().unwrap(), command.input()).unwrap();
        let output = child.wait_with_output().unwrap();
        if !output.status.success() {
            return Err(String::from_utf8(output.stderr).unwrap());
        }
        Ok(parse(query, &nonce, &String::from_utf8(output.stdout).unwrap()).unwrap())
    }

    /// `systemctl show` of Enterprise Linux 7, which exits silently after the first unit that lacks a requested property.
    const SYSTEMCTL_219: &str = r#"
        asked=$*
        until [ "$1" = -- ]; do shift; done
        shift
        for unit; do
            printf '%bId=%s\nLoadState=loaded\nActiveState=active\n' "${separator-}" "$unit"
            separator='\n'
            case $asked:$unit in *MainPID*:*.service) echo MainPID=7 ;; *MainPID*) exit 1 ;; esac
        done"#;

    fn query_of_units(units: &[&str]) -> FactsQuery {
        FactsQuery {
            units: units.iter().map(|name| name.parse().unwrap()).collect(),
            ..FactsQuery::default()
        }
    }

    #[test]
    fn units_after_a_path_unit_are_read_on_systemd_219() {
        let names = ["a.service", "b.path", "c.service", "d.timer", "e.socket"];
        let mut query = query_of_units(&names);
        let script = "case $UNITS in *Id=c.service*MainPID=7*) echo yes ;; esac";
        query.facts =
            vec![HostFact { name: "pid".parse().unwrap(), script: script.into(), kind: FactKind::Text }];
        let facts = ask_with(&query, &[("systemctl", SYSTEMCTL_219)]).unwrap();
        let active = facts.units.iter().filter(|(_, unit)| unit.active == "active");
        assert_eq!(active.map(|(name, _)| name.as_str()).collect::<Vec<_>>(), names);
        assert_eq!(facts.values["pid"], "yes");
    }

    #[test]
    fn a_unit_without_an_answer_is_an_error() {
        let query = query_of_units(&["a.service", "b.service"]);
        for (systemctl, missing) in [
            ("echo Id=a.service", "b.service"),
            ("echo Id=a.service; exit 1", "b.service"),
            (r"printf 'Id=a.service\n\nId=b.service\n'; exit 1", "all units"),
        ] {
            let error = ask_with(&query, &[("systemctl", systemctl)]).unwrap_err();
            assert_eq!(error, format!("systemd did not report the state of {missing}\n"));
        }
    }

    #[test]
    fn a_killed_program_does_not_make_things_absent() {
        let query = FactsQuery {
            packages: vec!["mesos".parse().unwrap()],
            files: BTreeMap::from([("/etc/passwd".parse().unwrap(), None)]),
            data: vec!["/var/lib/etcd".parse().unwrap()],
            with_receipt: true,
            ..FactsQuery::default()
        };
        for program in ["find", "sha256sum", "df", "ip", "stat", "rpm", "cut", "realpath"] {
            let error = ask_with(&query, &[(program, "kill -KILL $$")]).unwrap_err();
            assert!(error.ends_with(&format!("{program} was killed by signal 9\n")), "{error}");
        }
        let absent = ask_with(&query, &[("rpm", "echo package mesos is not installed; exit 1")]).unwrap();
        assert!(absent.packages.is_empty() && absent.files.len() == 1);
    }

    #[test]
    fn a_fact_whose_program_is_missing_is_unknown_but_blocks_nothing() {
        let script = "exec no-such-python -c pass".into();
        let fact = HostFact { name: "reserved".parse().unwrap(), script, kind: FactKind::Text };
        let facts = ask_this_machine(&FactsQuery { facts: vec![fact.clone()], ..FactsQuery::default() });
        assert_eq!(
            facts.needs_program(&fact.name).unwrap(),
            "the fact `reserved` is unknown: the script that reads the value needs no-such-python, which is not installed"
        );
        assert_eq!(facts.unknown(&fact.name), None);
    }

    fn setting(name: &str, read: &str) -> Setting {
        Setting {
            name: name.parse().unwrap(),
            wanted: String::new(),
            read: read.into(),
            write: "".into(),
            stored_by_unit: false,
            after: None,
            recurs: false,
            fingerprint: false,
            removable: false,
            last_value: None,
            guard: None,
        }
    }

    #[test]
    fn every_record_about_the_system_is_read() {
        let text = "container\tyes\nmodule\tipip\tloaded\nsysctl\ta.b\tyes\t1\nenforcing\t1\tenforcing\n\
                    unknown-type\tno_t\nlabel\t/x\tu:r:bin_t:s0\nfirewall\nnow\t1/tcp\npermanent\t2/tcp\n";
        let read = |text: &str| read(&FactsQuery::default(), text);
        let all = read(text).unwrap().system;
        for line in text.lines().filter(|line| *line != "firewall") {
            let without = read(&text.replace(&format!("{line}\n"), "")).unwrap().system;
            assert_ne!(without, all, "{line}");
        }
    }

    #[test]
    fn the_script_itself_answers_on_this_machine() {
        let directory = tempfile::tempdir().unwrap();
        let (same, other) = (directory.path().join("same"), directory.path().join("other file"));
        fs_err::write(&same, "same").unwrap();
        fs_err::write(&other, "other").unwrap();
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            use std::io::{BufRead as _, BufReader, Write as _};
            let (mut stream, _) = listener.accept().unwrap();
            let request = BufReader::new(&stream).lines().map_while(Result::ok);
            let request: Vec<String> = request.take_while(|line| !line.is_empty()).collect();
            assert_eq!(request[0], "GET /x HTTP/1.0");
            stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nfine").unwrap();
        });
        let path = |path: &std::path::Path| path.to_str().unwrap().parse::<HostPath>().unwrap();
        let probe = |port, probe| HealthCheck { address: [127, 0, 0, 1].into(), port, probe };
        let query = FactsQuery {
            packages: vec!["no-such-package".parse().unwrap()],
            files: BTreeMap::from([
                (path(&same), Some(model::Digest::of("same"))),
                (path(&other), Some(model::Digest::of("something else"))),
                ("/no/such/file".parse().unwrap(), None),
            ]),
            units: vec!["no-such.service".parse().unwrap()],
            probes: vec![
                probe(1, Probe::Tcp),
                probe(port, Probe::Http { path: "/x".to_owned(), contains: None }),
            ],
            settings: [("said", "echo ' a b '"), ("silent", "exit 7")]
                .map(|(name, read)| setting(name, read))
                .into(),
            with_receipt: true,
            ..FactsQuery::default()
        };
        let facts = ask_this_machine(&query);

        assert!(!facts.kernel.is_empty() && !facts.arch.is_empty() && !facts.os_id.is_empty());
        assert!(facts.memory > 0 && facts.file_system_of("/etc/passwd").is_some_and(|(_, free)| free > 0));
        let same = &facts.files[&path(&same)];
        assert_eq!((same.digest, &same.content), (Some(model::Digest::of("same")), &None));
        let other = &facts.files[&path(&other)];
        assert_eq!(other.content.as_deref(), Some(&b"other"[..]));
        assert!(!facts.files.contains_key(&"/no/such/file".parse::<HostPath>().unwrap()));
        assert_eq!(facts.settings["said"], SettingFacts::Value("a b".to_owned()));
        assert_eq!(facts.settings["silent"], SettingFacts::Unreadable(7));
        assert!(matches!(facts.answers[0], Answer::Failed { .. }), "{:?}", facts.answers[0]);
        assert_eq!(facts.answers[1].body().as_deref(), Ok("fine"));
    }

    #[test]
    fn what_a_script_prints_before_its_time_is_up_is_no_answer() {
        let hangs = "printf none; exec tail -f /dev/null";
        let fact = |(name, script): (&str, &str)| HostFact {
            name: name.parse().unwrap(),
            script: script.into(),
            kind: FactKind::Text,
        };
        let probe = Probe::Script { script: hangs.into(), contains: "none".to_owned() };
        let query = FactsQuery {
            facts: [("hangs", hangs), ("absent", "exit 1"), ("there", "echo yes")].map(fact).into(),
            settings: vec![setting("hangs", hangs)],
            probes: vec![HealthCheck { address: [127, 0, 0, 1].into(), port: 0, probe }],
            ..FactsQuery::default()
        };
        let facts = ask_this_machine(&query);
        let unknown: Vec<String> = query.facts.iter().filter_map(|fact| facts.unknown(&fact.name)).collect();
        assert_eq!(unknown, ["the fact `hangs` is unknown: no response within 10 s"]);
        assert_eq!(facts.values.values().collect::<Vec<_>>(), ["yes"]);
        assert_eq!(facts.why_unread(&query.settings[0].name).unwrap(), "no response within 10 s");
        assert!(facts.answers[0].absence().starts_with("no response within"), "{:?}", facts.answers);
    }

    #[test]
    fn units_and_packages_are_read() {
        let text = "package\tmesos\t0\t0.28.2\t1\tx86_64\tabc\n\
            Id=mesos-slave.service\nLoadState=loaded\nActiveState=active\nSubState=running\n\
            UnitFileState=enabled\nNeedDaemonReload=no\n\n\
            Id=etcd.service\nLoadState=not-found\npending\tetcd.service\n\
            fault\tno database\n";
        let units = ["mesos-slave.service", "etcd.service"].map(|name| name.parse().unwrap()).into();
        let query = FactsQuery { packages: vec!["mesos".parse().unwrap()], units, ..FactsQuery::default() };
        let facts = read(&query, text).unwrap();
        assert_eq!(facts.packages["mesos"].nevra.to_string(), "mesos-0.28.2-1.x86_64");
        let agent = &facts.units["mesos-slave.service"];
        assert_eq!((agent.enabled.as_str(), agent.needs_reload), ("enabled", false));
        assert_eq!(facts.units["etcd.service"].load, "not-found");
        assert!(facts.pending.contains("etcd.service"));
        assert_eq!(facts.fault.as_deref(), Some("no database"));
    }

    #[test]
    fn versions_of_an_interrupted_transaction_are_not_a_package_that_is_printed_twice() {
        let record = |name: &str, version: &str| format!("package\t{name}\t0\t{version}\t1\tx86_64\tabc\n");
        let text = [("a", "1"), ("b", "2"), ("a", "1"), ("b", "1"), ("b", "2"), ("b", "1")];
        let text: String = text.iter().map(|(name, version)| record(name, version)).collect();
        let query = FactsQuery {
            packages: ["a", "b"].map(|name| name.parse().unwrap()).into(),
            ..FactsQuery::default()
        };
        let facts = read(&query, &text).unwrap();
        assert_eq!(facts.duplicates.keys().map(AsRef::as_ref).collect::<Vec<&str>>(), ["b"]);
        assert_eq!(facts.duplicates["b"].len(), 2);
        assert_eq!(facts.packages["b"].nevra.version, "2");
    }

    #[test]
    fn the_distribution_says_what_it_is_and_what_it_is_like() {
        let text = "os\tID\t\"rocky\"\nos\tID_LIKE\t\"rhel centos fedora\"\nos\tVERSION_ID\t\"9.4\"\n";
        let facts = read(&FactsQuery::default(), text).unwrap();
        let expected = OsRelease { id: "rocky", id_like: "rhel centos fedora", version_id: "9.4" };
        assert_eq!(facts.os(), expected);
    }

    #[test]
    fn an_answer_that_is_not_the_scripts_is_refused() {
        let query = FactsQuery::default();
        assert_eq!(parse(&query, &Nonce::new(1), "rpm\tyes\n"), Err(ParseFactsError::Incomplete));
        let overflow = format!("memory\t{}\n", u64::MAX);
        let twice = "receipt\t=e30=\nreceipt\t=e30=\n";
        for wrong in
            ["clock\tx\n", "clock\t9999999999999\n", "whatever\t1\n", "hostname\t=!\n", &overflow, twice]
        {
            assert!(matches!(read(&query, wrong), Err(ParseFactsError::Record { .. })), "{wrong}");
        }
        let forged = read(&query, "above\t0\t755\t/var\nabove\t0\t775\t/var/lib\n");
        assert_eq!(forged, Err(ParseFactsError::NotOnlyRoots("/var/lib".to_owned())));
    }

    #[test]
    fn what_was_not_asked_is_left_out() {
        let mut receipt = Receipt::new("demo", "a".parse().unwrap());
        receipt.units.push("known.service".parse().unwrap());
        receipt.files.insert("/etc/known".parse().unwrap(), model::Digest::of(""));
        let receipt = BASE64.encode(receipt.to_text());
        let text = format!(
            "receipt\t={receipt}\nId=sshd.service\n\nId=known.service\n\n\
             Id=asked.service\npending\tsshd.service\npending\tasked.service\n\
             stat\tregular file\t440\troot\troot\t/etc/sudoers\nstat\tregular file\t440\troot\troot\t/etc/known\n\
             package\topenssh\t0\t9\t1\tx86_64\tabc\nblock\t/etc/hosts\t=\nflag-file\t/etc/shadow\n"
        );
        let units = vec!["asked.service".parse().unwrap()];
        let mut query = FactsQuery { units, with_receipt: true, ..FactsQuery::default() };
        let facts = read(&query, &text).unwrap();
        assert_eq!(
            facts.units.keys().map(UnitName::as_str).collect::<Vec<_>>(),
            ["asked.service", "known.service"]
        );
        assert_eq!(facts.pending.iter().map(UnitName::as_str).collect::<Vec<_>>(), ["asked.service"]);
        assert_eq!(facts.files.keys().map(HostPath::as_str).collect::<Vec<_>>(), ["/etc/known"]);
        assert!(
            facts.packages.is_empty() && facts.blocks.is_empty() && facts.environment.flag_files.is_empty()
        );
        query.with_receipt = false;
        assert!(read(&query, &text).is_err(), "no receipt was asked for");
    }
}
