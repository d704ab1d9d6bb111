//! `apps save` and `apps load`.

use std::io::{self, Write};

use super::session::with_hosts;
use super::{LoadArgs, SaveArgs, VolumeArgs};
use crate::commands::{Common, Exit, Failure};
use crate::report::Stdout;
use crate::support::dash::{self, DASH};
use crate::support::hosts::Prepared;
use crate::support::load::check_output;
use apps::commands::{self, AppOutcome, FileOptions};
use apps::volumes::volume_file::Index;
use local::Unfinished;
use model::diagnostic::Explanation;

pub(super) fn save(common: &Common, SaveArgs { volume, out }: &SaveArgs) -> Result<Exit, Failure> {
    let unwritable = |error: io::Error| {
        let why = Explanation::of(&error).prefixed(format!("cannot write {out}: "));
        Failure::usage(why.with_help("Check the directory and its free space."))
    };
    let (name, file) = if out.as_str() == DASH {
        dash::reserve_output(common)?;
        ("standard output", None)
    } else {
        check_output(&volume.hosts.inventory, "--out", Some(out))?;
        (out.as_str(), Some(Unfinished::create(out).map_err(unwritable)?))
    };
    with_hosts(common, &volume.hosts, "apps save", volume.copy.kind(), |session, prepared| {
        let ask = || volume.copy.confirm(common, prepared, "Continue?");
        let output: &mut dyn Write = match &file {
            Some(file) => &mut &*file,
            None => &mut Stdout,
        };
        let outcome = commands::save(session, volume.options(name, prepared), output, ask)?;
        if let Some(file) = file.filter(|_| !matches!(outcome.kind, AppOutcome::Failed | AppOutcome::Differs))
        {
            file.finish().map_err(unwritable)?;
        }
        Ok(vec![outcome])
    })
}

pub(super) fn load(common: &Common, LoadArgs { volume, file }: &LoadArgs) -> Result<Exit, Failure> {
    let (name, opened) = if file.as_str() == DASH {
        let mut input = dash::reserve_input(&volume.hosts.inventory, "the backup")?;
        // The file is verified before any of it is used.
        let store = |mut scratch: fs_err::File| io::copy(&mut input, scratch.file_mut()).map(|_| scratch);
        ("standard input", local::scratch_file().and_then(store))
    } else {
        (file.as_str(), fs_err::File::open(file.as_std_path()))
    };
    let mut file = opened.map_err(Failure::usage)?;
    let index = Index::verify(name, &mut file).map_err(Failure::usage)?;
    with_hosts(common, &volume.hosts, "apps load", volume.copy.kind(), |session, prepared| {
        let ask = || volume.copy.confirm(common, prepared, "Continue?");
        Ok(vec![commands::load(session, volume.options(name, prepared), (&index, &mut file), ask)?])
    })
}

impl VolumeArgs {
    fn options<'a>(&'a self, file: &'a str, prepared: &'a Prepared) -> FileOptions<'a> {
        FileOptions { app: &self.app, task: self.task.as_deref(), file, copy: self.copy.options(prepared) }
    }
}
