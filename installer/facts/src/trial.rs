//! A dry run of a package transaction, and the problems that dnf or yum reports for it.

use std::fmt::Write as _;
use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use regex::Regex;

use model::PackageName;

/// The maximum number of problems of each kind that are kept.
const MOST: usize = 100;

/// The shell function `would_install`.
pub(super) const SCRIPT: &str = include_str!("trial.sh");

/// A package to include in a dry run of the package manager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewPackage {
    pub name: PackageName,
    /// The leading bytes of the RPM, up to the end of its headers. `None` if the package comes from the host's own
    /// repositories.
    pub header: Option<Arc<[u8]>>,
}

/// The problems that a dry run of the package installation found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trial {
    /// The IDs of the unreachable repositories, each with the reason.
    pub silent: Vec<(String, String)>,
    /// File conflicts, each as the new package, the file, and the package that already owns the file.
    pub taken: Vec<(String, String, String)>,
    /// Packages that no repository of the host has.
    pub unknown: Vec<String>,
    /// Other reasons why the transaction would fail.
    pub refused: Vec<Refusal>,
    /// Whether the host only installs signed packages.
    pub wants_signatures: bool,
    /// The IDs of the package signing keys that rpm has imported on the host. An ID is the trailing digits of the key's
    /// fingerprint.
    pub keys: Vec<String>,
    /// The last lines of the package manager's output, if that output indicates neither success nor a known problem.
    pub unclear: Option<String>,
}

/// A reason why a transaction would fail, with the package manager's message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub kind: RefusalKind,
    /// The package manager's message.
    pub said: String,
}

/// The kind of a transaction problem, which determines the help text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RefusalKind {
    /// A package is in an exclude list, or locked to another version.
    Excluded,
    /// A module stream hides a package.
    Module,
    /// Nothing provides a dependency of a package.
    Missing,
    /// A package conflicts with an installed one.
    Conflict,
    /// A file system is too small.
    Space,
    /// The host's repositories require signed packages, but no GPG key is installed.
    NoKeys,
}

/// Encodes the packages for a dry run of their installation, as two fields of the host script's input. The first field
/// lists each package with the length of its RPM header. The second contains all headers, concatenated and
/// base64-encoded.
pub(super) fn fields(packages: &[NewPackage]) -> (String, String) {
    let (mut list, mut bytes) = (String::new(), Vec::new());
    for NewPackage { name, header } in packages {
        let separator = if list.is_empty() { "" } else { "," };
        let _ = match header {
            // An empty header means that the file is not an RPM. Skip it here, because that error is reported before
            // the file is uploaded.
            Some(header) if header.is_empty() => Ok(()),
            Some(header) => write!(list, "{separator}{name}:{}", header.len()),
            None => write!(list, "{separator}{name}:-"),
        };
        bytes.extend(header.iter().flat_map(|header| header.iter()));
    }
    let or_none = |text: String| if text.is_empty() { "-".to_owned() } else { text };
    (or_none(list), or_none(BASE64.encode(bytes)))
}

fn pattern(text: &str) -> Option<Regex> {
    Regex::new(text).ok()
}

/// Reads the messages of rpm, dnf and yum.
pub(super) fn read(text: &str) -> Trial {
    static TAKEN: LazyLock<Option<Regex>> = LazyLock::new(|| {
        pattern(r"^file (\S+) from install of (\S+) conflicts with file from package (\S+)$")
    });
    // dnf 4 and 5, and yum.
    static SILENT: LazyLock<Option<Regex>> = LazyLock::new(|| {
        pattern(
            r#"(?:Failed to download metadata|Cannot retrieve|Cannot find a valid baseurl).* repo(?:sitory)?:? ['"]?([\w.:/-]+?)['"]?(?:[.:] (.*))?$"#,
        )
    });
    static DEAD: LazyLock<Option<Regex>> =
        LazyLock::new(|| pattern(r"^failure: \S+ from ([\w.:/-]+): (.*)$"));
    let found = |pattern: &LazyLock<Option<Regex>>, line: &str| {
        let found = pattern.as_ref()?.captures(line)?;
        Some([1, 2, 3].map(|at| found.get(at).map_or(String::new(), |part| part.as_str().to_owned())))
    };
    let mut trial = Trial::default();
    let mut agreed = false;
    for line in text.lines().map(|line| line.trim().trim_start_matches("- ").trim_start_matches("Error: ")) {
        let has = |words: &str| line.contains(words);
        let unknown_to_yum = || line.strip_prefix("No package ")?.strip_suffix(" available.");
        if let Some(value) = line.strip_prefix("localpkg_gpgcheck=") {
            trial.wants_signatures =
                ["1", "true", "yes", "on"].contains(&value.trim().to_lowercase().as_str());
        } else if let Some(key) = line.strip_prefix("gpg-pubkey-") {
            trial.keys.extend(key.split('-').next().filter(|_| trial.keys.len() < MOST).map(str::to_owned));
        } else if let Some([file, package, other]) = found(&TAKEN, line) {
            if trial.taken.len() < MOST {
                trial.taken.push((package, file, other));
            }
        } else if let Some([name, why, _]) = found(&SILENT, line).or_else(|| found(&DEAD, line)) {
            // yum appends the values of the URL's variables to the ID, as in `base/7/x86_64`.
            let id = name.split('/').next().unwrap_or_default();
            if trial.silent.len() < MOST && trial.silent.iter().all(|(known, _)| known != id) {
                trial.silent.push((id.to_owned(), why));
            }
        } else if let Some(name) = line.strip_prefix("No match for argument: ").or_else(unknown_to_yum) {
            match name.trim_start_matches("./").strip_suffix(".rpm") {
                Some(name) => trial.refuse(RefusalKind::Excluded, &format!("{name} is excluded")),
                None if trial.unknown.len() < MOST => trial.unknown.push(name.to_owned()),
                None => {}
            }
        } else if has("exclude filtering") || has("contradicts the version lock") {
            trial.refuse(RefusalKind::Excluded, line);
        } else if has("modular filtering") {
            trial.refuse(RefusalKind::Module, line);
        } else if has("nothing provides ") || has("Requires: ") || has("There are no enabled repo") {
            trial.refuse(RefusalKind::Missing, line);
        } else if has(" conflicts with ")
            || has(" conflicts between ")
            || has(" obsoletes ")
            || has(" obsoleted by installed ")
        {
            trial.refuse(RefusalKind::Conflict, line);
        } else if has("installing package ") && has("filesystem") {
            trial.refuse(RefusalKind::Space, line);
        } else if has("do not have any GPG public keys installed") {
            trial.refuse(
                RefusalKind::NoKeys,
                "the host's repositories require signed packages, but no GPG key is installed",
            );
        }
        agreed |=
            ["Operation aborted", "Exiting on user command", "Nothing to do"].iter().any(|words| has(words));
    }
    // yum prints a result for each RPM file that it examines, unless the package is excluded. A file without a result
    // is therefore excluded.
    let examined = text.lines().filter_map(|line| line.strip_prefix("Examining ")?.split_once(": "));
    for (file, package) in examined.take(MOST) {
        let verdicts =
            [format!("Marking {file} "), format!("{file}: does not update"), format!("package {package}")];
        if !verdicts.iter().any(|verdict| text.contains(verdict)) {
            trial.refuse(RefusalKind::Excluded, &format!("{package} is excluded"));
        }
    }
    // The dry run has continued without the unreachable repositories, which may have what it found missing.
    if !trial.silent.is_empty() {
        trial.unknown.clear();
        trial.refused.retain(|refusal| refusal.kind != RefusalKind::Missing);
    }
    let Trial { silent, unknown, refused, .. } = &trial;
    if !agreed && silent.is_empty() && unknown.is_empty() && refused.is_empty() {
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        trial.unclear = Some(lines[lines.len().saturating_sub(3)..].join(" "));
    }
    trial
}

impl Trial {
    fn refuse(&mut self, kind: RefusalKind, said: &str) {
        let said = said.trim_start_matches("Problem: ").to_owned();
        if self.refused.len() < MOST && self.refused.iter().all(|known| known.said != said) {
            self.refused.push(Refusal { kind, said });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kind and message of each transaction problem in `text`.
    fn refused(text: &str) -> Vec<(RefusalKind, String)> {
        read(text).refused.into_iter().map(|refusal| (refusal.kind, refusal.said)).collect()
    }

    #[test]
    fn the_words_of_package_managers_are_understood() {
        let yes = read("Dependencies resolved.\nInstalling:\n docker noarch 20.10-1\nOperation aborted.\n");
        assert_eq!(yes, Trial::default());
        assert_eq!(
            read("Package docker-20.10-1.noarch is already installed.\nNothing to do.\n"),
            Trial::default()
        );
        assert!(read("Traceback\nImportError: no module named dnf\n").unclear.is_some());

        let taken = read(
            "localpkg_gpgcheck=1\ngpg-pubkey-8483c65d-5ccc5b19\n\tfile /usr/bin/docker from install of docker-20.10-1.noarch conflicts \
             with file from package docker-ce-cli-24-1.noarch\nOperation aborted.\n",
        );
        let [package, file, other] =
            ["docker-20.10-1.noarch", "/usr/bin/docker", "docker-ce-cli-24-1.noarch"].map(str::to_owned);
        assert_eq!(taken.taken, [(package, file, other)]);
        assert!(taken.wants_signatures && taken.keys == ["8483c65d"], "{taken:?}");

        assert_eq!(
            read("No match for argument: docker\nError: Unable to find a match: docker").unknown,
            ["docker"]
        );
        for (said, kind, words) in [
            (
                "No match for argument: ./docker.rpm\nError: Unable to find a match",
                RefusalKind::Excluded,
                "docker is excluded",
            ),
            (
                "Error: \n Problem: package docker-1 requires iptables, but none of the providers can be installed\n  \
                 - conflicting requests\n  - package iptables-1-1.noarch is filtered out by exclude filtering",
                RefusalKind::Excluded,
                "package iptables-1-1.noarch is filtered out by exclude filtering",
            ),
            (
                "  - package iptables-1-1.noarch is filtered out by modular filtering",
                RefusalKind::Module,
                "package iptables-1-1.noarch is filtered out by modular filtering",
            ),
            (
                "Error: \n Problem: conflicting requests\n  - nothing provides java-headless needed by marathon-1.1-1.noarch",
                RefusalKind::Missing,
                "nothing provides java-headless needed by marathon-1.1-1.noarch",
            ),
            (
                "Error: \n Problem: package docker-ce-24-1 conflicts with docker provided by docker-20.10-1\n  - conflicting requests",
                RefusalKind::Conflict,
                "package docker-ce-24-1 conflicts with docker provided by docker-20.10-1",
            ),
        ] {
            assert_eq!(refused(said), [(kind, words.to_owned())], "{said}");
        }
    }

    #[test]
    fn a_file_that_yum_drops_in_silence_is_excluded() {
        let said = "Examining ./a.rpm: a-1-1.noarch\nMarking ./a.rpm to be installed\n\
                    Examining ./b.rpm: b-1-1.noarch\n./b.rpm: does not update installed package.\n\
                    Examining ./c.rpm: c-1-1.noarch\n\
                    Examining ./d.rpm: d-1-1.noarch\n\
                    Cannot install package d-1-1.noarch. It is obsoleted by installed package e-1-1.noarch\n\
                    Exiting on user command\n";
        let [(RefusalKind::Conflict, obsoleted), (RefusalKind::Excluded, excluded)] = &refused(said)[..]
        else {
            panic!("{:?}", refused(said))
        };
        assert!(obsoleted.contains("d-1-1.noarch"), "{obsoleted}");
        assert_eq!(excluded, "c-1-1.noarch is excluded");
    }

    #[test]
    fn repositories_that_do_not_answer_are_named() {
        for (said, name) in [
            (
                "Error: Failed to download metadata for repo 'site': Cannot download repomd.xml: All mirrors were tried",
                "site",
            ),
            (
                " One of the configured repositories failed (The site),\n\
                 failure: repodata/repomd.xml from site: [Errno 256] No more mirrors to try.",
                "site",
            ),
            ("Cannot find a valid baseurl for repo: base/7/x86_64", "base"),
            (
                "Cannot retrieve metalink for repository: epel/x86_64. Please verify its path and try again",
                "epel",
            ),
        ] {
            let trial = read(said);
            assert_eq!(trial.silent.len(), 1, "{said}: {trial:?}");
            assert_eq!(trial.silent[0].0, name, "{said}");
            assert_eq!(run("printf '%s\\n' \"$1\" | unreachable", said).trim(), name, "{said}");
        }
    }

    fn run(script: &str, argument: &str) -> String {
        let script = format!("{}\n{SCRIPT}\n{script}", config::shell::HOLD);
        let output =
            std::process::Command::new("bash").args(["-c", &script, "bash", argument]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    }

    /// The messages are those of yum 3.4.3.
    #[test]
    fn one_dry_run_finds_all_unreachable_repositories() {
        let yum = r#"
            command() { [ "$2" = yum ] && echo yum; }
            yum() {
                for id in base extras; do
                    case " $* " in *" --disablerepo=$id "*) ;; *) echo "Cannot find a valid baseurl for repo: $id/7/x86_64" && return 1 ;; esac
                done
                case " $* " in
                *" --disablerepo=mesosphere "*) printf '%s\n' 'No package nftables available.' '           Requires: /usr/bin/python3' ;;
                *) echo 'failure: repodata/repomd.xml from mesosphere: [Errno 256] No more mirrors to try.' ;;
                esac
                return 1
            }
            would_install nftables:- ''"#;
        let trial = read(&run(yum, ""));
        assert_eq!(Vec::from_iter(trial.silent.iter().map(|(id, _)| id)), ["base", "extras", "mesosphere"]);
        assert!(trial.unknown.is_empty() && trial.refused.is_empty(), "{trial:?}");
    }
}
