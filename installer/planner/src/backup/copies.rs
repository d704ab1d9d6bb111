//! The data copies that ensemble members make on their own disks before a membership change.

use jiff::Timestamp;

use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::RoleCopies;
use facts::{Answer, Question};
use model::diagnostic::shortened;

/// The maximum number of lines that are read from a host's list of one role's data copies.
const MOST: usize = 1000;

/// A copy of a role's data that is stored on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DataCopy {
    /// The time at which it was made.
    pub(super) made: Timestamp,
    /// The name of the copy's subdirectory in the host's backup directory.
    pub(super) name: String,
    /// The reason why the copy must not be used; `None` if it is usable.
    pub(super) flaw: Option<String>,
}

/// The queries that list the safety copies of service data that are stored on a host.
pub fn questions(cluster: &Cluster, host: &ClusterHost, desired: &DesiredHost) -> Vec<Question> {
    let declared = cluster.roles_of(host).filter_map(|role| role.backup.as_ref()?.copies.as_ref());
    declared.filter_map(|copies| question(desired, copies)).collect()
}

pub(super) fn question(desired: &DesiredHost, copies: &RoleCopies) -> Option<Question> {
    desired.scripts.get(&copies.list.value).map(|script| Question::Script(script.to_string()))
}

/// Parses a host's list of copies, which has one `SECONDS NAME [FLAW]` line for each.
///
/// # Errors
/// The listing script failed.
pub(super) fn listed(answer: &Answer) -> Result<Vec<DataCopy>, String> {
    if matches!(answer, Answer::Failed { .. }) {
        return Err(answer.absence_of_script());
    }
    Ok(answer.text().unwrap_or_default().lines().take(MOST).filter_map(parse).collect())
}

fn parse(line: &str) -> Option<DataCopy> {
    let mut words = line.trim().splitn(3, ' ');
    let made = Timestamp::from_second(words.next()?.parse().ok()?).ok()?;
    let name = words.next().filter(|name| is_directory(name))?.to_owned();
    let flaw = words.next().map(|flaw| shortened(flaw.to_owned(), 200));
    Some(DataCopy { made, name, flaw })
}

/// Whether a name is safe to use unquoted in a path and in a script.
fn is_directory(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    (1..=255).contains(&name.len()) && !name.starts_with('.') && name.chars().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_names_are_taken_from_a_host() {
        let answer =
            Answer::Bytes(b"60 store-with-b \n60 ../etc\n60 a;b\nsoon store\n61 old it is wrong".to_vec());
        let copies = listed(&answer).unwrap();
        let found = Vec::from_iter(copies.iter().map(|copy| (&*copy.name, copy.flaw.as_deref())));
        assert_eq!(found, [("store-with-b", None), ("old", Some("it is wrong"))]);
    }
}
