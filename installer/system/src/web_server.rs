//! A web server on the loopback interface that can simulate failures.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The response for a path.
#[derive(Clone)]
pub enum Answer {
    /// A file with its `ETag`.
    File(Vec<u8>, &'static str),
    /// Like `File`, but the first response is cut off after this many bytes.
    Cut(Vec<u8>, &'static str, usize),
    /// Streams this many bytes after each pause, with no declared length, for up to 20 s or 64 MiB.
    Endless(usize, Duration),
    /// A redirect to this URL.
    Redirect(String),
    /// An empty response with this status, which further header lines may follow.
    Status(&'static str),
}

#[derive(Default)]
struct State {
    answers: BTreeMap<String, Answer>,
    /// The requests so far, each as `path` or `path range`.
    asked: Vec<String>,
    /// The `Authorization` header that requests must have.
    authorization: Option<&'static str>,
}

/// The server. It runs until the test process exits.
#[derive(Clone)]
pub struct Server {
    pub url: String,
    state: Arc<Mutex<State>>,
}

impl Server {
    pub fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server =
            Self { url: format!("http://{}", listener.local_addr().unwrap()), state: Arc::default() };
        let same = server.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                // The client may have disconnected.
                let _ = same.serve(stream.unwrap());
            }
        });
        server
    }

    /// Sets the response for `path`, which begins with `/`, and returns its URL.
    pub fn put(&self, path: &str, answer: Answer) -> String {
        self.state.lock().unwrap().answers.insert(path.to_owned(), answer);
        format!("{}{path}", self.url)
    }

    /// The host and port.
    pub fn address(&self) -> &str {
        self.url.trim_start_matches("http://")
    }

    /// Responds with 401 to requests without this `Authorization` header.
    pub fn require(&self, authorization: &'static str) {
        self.state.lock().unwrap().authorization = Some(authorization);
    }

    /// The requests so far: the path, and the range if one was requested.
    pub fn asked(&self) -> Vec<String> {
        self.state.lock().unwrap().asked.clone()
    }

    fn serve(&self, mut stream: TcpStream) -> std::io::Result<()> {
        let mut reader = BufReader::new(stream.try_clone()?);
        // skopeo first tries TLS.
        if !reader.fill_buf()?.first().is_some_and(u8::is_ascii_uppercase) {
            return Ok(());
        }
        let mut lines = reader.lines();
        let path = lines.next().unwrap()?.split(' ').nth(1).unwrap().to_owned();
        let (mut range, mut if_range, mut authorization) = (None, String::new(), String::new());
        for line in lines {
            let line = line?;
            let (name, value) = line.split_once(": ").unwrap_or((&line, ""));
            match name.to_lowercase().as_str() {
                "" => break,
                "range" => range = Some(value.to_owned()),
                "if-range" => if_range = value.to_owned(),
                "authorization" => authorization = value.to_owned(),
                _ => {}
            }
        }
        let mut state = self.state.lock().unwrap();
        state.asked.push(format!("{path} {}", range.as_deref().unwrap_or_default()).trim().to_owned());
        let answer = match state.authorization {
            Some(required) if required != authorization => {
                Answer::Status("401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"test\"")
            }
            _ => state.answers.get(&path).cloned().unwrap_or(Answer::Status("404 Not Found")),
        };
        if let Answer::Cut(bytes, tag, _) = &answer {
            state.answers.insert(path, Answer::File(bytes.clone(), tag));
        }
        drop(state);
        let (bytes, tag, limit) = match answer {
            Answer::File(bytes, tag) => (bytes, tag, usize::MAX),
            Answer::Cut(bytes, tag, limit) => (bytes, tag, limit),
            Answer::Endless(count, pause) => {
                write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n")?;
                let (begun, bytes) = (Instant::now(), vec![b'x'; count]);
                let mut rest = (64 << 20) / count;
                while rest > 0 && begun.elapsed() < Duration::from_secs(20) {
                    #[expect(clippy::disallowed_methods, reason = "the pace of the server")]
                    std::thread::sleep(pause);
                    stream.write_all(&bytes)?;
                    rest -= 1;
                }
                return Ok(());
            }
            Answer::Redirect(to) => {
                return write!(
                    stream,
                    "HTTP/1.1 302 Found\r\nLocation: {to}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
                );
            }
            Answer::Status(status) => {
                return write!(stream, "HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
            }
        };
        let start = range
            .filter(|_| if_range == tag)
            .and_then(|range| range.strip_prefix("bytes=")?.strip_suffix('-')?.parse::<usize>().ok());
        let total = bytes.len();
        let rest = &bytes[start.unwrap_or(0)..];
        match start {
            Some(start) => {
                write!(
                    stream,
                    "HTTP/1.1 206 Partial Content\r\nContent-Range: bytes {start}-{}/{total}\r\n",
                    total - 1
                )?;
            }
            None => write!(stream, "HTTP/1.1 200 OK\r\n")?,
        }
        write!(stream, "ETag: {tag}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", rest.len())?;
        stream.write_all(&rest[..limit.min(rest.len())])
    }
}
