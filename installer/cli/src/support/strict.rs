//! The options with which `status` and `verify` fail on warnings.

use super::Failure;
use super::checks::require_known;
use config::roles::Catalogue;
use facts::finding::{Finding, Level};

#[derive(Debug, clap::Args)]
pub(crate) struct StrictArgs {
    /// Treat warnings as failures, for example an application that keeps crashing or has lost its volume.
    #[arg(long)]
    strict: bool,
    /// Exempt the check with this name from `--strict`. Can be repeated.
    #[arg(long, value_name = "NAME", requires = "strict")]
    except: Vec<String>,
}

impl StrictArgs {
    /// Rejects an exception that is not the name of a check.
    pub(crate) fn validate(&self, roles: &Catalogue) -> Result<(), Failure> {
        let preflight = planner::checks::all(roles);
        let mut known: Vec<&str> = services::verify::all(roles).into_iter().map(|(name, _)| name).collect();
        known.extend(preflight.iter().map(|check| check.name.as_str()).chain([planner::checks::UNKNOWN]));
        require_known(&self.except, &known)
    }

    /// Whether the finding is a problem that `--strict` does not tolerate.
    pub(crate) fn rejects(&self, finding: &Finding) -> bool {
        self.strict && !finding.ok && !self.exempts(finding)
    }

    pub(crate) fn exempts(&self, finding: &Finding) -> bool {
        self.except.contains(&finding.name)
    }

    /// Turns the rejected warnings into failures.
    pub(crate) fn raise(&self, findings: &mut [Finding]) {
        findings
            .iter_mut()
            .filter(|finding| self.rejects(finding))
            .for_each(|finding| finding.level = Level::Failed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn except(name: &str) -> StrictArgs {
        StrictArgs { strict: true, except: vec![name.to_owned()] }
    }

    #[test]
    fn an_exception_tolerates_the_warnings_of_its_check_but_no_failure() {
        let fails = |args: StrictArgs| {
            let levels = [Level::Passed, Level::Skipped, Level::Warned, Level::Failed];
            let mut findings = levels.map(|level| Finding::new("applications", None, level, ""));
            args.raise(&mut findings);
            findings.map(|finding| finding.fails())
        };
        assert_eq!(fails(except("tls-expiry")), [false, false, true, true]);
        assert_eq!(fails(except("applications")), [false, false, false, true]);
        assert_eq!(fails(StrictArgs { strict: false, except: Vec::new() }), [false, false, false, true]);
    }

    #[test]
    fn only_a_check_can_be_excepted() {
        let roles = Catalogue::load(&data::Data::built_in()).unwrap();
        for name in ["applications", "volumes-in-use", "tls-expiry", "left-hosts", "unknown", "application"] {
            assert_eq!(except(name).validate(&roles).is_ok(), name != "application", "{name}");
        }
    }
}
