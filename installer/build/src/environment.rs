//! The installed versions of the build requirements and of all their dependencies on a build machine.
//!
//! Dependencies are included because a distribution's compiler package is often an empty package that depends on the
//! real compiler.

use std::collections::{BTreeMap, BTreeSet};

use super::BuildError;
use super::distro::PackageManager;
use local::program;

/// Versions by package name. For example, dpkg reports `12.2.0-14` for `gcc-12`, and rpm reports versions such as
/// `8.5.0-18.el8.x86_64`.
pub(super) type Environment = BTreeMap<String, String>;

/// The installed packages of a machine.
#[derive(Debug, Default)]
pub(super) struct Installed {
    packages: BTreeMap<String, Package>,
    /// Maps each capability, such as a virtual package or a shared library, to the installed packages that provide it.
    providers: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Debug, Default)]
struct Package {
    version: String,
    needs: Vec<String>,
}

impl Installed {
    /// Queries this machine's package manager.
    pub(super) fn ask(manager: PackageManager) -> Result<Self, BuildError> {
        let (program, arguments) = question(manager);
        let mut command = program::command(program);
        let text = program::capture(command.args(arguments), "querying the installed package versions")?;
        Ok(Self::read(manager, &text))
    }

    /// Parses the output of [`question`].
    pub(super) fn read(manager: PackageManager, text: &str) -> Self {
        match manager {
            PackageManager::Dpkg => Self::read_dpkg(text),
            PackageManager::Rpm => Self::read_rpm(text),
        }
    }

    fn read_dpkg(text: &str) -> Self {
        let mut installed = Self::default();
        for line in text.lines() {
            let mut fields = line.split('\t');
            let [Some(name), Some("installed"), Some(version)] =
                [fields.next(), fields.next(), fields.next()]
            else {
                continue;
            };
            let names = |field: Option<&str>| -> Vec<String> {
                field.unwrap_or_default().split([',', '|']).filter_map(dpkg_name).collect()
            };
            let provides = names(fields.next());
            let package = Package { version: version.to_owned(), needs: names(fields.next()) };
            installed.add(name, package, provides);
        }
        installed
    }

    fn read_rpm(text: &str) -> Self {
        let mut installed = Self::default();
        for package in text.split("P\t").skip(1) {
            let mut lines = package.lines();
            let Some((name, version)) = lines.next().and_then(|line| line.split_once('\t')) else { continue };
            let (mut needs, mut provides) = (Vec::new(), Vec::new());
            for line in lines {
                match line.split_once('\t') {
                    Some(("R", need)) => needs.push(need.to_owned()),
                    Some(("V", capability)) => provides.push(capability.to_owned()),
                    _ => {}
                }
            }
            installed.add(name, Package { version: version.to_owned(), needs }, provides);
        }
        installed
    }

    fn add(&mut self, name: &str, package: Package, provides: Vec<String>) {
        for capability in provides {
            self.providers.entry(capability).or_default().insert(name.to_owned());
        }
        self.packages.insert(name.to_owned(), package);
    }

    /// Returns the versions of the packages in `names` and of all their transitive dependencies. Packages that are not
    /// installed are omitted.
    pub(super) fn closure<'a>(&'a self, names: impl IntoIterator<Item = &'a str>) -> Environment {
        let mut found = Environment::new();
        let mut open: Vec<&str> = names.into_iter().collect();
        let mut asked = BTreeSet::new();
        while let Some(name) = open.pop() {
            if !asked.insert(name) {
                continue;
            }
            match self.packages.get(name) {
                Some(package) => {
                    found.insert(name.to_owned(), package.version.clone());
                    open.extend(package.needs.iter().map(String::as_str));
                }
                None => open.extend(self.providers.get(name).into_iter().flatten().map(String::as_str)),
            }
        }
        found
    }
}

/// Returns the program and arguments that list the installed packages. [`Installed::read`] parses the output.
pub(super) fn question(manager: PackageManager) -> (&'static str, &'static [&'static str]) {
    match manager {
        PackageManager::Dpkg => (
            "dpkg-query",
            &[
                "--show",
                "--showformat",
                "${Package}\\t${db:Status-Status}\\t${Version}\\t${Provides}\\t${Pre-Depends},${Depends}\\n",
            ],
        ),
        PackageManager::Rpm => (
            "rpm",
            &[
                "--query",
                "--all",
                "--queryformat",
                "P\\t%{NAME}\\t%{VERSION}-%{RELEASE}.%{ARCH}\\n[R\\t%{REQUIRENAME}\\n][V\\t%{PROVIDENAME}\\n]",
            ],
        ),
    }
}

/// Extracts the package name from a dependency: `libc6` from `libc6:amd64 (>= 2.36)`.
fn dpkg_name(dependency: &str) -> Option<String> {
    let name = dependency.split(['(', ':']).next()?.trim();
    (!name.is_empty()).then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_requirement_brings_all_that_it_stands_on() {
        let text = "g++\tinstalled\t4:12.2.0-3\tc++-compiler\tg++-12 (>= 12.2.0-1~), gcc:any | clang\n\
                    g++-12\tinstalled\t12.2.0-14\t\tlibc6-dev (>= 2.13-0ubuntu6)\n\
                    libc6-dev\tinstalled\t2.36-9\tlibc-dev (= 2.36-9)\t\n\
                    clang\tconfig-files\t1\t\t\n\
                    vim\tinstalled\t9\t\tlibc-dev\n";
        let installed = Installed::read(PackageManager::Dpkg, text);
        let names = |roots: &[&str]| installed.closure(roots.iter().copied()).into_keys().collect::<Vec<_>>();
        assert_eq!(names(&["g++", "no-such"]), ["g++", "g++-12", "libc6-dev"]);
        assert_eq!(names(&["c++-compiler"]).len(), 3, "by what it provides");
        assert_eq!(names(&["vim"]), ["libc6-dev", "vim"]);
        assert_eq!(installed.closure(["g++-12"])["g++-12"], "12.2.0-14");
    }

    #[test]
    fn rpm_is_read_too() {
        let text = "P\tgcc-c++\t8.5.0-18.el8.x86_64\nR\tlibstdc++ = 8\nR\tgcc\nR\tlibc.so.6()(64bit)\nV\tg++\n\
                    P\tgcc\t8.5.0-18.el8.x86_64\nV\tgcc\nP\tglibc\t2.28-225.el8.x86_64\nV\tlibc.so.6()(64bit)\n";
        let installed = Installed::read(PackageManager::Rpm, text);
        let found = installed.closure(["g++"]);
        assert_eq!(found.keys().collect::<Vec<_>>(), ["gcc", "gcc-c++", "glibc"]);
        assert_eq!(found["glibc"], "2.28-225.el8.x86_64");
    }
}
