//! Removes the environments and commands of applications from logs.
//!
//! Marathon and Mesos log them unquoted, so a value can contain anything, and span lines. Only the end of the log
//! record is certain to be after it. The executors log them too, but into the sandboxes, which are not collected.

use std::sync::LazyLock;

use regex::Regex;

use crate::secret_forms::MARK;

/// The start of a record of Marathon, and its logger and thread, which follow the message.
const HEADER: &str = r"\[[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:,]+\] [A-Z]+ ";
const TRAILER: &str = r" \((?:mesosphere|akka)\.[A-Za-z0-9_.$]+:[^\n()]*\)(?m:$)";

/// What `journalctl` prints before each line.
const LINE: &str = r"\n(?:[^ \n]+ [^ \n]+ [^ \n]+: )?";

/// The text that precedes an application's values in Marathon's messages: a whole definition, a deployment plan
/// (`toString` in DeploymentPlan.scala of 1.1.5), a health check, or an event. `templates/marathon/logback.xml` has the same.
const IN_MARATHON: &str = r#"(?:App|Pod)Definition[(][^,]*,|, (?:cmd|args)=|Command[(]|"(?:cmd|args|env)":"#;

/// An agent logs these with `GLOG_v` (src/docker/docker.cpp and src/slave/containerizer/mesos/containerizer.cpp of 0.28.2).
const IN_MESOS: &str =
    r"\] (?:Running |')[^ \n]*docker[^\n]*? (?:run|exec) |\] Overwriting environment variable '[^']*'";

/// Docker logs a new container's settings with `debug`.
const IN_DOCKER: &str = "form data: ";

struct Patterns {
    header: Regex,
    trailer: Regex,
    /// Each matches from the text before the values to the end of the record.
    values: Vec<Regex>,
}

static PATTERNS: LazyLock<Result<Patterns, regex::Error>> = LazyLock::new(|| {
    let ends =
        [format!("{TRAILER}|{LINE}{HEADER}"), format!("{LINE}[IWEF][0-9]{{4}} [0-9:.]+ "), "\n".to_owned()];
    let values = [IN_MARATHON, IN_MESOS, IN_DOCKER].into_iter().zip(ends);
    let values = values.map(|(start, end)| Regex::new(&format!(r"({start})(?s:.*?)({end}|\n?\z)")));
    Ok(Patterns {
        header: Regex::new(HEADER)?,
        trailer: Regex::new(TRAILER)?,
        values: values.collect::<Result<_, _>>()?,
    })
});

/// A journal or log file without the environment or the command of any application.
pub fn without_apps(log: &str) -> String {
    let Ok(Patterns { header, trailer, values }) = &*PATTERNS else { return MARK.to_owned() };
    // A size limit, or the journal's rate limit, can cut off the start of a record, which identifies its content.
    let (mut text, mut start) = (String::new(), 0);
    for end in trailer.find_iter(log) {
        let record = &log[start..end.start()];
        match header.is_match(record) {
            true => text.push_str(record),
            false => text.extend([if start == 0 { "" } else { "\n" }, MARK]),
        }
        text.push_str(end.as_str());
        start = end.end();
    }
    text.push_str(&log[start..]);
    values.iter().fold(text, |text, form| form.replace_all(&text, format!("${{1}}{MARK}${{2}}")).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALUES: [&str; 6] =
        ["LEAK", "two LEAK", "a, B -> LEAK", "a),1,LEAK (b:c)", "a\nLEAK\n\nLEAK", "\"), LEAK=\""];

    /// The messages in which Marathon 1.1.5 logs a value, each with the part that must remain.
    fn messages(value: &str) -> [(String, &'static str); 5] {
        [
            (
                format!("delay: DelayUpdate(AppDefinition(/db,None,None,None,Map(X -> {value}),1,0.1),2030)"),
                "delay: DelayUpdate(AppDefinition(/db,",
            ),
            (format!("AppDefinition(/db,Some({value}),None,None,Map(),1)"), "AppDefinition(/db,"),
            (format!("plan\nstep 1:\n  * Start(App(/db, cmd=\"{value}\")), instances=0)\n"), "App(/db, cmd="),
            (format!("plan\nstep 1:\n  * Stop(App(/db, image=\"a\", args=\"{value}\")))\n"), "\"a\", args="),
            (format!("[HealthCheck(None,COMMAND,None,Some(Command({value})),3)]"), "None,Some(Command("),
        ]
    }

    fn record(message: &str) -> String {
        format!("[2030-01-01 00:00:00,000] WARN {message} (mesosphere.marathon.Scheduler$:pool-1-thread-2)\n")
    }

    fn in_journal(text: &str) -> String {
        text.lines().flat_map(|line| ["2030-01-01T00:00:00+0000 m1 marathon[7]: ", line, "\n"]).collect()
    }

    #[test]
    fn no_value_of_an_application_remains_wherever_the_log_is_cut() {
        for (message, kept) in VALUES.into_iter().flat_map(messages) {
            for form in [str::to_owned, in_journal] {
                let other = form(&record("Scaling /db\nto 2"));
                let log = format!("{other}{}{other}", form(&record(&message)));
                let left = without_apps(&log);
                assert!(left.starts_with(&other) && left.ends_with(&other), "{left}");
                assert!(left.contains(&format!("{kept}[redacted] (mesosphere.")), "{left}");
                for (cut, _) in log.match_indices('\n') {
                    let left = without_apps(&log[..cut]) + &without_apps(&log[cut + 1..]);
                    assert!(!left.contains("LEAK"), "{left}");
                }
            }
        }
    }

    #[test]
    fn an_exception_loses_its_values_and_the_next_record_stays() {
        let next = in_journal(&record("next"));
        let exception =
            in_journal("Exception: AppDefinition(/db,Some(a\nLEAK))\n\tat mesosphere.A(A.scala:1)");
        let left = without_apps(&format!("{next}{exception}{next}"));
        assert!(left.ends_with(&format!("AppDefinition(/db,[redacted]\n{next}")), "{left}");
    }

    #[test]
    fn verbose_agents_and_docker_give_no_value_away() {
        let glog = |message: &str| format!("I0101 00:00:00.000000  7 docker.cpp:1] {message}\n");
        let other = glog("Running docker -H unix:///var/run/docker.sock inspect mesos-1");
        for line in [
            glog("Running /usr/bin/docker -H unix:///var/run/docker.sock run -e A=b\nLEAK busybox LEAK"),
            glog("Overwriting environment variable 'A', original: 'LEAK', new: 'b\nLEAK', for container 1"),
            r#"level=debug msg="form data: {\"Env\":[\"A=LEAK\"]}""#.to_owned() + "\n",
        ] {
            let left = without_apps(&format!("{other}{line}{other}"));
            assert!(!left.contains("LEAK") && left.starts_with(&other) && left.ends_with(&other), "{left}");
        }
    }

    #[test]
    fn marathon_is_told_to_omit_the_same() {
        let data = data::Data::built_in();
        assert!(data.text("templates/marathon/logback.xml").unwrap().text().contains(IN_MARATHON));
    }
}
