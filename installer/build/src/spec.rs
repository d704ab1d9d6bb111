//! Renders spec templates with a typed context and escaped macros, and collects the files that the specs refer to.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use super::distro::{Compiler, Distro, Requires, SYSTEMD_MACROS};
use super::release::{Release, STAND_IN};
use super::{BuildError, bundled, macros, patch};
use data::template::{self, Shape, Template};
use data::{Data, DataError};
use model::PackageName;
use model::diagnostic::{Explanation, Source};
use repository::Bundled;

/// A rendered spec with its additional files.
#[derive(Debug, Clone)]
pub struct RenderedSpec {
    pub text: String,
    /// The files from `specs/files/` that the spec lists as sources. Templates among them are rendered.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The third-party code that the spec declares.
    pub bundled: Vec<Bundled>,
}

impl RenderedSpec {
    /// Whether upstream grants no licence for the package's code.
    pub(super) fn is_unlicensed(&self) -> bool {
        self.text.lines().any(|line| line.starts_with("License:") && line.contains("LicenseRef-none"))
    }
}

#[derive(Serialize, JsonSchema)]
struct SpecContext<'a> {
    package: PackageContext<'a>,
    release: ReleaseContext<'a>,
    distro: DistroContext<'a>,
    /// The address of this tool's project; empty without one.
    project_url: &'a str,
    /// The versions of all packages in this release, by name with `-` replaced by `_`.
    versions: BTreeMap<String, &'a str>,
}

#[derive(Serialize, JsonSchema)]
struct PackageContext<'a> {
    name: &'a str,
    version: &'a str,
    /// The epoch; empty without one.
    epoch: &'a str,
    /// RPM's `Release` without `%{?dist}`: the revision, followed by the tag.
    release: String,
    /// The tag; empty without one.
    tag: &'a str,
    /// The optional build requirements (the package's `prefers` list) that the distribution provides.
    prefers: &'a BTreeSet<String>,
    /// The file names of the downloaded sources, in order.
    sources: &'a [String],
    /// The file names of the patches for this version, in order.
    patches: Vec<&'a str>,
    /// The distribution's packages that the build requires.
    build_requires: BTreeSet<&'a str>,
    /// The development packages of this release that the build requires: `mesos-devel = 0.28.2`.
    needs: Vec<String>,
    /// The third-party code in the package.
    bundled: Vec<Bundled>,
    /// The distinct licences of the third-party code in the package.
    bundled_licenses: BTreeSet<String>,
}

#[derive(Serialize, JsonSchema)]
struct ReleaseContext<'a> {
    name: &'a str,
    /// The day of `source_date_epoch`, in the format of `%changelog`.
    date: String,
}

#[derive(Serialize, JsonSchema)]
struct DistroContext<'a> {
    name: &'a str,
    libdir: &'a str,
    loader_searches_libdir: bool,
    /// Packages that the distribution provides under its own names.
    has: Vec<&'a str>,
    /// Whether scriptlets use systemd's rpm macros.
    systemd_macros: bool,
    compiler: &'a Compiler,
    requires: &'a Requires,
    /// The macros that affect the packages, each as `NAME VALUE`. These are the only values that are not escaped.
    macros: Vec<String>,
}

/// Renders `specs/<package>.spec.tera` and the files that it refers to. For a stub, the templates in `specs/lab/` override
/// their blocks.
///
/// `sources` are the file names of the downloaded sources.
///
/// # Errors
/// The template is missing or invalid, or refers to an unknown source.
pub fn render(
    data: &Data,
    release: &Release,
    distro: &Distro,
    package: &PackageName,
    sources: &[String],
) -> Result<RenderedSpec, BuildError> {
    let is_stub = release.packages.get(package).is_some_and(|recipe| recipe.tag.as_deref() == Some(STAND_IN));
    let templates = Templates::new(data, release, is_stub)?;
    let template = templates.find(&format!("{package}.spec.tera"))?;
    let fail = |problem: Explanation| BuildError::File { file: template.name().to_owned(), problem };
    let Some(recipe) = release.packages.get(package) else {
        return Err(fail(format!("release {} has no package {package}", release.name).into()));
    };
    let patches = patch::patches(data, package, recipe)?;
    let suffix = recipe.tag.as_ref().map(|tag| format!(".{tag}")).unwrap_or_default();
    let need = |name: &PackageName| {
        let epoch = distro.epoch(name).map(|epoch| format!("{epoch}:")).unwrap_or_default();
        Some(format!("{name}-devel = {epoch}{}", release.packages.get(name)?.version))
    };
    let mut context = SpecContext {
        package: PackageContext {
            name: package.as_str(),
            version: &recipe.version,
            epoch: distro.epoch(package).unwrap_or_default(),
            release: format!("{}{suffix}", recipe.revision),
            tag: recipe.tag.as_deref().unwrap_or_default(),
            prefers: &recipe.prefers,
            sources,
            patches: patches.iter().map(|patch| &*patch.name).collect(),
            build_requires: recipe.required_packages(distro),
            needs: recipe.needs.iter().filter_map(need).collect(),
            bundled: Vec::new(),
            bundled_licenses: BTreeSet::new(),
        },
        release: ReleaseContext { name: &release.name, date: changelog_date(release.source_date_epoch) },
        distro: DistroContext {
            name: &distro.name,
            libdir: &distro.libdir,
            loader_searches_libdir: distro.loader_searches_libdir,
            has: distro.has.keys().map(AsRef::as_ref).collect(),
            systemd_macros: distro.build_requires.contains_key(SYSTEMD_MACROS),
            compiler: &distro.compiler,
            requires: &distro.requires,
            macros: Vec::new(),
        },
        project_url: model::project::URL.unwrap_or_default(),
        versions: release.packages.iter().map(|(name, r)| (version_key(name), &*r.version)).collect(),
    };
    let value = |context: &SpecContext<'_>| {
        serde_json::to_value(context).map_err(|error| fail(error.to_string().into()))
    };
    context.package.bundled = templates.bundled(package, &value(&context)?)?;
    context.package.bundled_licenses = bundled::licenses(&context.package.bundled);
    let plain = value(&context)?;
    let mut escaped = escape_macros(plain.clone()).map_err(|problem| fail(problem.into()))?;
    escaped["distro"]["macros"] = macros::spec_macros(distro).into();
    let text = templates.render(&template, &escaped)?;
    // Keep only the libraries that the spec declares as `bundled(…)`, so that the bill of materials agrees with the
    // spec. An operator's custom spec might omit the preamble that declares them.
    let mut bundled = context.package.bundled;
    bundled.retain(|library| text.contains(&format!("bundled({})", library.name)));
    let named: Vec<&str> = source_names(&text).collect();
    if let Some(unused) = patches.iter().find(|patch| !named.contains(&&*patch.name)) {
        return Err(fail(Explanation::new(
            format!("the spec does not apply the patch specs/patches/{package}/{}", unused.name),
            "make the spec list the files in `package.patches` as sources and apply them in %prep, or \
             remove the patch",
        )));
    }
    let mut beside: BTreeMap<_, _> =
        patches.iter().map(|patch| (patch.name.clone(), patch.text.clone().into_bytes())).collect();
    for name in named {
        if beside.contains_key(name) || sources.iter().any(|source| source == name) {
            continue;
        }
        let bytes = templates.source_file(name, package, &plain)?.ok_or_else(|| {
            fail(Explanation::new(
                format!(
                    "the spec lists the source `{name}`, which is not defined in the release or found in \
                     specs/files/"
                ),
                "add the source to the release or to specs/files/, or correct the name",
            ))
        })?;
        beside.insert(name.to_owned(), bytes);
    }
    Ok(RenderedSpec { text, files: beside, bundled })
}

fn changelog_date(epoch: u64) -> String {
    let time = i64::try_from(epoch).ok().and_then(|second| jiff::Timestamp::from_second(second).ok());
    time.unwrap_or_default().strftime("%a %b %d %Y").to_string()
}

/// Returns the file names in a spec's `SourceN:` and `PatchN:` tags. The spec's macros and conditionals are not
/// evaluated.
fn source_names(spec: &str) -> impl Iterator<Item = &str> {
    spec.lines().filter_map(|line| {
        let (tag, name) = line.split_once(':')?;
        let number = tag.strip_prefix("Source").or_else(|| tag.strip_prefix("Patch"))?;
        number.bytes().all(|b| b.is_ascii_digit()).then_some(name.trim())
    })
}

/// The template engine of `specs/` for one package of a release.
struct Templates<'a> {
    data: &'a Data,
    /// The variables that templates may use, for detecting unknown names.
    shape: Shape,
    /// The templates that other templates can include: every template in `specs/` that is not itself a spec.
    parts: BTreeMap<String, Source>,
    is_stub: bool,
}

impl<'a> Templates<'a> {
    fn new(data: &'a Data, release: &Release, is_stub: bool) -> Result<Self, BuildError> {
        let versions = release.packages.keys().map(|name| (version_key(name), Shape::Scalar)).collect();
        let shape = Shape::of::<SpecContext<'_>>().with("versions", Some(Shape::Record(versions)));
        let names = data.stems("specs", ".tera").filter(|name| !name.ends_with(".spec"));
        let part = |name: &str| {
            let name = format!("{name}.tera");
            Ok((name.clone(), data.text(format!("specs/{name}"))?))
        };
        let parts = names.map(part).collect::<Result<_, BuildError>>()?;
        Ok(Self { data, shape, parts, is_stub })
    }

    /// Returns the template `specs/<name>`, or for a stub `specs/lab/<name>`, which extends it. An operator's template
    /// without blocks cannot be extended, and serves the stub as it is.
    fn find(&self, name: &str) -> Result<Source, DataError> {
        let real = self.data.text(format!("specs/{name}"));
        let can_extend = match &real {
            Ok(real) => template::has_blocks(real.text(), &self.parts),
            Err(error) => matches!(error, DataError::Missing(_)),
        };
        if self.is_stub
            && can_extend
            && let Some(stub) = found(self.data.text(format!("specs/lab/{name}")))?
        {
            return Ok(stub);
        }
        real
    }

    /// The parts, and the templates that `source` extends directly or indirectly.
    fn parts_for(&self, source: &Source) -> Result<BTreeMap<String, Source>, DataError> {
        let (mut parts, mut child) = (self.parts.clone(), source.clone());
        while let Some(name) = template::parent(child.text()).filter(|name| !parts.contains_key(*name)) {
            let parent = self.data.text(format!("specs/{name}"))?;
            parts.insert(name.to_owned(), parent.clone());
            child = parent;
        }
        Ok(parts)
    }

    fn render(&self, source: &Source, context: &serde_json::Value) -> Result<String, BuildError> {
        let template = Template::parse_with(source, self.parts_for(source)?)?;
        template.unknown_names(&self.shape).or(())?;
        Ok(template.render(context)?)
    }

    /// Renders and parses `specs/bundled/<package>.toml.tera`, the list of third-party code in a package. Returns an
    /// empty list if that file does not exist.
    fn bundled(
        &self,
        package: &PackageName,
        context: &serde_json::Value,
    ) -> Result<Vec<Bundled>, BuildError> {
        let Some(source) = found(self.find(&format!("bundled/{package}.toml.tera")))? else {
            return Ok(Vec::new());
        };
        bundled::parse(&self.render(&source, context)?)
            .map_err(|problem| BuildError::File { file: source.name().to_owned(), problem })
    }

    /// Reads `specs/files/<name>`, or renders `specs/files/<name>.tera`. JSON files are validated.
    fn source_file(
        &self,
        name: &str,
        package: &PackageName,
        context: &serde_json::Value,
    ) -> Result<Option<Vec<u8>>, BuildError> {
        if let Some(bytes) = found(self.data.bytes(format!("specs/files/{name}")))? {
            return Ok(Some(bytes.to_vec()));
        }
        let Some(source) = found(self.find(&format!("files/{name}.tera")))? else {
            return Ok(None);
        };
        let text = self.render(&source, context)?;
        if name.ends_with(".json")
            && let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&text)
        {
            let problem = format!("the output for package `{package}` is not valid JSON: {error}").into();
            return Err(BuildError::File { file: source.name().to_owned(), problem });
        }
        Ok(Some(text.into_bytes()))
    }
}

/// Converts the error of a missing file to `None`.
fn found<T>(read: Result<T, DataError>) -> Result<Option<T>, DataError> {
    match read {
        Err(DataError::Missing(_)) => Ok(None),
        other => other.map(Some),
    }
}

/// Returns the key of `package` in the template variable `versions`. `-` is replaced by `_`, because the template
/// language does not allow `-` in names.
fn version_key(package: &PackageName) -> String {
    package.as_str().replace('-', "_")
}

/// Doubles `%` in every string, so that no value is expanded as a macro. Control characters are rejected, because a
/// line break would start a new tag.
fn escape_macros(value: serde_json::Value) -> Result<serde_json::Value, String> {
    use serde_json::Value;
    Ok(match value {
        Value::String(text) if text.chars().any(char::is_control) => {
            return Err(format!(
                "the value {text:?} contains a line break or control character, which is not allowed in a \
                 spec"
            ));
        }
        Value::String(text) => Value::String(text.replace('%', "%%")),
        Value::Array(items) => Value::Array(items.into_iter().map(escape_macros).collect::<Result<_, _>>()?),
        Value::Object(map) => Value::Object(
            map.into_iter()
                .map(|(key, value)| Ok((key, escape_macros(value)?)))
                .collect::<Result<_, String>>()?,
        ),
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    const RELEASE: &str = r#"
        description = "d"
        source_date_epoch = 1
        packages.x = { version = "1", sources.s = { kind = "folder", path = "p" } }
    "#;

    fn distro() -> Distro {
        Distro::load(&Data::built_in(), "debian12").unwrap()
    }

    fn render_own(spec: &str, distro: &Distro) -> Result<RenderedSpec, BuildError> {
        let mut data = Data::built_in();
        for (path, text) in [
            ("specs/releases/t.toml", RELEASE),
            ("specs/x.spec.tera", spec),
            ("specs/files/broken.json.tera", "{\"name\": {{ package.name }}}"),
            ("specs/files/plain", "100%"),
        ] {
            data.insert(path, text);
        }
        let release = Release::load(&data, "t").unwrap();
        render(&data, &release, distro, &"x".parse().unwrap(), &["s-1.tar".to_owned()])
    }

    #[test]
    fn a_patch_that_no_spec_applies_is_refused() {
        let mut data = Data::built_in();
        let upstream = "kind = \"download\", url = \"https://a.example/s.tar\"";
        data.insert("specs/releases/t.toml", RELEASE.replace("kind = \"folder\", path = \"p\"", upstream));
        data.insert("specs/x.spec.tera", "Name: x\n%files\n");
        data.insert(
            "specs/patches/x/y.patch",
            "Why: w\nVersions: 1 to 1\n\n--- a/f\n+++ b/f\n@@ -1 +1 @@\n-a\n+b\n",
        );
        let release = Release::load(&data, "t").unwrap();
        let refused = render(&data, &release, &distro(), &"x".parse().unwrap(), &[]).unwrap_err();
        assert!(
            refused.to_string().contains("does not apply the patch specs/patches/x/y.patch"),
            "{refused}"
        );
    }

    /// Every rendered spec of the release `lab`, with its additional files, as passed to rpmbuild.
    #[test]
    fn specs_of_the_lab_release() {
        let data = Data::built_in();
        let release = Release::load(&data, "lab").unwrap();
        let distro = distro();
        for package in release.select(&[]).unwrap() {
            let recipe = &release.packages[package];
            let of_debian =
                recipe.sources.values().any(|source| matches!(source, crate::sources::Source::Deb { .. }));
            let source = if of_debian { "source.deb" } else { "source" };
            let rendered = render(&data, &release, &distro, package, &[source.to_owned()]).unwrap();
            assert!(!rendered.text.contains("[%") && !rendered.text.contains("{{"), "{}", rendered.text);
            insta::assert_snapshot!(format!("{package}.spec"), rendered.text);
            for (name, bytes) in rendered.files.iter().filter(|(name, _)| name.ends_with(".json")) {
                insta::assert_snapshot!(name.as_str(), String::from_utf8_lossy(bytes));
            }
        }
    }

    /// The same templates for the real components.
    #[test]
    fn a_real_component_is_not_called_a_stand_in() {
        let data = Data::built_in();
        let mut release = Release::load(&data, "lab").unwrap();
        release.packages.values_mut().for_each(|recipe| recipe.tag = None);
        for package in release.packages.keys() {
            let text = render(&data, &release, &distro(), package, &["source".to_owned()]).unwrap().text;
            for word in ["stand-in", "standin"] {
                assert!(!text.contains(word), "{package}:\n{text}");
            }
        }
    }

    #[test]
    fn only_the_templates_of_the_lab_know_about_stubs() {
        let data = Data::built_in();
        let is_real =
            |path: &&camino::Utf8Path| path.extension() == Some("tera") && !path.starts_with("specs/lab");
        for path in data.below("specs").filter(is_real) {
            let source = data.text(path).unwrap();
            for word in ["package.tag", "stand-in", "stub"] {
                assert!(!source.text().contains(word), "{path} contains `{word}`");
            }
        }
    }

    /// Renders a package for the releases 0.28 and `lab`, with one file of the operator.
    fn render_both(package: &str, path: &str, text: &str) -> [Result<String, BuildError>; 2] {
        let mut data = Data::built_in();
        data.insert(path, text);
        ["0.28", "lab"].map(|release| {
            let release = Release::load(&data, release).unwrap().on(&distro());
            Ok(render(&data, &release, &distro(), &package.parse().unwrap(), &["s".to_owned()])?.text)
        })
    }

    #[test]
    fn an_operators_spec_without_blocks_serves_both_releases() {
        let spec = "[% if package.tag == \"standin\" %]stub[% else %]real[% endif %]";
        for (package, path) in
            [("calicoctl", "specs/calicoctl.spec.tera"), ("marathon-lb115-image", "specs/marathon-lb.tera")]
        {
            assert_eq!(
                render_both(package, path, spec).map(|text| text.unwrap().trim().to_owned()),
                ["real", "stub"]
            );
        }
    }

    #[test]
    fn an_edited_copy_of_a_spec_serves_both_releases() {
        let path = "specs/mesos.spec.tera";
        let original = Data::built_in().text(path).unwrap();
        let edited = |to: &str| render_both("mesos", path, &original.text().replace("%files devel\n", to));
        let [real, stub] = edited("/etc/site\n%files devel\n").map(Result::unwrap);
        assert!(real.contains("/etc/site") && real.contains("./configure"), "{real}");
        assert!(stub.contains("/etc/site") && !stub.contains("./configure"), "{stub}");
        for result in edited("[% if package.tga %][% endif %]") {
            let error = result.unwrap_err().explanation().to_string();
            assert!(error.contains("tga") && error.contains(path), "{error}");
        }
    }

    #[test]
    fn a_spec_that_extends_itself_is_rejected() {
        let error = render_own("[% extends \"x.spec.tera\" %]", &distro()).unwrap_err();
        assert!(error.explanation().to_string().contains("specs/x.spec.tera"), "{error}");
    }

    #[test]
    fn what_does_not_render_is_explained() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/src/fails");
        let mut entries: Vec<_> =
            fs_err::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
        entries.sort();
        let mut report = String::new();
        for path in entries {
            let spec = fs_err::read_to_string(&path).unwrap();
            let error = render_own(&spec, &distro()).unwrap_err();
            let name = path.file_name().unwrap().to_string_lossy();
            report.push_str(&format!("== {name}\n{}\n\n", error.explanation()));
        }
        insta::assert_snapshot!("fails", report);
    }

    #[test]
    fn values_are_no_macros_and_no_lines() {
        let mut distro = distro();
        distro.name = "50%{nil} Linux".to_owned();
        let rendered =
            render_own("Summary: {{ distro.name }}\nSource1: plain\nSource0: s-1.tar\n", &distro).unwrap();
        assert_eq!(rendered.text, "Summary: 50%%{nil} Linux\nSource1: plain\nSource0: s-1.tar\n");
        assert_eq!(rendered.files["plain"], b"100%");
        assert_eq!(rendered.files.len(), 1, "the fetched source is not among them");
        distro.name = "a\n%post\nrm -rf /".to_owned();
        let error = render_own("Summary: {{ distro.name }}\n", &distro).unwrap_err();
        assert!(error.to_string().contains("line break"), "{error}");
    }
}
