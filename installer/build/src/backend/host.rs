//! Builds with rpmbuild on this machine, without network access where the kernel supports it.

use super::{BuildTask, CommandLine, defines, macros_at};
use local::program;

/// How a build on this machine is isolated from the network and from other processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Isolation {
    /// Namespaces created by root.
    Root,
    /// Namespaces created by an unprivileged user.
    User,
    /// No isolation, because the kernel or an enclosing container does not allow namespaces.
    None,
}

impl Isolation {
    const ALL: [Self; 2] = [Self::Root, Self::User];

    /// Returns the first kind of isolation that works on this machine, trying `Root` before `User`.
    pub(crate) fn find() -> Self {
        let works = |isolation: &Self| {
            let Some((program, arguments)) = isolation.words().split_first() else { return false };
            let mut command = program::command(program);
            program::capture(command.args(arguments).arg("true"), "looking for namespaces").is_ok()
        };
        Self::ALL.into_iter().find(works).unwrap_or(Self::None)
    }

    /// Returns the command that wraps rpmbuild. The build runs in its own PID namespace and is killed when this process
    /// exits, so no leftover process can write to the build directory during the next run.
    fn words(self) -> &'static [&'static str] {
        const ROOT: &[&str] = &[
            "setpriv",
            "--pdeathsig",
            "KILL",
            "unshare",
            "--net",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ];
        const USER: &[&str] = &[
            "setpriv",
            "--pdeathsig",
            "KILL",
            "unshare",
            "--user",
            "--map-current-user",
            "--net",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ];
        match self {
            Self::Root => ROOT,
            Self::User => USER,
            Self::None => &[],
        }
    }
}

/// The command that builds a package on this machine.
pub(super) fn command(isolation: Isolation, task: &BuildTask<'_>) -> CommandLine {
    let words: Vec<&str> = isolation.words().iter().copied().chain(["rpmbuild"]).collect();
    let mut line = CommandLine::new(&words, task.topdir);
    let macros = macros_at(task, task.topdir.as_str());
    line.arguments.extend(defines(macros.iter().map(|(name, value)| (name.as_str(), value.clone()))));
    let spec = task.topdir.join("SPECS").join(format!("{}.spec", task.package));
    line.arguments.extend(["-bb".to_owned(), spec.into_string()]);
    // The cache key records the distribution's compilers, and hosts have only their runtime libraries.
    let ccache = task.ccache.map(|ccache| format!("{}:", ccache.compilers)).unwrap_or_default();
    let path = format!("{ccache}/usr/sbin:/usr/bin:{}", std::env::var("PATH").unwrap_or_default());
    line.environment = vec![
        ("PATH".to_owned(), path),
        ("SOURCE_DATE_EPOCH".to_owned(), task.epoch.to_string()),
        // The user's own ~/.rpmmacros and ccache settings must not have an effect.
        ("HOME".to_owned(), task.topdir.to_string()),
        ("TMPDIR".to_owned(), task.topdir.join("tmp").into_string()),
        // Stop git from searching parent directories. Mesos' `bootstrap` script installs hooks into any git repository
        // that it finds above its source directory.
        ("GIT_CEILING_DIRECTORIES".to_owned(), task.topdir.parent().unwrap_or(task.topdir).to_string()),
    ];
    if let Some(ccache) = task.ccache {
        line.environment.extend([
            ("CCACHE_DIR".to_owned(), ccache.directory.to_string()),
            // ccache identifies a compiler by its content, since timestamps are unreliable.
            ("CCACHE_COMPILERCHECK".to_owned(), "content".to_owned()),
            ("CCACHE_NOHASHDIR".to_owned(), "1".to_owned()),
        ]);
    }
    line
}

#[cfg(test)]
mod tests {
    use super::super::tests::{shown, task};
    use super::*;

    #[test]
    fn the_build_is_alone_with_its_directory() {
        let macros = [("_libdir".to_owned(), "/usr/lib64".to_owned())];
        let line = shown(&command(Isolation::Root, &task(&macros)));
        insta::assert_snapshot!(line.replace(&std::env::var("PATH").unwrap(), "$PATH"), @"
        in /out/.work/mesos
        PATH=/usr/sbin:/usr/bin:$PATH
        SOURCE_DATE_EPOCH=1464739200
        HOME=/out/.work/mesos
        TMPDIR=/out/.work/mesos/tmp
        GIT_CEILING_DIRECTORIES=/out/.work
        setpriv
        --pdeathsig
        KILL
        unshare
        --net
        --pid
        --fork
        --kill-child
        --mount-proc
        rpmbuild
        --define
        _topdir /out/.work/mesos
        --define
        _tmppath /out/.work/mesos/tmp
        --define
        needs_root /out/.work/mesos/root
        --define
        reproducible_flags -ffile-prefix-map=/out/.work/mesos=/usr/src
        --define
        _libdir /usr/lib64
        -bb
        /out/.work/mesos/SPECS/mesos.spec
        ");
        let user = command(Isolation::User, &task(&macros));
        assert!(user.arguments.iter().any(|word| word == "--map-current-user"), "{user:?}");
        assert_eq!(command(Isolation::None, &task(&macros)).program, "rpmbuild");
    }
}
