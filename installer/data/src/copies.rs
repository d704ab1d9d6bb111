//! Copies of embedded files in the operator's directories. Updating the tool does not update them.

use std::borrow::Cow;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Data, File};
use model::diagnostic::{Diagnostic, Diagnostics, Source};

/// The maximum number of errors to show that an operator's copy of a built-in file causes in other files.
const SHOWN: usize = 3;

impl Data {
    /// The operator's own files: those that are not embedded in the program, or that differ from the embedded version.
    /// Each is returned with the embedded file that it replaces, if any.
    pub(super) fn own(&self) -> Vec<(&Utf8PathBuf, &File, Option<File>)> {
        let mut embedded = Self::built_in().files;
        let read = self.files.iter().filter(|(_, file)| matches!(file.bytes, Cow::Owned(_)));
        let read = read.map(|(path, file)| (path, file, embedded.remove(path)));
        read.filter(|(_, file, original)| {
            original.as_ref().is_none_or(|original| original.bytes != file.bytes)
        })
        .collect()
    }

    /// Whether the file exists, and has the content of the embedded file with that path.
    pub fn is_built_in(&self, path: impl AsRef<Utf8Path>) -> bool {
        self.file(path.as_ref()).is_ok_and(|file| match &file.bytes {
            Cow::Borrowed(_) => true,
            Cow::Owned(bytes) => Self::built_in().bytes(path).is_ok_and(|original| original == bytes),
        })
    }

    /// The names of the files that override an embedded file with different content.
    pub fn copies(&self) -> Vec<String> {
        self.own().into_iter().filter_map(|(_, file, original)| original.map(|_| file.name.clone())).collect()
    }

    /// Attributes errors to the operator's copies of built-in files. All errors that one copy causes, in any file, are
    /// replaced by a single error for that copy.
    ///
    /// `found` holds the errors that `check` reported with all copies in place. To find out which copies cause them,
    /// `check` is run with the built-in originals in place of all copies. The copies are then put back one at a time,
    /// and `check` is run after each.
    pub fn blame_copies(&self, found: Diagnostics, check: impl Fn(&Self) -> Diagnostics) -> Diagnostics {
        let mut fitting = self.clone();
        let mut copies = Vec::new();
        for (path, copy, original) in self.own() {
            let Some(original) = original else { continue };
            fitting.files.insert(path.clone(), original.clone());
            copies.push((path, copy, original));
        }
        if copies.is_empty() {
            return found;
        }
        let without = check(&fitting);
        let is_caused =
            |diagnostic: &Diagnostic| without.iter().all(|other| other.to_string() != diagnostic.to_string());
        if !found.iter().any(is_caused) {
            return found;
        }
        let mut blamed = Diagnostics::new();
        // The copies are sorted by path, so roles are added before templates. This order matters, because templates use
        // variables that roles define.
        for (path, copy, original) in copies {
            fitting.files.insert(path.clone(), copy.clone());
            let caused: Vec<Diagnostic> = check(&fitting).into_iter().filter(is_caused).collect();
            if !caused.is_empty() {
                blamed.push(incompatible_copy(path, copy, caused));
                fitting.files.insert(path.clone(), original);
            }
        }
        if blamed.is_empty() {
            return found;
        }
        blamed.extend(found.into_iter().filter(|diagnostic| !is_caused(diagnostic)));
        blamed
    }
}

/// Returns the error for an operator's copy of a built-in file, if that copy is incompatible with this version of the
/// tool. The error lists all problems inside the copy, and the first few problems that the copy causes in other files.
fn incompatible_copy(path: &Utf8PathBuf, copy: &File, caused: Vec<Diagnostic>) -> Diagnostic {
    let help = format!(
        "delete this copy to use the built-in {path}, or redo your changes in a fresh copy from version {}",
        env!("CARGO_PKG_VERSION")
    );
    let (mut inside, elsewhere): (Vec<_>, Vec<_>) =
        caused.into_iter().partition(|diagnostic| diagnostic.place.source().name() == copy.name);
    // If the only error is inside the copy itself, it is probably a typo rather than a version mismatch. Keep that
    // error's own location and help.
    if let ([only], []) = (&mut inside[..], &elsewhere[..]) {
        let help = only.help.take().map_or_else(|| help.clone(), |own| format!("{own}\nor {help}"));
        return only.clone().help(help);
    }
    let start = Source::decode(&copy.name, &copy.bytes).map_or_else(|it| it.place, |it| it.place(0..0));
    let message = format!("this copy of the built-in {path} is incompatible with this version of the tool");
    let shown = inside.into_iter().chain(elsewhere.into_iter().take(SHOWN));
    shown.fold(Diagnostic::new(&start, message).help(help), |all, one| {
        let help = one.help.map(|help| format!(" ({help})")).unwrap_or_default();
        all.also(&one.place, one.message + &help)
    })
}
