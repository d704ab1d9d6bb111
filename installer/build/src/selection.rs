//! Selects the release packages to build, adds their dependencies, and sorts them in build order.

use std::collections::BTreeSet;

use super::{BuildError, Release};
use crate::sources::{Options, Source, SourceRequest, is_here, is_pinned, replacement, unpinned};
use model::PackageName;
use model::diagnostic::Explanation;

impl Release {
    /// Checks that each `--source` option refers to a source of this release that can be overridden.
    ///
    /// # Errors
    /// A source name is unknown or cannot be overridden. Only the first such name is reported.
    pub fn check_overrides(&self, options: &Options) -> Result<(), BuildError> {
        let all = || self.packages.values().flat_map(|recipe| &recipe.sources);
        for name in options.overrides.keys() {
            let mut named = all().filter(|(known, _)| *known == name).peekable();
            if named.peek().is_none() {
                let known = all().filter(|(_, source)| source.is_upstream()).map(|(known, _)| known.as_str());
                return Err(BuildError::unknown("source", name, known));
            }
            if !named.any(|(_, source)| source.is_upstream()) {
                return Err(BuildError::File {
                    file: format!("--source {name}=…"),
                    problem: Explanation::new(
                        format!(
                            "cannot override the source `{name}`: release {} takes this source from the \
                             tool or the distribution, not from upstream",
                            self.name
                        ),
                        "omit the option, or use a release that builds the package from upstream source",
                    ),
                });
            }
        }
        Ok(())
    }

    /// Returns a note for each source of `packages` whose file differs from the known upstream file. The source's
    /// `default_sha256` identifies the known file; the operator can choose another with `--source` or the lock file.
    pub fn replaced_files(&self, packages: &[String], options: &Options) -> Vec<String> {
        let sources = self.sources(packages).unwrap_or_default();
        sources.iter().filter_map(|wanted| replacement(wanted, options)).collect()
    }

    /// Returns a note for each supplied file of `packages` that neither the release nor the lock file pins.
    pub(crate) fn unpinned_files(&self, packages: &[String], options: &Options) -> Vec<String> {
        let sources = self.sources(packages).unwrap_or_default();
        sources.iter().filter_map(|wanted| unpinned(wanted, options)).collect()
    }

    /// Returns the packages to build, and notes about skipped packages. If `named` is not empty, exactly those packages
    /// are returned. Otherwise a package is skipped if the operator has not supplied one of its sources, and its note
    /// explains how to supply that source.
    pub fn requested(&self, named: &[String], options: &Options) -> (Vec<String>, Vec<String>) {
        if !named.is_empty() {
            return (named.to_vec(), Vec::new());
        }
        let (mut requested, mut left_out) = (Vec::new(), Vec::new());
        for (package, recipe) in &self.packages {
            let missing = recipe.sources.iter().find_map(|(name, source)| {
                let remedy = match source {
                    Source::Given { file, how } => format!("{how}; then pass --source {name}={file}"),
                    // Skip an image that is not in the lock file instead of failing, because hosts can pull the image
                    // themselves.
                    Source::Image { path: None, .. }
                        if !is_pinned(source, options) && !options.overrides.contains_key(name) =>
                    {
                        format!(
                            "calico-mesos-install sources lock --release {}{}, or pass --source \
                             {name}=ARCHIVE",
                            self.name, options.repeated
                        )
                    }
                    _ => return None,
                };
                let wanted =
                    SourceRequest { release: &self.name, package, version: &recipe.version, name, source };
                (!is_here(&wanted, options)).then_some(remedy)
            });
            match missing {
                None => requested.push(package.to_string()),
                Some(remedy) => left_out.push(format!(
                    "skipped {package}: its source was not supplied; to build it, run: {remedy}"
                )),
            }
        }
        (requested, left_out)
    }

    /// Returns all packages in dependency order.
    ///
    /// # Errors
    /// The dependencies form a cycle. The error holds the packages that could not be ordered.
    pub(super) fn order(&self) -> Result<Vec<&PackageName>, Vec<&PackageName>> {
        let mut ordered: Vec<&PackageName> = Vec::new();
        while ordered.len() < self.packages.len() {
            let ready = self.packages.iter().find(|(name, recipe)| {
                !ordered.contains(name) && recipe.needs.iter().all(|need| ordered.contains(&need))
            });
            match ready {
                Some((name, _)) => ordered.push(name),
                None => return Err(self.packages.keys().filter(|name| !ordered.contains(name)).collect()),
            }
        }
        Ok(ordered)
    }

    /// `wanted` and all packages that they need, in dependency order; all packages if `wanted` is empty.
    ///
    /// # Errors
    /// An unknown name; the error suggests a known one.
    pub fn select(&self, wanted: &[String]) -> Result<Vec<&PackageName>, BuildError> {
        let names: Vec<_> = self.packages.keys().map(ToString::to_string).collect();
        let mut selected = BTreeSet::new();
        for name in if wanted.is_empty() { &names } else { wanted } {
            let found = self.packages.get_key_value(name.as_str());
            let known = names.iter().map(String::as_str);
            let (name, _) = found.ok_or_else(|| BuildError::unknown("package", name, known))?;
            self.add_with_needs(name, &mut selected);
        }
        let mut ordered = self.order().unwrap_or_default();
        ordered.retain(|name| selected.contains(name));
        Ok(ordered)
    }

    /// The sources of `wanted` and of all packages that they need; all sources if `wanted` is empty.
    ///
    /// # Errors
    /// An unknown name; the error suggests a known one.
    pub fn sources(&self, wanted: &[String]) -> Result<Vec<SourceRequest<'_>>, BuildError> {
        let recipes = self.select(wanted)?.into_iter().filter_map(|name| self.packages.get_key_value(name));
        let sources = recipes.flat_map(|(package, recipe)| {
            let sources = recipe.sources.iter();
            sources.map(|(name, source)| SourceRequest {
                release: &self.name,
                package,
                version: &recipe.version,
                name,
                source,
            })
        });
        Ok(sources.collect())
    }

    /// Returns `selected` plus the packages that depend on them, in dependency order. A dependent package is added only
    /// if `present` returns true for it. Dependents are included because rebuilding a package invalidates the builds
    /// that used it.
    pub(super) fn with_dependents<'a>(
        &'a self,
        selected: &[&'a PackageName],
        present: impl Fn(&PackageName) -> bool,
    ) -> Vec<&'a PackageName> {
        let mut all: BTreeSet<_> = selected.iter().copied().collect();
        let ordered = self.order().unwrap_or_default();
        for name in &ordered {
            let needs = self.packages.get(*name).map(|recipe| &recipe.needs);
            if present(name) && needs.is_some_and(|needs| needs.iter().any(|need| all.contains(need))) {
                self.add_with_needs(name, &mut all);
            }
        }
        ordered.into_iter().filter(|name| all.contains(name)).collect()
    }

    fn add_with_needs<'a>(&'a self, name: &'a PackageName, selected: &mut BTreeSet<&'a PackageName>) {
        if selected.insert(name)
            && let Some(recipe) = self.packages.get(name)
        {
            recipe.needs.iter().for_each(|need| self.add_with_needs(need, selected));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::release::tests::{DIRECTORY, parse};
    use model::diagnostic::Explain as _;

    #[test]
    fn the_order_follows_the_needs() {
        let release = parse(&format!(
            "[packages.a]\nversion = \"1\"\nneeds = [\"b\"]\n{DIRECTORY}\n[packages.b]\nversion = \"1\"\n{DIRECTORY}\
             \n[packages.c]\nversion = \"1\"\n{DIRECTORY}"
        ))
        .unwrap();
        let names = |wanted: &[String]| {
            release.select(wanted).unwrap().into_iter().map(PackageName::as_str).collect::<Vec<_>>()
        };
        assert_eq!(names(&[]), ["b", "a", "c"]);
        assert_eq!(names(&["a".to_owned()]), ["b", "a"]);
        let error = release.select(&["C".to_owned()]).unwrap_err();
        assert!(error.explanation().to_string().contains("did you mean `c`?"), "{error}");
    }

    #[test]
    fn a_supplied_program_must_be_one_and_is_noted_until_it_is_locked() {
        let data = data::Data::built_in();
        let release = Release::load(&data, "0.28").unwrap();
        let directory = tempfile::tempdir().unwrap();
        let store = camino::Utf8PathBuf::from_path_buf(directory.path().to_owned()).unwrap();
        for name in ["calicoctl", "calico-mesos", "mesos-dns"] {
            let mut options = Options {
                store: store.clone(),
                overrides: [(name.to_owned(), store.join(name))].into(),
                mirrors: Vec::new(),
                offline: true,
                lock: crate::sources::Lock::default(),
                lock_files: String::new(),
                repeated: String::new(),
            };
            let wanted = release.sources(&[name.to_owned()]).unwrap();
            for (content, is_program) in
                [("<html>", false), ("", false), ("#!/bin/sh", true), ("\x7fELF", true)]
            {
                fs_err::write(store.join(name), content).unwrap();
                assert_eq!(
                    crate::sources::obtain(&data, &wanted[0], &options, &false.into(), &|_| {}).is_ok(),
                    is_program,
                    "{name}: {content}"
                );
            }
            assert!(release.unpinned_files(&[], &options).concat().contains("sources lock --release 0.28"));
            assert_eq!(release.unpinned_files(&["etcd".to_owned()], &options), [""; 0]);
            crate::sources::record(&data, &wanted, &options.clone(), 1, &mut options.lock, &|_| {}).unwrap();
            assert_eq!(release.unpinned_files(&[], &options), [""; 0]);
        }
    }

    #[test]
    fn what_nobody_gives_is_left_out_unless_it_is_named() {
        let text = format!(
            "[packages.a]\nversion = \"1\"\n{DIRECTORY}\n[packages.image]\nversion = \"1\"\n\
             sources.s = {{ kind = \"given\", file = \"image.tar\", how = \"docker save -o image.tar i\" }}"
        );
        let directory = tempfile::tempdir().unwrap();
        let store = camino::Utf8PathBuf::from_path_buf(directory.path().to_owned()).unwrap();
        let mut options = Options {
            store: store.clone(),
            overrides: BTreeMap::new(),
            mirrors: vec![crate::sources::Mirror::Directory(store.clone())],
            offline: true,
            lock: crate::sources::Lock::default(),
            lock_files: String::new(),
            repeated: String::new(),
        };
        let left = |named: &[&str], options: &Options| {
            let named: Vec<_> = named.iter().map(ToString::to_string).collect();
            let (requested, left) = parse(&text).unwrap().requested(&named, options);
            assert_eq!(requested.len() + left.len(), if named.is_empty() { 2 } else { named.len() });
            left
        };
        insta::assert_snapshot!(left(&[], &options).concat(), @"skipped image: its source was not supplied; to build it, run: docker save -o image.tar i; then pass --source s=image.tar");
        assert!(left(&["image"], &options).is_empty());
        fs_err::write(store.join("image.tar"), "").unwrap();
        assert!(left(&[], &options).is_empty(), "the mirror has it");
        options.mirrors.clear();
        options.overrides.insert("s".to_owned(), store.join("image.tar"));
        assert!(left(&[], &options).is_empty());

        let release = parse(&text).unwrap();
        assert!(release.check_overrides(&options).is_ok());
        options.overrides = BTreeMap::from([("t".to_owned(), store.clone())]);
        insta::assert_snapshot!(release.check_overrides(&options).unwrap_err().explanation(), @r"
        unknown source `t`
        the sources are `s`
        ");
        let directory = parse(&format!("[packages.a]\nversion = \"1\"\n{DIRECTORY}")).unwrap();
        options.overrides = BTreeMap::from([("s".to_owned(), store.clone())]);
        insta::assert_snapshot!(directory.check_overrides(&options).unwrap_err().explanation(), @r"
        --source s=…: cannot override the source `s`: release t takes this source from the tool or the distribution, not from upstream
        omit the option, or use a release that builds the package from upstream source
        ");
    }
}
