//! The output of `build`: text lines, progress bars, JSON, the log file and the final JUnit XML.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use camino::Utf8Path;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use crate::escape::escape;
use crate::line::LintTotals;
use crate::report::{Bars, Format, Log, Paint as _, json_line};
use build::{BuildError, BuildEvent, Difference, Progress, Reason};
use model::PackageName;
use model::diagnostic::{Explain as _, Explanation};

/// Limits how often a progress line is printed for a package's build, when there are no progress bars. A short build
/// prints no progress line.
struct Pace {
    started: Instant,
    /// The elapsed time and the number of compiled files when the last line was printed.
    last: (Duration, u64),
}

impl Pace {
    const FILES: u64 = 25;
    const PAUSE: Duration = Duration::from_secs(30);

    fn new() -> Self {
        Self { started: Instant::now(), last: (Duration::ZERO, 0) }
    }

    /// If it is time to print another progress line, returns how long the package has been building. `done` is the
    /// number of files compiled so far.
    fn due(&mut self, done: u64) -> Option<Duration> {
        let age = self.started.elapsed();
        if age < self.last.0 + Self::PAUSE && done.saturating_sub(self.last.1) < Self::FILES {
            return None;
        }
        self.last = (age, done);
        Some(age)
    }
}

/// Shows build events and collects the results.
pub(crate) struct Shown {
    format: Format,
    is_verbose: bool,
    bars: Bars,
    paces: BTreeMap<PackageName, Pace>,
    log: Option<Log>,
    told: Vec<BuildEvent>,
}

impl Shown {
    pub(crate) fn new(format: Format, is_verbose: bool, log: Option<Log>) -> Self {
        Self { format, is_verbose, bars: Bars::new(format), paces: BTreeMap::new(), log, told: Vec::new() }
    }

    /// The number of packages that failed or were skipped.
    pub(crate) fn failed(&self) -> usize {
        let failed = |event: &&BuildEvent| {
            matches!(event, BuildEvent::PackageFailed { .. } | BuildEvent::PackageSkipped { .. })
        };
        self.told.iter().filter(failed).count()
    }

    /// Sums rpmlint's findings over all built packages; `None` if there are none, or if one was not checked.
    pub(crate) fn lint(&self) -> Option<LintTotals> {
        let mut totals: Option<LintTotals> = None;
        for event in &self.told {
            if let BuildEvent::PackageBuilt { lint, .. } = event {
                let (lint, totals) = (lint.as_ref()?, totals.get_or_insert_default());
                totals.errors += lint.errors;
                totals.warnings += lint.warnings;
            }
        }
        totals
    }

    pub(crate) fn event(&mut self, event: BuildEvent) {
        // Progress events are frequent and useless later, so they are not logged.
        if !matches!(event, BuildEvent::PackageProgress { .. }) {
            self.log.iter_mut().for_each(|log| log.line(&event));
        }
        match self.format {
            Format::Json => json_line(&event),
            Format::Terminal | Format::Lines => self.show(&event),
        }
        if !matches!(event, BuildEvent::PackageProgress { .. }) {
            self.told.push(event);
        }
    }

    fn show(&mut self, event: &BuildEvent) {
        match event {
            BuildEvent::Note { message } => self.bars.line(&format!("{} {message}", "note:".cyan())),
            BuildEvent::Warning { message } => self.bars.line(&format!("{} {message}", "warning:".yellow())),
            BuildEvent::Explained { package, reason, differences } => {
                let reason = reason
                    .map_or_else(|| "up to date in the repository".to_owned(), |reason| reason.to_string());
                self.bars.line(&format!("{package}: {reason}{}", listed(differences)));
            }
            BuildEvent::PackageStarted { package, reason, differences } => {
                let what = differences.first().map(|first| format!(": {first}")).unwrap_or_default();
                let more = differences.len().saturating_sub(1);
                let more = if more > 0 { format!(", and {more} more") } else { String::new() };
                // Print why the package is being built if this is a rebuild. For a package that was never built before,
                // print that line only in verbose mode.
                if self.is_verbose || *reason != Reason::New {
                    self.bars.line(&format!("building  {package} ({reason}{what}{more})"));
                }
                self.bars.show(package.as_str(), String::new(), None);
            }
            BuildEvent::PackageProgress { package, progress: Progress { step, done, total } } => {
                let counted = total.map(|total| (*done, total));
                let message = match (done, total) {
                    (1.., None) => format!("{step}, {done} files compiled"),
                    _ => step.to_string(),
                };
                if self.format == Format::Lines
                    && let Some(age) = self.paces.entry(package.clone()).or_insert_with(Pace::new).due(*done)
                {
                    let share = total.map(|total| format!(", {done} of {total}")).unwrap_or_default();
                    let (minutes, seconds) = (age.as_secs() / 60, age.as_secs() % 60);
                    self.bars
                        .line(&format!("building  {package}: {message}{share} ({minutes} min {seconds} s)"));
                }
                self.bars.show(package.as_str(), message, counted);
            }
            BuildEvent::PackageBuilt { package, rpms, duration_ms, lint } => {
                self.bars.end(package.as_str());
                let rpms = rpms.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                let seconds = format!("{}.{} s", duration_ms / 1000, duration_ms % 1000 / 100);
                let errors = lint.map_or(0, |lint| lint.errors);
                let lint = if errors > 0 { format!(", rpmlint: {errors} errors") } else { String::new() };
                self.bars.line(&format!("{}     {package}: {rpms} ({seconds}{lint})", "built".green()));
            }
            BuildEvent::PackageUnchanged { package } => self.bars.line(&format!("unchanged {package}")),
            BuildEvent::PackageFailed { package, error, .. } => {
                self.bars.end(package.as_str());
                self.bars.line(&format!("{}    {package}: {error}", "failed".red()));
            }
            BuildEvent::PackageSkipped { package, failed } => {
                self.bars
                    .line(&format!("{}   {package}: its dependency {failed} failed", "skipped".yellow()));
            }
            BuildEvent::Published { directory } => self.bars.line(&format!("published {directory}")),
            BuildEvent::Compared { file, differences } if differences.is_empty() => {
                self.bars.line(&format!("{}      {file}", "same".green()));
            }
            BuildEvent::Compared { file, differences } => {
                let lines: String = differences.iter().map(|line| format!("\n  {line}")).collect();
                self.bars.line(&format!("{} {file}{lines}", "different".red()));
            }
        }
    }

    /// Writes the results of all packages as JUnit XML, including `error` if the build failed as a whole.
    pub(crate) fn junit(&self, file: &Utf8Path, error: Option<&BuildError>) -> Result<(), Explanation> {
        let mut suite = TestSuite::new("build");
        suite.add_test_cases(self.told.iter().filter_map(case));
        if let Some(error) = error.filter(|error| !matches!(error, BuildError::Failed { .. })) {
            let status = failure(NonSuccessKind::Error, "the build failed", &error.explanation().to_string());
            suite.add_test_case(TestCase::new("build", status));
        }
        let mut report = Report::new("calico-mesos-install");
        report.add_test_suite(suite);
        let text = report.to_string().map_err(|error| format!("cannot write {file}: {error}"))?;
        local::save(file, text.as_bytes()).map_err(Explanation::from)
    }
}

/// The JUnit test case for an event about a package.
fn case(event: &BuildEvent) -> Option<TestCase> {
    let mut case = match event {
        BuildEvent::PackageUnchanged { package } => {
            TestCase::new(package.as_str(), TestCaseStatus::success())
        }
        BuildEvent::PackageBuilt { package, .. } => {
            TestCase::new(package.as_str(), TestCaseStatus::success())
        }
        BuildEvent::PackageFailed { package, summary, error, .. } => {
            TestCase::new(package.as_str(), failure(NonSuccessKind::Failure, summary, error))
        }
        BuildEvent::PackageSkipped { package, failed } => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(format!("its dependency {failed} failed"));
            TestCase::new(package.as_str(), status)
        }
        BuildEvent::Compared { file, differences } if differences.is_empty() => {
            TestCase::new(file.as_str(), TestCaseStatus::success())
        }
        BuildEvent::Compared { file, differences } => {
            let summary = "the file differs from the rebuilt one";
            TestCase::new(file.as_str(), failure(NonSuccessKind::Failure, summary, &differences.join("\n")))
        }
        _ => return None,
    };
    if let BuildEvent::PackageBuilt { duration_ms, .. } | BuildEvent::PackageFailed { duration_ms, .. } =
        event
    {
        case.set_time(Duration::from_millis(u64::try_from(*duration_ms).unwrap_or(u64::MAX)));
    }
    case.set_classname("build");
    Some(case)
}

fn failure(kind: NonSuccessKind, summary: &str, details: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_message(escape(summary).into_owned()).set_description(escape(details).into_owned());
    status
}

/// Formats the differences, one per line.
fn listed(differences: &[Difference]) -> String {
    differences.iter().map(|difference| format!("\n  {difference}")).collect()
}
