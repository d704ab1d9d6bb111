//! Selects the release for a running cluster.

use super::site::Site;
use data::Data;
use data::release::Releases;
use facts::running::Program;
use model::Version;
use model::diagnostic::{Explanation, commas};

/// The release with stubs.
const LAB: &str = "lab";

/// The release of the same Mesos series, which must not downgrade any host.
pub(super) fn select(site: &Site, calico_only: bool, data: &Data) -> Result<String, Explanation> {
    let daemons = || site.services(Program::MesosMaster).chain(site.services(Program::MesosAgent));
    let Some(running) = daemons().filter_map(|daemon| daemon.version.as_ref()).max() else {
        let causes = commas(site.hosts.iter().take(1).flat_map(|host| &host.running.unread));
        let help = "The master must serve `/state` over HTTP without a password.";
        return Err(Explanation::new(format!("the version of Mesos is unknown: {causes}"), help));
    };
    // From 1.0 on, followers redirect `/state` and `/slaves` (`Master::Http::state` in src/master/http.cpp of 1.0.0).
    let masters = || site.services(Program::MesosMaster);
    let has_followers =
        masters().count() > 1 || masters().any(|it| it.value("quorum").is_some_and(|n| n != "1"));
    if has_followers && !running.as_str().starts_with("0.") {
        return Err(Explanation::new(
            format!("cannot import Mesos {running} with several masters"),
            "Mesos 1.0 and later are not supported, except with `--calico-only` and a single master.",
        ));
    }
    let (releases, has_stubs) = (Releases::new(data), daemons().any(|daemon| daemon.is_stub));
    let version = |name: &str| releases.packages(name).ok()?.get("mesos")?.version.parse::<Version>().ok();
    let names = data.stems("specs/releases", ".toml").filter(|name| (*name == LAB) == has_stubs);
    let mut offered = Vec::from_iter(names.filter_map(|name| Some((version(name)?, name))));
    offered.sort();
    let series = |version: &Version| commas(version.as_str().split('.').take(2));
    let versions = daemons().filter_map(|daemon| daemon.version.as_ref());
    let is_unknown = |own: &&Version| offered.iter().all(|(version, _)| series(version) != series(own));
    let running = versions.filter(is_unknown).min().unwrap_or(running);
    let fitting =
        offered.iter().find(|(version, _)| series(version) == series(running) && version >= running);
    let (_, name) = fitting.or(offered.last().filter(|_| calico_only)).ok_or_else(|| {
        let versions = commas(offered.iter().map(|(version, _)| version));
        Explanation::new(
            format!("cannot take over Mesos {running}: the releases have Mesos {versions}"),
            "To add Calico and leave Mesos as it is, pass `--calico-only`.",
        )
    })?;
    Ok((*name).to_owned())
}
