//! Fetches the sources for a build run. If a source is unavailable, only the package that uses it and that package's
//! dependents are skipped.

use std::collections::BTreeMap;

use super::{BuildError, BuildEvent, Release, Request};
use crate::sources::{self, SourceError, SourceEvent, SourceFile, SourceRequest};
use model::PackageName;
use model::diagnostic::{Explain as _, Explanation};

/// The packages that can be built, and those that cannot.
#[derive(Default)]
pub(super) struct Supply<'a> {
    /// The packages whose sources were all obtained, each with its source files, in dependency order.
    pub(super) ready: Vec<(&'a PackageName, Vec<SourceFile>)>,
    /// The packages that cannot be built because a source is unavailable, each with the reason and the fix.
    pub(super) missing: BTreeMap<PackageName, String>,
}

/// Obtains the sources of `packages`, which must be in dependency order, and reports the packages that are skipped.
///
/// # Errors
/// The error lists all unavailable sources. It is returned in any of these cases:
///
/// - A path passed with `--source` is unusable.
/// - A source is unavailable, and `request.needs_all` is set.
/// - No package can be built.
pub(super) fn obtain<'a>(
    request: &Request<'_>,
    release: &Release,
    packages: &[&'a PackageName],
    observe: &(dyn Fn(BuildEvent) + Sync),
) -> Result<Supply<'a>, BuildError> {
    let (mut supply, mut errors, mut events) = (Supply::default(), Vec::new(), Vec::new());
    let mut is_refused = false;
    let waiting = |event| {
        if let SourceEvent::SourceWaiting { source, reason } = event {
            observe(BuildEvent::Note { message: format!("waiting for source `{source}`: {reason}") });
        }
    };
    for package in packages {
        let Some(recipe) = release.packages.get(*package) else { continue };
        let (mut files, mut problems) = (Vec::new(), Vec::new());
        for (name, source) in &recipe.sources {
            let wanted =
                SourceRequest { release: &release.name, package, version: &recipe.version, name, source };
            match sources::obtain(request.data, &wanted, request.sources, request.cancel, &waiting) {
                Ok(obtained) => files.extend(obtained),
                Err(error @ (SourceError::Unavailable { .. } | SourceError::Unreachable { .. })) => {
                    let is_given = request.sources.overrides.contains_key(name);
                    is_refused |= is_given || request.needs_all;
                    let problem = if is_given { error.explanation() } else { wanted.explain(&error) };
                    problems.push(problem.clone());
                    errors.push((problem, matches!(error, SourceError::Unreachable { .. })));
                }
                Err(SourceError::Interrupted) => return Err(BuildError::Interrupted),
                Err(error) => return Err(error.into()),
            }
        }
        let name = (*package).clone();
        if let Some(error) = Explanation::all(problems) {
            supply.missing.insert(name.clone(), error.to_string());
            let summary = format!("a source of `{name}` is unavailable");
            events.push(BuildEvent::PackageFailed {
                package: name,
                summary,
                error: error.to_string(),
                help: error.all_help(),
                log: None,
                duration_ms: 0,
            });
        } else if let Some(need) = recipe.needs.iter().find(|need| supply.missing.contains_key(*need)) {
            supply.missing.insert(name.clone(), format!("it depends on {need}"));
            events.push(BuildEvent::PackageSkipped { package: name, failed: need.clone() });
        } else {
            supply.ready.push((package, files));
        }
    }
    if is_refused || (supply.ready.is_empty() && !errors.is_empty()) {
        let unreachable = errors.iter().any(|(_, unreachable)| *unreachable);
        let problems = Explanation::all(errors.into_iter().map(|(problem, _)| problem)).unwrap_or_default();
        return Err(BuildError::Sources { problems, unreachable });
    }
    events.into_iter().for_each(observe);
    Ok(supply)
}
