//! A software bill of materials for each package, in SPDX 2.3.

use serde_json::{Value, json};

use model::PackageName;
use repository::{Manifest, PackageBuild};

/// The SPDX document of one package: its RPMs, the third-party code in them, its sources and the packages of the build environment.
pub(super) fn document(manifest: &Manifest, package: &PackageName, build: &PackageBuild) -> Value {
    let rpms = manifest.packages.iter().filter(|built| build.rpms.contains(&built.file));
    let mut packages = Vec::new();
    let mut relations = Vec::new();
    let mut extracted = std::collections::BTreeSet::new();
    let source_ids: Vec<String> = build.sources.iter().map(|source| id("Source", &source.name)).collect();
    let tool_ids: Vec<String> = build.environment.keys().map(|name| id("Tool", name)).collect();
    let mut described = Vec::new();
    for rpm in rpms {
        let (own, license) = (id("Package", rpm.nevra.name.as_str()), license(&rpm.license));
        extracted.extend(references(&license));
        let purl = format!(
            "pkg:rpm/calico-mesos-install/{}@{}-{}?arch={}&distro={}",
            rpm.nevra.name, rpm.nevra.version, rpm.nevra.release, rpm.nevra.arch, manifest.distro
        );
        packages.push(json!({
            "SPDXID": own,
            "name": rpm.nevra.name,
            "versionInfo": rpm.nevra.evr(),
            "packageFileName": rpm.file,
            "downloadLocation": "NOASSERTION",
            "filesAnalyzed": false,
            "checksums": [{"algorithm": "SHA256", "checksumValue": rpm.sha256}],
            "licenseConcluded": "NOASSERTION",
            "licenseDeclared": license,
            "copyrightText": "NOASSERTION",
            "primaryPackagePurpose": "INSTALL",
            "externalRefs": [{
                "referenceCategory": "PACKAGE-MANAGER",
                "referenceType": "purl",
                "referenceLocator": purl,
            }],
        }));
        relations.push(relation("SPDXRef-DOCUMENT", "DESCRIBES", &own));
        for source in &source_ids {
            relations.push(relation(&own, "GENERATED_FROM", source));
        }
        for tool in &tool_ids {
            relations.push(relation(tool, "BUILD_DEPENDENCY_OF", &own));
        }
        described.push(own);
    }
    for library in &build.bundled {
        let own = id("Bundled", &library.name);
        let mut part =
            part(&own, &library.name, library.version.as_deref().unwrap_or("NOASSERTION"), "NOASSERTION");
        part["licenseDeclared"] = json!(library.license.as_deref().unwrap_or("NOASSERTION"));
        part["primaryPackagePurpose"] = json!("LIBRARY");
        packages.push(part);
        extracted.extend(library.license.iter().flat_map(|license| references(license)));
        let suffix = library.subpackage.as_ref().map(|suffix| format!("-{suffix}")).unwrap_or_default();
        let rpm = id("Package", &format!("{package}{suffix}"));
        relations.extend(described.contains(&rpm).then(|| relation(&rpm, "CONTAINS", &own)));
    }
    for need in build.needs.keys() {
        let own = id("Package", need.as_str());
        let version = manifest.builds.get(need).map(|build| build.version.as_str()).unwrap_or_default();
        packages.push(part(&own, need.as_str(), version, "NOASSERTION"));
        relations.extend(described.iter().map(|rpm| relation(&own, "BUILD_DEPENDENCY_OF", rpm)));
    }
    for (source, own) in build.sources.iter().zip(&source_ids) {
        let mut part = part(own, &source.name, &build.version, &location(&source.uri));
        part["checksums"] = json!([{"algorithm": "SHA256", "checksumValue": source.sha256}]);
        part["sourceInfo"] = json!(source.uri);
        part["primaryPackagePurpose"] = json!("SOURCE");
        packages.push(part);
    }
    for ((name, version), own) in build.environment.iter().zip(&tool_ids) {
        packages.push(part(own, name, version, "NOASSERTION"));
    }
    let name = format!("{package}-{}", build.version);
    let mut document = json!({
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": name,
        // The build's cache key makes the namespace unique for each build.
        "documentNamespace": format!("https://spdx.org/spdxdocs/{name}-{}", build.key),
        "creationInfo": {
            "created": created(manifest.source_date_epoch),
            "creators": [format!("Tool: calico-mesos-install-{}", manifest.tool)],
        },
        "packages": packages,
        "relationships": relations,
    });
    if !extracted.is_empty() {
        document["hasExtractedLicensingInfos"] = extracted
            .iter()
            .map(|license| json!({"licenseId": license, "extractedText": "No licence is published with the source."}))
            .collect();
    }
    document
}

fn part(id: &str, name: &str, version: &str, location: &str) -> Value {
    json!({
        "SPDXID": id,
        "name": name,
        "versionInfo": version,
        "downloadLocation": location,
        "filesAnalyzed": false,
        "licenseConcluded": "NOASSERTION",
        "licenseDeclared": "NOASSERTION",
        "copyrightText": "NOASSERTION",
    })
}

fn relation(from: &str, kind: &str, to: &str) -> Value {
    json!({"spdxElementId": from, "relationshipType": kind, "relatedSpdxElement": to})
}

/// Returns an SPDX identifier, which may contain only letters, digits, `.` and `-`. Other characters are replaced by
/// their code points, so that identifiers stay distinct.
fn id(kind: &str, name: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '.';
    let name: String = name
        .chars()
        .map(|c| if plain(c) { c.to_string() } else { format!("-{:x}-", u32::from(c)) })
        .collect();
    format!("SPDXRef-{kind}-{name}")
}

/// Returns `text` if it is a valid SPDX licence expression, and `NOASSERTION` otherwise.
fn license(text: &str) -> String {
    let valid = spdx::Expression::parse(text).is_ok();
    if valid { text.to_owned() } else { "NOASSERTION".to_owned() }
}

/// Returns the `LicenseRef-…` identifiers in a licence expression. These licences are not on SPDX's list, so the SPDX
/// document must describe them.
fn references(license: &str) -> impl Iterator<Item = String> {
    license.split([' ', '(', ')']).filter(|word| word.starts_with("LicenseRef-")).map(str::to_owned)
}

/// Returns the SPDX download location of a source: its URL, or `NOASSERTION` if it has none. A source without a URL is
/// described only in the `sourceInfo` field.
fn location(uri: &str) -> String {
    if uri.contains("://") { uri.to_owned() } else { "NOASSERTION".to_owned() }
}

/// Formats the release's fixed timestamp as the creation time, so that identical packages get identical SPDX documents.
fn created(epoch: u64) -> String {
    let second = i64::try_from(epoch).ok().and_then(|second| jiff::Timestamp::from_second(second).ok());
    second.unwrap_or_default().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}
