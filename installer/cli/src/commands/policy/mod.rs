//! `policy`: queries the network policy of an inventory.

mod import;
mod matrix;
mod page;
mod picture;
mod question;

use std::time::Instant;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Common, Exit, Failure};
use crate::line::Summary;
use crate::report::{Paint as _, eprintln, json_line, println};
use crate::support::host_args::HostArgs;
use crate::support::load;
use crate::support::omitted::assuming;
use config::resolve::Cluster;
use model::diagnostic::{Explanation, quantity};
use policy::{Declared, warnings};

/// The maximum number of policy warnings that are printed. Further warnings are only counted.
const WARNINGS: usize = 100;

/// Arguments of `policy`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "\
Examples:
  calico-mesos-install policy inventory.toml
  calico-mesos-install policy inventory.toml --html policy.html
  calico-mesos-install policy inventory.toml --from web --to db --port 5432
  calico-mesos-install policy inventory.toml --from a,b --to 10.9.0.7 --port 80
  calico-mesos-install policy inventory.toml --from web --to db --protocol icmp
  calico-mesos-install policy inventory.toml --blocked
  calico-mesos-install policy inventory.toml --import

With --from and --to, the exit status is 0 if the connection is allowed, 1 if it
is denied, and 2 if the result depends on details that you did not specify.
With --blocked, it is 1 if any connection is listed. Only --blocked and --import
contact hosts and use the host options.")]
pub struct Args {
    #[command(flatten)]
    question: question::Args,
    /// Write an HTML page with a diagram of the policy, its matrix and its rules.
    #[arg(long, value_name = "FILE", conflicts_with = "from", value_hint = clap::ValueHint::FilePath)]
    html: Option<Utf8PathBuf>,
    /// Print the running cluster's policy as inventory tables.
    #[arg(long, conflicts_with_all = ["from", "html"])]
    import: bool,
    /// Watch the tasks for five seconds, and list the TCP connections that get no response, with the rule that denies each.
    #[arg(long, conflicts_with_all = ["from", "html", "import"])]
    blocked: bool,
    #[command(flatten)]
    hosts: HostArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    if args.blocked {
        return assuming(common, || super::apps::blocked(common, &args.hosts));
    }
    let begun = Instant::now();
    load::check_output(&args.hosts.inventory, "--html", args.html.as_deref())?;
    let exit = if args.import { import::run(common, &args.hosts) } else { offline(common, args) }?;
    if common.json {
        json_line(&Summary::without_hosts("policy", begun));
    }
    Ok(exit)
}

fn offline(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let (_, cluster) = load::resolved(&common.data()?, &args.hosts.inventory)?;
    if let Some(ends) = args.question.ends() {
        return question::answer(common, &cluster.policy, ends, &args.question);
    }
    warn(&cluster.policy);
    if let Some(file) = &args.html {
        write_page(&cluster, file)?;
    }
    match &args.html {
        _ if common.json => matrix::print_json(&cluster.policy),
        Some(file) => println!(
            "{file}: network policy of {}, {}",
            cluster.name,
            quantity(cluster.policy.policy.profiles.len(), "group")
        ),
        None => matrix::print(&cluster.policy),
    }
    Ok(Exit::Done)
}

fn write_page(cluster: &Cluster, file: &Utf8Path) -> Result<(), Failure> {
    let html = page::page(&cluster.name, &cluster.policy)
        .map_err(|error| Failure::usage(Explanation::of(&error)))?;
    local::save(file, html.as_bytes()).map_err(Failure::usage)
}

/// Shows the warnings about a policy on standard error.
pub(super) fn warn(declared: &Declared) {
    let found = warnings(declared);
    found.iter().take(WARNINGS).for_each(|warning| eprintln!("{} {warning}", "warning:".yellow()));
    if found.len() > WARNINGS {
        eprintln!("{} {} more policy warnings are not shown", "warning:".yellow(), found.len() - WARNINGS);
    }
}
