//! Build back ends: this machine, a mock chroot or a container. All of them produce the same result from the same spec.
//!
//! Command lines are computed by pure functions; [`super::rpmbuild`] runs them.

mod container;
mod host;
mod mock;

pub(super) use container::{Engine, container_of, prepare_image};
pub(super) use host::Isolation;

use camino::{Utf8Path, Utf8PathBuf};

use super::BuildError;
use super::distro::Distro;
use local::program;
use model::Digest;
use model::diagnostic::Explanation;

/// The back end that the operator chooses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Backend {
    /// With rpmbuild on this machine.
    #[default]
    Host,
    /// In a mock chroot.
    Mock,
    /// In a container.
    Container,
}

/// A back end that is ready to build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Builder {
    /// This machine.
    Host(Isolation),
    /// mock, with the name of the mock configuration for the target distribution and architecture.
    Mock(String),
    /// A container.
    Container {
        /// The engine.
        engine: Engine,
        /// The image with the build requirements.
        image: String,
        /// The user and group IDs that own the results.
        user: (u32, u32),
    },
}

/// The input of one build, common to all back ends.
#[derive(Debug)]
pub(super) struct BuildTask<'a> {
    /// The package.
    pub(super) package: &'a str,
    /// rpmbuild's `_topdir` on this machine.
    pub(super) topdir: &'a Utf8Path,
    /// The source RPM.
    pub(super) source_rpm: &'a Utf8Path,
    /// The macros that do not depend on the back end.
    pub(super) macros: &'a [(String, String)],
    /// The timestamp of all files in the package.
    pub(super) epoch: u64,
    /// ccache, if it is used.
    pub(super) ccache: Option<&'a Ccache>,
    /// The distribution packages that the build requires.
    pub(super) packages: &'a [String],
}

/// ccache on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Ccache {
    /// The directory of compiler symlinks that point to ccache.
    pub(super) compilers: Utf8PathBuf,
    /// ccache's cache directory.
    pub(super) directory: Utf8PathBuf,
}

/// A program with its arguments, additional environment variables and working directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CommandLine {
    pub(super) program: String,
    pub(super) arguments: Vec<String>,
    pub(super) environment: Vec<(String, String)>,
    /// The names of the environment variables that the program inherits from this process.
    pub(super) inherited: Vec<String>,
    pub(super) directory: Utf8PathBuf,
    /// A file to write before the program runs, as path and content.
    pub(super) file: Option<(Utf8PathBuf, String)>,
}

impl CommandLine {
    pub(super) fn new(words: &[&str], directory: &Utf8Path) -> Self {
        let mut words = words.iter().map(|word| (*word).to_owned());
        Self {
            program: words.next().unwrap_or_default(),
            arguments: words.collect(),
            environment: Vec::new(),
            inherited: Vec::new(),
            directory: directory.to_owned(),
            file: None,
        }
    }

    /// Converts this command line to a [`std::process::Command`].
    pub(super) fn command(&self) -> std::process::Command {
        let mut command = program::command(&self.program);
        command.envs(self.inherited.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
        command.args(&self.arguments).envs(self.environment.iter().cloned()).current_dir(&self.directory);
        command
    }
}

impl Builder {
    /// The command that builds the package's RPMs below the task's `topdir`.
    pub(super) fn command(&self, task: &BuildTask<'_>) -> CommandLine {
        match self {
            Self::Host(isolation) => host::command(*isolation, task),
            Self::Mock(config) => mock::command(config, task),
            Self::Container { engine, image, user, .. } => container::command(engine, image, *user, task),
        }
    }

    /// Returns the back end's part of the build's cache key. Returns `None` for the host back end, because the packages
    /// installed on this machine enter the cache key separately.
    pub(super) fn input(&self, distro: &Distro) -> Option<String> {
        match self {
            Self::Host(_) => None,
            Self::Mock(config) => Some(format!("mock {config}")),
            // Use the base image, not the image prepared from it. The prepared image's name changes with the user and
            // with the other packages that are built in the same run.
            Self::Container { .. } => distro.container.as_ref().map(|container| {
                format!("container {} {}", container.image, Digest::of(container.prepare.join("\n")).short())
            }),
        }
    }

    /// Returns the image that has the build requirements installed; `None` unless building in a container.
    pub(super) fn image(&self) -> Option<&str> {
        match self {
            Self::Host(_) | Self::Mock(_) => None,
            Self::Container { image, .. } => Some(image),
        }
    }

    /// Stops the build in `topdir`. This is needed because a container outlives the command that started it.
    pub(super) fn stop(&self, topdir: &Utf8Path) {
        if let Self::Container { engine, .. } = self {
            // This fails harmlessly if the container has already exited.
            let _ = program::run(&mut container::removal(engine, topdir).command(), "removing a container");
        }
    }

    /// Cleans up leftovers of an earlier build in `topdir` that the caller cannot delete directly: the container of a
    /// killed run, and files owned by other users of a container.
    pub(super) fn clean(&self, topdir: &Utf8Path) {
        self.stop(topdir);
        if let Self::Container { engine, image, .. } = self {
            // Ignore errors: any remaining files are reported when the directory is removed.
            let _ = program::run(
                &mut container::empty_command(engine, image, topdir).command(),
                "emptying a directory",
            );
        }
    }

    /// The back end's name.
    pub(super) fn name(&self) -> &str {
        match self {
            Self::Host(_) => "host",
            Self::Mock(_) => "mock",
            Self::Container { engine, .. } => &engine.program,
        }
    }
}

/// Returns the name of the mock configuration for `distro` and `arch`.
///
/// # Errors
/// The profile has no `mock` key.
pub(super) fn mock_config(distro: &Distro, arch: &str) -> Result<String, BuildError> {
    let name = distro.mock.as_ref().ok_or_else(|| BuildError::File {
        file: distro.file.clone(),
        problem: Explanation::new(
            "`mock` (the distribution's name in /etc/mock) is missing",
            "set `mock`, or build with --backend host or container",
        ),
    })?;
    Ok(format!("{name}-{arch}"))
}

/// Returns a `--define` argument for each rpm macro.
fn defines<'a>(macros: impl IntoIterator<Item = (&'a str, String)>) -> impl Iterator<Item = String> {
    macros.into_iter().flat_map(|(name, value)| ["--define".to_owned(), format!("{name} {value}")])
}

/// Returns all rpm macros for a build in `topdir`: the macros that define paths, followed by the macros of `task`.
fn macros_at(task: &BuildTask<'_>, topdir: &str) -> Vec<(String, String)> {
    let mut macros = path_macros(topdir);
    macros.extend(task.macros.iter().cloned());
    macros
}

/// The macros that define paths.
pub(super) fn path_macros(topdir: &str) -> Vec<(String, String)> {
    [
        ("_topdir", topdir.to_owned()),
        ("_tmppath", format!("{topdir}/tmp")),
        // The directory of unpacked dependencies, which specs use as in `%{needs_root}/usr/include`.
        ("needs_root", format!("{topdir}/root")),
        // The output must not depend on the build directory.
        ("reproducible_flags", format!("-ffile-prefix-map={topdir}=/usr/src")),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn task(macros: &[(String, String)]) -> BuildTask<'_> {
        BuildTask {
            package: "mesos",
            topdir: Utf8Path::new("/out/.work/mesos"),
            source_rpm: Utf8Path::new("/out/.work/mesos/SRPMS/mesos-0.28.2-1.src.rpm"),
            macros,
            epoch: 1_464_739_200,
            ccache: None,
            packages: &[],
        }
    }

    /// Formats a command line for snapshots, with one argument per line.
    pub(super) fn shown(line: &CommandLine) -> String {
        let mut text = format!("in {}\n", line.directory);
        for (name, value) in &line.environment {
            text.push_str(&format!("{name}={value}\n"));
        }
        let words = std::iter::once(&line.program).chain(&line.arguments);
        text.push_str(&words.map(|word| format!("{word}\n")).collect::<String>());
        if let Some((path, content)) = &line.file {
            text.push_str(&format!("-- {path}\n{content}"));
        }
        text
    }
}
