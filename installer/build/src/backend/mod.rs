//! Build back ends: this machine, a mock chroot or a container. All of them produce the same result from the same spec.
//!
//! Command lines are computed by pure functions; [`super::rpmbuild`] runs them.

mod container;
mod host;
mod mock;

pub(super) use container::{Engine, TOPDIR, container_of, prepare_image};
pub(super) use host::Isolation;

use camino::{Utf8Path, Utf8PathBuf};

use super::BuildError;
use super::distro::Distro;
use local::program;
use model::Digest;
use model::diagnostic::Explanation;

/// The build back end that the operator chooses: where rpmbuild runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Backend {
    /// Build with rpmbuild directly on this machine.
    #[default]
    Host,
    /// Build in a mock chroot.
    Mock,
    Container,
}

/// A back end that is ready to build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Builder {
    /// Builds directly on this machine, with the given isolation.
    Host(Isolation),
    /// mock, with the name of the mock configuration for the target distribution and architecture.
    Mock(String),
    Container {
        /// The container engine, such as podman or docker.
        engine: Engine,
        /// The image with the build requirements.
        image: String,
        /// The user and group IDs that own the files that the build writes.
        user: (u32, u32),
    },
}

/// The input of one build, common to all back ends.
#[derive(Debug)]
pub(super) struct BuildTask<'a> {
    pub(super) package: &'a str,
    /// rpmbuild's `_topdir` on this machine.
    pub(super) topdir: &'a Utf8Path,
    pub(super) source_rpm: &'a Utf8Path,
    /// The rpm macros that are the same for every back end, as name and value.
    pub(super) macros: &'a [(String, String)],
    /// The timestamp of all files in the package.
    pub(super) epoch: u64,
    /// The ccache settings; `None` if the build does not use ccache.
    pub(super) ccache: Option<&'a Ccache>,
    /// The distribution packages that the build requires.
    pub(super) packages: &'a [String],
}

/// The directories of ccache, the compiler cache, on this machine.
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
            // Identify the container by its base image, not by the derived image that has the build requirements
            // installed. The derived image's name is not stable: it depends on the user, and on which other packages
            // are built in the same run.
            Self::Container { .. } => distro.container.as_ref().map(|container| {
                format!("container {} {}", container.image, Digest::of(container.prepare.join("\n")).short())
            }),
        }
    }

    /// Removes the container that builds in `topdir`, because a container outlives the command that started it. Does
    /// nothing for the other back ends.
    pub(super) fn stop(&self, topdir: &Utf8Path) {
        if let Self::Container { engine, .. } = self {
            // This fails harmlessly if the container has already exited.
            let _ = program::run(&mut container::removal(engine, topdir).command(), "removing a container");
        }
    }

    /// Cleans up what an earlier container build left in `topdir` and the caller cannot delete directly. That is the
    /// container of a killed run, and any files owned by the container's other user IDs.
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

    /// The back end's name: `host`, `mock`, or the name of the container engine.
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
            "the distribution profile has no `mock` key (the distribution's name in /etc/mock)",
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

/// Returns the rpm macros whose values contain the build directory `topdir`.
pub(super) fn path_macros(topdir: &str) -> Vec<(String, String)> {
    [
        ("_topdir", topdir.to_owned()),
        ("_tmppath", format!("{topdir}/tmp")),
        // The directory of unpacked dependencies, which specs use as in `%{needs_root}/usr/include`.
        ("needs_root", format!("{topdir}/root")),
        // Replace the build directory in compiler output with a fixed path, so that the build is reproducible.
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
