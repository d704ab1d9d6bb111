//! Queries to services, programs, and the host's resolver and package manager. One script runs all queries concurrently
//! on the host itself, so the tool needs no connection other than its SSH session.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;

use super::records::{Record, records};
use super::{NewPackage, Nonce, ParseFactsError, Trial, records, trial};
use config::desired::{HealthCheck, Probe};
use config::shell::{HOLD, LISTENS, joined};
use model::HostPath;
use model::diagnostic::Explanation;
use transport::Command;

/// The shell function `ask_all`.
const SCRIPT: &str = include_str!("questions.sh");

/// The shell script that `gather.sh` calls to run its health checks and other queries.
pub(super) static ASK: LazyLock<String> =
    LazyLock::new(|| joined([records::SCRIPT, LISTENS, SCRIPT, "ask_all \"$1\""]));

/// The main part of the script that runs only queries, without gathering facts.
const ASK_ONLY: &str = "[ \"$2\" = 0 ] || sleep \"$2\"\nbegin\nask_all \"$1\"\nend\n";

/// The kind of record that carries a response.
pub(super) const ANSWER: &str = "answer";

/// The exit status of a query that timed out and was killed with SIGTERM.
pub(super) const TIMED_OUT: u8 = 143;

/// The exit status of a script that could not determine its result and called the shell function `unknown`. The
/// script's output then explains why.
pub(super) const UNKNOWN: u8 = 75;

/// The start of an error message of curl, which its exit status follows.
const CURL_ERROR: &str = "curl: (";

/// The size in bytes at which the script truncates a response.
const LONGEST: usize = 16 << 20;

pub(super) fn no_answer_within(limit: Duration) -> String {
    format!("no response within {} s", limit.as_secs())
}

/// A query that runs on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Question {
    /// A connection to a TCP port. The response is empty.
    Connect {
        /// The address, or a name that the host can resolve.
        address: String,
        port: u16,
    },
    /// A connection that a firewall should reject. Hosts send only a few rejections a second, so silence is expected, and
    /// the timeout is short.
    ConnectBriefly { address: String, port: u16 },
    /// An HTTP request. The response contains the headers and the body.
    Http(HttpRequest),
    /// A line sent over TCP. The response is everything that the service returns.
    Line {
        /// The address, or a name that the host can resolve.
        address: String,
        port: u16,
        /// The line, without its terminator.
        send: String,
    },
    /// A UDP datagram. The response is the first datagram that the service returns.
    Datagram { address: IpAddr, port: u16, bytes: Vec<u8> },
    /// A shell script. The response is its output.
    Script(String),
    /// A lookup with the host's resolver. The response contains the addresses, mixed with other text.
    Resolve(String),
    /// A trial installation of these packages. The response is the package manager's output; nothing is installed.
    Install(Vec<NewPackage>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRequest {
    /// The address, or a name that the host can resolve.
    pub address: String,
    pub port: u16,
    /// The method, for example `GET`.
    pub method: &'static str,
    /// The path with its query, beginning with `/`.
    pub path: String,
    /// The JSON body, or an empty string.
    pub body: String,
    /// For TLS, the directory on the host that contains `ca.pem`, `cert.pem` and `key.pem`.
    pub tls: Option<HostPath>,
}

/// The response to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// No response arrived before the timeout.
    Nothing,
    /// The returned bytes. For HTTP, the headers and the body.
    Bytes(Vec<u8>),
    /// The query failed with an exit status.
    Failed {
        status: u8,
        /// The error message.
        said: String,
    },
}

/// The result of a connection attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reached {
    /// The host is reachable: it accepted the connection, or rejected it because no service is listening yet.
    Answered,
    /// The host is unreachable, with the error message.
    Not(String),
    /// The result is unknown, for example because a required program is missing on the host.
    Unknown(String),
}

impl HttpRequest {
    /// `GET path`.
    pub fn get(address: impl ToString, port: u16, path: impl Into<String>) -> Self {
        Self {
            address: address.to_string(),
            port,
            method: "GET",
            path: path.into(),
            body: String::new(),
            tls: None,
        }
    }

    /// Serializes the request. It uses HTTP/1.0, so that the response is not chunked and finishes when the connection
    /// closes.
    fn bytes(&self) -> Vec<u8> {
        let Self { address, port, method, path, body, .. } = self;
        // Some services declare no content type for their responses, and reject a request that accepts only JSON.
        let mut text = format!(
            "{method} {path} HTTP/1.0\r\nHost: {address}:{port}\r\nAccept: application/json, */*\r\n"
        );
        if !body.is_empty() {
            text.push_str(&format!("Content-Type: application/json\r\nContent-Length: {}\r\n", body.len()));
        }
        text.push_str("Connection: close\r\n\r\n");
        text.push_str(body);
        text.into_bytes()
    }
}

impl Question {
    pub fn of_health(HealthCheck { address, port, probe }: &HealthCheck) -> Self {
        let (address, port) = (*address, *port);
        match probe {
            Probe::Tcp => Self::Connect { address: address.to_string(), port },
            Probe::Http { path, .. } => Self::Http(HttpRequest::get(address, port, path)),
            Probe::Https { path, directory, .. } => Self::Http(HttpRequest {
                tls: Some(directory.clone()),
                ..HttpRequest::get(address, port, path)
            }),
            Probe::Line { send, .. } => Self::Line { address: address.to_string(), port, send: send.clone() },
            Probe::Script { script, .. } => Self::Script(script.to_string()),
        }
    }

    fn timeout(&self) -> Duration {
        Duration::from_secs(match self {
            Self::ConnectBriefly { .. } => 1,
            Self::Connect { .. } | Self::Line { .. } | Self::Resolve(_) => 3,
            Self::Http(_) | Self::Datagram { .. } => 10,
            Self::Script(_) => 20,
            // The host may have to download its repositories' metadata first.
            Self::Install(_) => 240,
        })
    }

    /// The script's input record for the query: `KIND ID SECONDS A B C D E`. Unused fields are `-`, because the shell
    /// treats consecutive tabs as one.
    fn record(&self, id: usize, functions: &mut Functions) -> String {
        let (kind, rest) = match self {
            Self::Connect { address, port } | Self::ConnectBriefly { address, port } => {
                ("connect", format!("{address}\t{port}\t-\t-\t-"))
            }
            Self::Http(request) => {
                let HttpRequest { address, port, path, tls, .. } = request;
                let bytes = escaped(&request.bytes());
                let (kind, tls) =
                    tls.as_ref().map_or(("http", "-"), |directory| ("https", directory.as_str()));
                (kind, format!("{address}\t{port}\t{bytes}\t{path}\t{tls}"))
            }
            Self::Line { address, port, send } => {
                let bytes = escaped(format!("{send}\n").as_bytes());
                ("line", format!("{address}\t{port}\t{bytes}\t-\t-"))
            }
            Self::Datagram { address, port, bytes } => {
                ("datagram", format!("{address}\t{port}\t{}\t-\t-", escaped(bytes)))
            }
            Self::Script(script) => {
                return script_record("script", id, self.timeout(), functions.take_from(script));
            }
            Self::Resolve(name) => ("resolve", format!("{name}\t-\t-\t-\t-")),
            Self::Install(packages) => {
                let (list, headers) = trial::fields(packages);
                ("install", format!("{list}\t{headers}\t-\t-\t-"))
            }
        };
        format!("{kind}\t{id}\t{}\t{rest}\n", self.timeout().as_secs())
    }

    /// The script's input records for all queries, numbered from 0.
    pub(super) fn records(questions: &[Self], functions: &mut Functions) -> String {
        questions.iter().enumerate().map(|(id, question)| question.record(id, functions)).collect()
    }

    /// The overall timeout. The queries run concurrently, so it is the longest of their timeouts.
    pub(super) fn longest(questions: &[Self]) -> Duration {
        questions.iter().map(Self::timeout).max().unwrap_or_default()
    }

    /// The command that runs `questions` after a pause. Its output is framed by `nonce`.
    pub fn command(questions: &[Self], nonce: &Nonce, pause: Duration) -> Command {
        let limit = pause + Self::longest(questions) + Duration::from_secs(60);
        let installs = questions.iter().any(|question| matches!(question, Self::Install(_)));
        let [hold, trial] = if installs { [HOLD, trial::SCRIPT] } else { ["", ""] };
        let mut functions = Functions::default();
        let records = Self::records(questions, &mut functions);
        let records = functions.record() + &records;
        Command::new("bash")
            .arg("-c")
            .arg(joined([records::SCRIPT, LISTENS, SCRIPT, hold, trial, ASK_ONLY]))
            .args(["bash".to_owned(), records.len().to_string(), pause.as_secs_f32().to_string()])
            .stdin(format!("{nonce}\n{records}"))
            .limit(limit)
            .long_answer()
    }

    /// Parses the responses to `questions`.
    ///
    /// # Errors
    /// A record is invalid, or the output is incomplete.
    pub fn answers(text: &str, nonce: &Nonce, questions: &[Self]) -> Result<Vec<Answer>, ParseFactsError> {
        let mut answers = vec![Answer::Nothing; questions.len()];
        for mut record in records(text, nonce)? {
            match record.kind {
                ANSWER => Self::read(questions, &mut record, &mut answers)?,
                _ => return Err(record.wrong("unexpected record type")),
            }
        }
        Ok(answers)
    }

    /// Reads the rest of a record `answer ID STATUS ANSWER`.
    pub(super) fn read(
        questions: &[Self],
        record: &mut Record<'_>,
        answers: &mut [Answer],
    ) -> Result<(), ParseFactsError> {
        let (id, status, mut bytes): (usize, u8, Vec<u8>) =
            (record.parsed()?, record.parsed()?, record.bytes()?);
        let (Some(question), Some(answer)) = (questions.get(id), answers.get_mut(id)) else {
            return Err(record.wrong("unknown query ID"));
        };
        if status != 0 && matches!(question, Self::Http(HttpRequest { tls: Some(_), .. })) {
            let error = format!("{CURL_ERROR}{status}) ");
            match bytes.windows(error.len()).rposition(|window| window == error.as_bytes()) {
                Some(0) => {
                    *answer = Answer::failed(status, &bytes);
                    return Ok(());
                }
                // A service may respond, and then close the connection uncleanly.
                Some(length) => bytes.truncate(length),
                None => {}
            }
        }
        *answer = match (question.status_takes_precedence(), status) {
            (true, 0) => Answer::Bytes(bytes),
            // Discard the output of a script that timed out, because partial output could be mistaken for a complete
            // list.
            (false, TIMED_OUT) if bytes.is_empty() || matches!(question, Self::Script(_)) => {
                Answer::Failed { status, said: no_answer_within(question.timeout()) }
            }
            (false, _) if !bytes.is_empty() && status != UNKNOWN => Answer::Bytes(bytes),
            (false, 0) => Answer::Nothing,
            _ => Answer::failed(status, &bytes),
        };
        Ok(())
    }

    /// Whether the query's success is decided by its exit status rather than by its output.
    ///
    /// For most queries the output decides, because a service can respond and then keep the connection open until the
    /// query times out.
    fn status_takes_precedence(&self) -> bool {
        matches!(self, Self::Connect { .. } | Self::ConnectBriefly { .. } | Self::Resolve(_))
    }
}

/// The input for a script. Starting a process costs more than most scripts do, so those with the same timeout and the
/// same line `# runs-in: NAME` run in one process, one at a time. They must wait for the same service or for none, initialise
/// their variables, and leave the shell's options, traps and directory as they were.
pub(super) fn script_record(kind: &str, id: impl Display, timeout: Duration, script: &str) -> String {
    let name = script.lines().find_map(|line| line.strip_prefix(config::shell::RUNS_IN));
    let name = name.filter(|name| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase()));
    let process = name.map(|name| format!("process\t{name}\n")).unwrap_or_default();
    format!("{process}{kind}\t{id}\t{}\t{}\n", timeout.as_secs(), escaped(script.as_bytes()))
}

/// The built-in library functions that a batch of scripts calls. They are most of the scripts' text, so the host gets
/// and parses them only once.
#[derive(Default)]
pub(super) struct Functions(BTreeSet<&'static str>);

impl Functions {
    /// Returns a linked script without the functions at its start, and keeps those.
    pub(super) fn take_from<'a>(&mut self, mut script: &'a str) -> &'a str {
        while let Some((function, rest)) = config::render::built_in_library().split_first(script) {
            self.0.insert(function);
            script = rest;
        }
        script
    }

    /// The input record that defines the functions, which must precede the scripts.
    pub(super) fn record(self) -> String {
        match String::from_iter(self.0) {
            text if text.is_empty() => text,
            text => format!("functions\t{}\n", escaped(text.as_bytes())),
        }
    }
}

/// Escapes `bytes` as a field that the shell can decode with printf's `%b`, without any external program.
pub(super) fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len() + 16);
    for byte in bytes {
        match byte {
            b'\n' => text.push_str(r"\n"),
            b'\r' => text.push_str(r"\r"),
            b'\\' => text.push_str(r"\\"),
            b' '..=b'~' => text.push(char::from(*byte)),
            other => text.push_str(&format!(r"\0{other:03o}")),
        }
    }
    // An empty field is written as `\c`, which printf expands to nothing. The shell would otherwise merge the tabs
    // around the field.
    if text.is_empty() { r"\c".to_owned() } else { text }
}

/// Splits an HTTP response into its status and body. Returns `None` if `text` is not HTTP.
pub fn http_answer(text: &str) -> Option<(u16, &str)> {
    let mut response = httparse::Response::new(&mut []);
    // Only the status is needed. The parser has set it when it stops for lack of room for the headers.
    let _ = response.parse(text.as_bytes());
    Some((response.code?, text.split_once("\r\n\r\n").map_or("", |(_, body)| body)))
}

impl Answer {
    fn failed(status: u8, said: &[u8]) -> Self {
        let said = String::from_utf8_lossy(said).split_whitespace().collect::<Vec<_>>().join(" ");
        Self::Failed { status, said: said.chars().take(500).collect() }
    }

    /// Describes a missing response, including the timeout if the query timed out, and the error if TLS failed.
    pub fn absence(&self) -> String {
        match self {
            Self::Failed { status: TIMED_OUT, said } if !said.is_empty() => said.clone(),
            Self::Failed { said, .. } if said.starts_with(CURL_ERROR) => format!("no response: {said}"),
            _ => "no response".to_owned(),
        }
    }

    /// Describes a missing response from a script, including its exit status or the cause that it reported.
    pub fn absence_of_script(&self) -> String {
        match self {
            Self::Failed { status: UNKNOWN, said } if !said.is_empty() => {
                format!("no result, because {said}")
            }
            Self::Failed { status, .. } if *status != TIMED_OUT => {
                format!("no output (exit status {status})")
            }
            _ => self.absence(),
        }
    }

    /// Whether the response reached the size limit.
    pub fn is_truncated(&self) -> bool {
        matches!(self, Self::Bytes(bytes) if bytes.len() >= LONGEST)
    }

    /// The body of an HTTP response with status 200.
    ///
    /// # Errors
    /// The response is missing, truncated or not HTTP, or has another status. The message says which.
    pub fn body(&self) -> Result<String, Explanation> {
        if self.is_truncated() {
            return Err("the response exceeds the limit of 16 MiB".into());
        }
        let Some(text) = self.text().filter(|text| !text.is_empty()) else {
            return Err(self.absence().into());
        };
        match http_answer(&text) {
            Some((200, body)) => Ok(body.to_owned()),
            Some((status, _)) => Err(format!("HTTP status {status}").into()),
            None => Err("an invalid HTTP response".into()),
        }
    }

    /// The whole response as text, or `None` if there is none.
    pub fn text(&self) -> Option<String> {
        match self {
            Self::Nothing | Self::Failed { .. } => None,
            Self::Bytes(bytes) => Some(String::from_utf8_lossy(bytes).into_owned()),
        }
    }

    /// Parses the response to [`Question::Resolve`], up to a maximum number of addresses. Empty if the name is unknown.
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        const MOST: usize = 100;
        let text = self.text().unwrap_or_default();
        text.split_whitespace().filter_map(|word| word.parse().ok()).take(MOST).collect()
    }

    /// Interprets the response to [`Question::Connect`] by searching bash's error message for keywords. `address` is
    /// first removed from the message, so that a host name cannot match a keyword.
    pub fn reached(&self, address: &str) -> Reached {
        let (status, said) = match self {
            Self::Bytes(_) => return Reached::Answered,
            Self::Nothing => return Reached::Unknown("the connection test returned no result".to_owned()),
            Self::Failed { status, said } => (*status, said),
        };
        let lower = said.to_lowercase().replace(&address.to_lowercase(), "");
        let has = |words: &[&str]| words.iter().any(|word| lower.contains(word));
        if has(&["refused"]) {
            return Reached::Answered;
        }
        if has(&["not known", "name resolution"]) {
            return Reached::Not("the host name cannot be resolved".to_owned());
        }
        if has(&["no route"]) {
            return Reached::Not("no route to host".to_owned());
        }
        if has(&["unreachable"]) {
            return Reached::Not("the network is unreachable".to_owned());
        }
        // The script kills a query with SIGTERM when it times out.
        if has(&["timed out"]) || status == TIMED_OUT {
            return Reached::Not("no response within 3 s".to_owned());
        }
        Reached::Unknown(if said.is_empty() { format!("exit status {status}") } else { said.clone() })
    }

    /// Parses the response to [`Question::Install`]. Returns `None` if the host was not queried.
    pub fn trial(&self) -> Option<Trial> {
        if let Self::Failed { .. } = self {
            return Some(Trial { unclear: Some(self.absence_of_script()), ..Trial::default() });
        }
        self.text().filter(|text| !text.trim().is_empty()).map(|text| trial::read(&text))
    }
}

#[cfg(test)]
mod tests;
