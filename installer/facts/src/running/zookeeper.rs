//! Finds the candidates in the elections that a master's ZooKeeper holds. Nothing else lists a standby Marathon.
//!
//! `dump` lists the ephemeral znodes of each session, and `cons` the clients of one server (`DataTree.dumpEphemerals`
//! and `ServerCnxn.dumpConnectionInfo` of 3.4.6 and 3.8.0).

use std::collections::BTreeMap;

use super::Server;
use crate::{Answer, Question};

/// The maximum number of candidates that are read.
const MOST: usize = 100;

/// A client with an ephemeral znode below one that is named `leader…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The client's address, or the server's if they share a host.
    pub host: String,
    /// The path before `/leader`.
    pub election: String,
}

pub(super) fn questions(servers: &[Server]) -> impl Iterator<Item = Question> {
    servers.iter().flat_map(|Server { host, port }| {
        ["dump", "cons"].map(|word| Question::Line {
            address: host.to_string(),
            port: *port,
            send: word.to_owned(),
        })
    })
}

/// Returns `None` if the responses to [`questions`] do not locate all candidates.
pub(super) fn candidates(servers: &[Server], answers: &[Answer]) -> Option<Vec<Candidate>> {
    let (mut dump, mut clients) = (None, BTreeMap::new());
    for (server, answers) in servers.iter().zip(answers.as_chunks::<2>().0) {
        dump = dump.or(answers[0].text().filter(|text| text.contains("Sessions with Ephemerals")));
        for (session, address) in answers[1].text().iter().flat_map(|text| text.lines()).filter_map(client) {
            let is_local = address.starts_with("127.") || address.contains(':');
            clients.insert(
                session.to_owned(),
                if is_local { server.host.to_string() } else { format!("{address:.15}") },
            );
        }
    }
    let dump = dump?;
    // A server lists at least the connection of the query.
    let is_complete = answers
        .as_chunks::<2>()
        .0
        .iter()
        .all(|it| it[1].text().is_some_and(|text| text.trim_start().starts_with('/')));
    let (mut session, mut candidates) = ("", Vec::new());
    for line in dump.lines().skip_while(|line| !line.starts_with("Sessions with Ephemerals")) {
        session = line.strip_suffix(':').unwrap_or(session);
        let Some((election, _)) = line.strip_prefix('\t').and_then(|znode| znode.split_once("/leader"))
        else {
            continue;
        };
        match clients.get(session) {
            Some(host) if candidates.len() < MOST => {
                candidates.push(Candidate { host: host.clone(), election: format!("{election:.200}") });
            }
            None if !is_complete => return None,
            // A session outlives its client by some seconds.
            _ => {}
        }
    }
    Some(candidates)
}

/// The session and the address in a line such as ` /10.0.0.7:41234[1](queued=0,sid=0x1a,…)`.
fn client(line: &str) -> Option<(&str, &str)> {
    let (socket, details) = line.trim_start().strip_prefix('/')?.rsplit_once('[')?;
    let session = details.split(',').find_map(|detail| detail.strip_prefix("sid="))?;
    Some((session, socket.rsplit_once(':')?.0))
}
