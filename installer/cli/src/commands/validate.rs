//! `validate`: checks an inventory without contacting any host. With `--hosts`, also runs the preflight checks on the
//! hosts.

use std::collections::BTreeSet;
use std::time::Instant;

use super::{Common, Exit, Failure};
use crate::line::Summary;
use crate::report::{
    Format, Paint as _, eprintln, json_line, print, println, show_findings, show_paragraphs, show_summary,
};
use crate::support::checks::CheckArgs;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::{diagnostics, dns_refresh, doubts, finish, load};
use config::resolve::{Cluster, ClusterHost, unchecked_settings};
use data::compatibility;
use deploy::event::{Event, HostReport};
use deploy::run::{Ask, HostRun, Run};
use facts::finding::Level;
use model::HostName;
use model::diagnostic::{Diagnostics, Document, Explanation, quantity};
use repository::Repository;

/// Arguments of `validate`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// Also run the checks on the hosts, as `apply` does before it changes anything. The host options require this
    /// flag.
    #[arg(long = "hosts")]
    on_hosts: bool,
    #[command(flatten)]
    checks: CheckArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let started = Instant::now();
    let checked = check(common, args).inspect_err(|failure| {
        if common.json {
            failure.json_lines();
            json_line(&summary(started, 0));
        }
    })?;
    checked.iter().filter(|_| !args.on_hosts).for_each(|loaded| warn_of_expiry(&loaded.cluster));
    if common.json {
        let found = checked.as_ref().err();
        if let Some(found) = found {
            diagnostics::print_json(found);
        }
        let count = found.map_or(0, Diagnostics::len);
        if count > 0 || !args.on_hosts {
            json_line(&summary(started, count));
            return Ok(if count > 0 { Exit::Usage } else { Exit::Done });
        }
    }
    let loaded = checked.map_err(Failure::usage)?;
    if args.on_hosts {
        return super::with_summary(common, "validate", |common| ask_hosts(common, args));
    }
    let files: usize = loaded.hosts.iter().map(|host| host.files.len()).sum();
    let (hosts, files) = (quantity(loaded.cluster.hosts.len(), "host"), quantity(files, "file"));
    let path = &args.hosts.inventory;
    println!("{path}: no errors; release {}, {hosts}, {files}", loaded.inventory.release.value);
    Ok(Exit::Done)
}

/// Loads the inventory, checks that the package versions in its release are compatible, and prints notes about settings
/// that cannot be checked.
fn check(common: &Common, args: &Args) -> Result<Result<load::Loaded, Diagnostics>, Failure> {
    let checked = load::check(common, &args.hosts.inventory)?;
    let Ok(load::Loaded { cluster, hosts, .. }) = &checked else { return Ok(checked) };
    let (data, mut notes) = (common.data()?, unchecked_settings(cluster));
    let release = data.text(format!("specs/releases/{}.toml", cluster.release)).map_err(Failure::usage)?;
    // Incompatible versions are an error only if packages still have to be built, because `build` would reject the
    // release. If the packages already exist, the cluster may still work, so only notes are printed.
    let needs_build = || {
        let mut packages = hosts.iter().flat_map(|host| &host.packages);
        packages.any(|package| !package.provided && !package.optional)
            && Repository::open(&cluster.repo, &cluster.release).is_err()
    };
    match compatibility::check(&data, &Document::parse(&release)) {
        Ok(found) if !found.is_empty() && needs_build() => return Ok(Err(found)),
        Ok(found) => notes.extend(found),
        Err(of_table) => notes.extend(of_table.into_iter().take(1).map(|diagnostic| {
            diagnostic.help(
                "fix or delete this compatibility table; until then, the release's package versions are \
                 not checked for compatibility",
            )
        })),
    }
    notes.iter().for_each(|note| eprintln!("{} {note}", "note:".cyan()));
    super::policy::warn(&cluster.policy);
    warn_of_provided_builds(cluster);
    warn_of_detected_resources(cluster);
    for warning in dns_refresh::warning(cluster).into_iter().chain(doubts::warnings(cluster)) {
        eprintln!("{} {warning}", "warning:".yellow());
    }
    Ok(checked)
}

/// Warns about packages that may be incompatible with a dependency on the hosts. Such a package is compiled against the
/// release's build of the dependency. But the dependency is listed in `[packages] provided`, so the hosts install
/// another build of it from their own repositories.
fn warn_of_provided_builds(cluster: &Cluster) {
    let used = cluster.roles.iter().filter(|role| cluster.with_role(role.name.as_str()).next().is_some());
    let pairs = used.flat_map(|role| {
        let pairs = role.requires.iter().filter_map(|requirement| requirement.built_for.as_ref());
        pairs.filter(|pair| cluster.selects(role, &pair.package))
    });
    let pairs: BTreeSet<_> = pairs.map(|pair| (&pair.package, &pair.with)).collect();
    for (package, with) in pairs {
        if cluster.provided.contains(with) && !cluster.provided.contains(package) {
            eprintln!(
                "{} {package} is compiled against the release's {with} and its libraries, but `[packages] \
                 provided` makes the hosts install another {with}, which may fail to load {package}\n  \
                 help: remove {with} from `provided`, or also provide a matching {package}",
                "warning:".yellow()
            );
        }
    }
}

/// Warns if an agent with a provided Mesos would detect some of its resources anew at each start. Another package's
/// start script passes `mesos_agent_resources` as a flag, which overrides the registered sizes that the tool supplies.
fn warn_of_detected_resources(cluster: &Cluster) {
    let is_partial = |host: &&ClusterHost| {
        let keys = |var: &str| {
            host.vars.get(var).and_then(|map| map.as_object()).into_iter().flat_map(|map| map.keys())
        };
        let set: BTreeSet<&str> =
            keys("mesos_agent_resources").filter_map(|key| key.split('(').next()).collect();
        let is_flag = !set.is_empty() && keys("mesos_agent_disks").next().is_none();
        is_flag && !set.is_superset(&["cpus", "disk", "mem"].into())
    };
    if cluster.provided.contains("mesos")
        && let Some(host) = cluster.with_role("mesos-agent").find(is_partial)
    {
        let warning = Explanation::new(
            format!(
                "{} has a provided Mesos and only some of its resources set, so its agent fails to start after a \
                 change of hardware",
                host.name
            ),
            "set `cpus`, `mem` and `disk` in `mesos_agent_resources`, or leave it empty",
        );
        eprintln!("{} {warning}", "warning:".yellow());
    }
}

/// Warns about operator-supplied certificates that expire soon. With `--hosts`, the `tls-expiry` check does this
/// instead.
fn warn_of_expiry(cluster: &Cluster) {
    let now = jiff::Timestamp::now();
    let certificates = cluster.hosts.iter().filter_map(|host| Some(&host.credentials.as_ref()?.certificate));
    let due = certificates.filter(|certificate| certificate.replace_from.is_some_and(|from| now >= from));
    let due: Vec<&str> = due.map(|certificate| certificate.note.as_str()).collect();
    if let Some(first) = due.first() {
        eprintln!(
            "{} the certificates of {} expire soon, for example {first}",
            "warning:".yellow(),
            quantity(due.len(), "host")
        );
    }
}

/// Runs all checks on all hosts.
fn ask_hosts(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let prepared = Prepared::load(common, &args.hosts)?;
    let skip = args.checks.skipped(&prepared.cluster.roles)?;
    let reporter = common.reporter()?;
    let mut run = Run::gather(prepared.options(&reporter, None, skip), &prepared.desired)?;
    run.plan(&prepared.converge());
    run.refuse_inputs()?;
    let findings = run.findings(Ask::All)?;
    for finding in &findings {
        reporter.send(Event::Check(finding.clone()));
    }
    let excluded = findings.iter().filter(|finding| finding.level >= Level::Excluded);
    let excluded: BTreeSet<&HostName> = excluded.filter_map(|finding| finding.host.as_ref()).collect();
    // Collect the reports of the hosts that could not be planned, such as unreachable hosts. Leave out the hosts that a
    // failed check has excluded, because `findings` already reports them.
    let is_gone = |host: &&HostRun<'_>| host.steps().is_none() && !excluded.contains(host.name());
    let gone: Vec<HostReport> =
        run.hosts.iter().filter(is_gone).filter_map(|host| host.report.clone()).collect();
    let totals = finish::totals(&run, |host| host.steps().is_none() || excluded.contains(host.name()));
    drop(run);
    let format = reporter.finish();
    match format {
        Format::Json => gone.into_iter().for_each(|report| json_line(&Event::Host(report))),
        Format::Terminal | Format::Lines => {
            let address_of = |host: &str| prepared.address_of(host);
            let errors =
                gone.iter().filter_map(|report| Some((report.name.as_str(), report.error.as_deref()?)));
            print!("{}{}", show_findings(&findings, &address_of), show_paragraphs(errors, &address_of));
        }
    }
    show_summary(format, &Summary::new("validate", totals, 0, begun));
    let refused = findings.iter().any(|finding| finding.level == Level::Failed);
    Ok(match finish::exit(&prepared, totals.all_well()) {
        Exit::Interrupted => Exit::Interrupted,
        _ if refused => Exit::Refused,
        exit => exit,
    })
}

fn summary(started: Instant, diagnostics: usize) -> Summary {
    Summary { diagnostics: Some(diagnostics), ..Summary::without_hosts("validate", started) }
}
