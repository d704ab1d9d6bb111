//! `docs`: prints the manual, or writes it to a directory.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Exit, Failure};
use crate::manual;
use crate::report::show_verbatim;
use model::diagnostic::Explanation;

/// Arguments of `docs`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "\
Examples:
  calico-mesos-install docs
  calico-mesos-install docs tutorial | less
  calico-mesos-install docs docs/emergencies.md#a-lost-volume
  calico-mesos-install docs examples/shop/apps.json > apps.json
  calico-mesos-install docs --out manual")]
pub struct Args {
    /// A page's name, or an address from a message; with `#ANCHOR`, only that section is printed.
    page: Option<String>,
    /// Write all pages, examples and images to this directory, which is created if needed.
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath, conflicts_with = "page")]
    out: Option<Utf8PathBuf>,
}

pub(super) fn run(args: &Args) -> Result<Exit, Failure> {
    match (&args.out, &args.page) {
        (Some(out), _) => write_files(out).map_err(|error| {
            Failure::usage(Explanation::new(
                format!("cannot write the manual to {out}: {error}"),
                "Choose a directory that you can write to.",
            ))
        })?,
        (None, Some(page)) => show_verbatim(manual::text_at(page).map_err(Failure::usage)?),
        (None, None) => {
            show_verbatim(&format!(
                "{}\nPrint a page with `calico-mesos-install docs PAGE`.\n",
                manual::contents()
            ));
        }
    }
    Ok(Exit::Done)
}

fn write_files(out: &Utf8Path) -> io::Result<()> {
    for (path, content) in manual::files() {
        let path = out.join(path);
        fs_err::create_dir_all(path.parent().unwrap_or(out))?;
        fs_err::write(&path, content)?;
        if content.starts_with(b"#!") {
            fs_err::set_permissions(&path, Permissions::from_mode(0o755))?;
        }
    }
    Ok(())
}
