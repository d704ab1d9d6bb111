//! Evaluates the health of units: first their systemd state, then the responses to their health checks.

use super::{Answer, Facts, UnitFacts};
use config::desired::{DesiredHost, HealthCheck, ManagedUnit, Probe};
use config::tls;
use model::UnitName;

/// Pairs every unit with a description of its health problem. The problem is `None` if the unit is active and all its
/// health checks pass.
///
/// `facts` must contain the responses to the health checks of `units`, in the same order.
pub fn problems<'a>(units: &'a [ManagedUnit], facts: &Facts) -> Vec<(&'a ManagedUnit, Option<String>)> {
    let judged = |(unit, answers): (&'a ManagedUnit, &[Answer])| {
        (unit, facts.expired(unit).or_else(|| problem(unit, facts.units.get(&unit.name), answers)))
    };
    with_answers(units, &facts.answers).map(judged).collect()
}

/// Returns the units that are currently the elected leader of their ensemble. `facts` must contain the responses to the
/// health checks of `units`, in the same order.
pub fn leaders<'a>(units: &'a [ManagedUnit], facts: &Facts) -> Vec<&'a ManagedUnit> {
    let leading =
        with_answers(units, &facts.answers).filter(|(unit, answers)| says(answers, unit.leader.as_ref()));
    leading.map(|(unit, _)| unit).collect()
}

/// Pairs each unit with the responses to its health checks.
fn with_answers<'a, 'f>(
    units: &'a [ManagedUnit],
    mut rest: &'f [Answer],
) -> impl Iterator<Item = (&'a ManagedUnit, &'f [Answer])> {
    units.iter().map(move |unit| {
        let (answers, others) = rest.split_at(unit.health.len().min(rest.len()));
        rest = others;
        (unit, answers)
    })
}

/// Whether any of the responses contains the marker text `sign`.
fn says(answers: &[Answer], sign: Option<&String>) -> bool {
    let has = |answer: &Answer, sign: &str| answer.text().is_some_and(|text| plain(&text).contains(sign));
    sign.is_some_and(|sign| answers.iter().any(|answer| has(answer, sign)))
}

/// Unescapes `\/`, which some services emit in JSON.
fn plain(answer: &str) -> String {
    answer.replace(r"\/", "/")
}

fn problem(unit: &ManagedUnit, now: Option<&UnitFacts>, answers: &[Answer]) -> Option<String> {
    match now {
        None => Some("systemd does not report the unit".to_owned()),
        Some(now) if now.load == "not-found" => Some("it is not installed".to_owned()),
        Some(now) if !now.is_running() => Some(format!("it is {} ({})", now.active, now.sub)),
        Some(_) => {
            let ill = unit.health.iter().zip(answers).find_map(|(check, answer)| judge(check, answer));
            let has = unit.leader_has.as_ref();
            let lacks = has.filter(|_| says(answers, unit.leader.as_ref()) && !says(answers, has));
            ill.or_else(|| {
                Some(format!(
                    "this member won the election but is not acting as leader yet: no health check \
                     response contains `{}`",
                    lacks?
                ))
            })
        }
    }
}

impl Facts {
    /// Whether the host has the unit, and it is running.
    pub fn is_running(&self, unit: &UnitName) -> bool {
        self.units.get(unit).is_some_and(UnitFacts::is_running)
    }

    /// Reads the expiry times of the certificates in the host's files.
    pub fn derive_expiries(&mut self, desired: &DesiredHost) {
        for (path, file) in desired.files.iter().filter(|(_, file)| file.note.is_some()) {
            let Some(now) = self.files.get(path) else { continue };
            let same = (now.digest == Some(file.digest())).then(|| file.content.as_bytes());
            self.ends
                .extend(same.or(now.content.as_deref()).and_then(tls::end_of).map(|end| (path.clone(), end)));
        }
    }

    /// Returns an error message if the unit is running with an expired certificate. The unit's existing connections may
    /// still work, but new connections fail. Another cluster member could therefore not reconnect to it after a
    /// restart.
    fn expired(&self, unit: &ManagedUnit) -> Option<String> {
        self.units.get(&unit.name).filter(|now| now.is_running())?;
        let (path, end) =
            self.ends.iter().find(|(path, end)| **end <= self.clock && unit.reads.contains(path))?;
        Some(format!("the certificate {path} expired on {}; run `apply`", end.strftime("%Y-%m-%d %H:%M UTC")))
    }
}

impl UnitFacts {
    /// Whether the unit is running, according to systemd.
    pub fn is_running(&self) -> bool {
        self.active == "active" || self.active == "reloading"
    }

    /// Whether systemd is starting the unit, or is going to start it again by itself.
    pub fn is_starting(&self) -> bool {
        self.active == "activating"
    }

    /// Whether the unit's process has exited and systemd is about to restart it.
    pub fn has_crashed(&self) -> bool {
        self.sub.starts_with("auto-restart")
    }

    /// Whether any process of the unit may be running.
    pub fn is_up(&self) -> bool {
        !["inactive", "failed", ""].contains(&self.active.as_str())
    }

    /// Whether the unit starts at boot, or cannot be enabled at all.
    pub fn is_enabled(&self) -> bool {
        ["enabled", "static", "generated", "alias"].contains(&self.enabled.as_str())
    }

    /// Whether the unit may run now or after the next boot.
    pub fn may_run(&self) -> bool {
        self.is_up() || self.is_enabled()
    }
}

/// Evaluates the response to a health check. Returns a description of the problem, or `None` if the service is healthy.
fn judge(check: &HealthCheck, answer: &Answer) -> Option<String> {
    let HealthCheck { address, port, probe } = check;
    let seen = match (probe, answer) {
        (Probe::Tcp, Answer::Bytes(_)) => Ok(String::new()),
        (Probe::Script { .. }, Answer::Failed { .. }) => Err(answer.absence_of_script()),
        (_, Answer::Nothing | Answer::Failed { .. }) => Err(answer.absence()),
        (Probe::Http { .. } | Probe::Https { .. }, answer) => answer.body().map_err(|error| error.message),
        (Probe::Line { .. } | Probe::Script { .. }, answer) => Ok(answer.text().unwrap_or_default()),
    };
    let (asked, wanted) = match probe {
        Probe::Tcp => (format!("tcp {address}:{port}"), None),
        Probe::Http { path, contains } => (format!("http://{address}:{port}{path}"), contains.as_deref()),
        Probe::Https { path, contains, .. } => {
            (format!("https://{address}:{port}{path}"), contains.as_deref())
        }
        Probe::Line { send, contains } => (format!("`{send}` to {address}:{port}"), Some(contains.as_str())),
        Probe::Script { contains, .. } => return of_script(seen, contains),
    };
    match (seen, wanted) {
        (Err(seen), _) => Some(format!("{asked}: {seen}")),
        (Ok(text), Some(wanted)) if !plain(&text).contains(wanted) => {
            let seen: String = text.trim().chars().take(80).collect();
            Some(format!("{asked}: expected `{wanted}` in the response, found `{seen}`"))
        }
        (Ok(_), _) => None,
    }
}

/// Evaluates the output of a health check script. Returns `None` if the output contains `wanted`. Otherwise the output
/// is returned as the description of the problem.
fn of_script(output: Result<String, String>, wanted: &str) -> Option<String> {
    match output {
        Ok(text) if text.contains(wanted) => None,
        Ok(text) => {
            let words = text.split_whitespace().flat_map(|word| " ".chars().chain(word.chars()));
            Some(words.skip(1).take(300).collect())
        }
        Err(seen) => Some(format!("the health check script failed: {seen}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(probe: Probe) -> HealthCheck {
        HealthCheck { address: [10, 0, 0, 1].into(), port: 80, probe }
    }

    fn http(contains: Option<&str>) -> HealthCheck {
        check(Probe::Http { path: "/health".to_owned(), contains: contains.map(str::to_owned) })
    }

    fn bytes(text: &str) -> Answer {
        Answer::Bytes(text.as_bytes().to_vec())
    }

    #[test]
    fn http_needs_status_200_and_the_text() {
        let ok = bytes("HTTP/1.1 200 OK\r\nA: b\r\n\r\n{\"health\":\"true\"}");
        assert_eq!(judge(&http(None), &ok), None);
        assert_eq!(judge(&http(Some("\"true\"")), &ok), None);
        let Some(why) = judge(&http(Some("leader")), &ok) else { panic!("must not pass") };
        insta::assert_snapshot!(why, @r#"http://10.0.0.1:80/health: expected `leader` in the response, found `{"health":"true"}`"#);
        let Some(why) = judge(&http(None), &bytes("HTTP/1.1 503 No\r\n\r\n")) else { panic!() };
        insta::assert_snapshot!(why, @"http://10.0.0.1:80/health: HTTP status 503");
        let metric = http(Some("\"slave/registered\":1"));
        let escaped = bytes("HTTP/1.1 200 OK\r\n\r\n{\"slave\\/registered\":1.0}");
        assert_eq!(judge(&metric, &escaped), None);
        // The text must be in the body, not in the headers.
        assert_ne!(judge(&http(Some("A: b")), &ok), None);
    }

    #[test]
    fn silence_is_never_healthy() {
        for probe in [
            Probe::Tcp,
            Probe::Http { path: "/".to_owned(), contains: None },
            Probe::Line { send: "ruok".to_owned(), contains: String::new() },
        ] {
            assert_ne!(judge(&check(probe.clone()), &Answer::Nothing), None);
            let refused = Answer::Failed { status: 1, said: "Connection refused".to_owned() };
            assert_ne!(judge(&check(probe), &refused), None);
        }
    }

    #[test]
    fn the_output_of_a_script_is_the_reason() {
        let probe = check(Probe::Script { script: "true".into(), contains: "works".to_owned() });
        assert_eq!(judge(&probe, &bytes("it works\n")), None);
        assert_eq!(judge(&probe, &bytes("it is\n dead\n")), Some("it is dead".to_owned()));
        assert_eq!(judge(&probe, &bytes(&"x".repeat(999))), Some("x".repeat(300)));
        assert_ne!(judge(&probe, &Answer::Nothing), None);
    }

    #[test]
    fn a_line_is_answered_with_text() {
        let probe = check(Probe::Line { send: "ruok".to_owned(), contains: "imok".to_owned() });
        assert_eq!(judge(&probe, &bytes("imok")), None);
        assert_ne!(judge(&probe, &bytes("no")), None);
    }
}
