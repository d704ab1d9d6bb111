//! `schema`: prints JSON schemas for editors and other tools.

use super::{Common, Exit, Failure};
use crate::line;
use crate::report::show_verbatim;
use config::roles::Catalogue;
use config::schema;

/// Arguments of `schema`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "\
Examples:
  calico-mesos-install schema > inventory.schema.json
  calico-mesos-install schema role > role.schema.json

Editors with TOML support complete and validate an inventory that starts with

  #:schema ./inventory.schema.json

The schema covers the variables of all roles, including those under `--data`.")]
pub struct Args {
    /// The format to print the schema for.
    #[arg(value_enum, default_value_t = Subject::Inventory)]
    subject: Subject,
}

/// A format with a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Subject {
    /// The inventory.
    Inventory,
    /// A file in `roles/`.
    Role,
    /// A file in `specs/releases/`.
    Release,
    /// A file in `specs/distros/`.
    Distribution,
    /// A line that `--json` prints.
    Events,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let data = common.data()?;
    let roles = Catalogue::load(&data).map_err(Failure::usage)?;
    let releases: Vec<&str> = data.stems("specs/releases", ".toml").collect();
    let schema = match args.subject {
        Subject::Inventory => schema::inventory(&roles, &releases),
        Subject::Role => schema::role(),
        Subject::Release => schema::of::<build::Release>(),
        Subject::Distribution => schema::of::<build::Distro>(),
        Subject::Events => line::schema(),
    };
    show_verbatim(&(serde_json::to_string_pretty(&schema).map_err(Failure::usage)? + "\n"));
    Ok(Exit::Done)
}
