//! Keeps private files out of git.

use std::io::{self, Write as _};

use camino::Utf8Path;

/// Adds `pattern` to the `.gitignore` in `directory`. A file that has the pattern, or negates it, stays as it is.
///
/// # Errors
/// The file cannot be read or written.
pub fn ignore_in_git(directory: &Utf8Path, pattern: &str) -> io::Result<()> {
    let path = directory.join(".gitignore");
    let bytes = if path.exists() { fs_err::read(&path)? } else { Vec::new() };
    let text = String::from_utf8_lossy(&bytes);
    let forms = [pattern, pattern.trim_start_matches('/')];
    if text.lines().any(|line| forms.contains(&line.strip_prefix('!').unwrap_or(line))) {
        return Ok(());
    }
    let separator = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    let mut file = fs_err::OpenOptions::new().append(true).create(true).open(path)?;
    file.write_all(format!("{separator}{pattern}\n").as_bytes())
}

/// The `.gitignore` pattern that matches only the file with this relative path.
pub fn git_pattern(path: &str) -> String {
    // A pattern cannot contain a line break, so a wildcard takes its place.
    let escaped = path.chars().flat_map(|c| "\\*?[ ".contains(c).then_some('\\').into_iter().chain([c]));
    format!("/{}", String::from_iter(escaped).replace(['\n', '\r'], "?"))
}

/// Makes git ignore `path`, which need not exist yet. Outside a checkout, this writes nothing.
pub(crate) fn keep_out_of_git(path: &Utf8Path) -> io::Result<()> {
    let Some(name) = path.file_name() else { return Ok(()) };
    let directory = path.parent().filter(|directory| !directory.as_str().is_empty()).unwrap_or(".".into());
    // A link can lead into a checkout. In a worktree or a submodule, `.git` is a file.
    match fs_err::canonicalize(directory)?.ancestors().any(|above| above.join(".git").exists()) {
        true => ignore_in_git(directory, &git_pattern(name)),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_added_once_on_a_line_of_its_own() {
        let directory = tempfile::tempdir().unwrap();
        let directory = Utf8Path::from_path(directory.path()).unwrap();
        let file = directory.join(".gitignore");
        for (before, after) in [
            ("", "*.key\n"),
            ("dist", "dist\n*.key\n"),
            ("*.key\r\ndist\r\n", "*.key\r\ndist\r\n"),
            ("!*.key\n", "!*.key\n"),
        ] {
            fs_err::write(&file, before).unwrap();
            ignore_in_git(directory, "*.key").unwrap();
            assert_eq!(fs_err::read_to_string(&file).unwrap(), after);
        }
        ignore_in_git(directory, "/*.key").unwrap();
        assert_eq!(fs_err::read_to_string(&file).unwrap(), "!*.key\n", "the wider pattern covers it");
        assert_eq!(git_pattern("a [1]*.toml"), r"/a\ \[1]\*.toml");
    }
}
