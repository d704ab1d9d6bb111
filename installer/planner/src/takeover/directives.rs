//! Parses unit files and drop-ins, as far as is needed to compare them.

/// The directives that give a service its arguments and environment, or have no effect on it.
const COMPARED: [&str; 5] = ["Description", "Documentation", "Environment", "EnvironmentFile", "ExecStart"];

/// The beginnings of the directives that the tool's units have in some form too.
const USUAL: [&str; 5] =
    ["After=network", "Restart=", "RestartSec=", "WantedBy=multi-user.target", "Wants=network"];

/// The assignments of a file, in order.
#[derive(Debug, Default)]
pub(super) struct Directives(Vec<(String, String)>);

impl Directives {
    pub(super) fn parse(text: &[u8]) -> Self {
        let text = String::from_utf8_lossy(text);
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
        let text = Vec::from_iter(lines).join("\n").replace("\\\n", " ");
        let pairs = text.lines().filter_map(|line| line.split_once('='));
        Self(pairs.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned())).collect())
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.values(name).next().is_some()
    }

    fn values(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(own, _)| own == name).map(|(_, value)| value.as_str())
    }

    /// The names and values in `Environment=`.
    pub(super) fn variables(&self) -> impl Iterator<Item = (String, String)> {
        let words = self.values("Environment").filter_map(shlex::split).flatten();
        words.filter_map(|word| {
            word.split_once('=').map(|(name, value)| (name.to_owned(), value.replace("%%", "%")))
        })
    }

    pub(super) fn environment_files(&self) -> impl Iterator<Item = &str> {
        self.values("EnvironmentFile").map(|path| path.trim_start_matches('-'))
    }

    /// The other directives that `ours` does not have. Arguments and credentials are omitted, as they may be secret.
    pub(super) fn missing_from(&self, ours: &Self) -> Vec<String> {
        let is_ours = |name: &str, value: &str| {
            let is_usual = !value.contains(' ')
                && USUAL.iter().any(|usual| format!("{name}={value}").starts_with(usual));
            is_usual
                || ours
                    .values(name)
                    .any(|own| own == value || own.split_whitespace().any(|word| word == value))
        };
        let shown = |(name, value): &(String, String)| match value.split_once([' ', '\t', ':']) {
            Some((first, _)) if name.starts_with("Exec") || name.contains("Credential") => {
                format!("{name:.40}={first:.100} …")
            }
            _ => format!("{name:.40}={value:.100}"),
        };
        let others = self.0.iter().filter(|(name, _)| !COMPARED.contains(&name.as_str()));
        others.filter(|(name, value)| !is_ours(name, value)).map(shown).collect()
    }
}

/// Whether a drop-in makes systemd kill a unit's other processes together with its main one.
pub(crate) fn kills_children(drop_in: &[u8]) -> bool {
    Directives::parse(drop_in)
        .values("KillMode")
        .last()
        .is_some_and(|mode| ["control-group", "mixed"].contains(&mode))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_unit_files() {
        testkit::fuzz::feed(
            "a unit file",
            &[b"[Service]\nExecStop=/a \\\n b\nEnvironment=\"A=b\" C=d\n"],
            |text| {
                let file = Directives::parse(text);
                assert!(
                    file.missing_from(&file).is_empty()
                        && file.variables().all(|(name, _)| !name.contains('='))
                );
            },
        );
    }

    #[test]
    fn the_last_kill_mode_decides() {
        let drop_ins = ["KillMode=mixed", "KillMode=mixed\nKillMode=process", "#KillMode=mixed", "Nice=1"];
        assert_eq!(drop_ins.map(|text| kills_children(text.as_bytes())), [true, false, false, false]);
    }

    #[test]
    fn comments_and_continued_lines_are_no_directives() {
        let text = "[Service]\n#ExecStart=/bin/a\nExecStop = /bin/b \\\n -p=hunter2\nEnvironment=\"A=b C=d\" E=f\nNice=5\nAfter=a\nRestart=always";
        let file = Directives::parse(text.as_bytes());
        assert!(!file.has("ExecStart"));
        assert_eq!(Vec::from_iter(file.variables().map(|(name, _)| name)), ["A", "E"]);
        assert_eq!(file.missing_from(&Directives::parse(b"After=a b")), ["ExecStop=/bin/b …", "Nice=5"]);
    }
}
