//! Checks the tools of the build machine before anything is built.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::BuildError;
use super::backend::{Backend, Ccache, Engine};
use super::distro::SYSTEMD_MACROS;
use super::distro::{BuildRequire, Distro};
use super::own_package;
use super::release::Recipe;
use data::Data;

/// The build requirements that this machine needs for every build. The names are keys of `[build_requires]` in the
/// distribution profile.
const ALWAYS: [&str; 5] = ["rpmbuild", "createrepo_c", "tar", "rpm2cpio", "cpio"];

/// The programs that are needed to sign packages and repository metadata.
const SIGNING: [&str; 2] = ["gpg", "rpmsign"];

/// The names of the build requirements that this machine itself must have to build `recipes`.
///
/// # Errors
/// The profile has no package for a requirement.
pub(super) fn required<'a>(
    distro: &Distro,
    backend: Backend,
    signing: bool,
    recipes: impl Iterator<Item = &'a Recipe>,
) -> Result<BTreeSet<&'a str>, BuildError> {
    let mut names: BTreeSet<_> = ALWAYS.into_iter().collect();
    if signing {
        names.extend(SIGNING);
    }
    let recipes = Vec::from_iter(recipes);
    // The tool's own package has no unit, so any machine can build it for any distribution.
    let may_have_units = !recipes.iter().all(|recipe| own_package::is_own(recipe));
    if backend == Backend::Host && may_have_units && distro.build_requires.contains_key(SYSTEMD_MACROS) {
        names.insert(SYSTEMD_MACROS);
    }
    for name in recipes.into_iter().flat_map(|recipe| recipe.build_requires.iter().map(String::as_str)) {
        find_in_profile(distro, name)?;
        if backend == Backend::Host {
            names.insert(name);
        }
    }
    Ok(names)
}

/// Checks that the build requirements `names` of `distro` and the `programs` are installed. Each of `programs` comes in
/// a package of the same name on every distribution. `here` is this machine's profile, if it has one.
///
/// # Errors
/// Something is missing. The error lists all of it, with the command that installs it on this machine.
pub(super) fn check(
    distro: &Distro,
    here: Option<&Distro>,
    names: &BTreeSet<&str>,
    programs: &BTreeSet<&str>,
) -> Result<(), BuildError> {
    let mut missing: Vec<_> = programs.difference(names).copied().filter(|name| !on_path(name)).collect();
    let mut packages: BTreeSet<_> = missing.iter().copied().collect();
    let mut is_foreign = false;
    for name in names {
        let require = find_in_profile(distro, name)?;
        if !is_there(require) {
            let what = require.program.as_deref().or(require.file.as_deref().map(Utf8Path::as_str));
            missing.push(what.unwrap_or(name));
            // This machine may run another distribution than the one being built for. Suggest a package from this
            // machine's distribution only if it installs the required file at the path that the target distribution
            // expects.
            let own = here.unwrap_or(distro).build_requires.get(*name).filter(|own| own.file == require.file);
            packages.extend(own.map(|own| own.package.as_str()));
            is_foreign |= own.is_none();
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let packages = packages.into_iter().collect::<Vec<_>>().join(" ");
    let remedy = match here {
        _ if is_foreign => {
            format!("This machine does not run {}: build with --backend container.", distro.name)
        }
        Some(here) => format!("Install with: {} {packages}", here.install),
        None => {
            format!(
                "Install the missing requirements with this machine's package manager. On {}, the \
                 packages are: {packages}",
                distro.name
            )
        }
    };
    Err(BuildError::MissingTools { missing: missing.join(", "), remedy })
}

/// Looks up the build requirement `name` in the distribution profile.
///
/// # Errors
/// The profile does not define the requirement, or declares that the distribution has no package for it.
fn find_in_profile<'a>(distro: &'a Distro, name: &str) -> Result<&'a BuildRequire, BuildError> {
    distro.build_requires.get(name).ok_or_else(|| {
        let (file, name) = (distro.file.clone(), name.to_owned());
        if distro.lacks.contains(&name) {
            BuildError::UnpackagedRequirement { file, distro: distro.name.clone(), name }
        } else {
            BuildError::UndefinedRequirement { file, name }
        }
    })
}

/// Finds an installed container engine.
///
/// # Errors
/// No engine is installed. The help text uses the install command from `here`, the distribution profile of this
/// machine.
pub(super) fn engine(data: &Data, here: Option<&Distro>) -> Result<Engine, BuildError> {
    let engines = Engine::all(data)?;
    let names = engines.iter().map(|engine| engine.program.as_str()).collect::<Vec<_>>().join(" or ");
    let remedy = match here.zip(engines.first()) {
        Some((here, first)) => format!("Install one of them ({} {})", here.install, first.program),
        None => "Install one of them".to_owned(),
    };
    engines.into_iter().find(|engine| on_path(&engine.program)).ok_or(BuildError::NoBackend {
        backend: "container",
        programs: names,
        remedy,
    })
}

/// Checks that mock is installed.
///
/// # Errors
/// mock is not installed.
pub(super) fn mock() -> Result<(), BuildError> {
    if on_path("mock") {
        return Ok(());
    }
    Err(BuildError::NoBackend {
        backend: "mock",
        programs: "mock".to_owned(),
        remedy: "Install mock (dnf install mock, then add your user to the mock group)".to_owned(),
    })
}

/// Returns the ccache settings if ccache and its directory of compiler links are installed.
pub(super) fn ccache(store: &Utf8Path) -> Option<Ccache> {
    let compilers = ["/usr/lib/ccache", "/usr/lib64/ccache"].into_iter().find(|path| {
        let directory = Utf8Path::new(path);
        directory.join("g++").exists() || directory.join("c++").exists()
    })?;
    let ccache = Ccache { compilers: compilers.into(), directory: ccache_directory(store)? };
    on_path("ccache").then_some(ccache)
}

/// Returns ccache's cache directory. The path is absolute, because compilers run in a different working directory.
fn ccache_directory(store: &Utf8Path) -> Option<camino::Utf8PathBuf> {
    camino::absolute_utf8(store.join("ccache")).ok()
}

/// Whether a program is in the search path.
pub(super) fn on_path(program: &str) -> bool {
    local::program::find(program).is_some()
}

fn is_there(require: &BuildRequire) -> bool {
    match (&require.program, &require.file) {
        (Some(program), _) => on_path(program),
        (None, Some(file)) => file.exists(),
        (None, None) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use data::Data;
    use model::diagnostic::Explain as _;

    #[test]
    fn ccache_gets_an_absolute_directory() {
        let directory = ccache_directory("cache".into()).unwrap();
        assert_eq!(directory, std::env::current_dir().unwrap().join("cache/ccache"));
    }

    #[test]
    #[ignore = "needs rpm"]
    fn all_that_is_missing_is_named_at_once() {
        let mut data = Data::built_in();
        let source = data.text("specs/distros/debian12.toml").unwrap();
        let text = source
            .text()
            .replace("\"rpmbuild\", package", "\"no-such-rpmbuild\", package")
            .replace("\"tar\", package", "\"no-such-tar\", package");
        data.insert("specs/distros/x.toml", text);
        let distro = Distro::load(&data, "x").unwrap();
        let names = required(&distro, Backend::Host, false, std::iter::empty()).unwrap();
        let error = check(&distro, Some(&distro), &names, &BTreeSet::new()).unwrap_err();
        insta::assert_snapshot!(error.explanation(), @"
        build requirements are missing on this machine: no-such-rpmbuild, no-such-tar
        Install with: apt-get install -y rpm tar
        ");
    }
}
