//! Builds in a container: an image with the build requirements, and no network during the build.

use camino::Utf8Path;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{BuildTask, CommandLine, defines, macros_at};
use crate::BuildError;
use crate::distro::{Container, Distro};
use data::Data;
use local::program;
use model::Digest;
use model::diagnostic::{Document, Explanation};

const FILE: &str = "specs/container-engines.toml";

/// A program that runs containers.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Engine {
    /// The program.
    pub(crate) program: String,
    /// Whether the build must run with an explicit user and group, because root in the container is also root on the
    /// host.
    #[serde(default)]
    pub(crate) needs_user: bool,
    /// The environment variables that the program uses to find its daemon, storage and credentials. They are not passed
    /// into the container.
    #[serde(default)]
    environment: Vec<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Engines {
    /// All engines, in order of preference.
    engines: Vec<Engine>,
}

impl Engine {
    /// All engines, in order of preference.
    pub(crate) fn all(data: &Data) -> Result<Vec<Self>, BuildError> {
        Ok(Document::read_whole::<Engines>(&data.text(FILE)?)?.engines)
    }

    /// Returns a command that runs the engine with `arguments` and inherits the engine's environment variables.
    pub(crate) fn command(&self, arguments: &[&str], directory: &Utf8Path) -> CommandLine {
        let mut line = CommandLine::new(&[&[self.program.as_str()], arguments].concat(), directory);
        line.inherited.clone_from(&self.environment);
        line
    }

    /// Checks that the caller can use the engine.
    pub(crate) fn check(&self) -> Result<(), BuildError> {
        let mut info = self.command(&["info"], Utf8Path::new("/")).command();
        program::capture(&mut info, "checking that it is usable").map(drop).map_err(|error| {
            BuildError::File {
                file: "--backend container".to_owned(),
                problem: Explanation::new(
                    error.to_string(),
                    format!(
                        "Configure the container engine so that `{} info` works for your user.",
                        self.program
                    ),
                ),
            }
        })
    }
}

/// Returns the container settings of `distro`.
///
/// # Errors
/// The profile has no `[container]` table.
pub(crate) fn container_of(distro: &Distro) -> Result<&Container, BuildError> {
    distro.container.as_ref().ok_or_else(|| BuildError::File {
        file: distro.file.clone(),
        problem: Explanation::new(
            "the distribution profile has no `[container]` table with an `image` to build in",
            "add the table, or build with --backend host or mock",
        ),
    })
}

/// The path of the build directory inside the container.
pub(crate) const TOPDIR: &str = "/builddir";

/// Stops tar from restoring the file owners recorded in an archive, which tar does by default when run as root.
/// Restoring owners causes two problems. A rootless container has only 65,536 user IDs, so an owner may be out of
/// range. And the user who runs the build could not delete files owned by the container's other user IDs.
const OWN_FILES: &str = "TAR_OPTIONS=--no-same-owner";

/// Limits the number of open files. Docker's default limit can be a billion file descriptors, and rpm on Enterprise
/// Linux 7 iterates over all of them before every scriptlet.
const OPEN_FILES: &str = "--ulimit=nofile=1024:4096";

/// Describes an image that has `packages` installed. Returns the image name, a command that prints the image ID if the
/// image exists, and a command that builds the image.
pub(crate) fn prepare_image(
    engine: &Engine,
    distro: &Distro,
    container: &Container,
    packages: &[String],
    (uid, gid): (u32, u32),
    directory: &Utf8Path,
) -> (String, CommandLine, CommandLine) {
    let mut file = format!("FROM {}\n", container.image);
    for command in &container.prepare {
        file.push_str(&format!("RUN {command}\n"));
    }
    file.push_str(&format!("RUN {} {}\n", distro.install, packages.join(" ")));
    if engine.needs_user && uid != 0 {
        // rpm 4.11 rejects sources whose owner or group has no name (`checkOwners` in build/parsePrep.c).
        file.push_str(&format!(
            "RUN groupadd -o -g {gid} builder && useradd -l -o -u {uid} -g {gid} builder\n"
        ));
    }
    let name = format!("calico-mesos-install/{}:{}", distro.id, Digest::of(&file).short());
    let inspect = engine.command(&["image", "inspect", "--format", "{{.Id}}", &name], directory);
    let path = directory.join("Containerfile");
    let mut build = engine.command(
        &["build", "--tag", &name, "--file", path.as_str(), OPEN_FILES, directory.as_str()],
        directory,
    );
    build.file = Some((path, file));
    (name, inspect, build)
}

/// The command that builds a package in a container.
pub(super) fn command(engine: &Engine, image: &str, user: (u32, u32), task: &BuildTask<'_>) -> CommandLine {
    let volume = format!("{}:{TOPDIR}:Z", task.topdir);
    let epoch = format!("SOURCE_DATE_EPOCH={}", task.epoch);
    let home = format!("HOME={TOPDIR}");
    let name = name(task.topdir);
    let mut words = vec![
        "run",
        "--rm",
        "--name",
        &name,
        // Stop with SIGKILL, because rpmbuild ignores SIGTERM when it is the first process of a container.
        "--stop-signal=KILL",
        "--network=none",
        OPEN_FILES,
        "--volume",
        &volume,
        "--workdir",
        TOPDIR,
    ];
    let owner = format!("{}:{}", user.0, user.1);
    if engine.needs_user && user.0 != 0 {
        words.extend(["--user", &owner]);
    }
    for variable in [epoch.as_str(), home.as_str(), "LC_ALL=C.UTF-8", "TZ=UTC", OWN_FILES] {
        words.extend(["--env", variable]);
    }
    words.extend([image, "rpmbuild"]);
    let mut line = engine.command(&words, task.topdir);
    let macros = macros_at(task, TOPDIR);
    line.arguments.extend(defines(macros.iter().map(|(name, value)| (name.as_str(), value.clone()))));
    line.arguments.extend(["-bb".to_owned(), format!("{TOPDIR}/SPECS/{}.spec", task.package)]);
    line
}

/// Returns the name of the container that builds in `topdir`. The name is deterministic, so a later run can find it.
fn name(topdir: &Utf8Path) -> String {
    // Include the hostname, because jobs on several machines can share a container daemon and use the same paths.
    let machine = fs_err::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("calico-mesos-install-{}", Digest::of(format!("{machine}{topdir}")).short())
}

/// The command that kills and removes the container that builds in `topdir`.
pub(super) fn removal(engine: &Engine, topdir: &Utf8Path) -> CommandLine {
    engine.command(&["rm", "--force", &name(topdir)], topdir)
}

/// The command that deletes everything in `topdir` as the container's root.
pub(super) fn empty_command(engine: &Engine, image: &str, topdir: &Utf8Path) -> CommandLine {
    let volume = format!("{topdir}:{TOPDIR}:Z");
    let run = ["run", "--rm", "--network=none", "--volume", &volume, image];
    engine.command(&[run.as_slice(), &["find", TOPDIR, "-mindepth", "1", "-delete"]].concat(), topdir)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{shown, task};
    use super::*;

    /// Returns the podman and docker engines.
    fn engines() -> [Engine; 2] {
        Engine::all(&Data::built_in()).unwrap().try_into().unwrap()
    }

    #[test]
    fn the_container_has_the_directory_and_no_network() {
        let macros = [("_libdir".to_owned(), "/usr/lib64".to_owned())];
        let [podman, docker] = engines();
        let line = command(&podman, "calico-mesos-install/el8:1", (1000, 1000), &task(&macros));
        insta::assert_snapshot!(shown(&line).replace(&name(&line.directory), "NAME"), @"
        in /out/.work/mesos
        podman
        run
        --rm
        --name
        NAME
        --stop-signal=KILL
        --network=none
        --ulimit=nofile=1024:4096
        --volume
        /out/.work/mesos:/builddir:Z
        --workdir
        /builddir
        --env
        SOURCE_DATE_EPOCH=1464739200
        --env
        HOME=/builddir
        --env
        LC_ALL=C.UTF-8
        --env
        TZ=UTC
        --env
        TAR_OPTIONS=--no-same-owner
        calico-mesos-install/el8:1
        rpmbuild
        --define
        _topdir /builddir
        --define
        _tmppath /builddir/tmp
        --define
        needs_root /builddir/root
        --define
        reproducible_flags -ffile-prefix-map=/builddir=/usr/src
        --define
        _libdir /usr/lib64
        -bb
        /builddir/SPECS/mesos.spec
        ");
        let as_user = command(&docker, "i", (1000, 100), &task(&macros));
        let at = as_user.arguments.iter().position(|word| word == "--user").unwrap();
        assert_eq!(as_user.arguments[at + 1], "1000:100");
        assert!(!command(&docker, "i", (0, 0), &task(&macros)).arguments.contains(&"--user".to_owned()));
    }

    #[test]
    fn the_image_has_what_the_builds_need() {
        let distro = Distro::load(&Data::built_in(), "debian12").unwrap();
        let packages = ["g++".to_owned(), "rpm".to_owned()];
        let container = distro.container.clone().unwrap();
        let image = |engine| {
            prepare_image(engine, &distro, &container, &packages, (1000, 100), Utf8Path::new("/scratch"))
        };
        let [podman, docker] = engines();
        assert!(shown(&image(&docker).2).contains("useradd -l -o -u 1000 -g 100 builder"));
        let (name, inspect, build) = image(&podman);
        insta::assert_snapshot!(format!("{name}\n{}{}", shown(&inspect), shown(&build)), @"
        calico-mesos-install/debian12:b265f991b43f
        in /scratch
        podman
        image
        inspect
        --format
        {{.Id}}
        calico-mesos-install/debian12:b265f991b43f
        in /scratch
        podman
        build
        --tag
        calico-mesos-install/debian12:b265f991b43f
        --file
        /scratch/Containerfile
        --ulimit=nofile=1024:4096
        /scratch
        -- /scratch/Containerfile
        FROM docker.io/library/debian:12
        RUN apt-get update
        RUN apt-get install -y g++ rpm
        ");
    }
}
