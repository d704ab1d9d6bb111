//! Findings in JUnit's XML format, for CI systems.

use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};

use crate::escape::escape;
use facts::finding::{Finding, Level};

/// Formats the check results of a command as a JUnit XML test suite.
///
/// # Errors
/// The XML cannot be written.
pub fn junit(command: &str, findings: &[Finding], took: Duration) -> Result<String, SerializeError> {
    let mut suite = TestSuite::new(command);
    suite.set_time(took).add_test_cases(findings.iter().map(case));
    let mut report = Report::new("calico-mesos-install");
    report.set_time(took).add_test_suite(suite);
    Ok(escape(&report.to_string()?).into_owned())
}

fn case(finding: &Finding) -> TestCase {
    let name = finding.case().map_or_else(|| finding.name.clone(), |case| format!("{} {case}", finding.name));
    // Escape the text first, because the XML writer would silently drop characters that XML does not allow.
    let seen = escape(&finding.seen);
    let status = match finding.level {
        Level::Passed | Level::Warned => TestCaseStatus::success(),
        Level::Skipped => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(seen.as_ref());
            status
        }
        Level::Excluded | Level::Failed => {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            status.set_message(finding.name.as_str()).set_description(seen.as_ref());
            status
        }
    };
    let holds = matches!(status, TestCaseStatus::Success { .. });
    let mut case = TestCase::new(name, status);
    case.set_classname(finding.host.as_ref().map_or("cluster", |host| host.as_str()));
    if holds {
        case.set_system_out(seen.as_ref());
    }
    case
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_become_test_cases() {
        let host = "agent-1".parse().unwrap();
        let findings = [
            Finding::proof("no-drift", Some(&host), true, "as the inventory says"),
            Finding::proof("dns-leader", Some(&host), false, "<\"a\" & b>\x07\u{9b}\u{202e}"),
            Finding::new("bgp-established", None, Level::Skipped, "alone"),
            Finding::proof("task-runs", Some(&host), true, "it runs").of_task("one-a"),
        ];
        insta::assert_snapshot!(junit("verify", &findings, Duration::from_millis(1500)).unwrap(), @r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <testsuites name="calico-mesos-install" tests="4" skipped="1" failures="1" errors="0" time="1.500">
            <testsuite name="verify" tests="4" skipped="1" errors="0" failures="1" time="1.500">
                <testcase name="no-drift" classname="agent-1">
                    <system-out>as the inventory says</system-out>
                </testcase>
                <testcase name="dns-leader" classname="agent-1">
                    <failure message="dns-leader">&lt;&quot;a&quot; &amp; b&gt;\u{7}\u{9b}\u{202e}</failure>
                </testcase>
                <testcase name="bgp-established" classname="cluster">
                    <skipped message="alone"/>
                </testcase>
                <testcase name="task-runs one-a" classname="agent-1">
                    <system-out>it runs</system-out>
                </testcase>
            </testsuite>
        </testsuites>
        "#);
    }
}
