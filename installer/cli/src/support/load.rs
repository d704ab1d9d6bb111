//! Loads an inventory and renders the desired state of every host.

use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Common, Failure, diagnostics};
use crate::report::{Paint as _, eprintln};
use config::desired::DesiredHost;
use config::inventory::{self, Inventory};
use config::receipt::Origin;
use config::render::{self, Templates};
use config::resolve::{Cluster, Resolved, check_release};
use config::roles::Catalogue;
use config::secrets;
use config::tls::{self, Access};
use data::Data;
use model::diagnostic::{Diagnostics, Explanation, Source};

/// A valid inventory with everything derived from it.
#[derive(Debug)]
pub(crate) struct Loaded {
    pub(crate) inventory: Inventory,
    /// The cluster that the inventory describes, with each host's roles and variables resolved.
    pub(crate) cluster: Cluster,
    /// The desired states of all hosts, in the order of the inventory.
    pub(crate) hosts: Vec<DesiredHost>,
    pub(crate) templates: Templates,
}

/// Loads, resolves and renders the inventory at `path`, for a command that contacts no host. The key files that the
/// inventory refers to need not exist.
///
/// # Errors
/// Exit status 2: a file cannot be read, or the inventory has errors, which are all reported at once.
pub(crate) fn load(common: &Common, path: &Utf8Path) -> Result<Loaded, Failure> {
    check(common, path)?.map_err(Failure::usage)
}

/// Like [`load`], but also reads the existing certificates and secrets, for commands that inspect hosts.
///
/// # Errors
/// Exit status 2: a file cannot be read, or the inventory has errors.
pub(crate) fn load_and_read(common: &Common, path: &Utf8Path) -> Result<Loaded, Failure> {
    with(common, path, Access::Read)?.map_err(Failure::usage)
}

/// Like [`load`], but for commands that create plans. Missing secrets are generated, and missing or expiring
/// certificates are issued. Both are kept in memory only.
///
/// # Errors
/// Exit status 2: a file cannot be read, or the inventory has errors.
pub(crate) fn load_and_issue(common: &Common, path: &Utf8Path) -> Result<Loaded, Failure> {
    with(common, path, Access::Issue)?.map_err(Failure::usage)
}

/// Like [`load`], but returns the inventory's errors in the inner `Result`, separately from failures such as an
/// unreadable file.
///
/// # Errors
/// Exit status 2: a file cannot be read.
pub(crate) fn check(common: &Common, path: &Utf8Path) -> Result<Result<Loaded, Diagnostics>, Failure> {
    with(common, path, Access::Offline)
}

/// Parses the inventory and resolves its roles and variables, without rendering any files. The keys, certificates and
/// secrets that it refers to need not be on this machine.
///
/// # Errors
/// Exit status 2: the inventory cannot be read or has errors.
pub(crate) fn resolved(data: &Data, path: &Utf8Path) -> Result<(Inventory, Cluster), Failure> {
    let parsed = inventory::read(path, home().as_deref()).map_err(Failure::usage)?;
    diagnostics::show_warnings(parsed.inventory.warnings.iter());
    let (inventory, cluster, _) = resolve(parsed, data).map_err(Failure::usage)?;
    Ok((inventory, cluster))
}

/// Fails if `file`, the output file of the command-line `option`, would overwrite the inventory or a file that the
/// inventory includes.
pub(crate) fn check_output(
    inventory: &Utf8Path,
    option: &str,
    file: Option<&Utf8Path>,
) -> Result<(), Failure> {
    let Some(file) = file.filter(|file| file.is_file()).and_then(|file| file.canonicalize_utf8().ok()) else {
        return Ok(());
    };
    let is_included = || {
        let parsed = inventory::read(inventory, home().as_deref());
        parsed.is_ok_and(|parsed| parsed.inventory.included.iter().any(|included| included.value == file))
    };
    let replaced = if inventory.canonicalize_utf8().is_ok_and(|real| real == file) {
        format!("the inventory {inventory}")
    } else if is_included() {
        format!("{file}, which the inventory includes")
    } else {
        return Ok(());
    };
    Err(Failure::usage(Explanation::new(
        format!("{option} would overwrite {replaced}"),
        "choose another file",
    )))
}

fn home() -> Option<Utf8PathBuf> {
    std::env::var("HOME").ok().filter(|home| !home.is_empty()).map(Utf8PathBuf::from)
}

fn with(common: &Common, path: &Utf8Path, access: Access) -> Result<Result<Loaded, Diagnostics>, Failure> {
    let data = common.data()?;
    let mut parsed =
        inventory::read_with_keys(path, home().as_deref(), common.assumed.get()).map_err(Failure::usage)?;
    diagnostics::show_warnings(parsed.inventory.warnings.iter());
    let (of_files, missing_files) = inventory::check_files(&parsed.inventory, access != Access::Offline);
    parsed.diagnostics.extend(of_files.clone());
    let check = |data: &Data| {
        let resolved = inventory::read(path, home().as_deref()).map(|mut parsed| {
            parsed.diagnostics.extend(of_files.clone());
            resolve(parsed, data)
        });
        let rendered =
            resolved.map(|it| it.and_then(|(_, cluster, templates)| render::render(&cluster, &templates)));
        rendered.ok().and_then(Result::err).unwrap_or_default()
    };
    let (inventory, mut cluster, templates) = match resolve(parsed, &data) {
        Ok(resolved) => resolved,
        Err(diagnostics) => return Ok(Err(data.blame_copies(diagnostics, check))),
    };
    let inputs: String = inventory.sources().map(Source::text).collect();
    cluster.origin = Origin::current(Some(data.digest_with(&inputs)));
    cluster.copies = data.copies();
    cluster.drafts.is_in_ci = super::is_in_ci();
    let diagnostics =
        tls::load(&inventory, &mut cluster, access, jiff::Timestamp::now()).map_err(Failure::usage)?;
    secrets::load(&inventory, &mut cluster, access).map_err(Failure::usage)?;
    cluster.notes.extend(missing_files);
    diagnostics::show_notes(cluster.notes.iter());
    if access != Access::Issue {
        warn_of_files(&cluster);
    }
    let rendered = diagnostics.or(()).and_then(|()| render::render(&cluster, &templates));
    let rendered = rendered.map_err(|diagnostics| data.blame_copies(diagnostics, check));
    Ok(rendered.map(|hosts| Loaded { inventory, cluster, hosts, templates }))
}

/// Warns about secrets or certificates that are shared with another cluster, and about secrets that are still
/// placeholders. Commands that create plans do not call this function. Their checks report the same problems, and take
/// the state of the hosts into account.
fn warn_of_files(cluster: &Cluster) {
    let shared = cluster.shared.iter().map(|shared| match shared.is_own {
        true => shared.as_common(&cluster.name),
        false => shared.as_foreign(&cluster.name),
    });
    for (seen, remedy) in shared.chain(cluster.placeholders.iter().map(secrets::as_placeholder)) {
        eprintln!("{} {seen}\n  help: {remedy}", "warning:".yellow());
    }
}

fn resolve(parsed: inventory::Parsed, data: &Data) -> Result<(Inventory, Cluster, Templates), Diagnostics> {
    let inventory::Parsed { inventory, mut diagnostics } = parsed;
    diagnostics.extend(check_release(&inventory, data));
    let roles = match Catalogue::load(data) {
        Ok(roles) => Arc::new(roles),
        Err(found) => {
            diagnostics.extend(found);
            return Err(diagnostics.sorted());
        }
    };
    let templates = Templates::load(data, &roles).map_err(|found| diagnostics.extend(found));
    let Resolved { cluster, diagnostics: found } = Resolved::new(&inventory, roles);
    diagnostics.extend(found);
    match templates {
        Ok(templates) if diagnostics.is_empty() => Ok((inventory, cluster, templates)),
        _ => Err(diagnostics.sorted()),
    }
}
