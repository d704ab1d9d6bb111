//! `init`: prints an inventory with the keys that a user must decide.

mod import;

use crate::report::show_verbatim;
use schemars::JsonSchema;
use serde::Serialize;

use super::{Common, Exit, Failure};
use config::roles::{Catalogue, HostKind};
use data::Data;
use data::template::{Shape, Template};
use model::diagnostic::{Diagnostics, Explanation, suggestion};
use model::{ContainerizerName, RoleName};

/// Arguments of `init`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "\
Examples:
  calico-mesos-install init > inventory.toml
  calico-mesos-install init --masters 3 --agents 10 > inventory.toml
  calico-mesos-install init --import root@master-1 > inventory.toml

The command is not interactive, and prints a valid inventory. Without
--import, replace the example host names and addresses with your own.")]
pub struct Args {
    /// The number of masters, which must be odd.
    #[arg(long, default_value_t = 1, value_name = "N")]
    masters: u32,
    /// The number of agents.
    #[arg(long, default_value_t = 2, value_name = "N")]
    agents: u32,
    /// The containerizers to enable on the agents [default: all that the role files define]
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    containerizers: Vec<ContainerizerName>,
    /// The path to the inventory's JSON schema, for editors. `calico-mesos-install schema` prints the schema.
    #[arg(long, value_name = "PATH", default_value = "./inventory.schema.json")]
    schema: String,
    #[command(flatten)]
    import: import::ImportArgs,
}

/// The maximum number of masters, and the maximum number of agents, in a generated inventory.
const LARGEST: u32 = 10_000;

/// The path of the template that `init` renders. It is one of the tool's data files, so an administrator can override
/// it.
const TEMPLATE: &str = "templates/inventory.toml";

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    if let Some(master) = &args.import.import {
        check_schema(&args.schema)?;
        return import::run(common, master, &args.import, &args.schema);
    }
    show_verbatim(&inventory(args, &common.data()?)?);
    Ok(Exit::Done)
}

/// The context of the template.
#[derive(Serialize, JsonSchema)]
struct Context<'a> {
    /// The path of the schema.
    schema: &'a str,
    /// The selected containerizers.
    containerizers: Vec<&'a str>,
    /// The groups of hosts.
    hosts: Vec<Hosts<'a>>,
}

/// A group of similar hosts, written as one table `[[hosts]]`.
#[derive(Serialize, JsonSchema)]
struct Hosts<'a> {
    /// The host name, or a range of names such as `agent-{1..10}` if the group has several hosts.
    name: String,
    /// The IP address, or a range of addresses if the group has several hosts.
    address: String,
    /// The roles of every host in the group.
    roles: Vec<&'a str>,
}

fn inventory(args: &Args, data: &Data) -> Result<String, Failure> {
    let roles = Catalogue::load(data).map_err(Failure::usage)?;
    let all: Vec<&ContainerizerName> = roles.containerizers().map(|known| &known.name.value).collect();
    check(args, &roles, &all)?;
    let asked =
        |name: &&ContainerizerName| args.containerizers.is_empty() || args.containerizers.contains(name);
    let mut next = FIRST_ADDRESS;
    let mut hosts = groups("master", args.masters, &mut next, roles.layout(HostKind::Masters));
    hosts.extend(groups("agent", args.agents, &mut next, roles.layout(HostKind::Agents)));
    let context = Context {
        schema: &args.schema,
        containerizers: all.iter().copied().filter(asked).map(AsRef::as_ref).collect(),
        hosts,
    };
    let diagnostic = |diagnostic| Failure::usage(Diagnostics::from(diagnostic));
    let template = Template::parse(&data.text(TEMPLATE).map_err(Failure::usage)?).map_err(diagnostic)?;
    let unknown = template.unknown_names(&Shape::of::<Context<'_>>());
    unknown.or(()).map_err(Failure::usage)?;
    template.render(&context).map_err(diagnostic)
}

fn check(args: &Args, roles: &Catalogue, all: &[&ContainerizerName]) -> Result<(), Failure> {
    let everything = all.iter().map(|name| (*name).clone()).collect();
    let by_majority = |name: &RoleName| {
        let brought = roles.with_included(name, &everything);
        brought.iter().any(|role| role.ensemble.as_ref().is_some_and(|ensemble| ensemble.majority))
    };
    let is_even =
        args.masters.is_multiple_of(2) && roles.layout(HostKind::Masters).into_iter().any(by_majority);
    if is_even {
        return Err(Failure::usage(Explanation::new(
            format!(
                "cannot use {} masters: an even number tolerates no more failures than the next lower odd \
                 number",
                args.masters
            ),
            "use an odd number, for example 1, 3 or 5",
        )));
    }
    for (count, what) in [(args.masters, "masters"), (args.agents, "agents")] {
        if count > LARGEST {
            let message = Explanation::new(
                format!("cannot generate an inventory with {count} {what}"),
                format!("use at most {LARGEST}"),
            );
            return Err(Failure::usage(message));
        }
    }
    if let Some(unknown) = args.containerizers.iter().find(|name| !all.contains(name)) {
        let known = all.iter().map(|name| name.as_str());
        let help = suggestion(unknown.as_str(), "containerizers", known);
        return Err(Failure::usage(Explanation::new(format!("unknown containerizer `{unknown}`"), help)));
    }
    check_schema(&args.schema)
}

fn check_schema(path: &str) -> Result<(), Failure> {
    if path.contains(char::is_control) {
        return Err(Failure::usage(
            "the schema path must not contain line breaks or other control characters",
        ));
    }
    Ok(())
}

/// The address of the first host in a generated inventory. The demo setups that this tool replaces started at the same
/// address.
const FIRST_ADDRESS: u32 = u32::from_be_bytes([172, 24, 197, 101]);

/// Generates `count` hosts named `NAME-1`, `NAME-2` and so on, with consecutive addresses starting at `next`. A new
/// group begins whenever the 254 addresses of a /24 network are used up.
fn groups<'a>(name: &str, count: u32, next: &mut u32, roles: Vec<&'a RoleName>) -> Vec<Hosts<'a>> {
    let mut groups = Vec::new();
    let mut first = 1;
    while first <= count {
        let [a, b, c, start] = next.to_be_bytes();
        let last = count.min(first + 254 - u32::from(start));
        let end = u32::from(start) + last - first;
        let range =
            |from: u32, to: u32| if from == to { from.to_string() } else { format!("{{{from}..{to}}}") };
        groups.push(Hosts {
            name: format!("{name}-{}", range(first, last)),
            address: format!("{a}.{b}.{c}.{}", range(u32::from(start), end)),
            roles: roles.iter().map(|role| role.as_str()).collect(),
        });
        first = last + 1;
        *next += end - u32::from(start) + 1;
        if *next % 256 == 255 {
            *next += 2;
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use config::inventory::{Inventory, PathBase};
    use model::diagnostic::Source;

    fn made(masters: u32, agents: u32) -> Vec<String> {
        let args = Args {
            masters,
            agents,
            containerizers: Vec::new(),
            schema: "x.json".to_owned(),
            import: Default::default(),
        };
        let source = Source::new("inventory.toml", inventory(&args, &Data::built_in()).unwrap());
        let inventory = Inventory::parse(&source, &PathBase::default()).unwrap();
        inventory.hosts.iter().map(|host| format!("{} {}", host.name, host.address)).collect()
    }

    #[test]
    fn as_many_hosts_as_were_asked_for() {
        assert_eq!(made(1, 0), ["master-1 172.24.197.101"]);
        let many = made(3, 500);
        assert_eq!(many.len(), 503);
        assert_eq!(many[153], "agent-151 172.24.197.254");
        assert_eq!(many[154], "agent-152 172.24.198.1");
        assert_eq!(many[502], "agent-500 172.24.199.95");
    }

    #[test]
    fn the_inventory_is_short() {
        let args = Args {
            masters: 3,
            agents: 100,
            containerizers: Vec::new(),
            schema: String::new(),
            import: Default::default(),
        };
        assert!(inventory(&args, &Data::built_in()).unwrap().lines().count() <= 25);
    }
}
