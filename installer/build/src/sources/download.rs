//! Resumable HTTP downloads.

use std::io::{self, Read as _, Write as _};
use std::time::{Duration, Instant};

use camino::Utf8Path;
use ureq::Agent;
use ureq::config::RedirectAuthHeaders;
use ureq::http::{Response, StatusCode, header};
use ureq::tls::{PemItem, RootCerts, TlsConfig, TlsProvider, parse_pem};

use super::limits::SLOWEST;
use super::{Retry, Url, trust, without_credentials};

/// How often a download continues at once after an attempt that made progress.
const ATTEMPTS: u32 = 6;

#[derive(Debug, thiserror::Error)]
pub(super) enum DownloadError {
    /// The server is unreachable, or the connection was lost.
    #[error("{0}")]
    Unreachable(String, Option<Retry>),
    /// The server responded with an error status.
    #[error("the server responded with {0}")]
    Status(StatusCode, Option<Retry>),
    /// The file is longer than the size limit, which is given in bytes.
    #[error("the file is larger than {0} bytes")]
    TooLong(u64),
    /// A local I/O error.
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl From<ureq::Error> for DownloadError {
    fn from(error: ureq::Error) -> Self {
        use io::ErrorKind::{
            BrokenPipe, ConnectionAborted, ConnectionRefused, ConnectionReset, UnexpectedEof,
        };
        let closed = [BrokenPipe, ConnectionAborted, ConnectionRefused, ConnectionReset, UnexpectedEof];
        let retry = match &error {
            ureq::Error::Io(error) if closed.contains(&error.kind()) => Some(Retry::default()),
            ureq::Error::NativeTls(_) => Some(Retry::default()),
            ureq::Error::ConnectProxyFailed(reason) => {
                reason.split([' ', '/']).find_map(|word| word.parse().ok()).and_then(Retry::of_status)
            }
            _ => None,
        };
        Self::Unreachable(without_credentials(&error.to_string()), retry)
    }
}

/// An HTTP client with the trusted certificates. ureq takes the proxy from the environment.
pub(super) fn agent() -> Agent {
    let tls = TlsConfig::builder().provider(TlsProvider::NativeTls).root_certs(roots()).build();
    let config = Agent::config_builder()
        .tls_config(tls)
        .http_status_as_error(false)
        .redirect_auth_headers(RedirectAuthHeaders::SameHost)
        .timeout_connect(Some(Duration::from_secs(20)))
        .timeout_recv_response(Some(Duration::from_secs(60)))
        .user_agent(concat!("calico-mesos-install/", env!("CARGO_PKG_VERSION")))
        .build();
    config.into()
}

fn roots() -> RootCerts {
    // With `SSL_CERT_DIR`, OpenSSL reads both that directory and the operator's file.
    let bundle = trust::bundle().filter(|_| std::env::var_os("SSL_CERT_DIR").is_none());
    let Some(bundle) = bundle else { return RootCerts::PlatformVerifier };
    let certificates = parse_pem(&bundle).map_while(Result::ok).filter_map(|item| match item {
        PemItem::Certificate(certificate) => Some(certificate),
        _ => None,
    });
    RootCerts::new_with_certs(&certificates.collect::<Vec<_>>())
}

/// Downloads `url` to the file `partial`, resuming any earlier download, even one from another process. `progress`
/// receives the number of bytes received so far and the total size. `timeout` applies to the first attempt; retries may
/// get a longer one.
///
/// # Errors
/// The download is incomplete, in which case the received part is kept. Or the file is longer than `limit`, in which
/// case nothing is kept.
pub(super) fn download(
    agent: &Agent,
    url: &Url,
    partial: &Utf8Path,
    limit: u64,
    mut timeout: Duration,
    progress: &dyn Fn(u64, Option<u64>),
) -> Result<(), DownloadError> {
    let mut attempts = 0;
    loop {
        let (begun, before) = (Instant::now(), length(partial));
        let ended = attempt(agent, url, partial, limit, timeout, progress);
        let (took, received) = (begun.elapsed(), length(partial).saturating_sub(before));
        match ended {
            Err(DownloadError::Unreachable(..))
                if attempts < ATTEMPTS && received > took.as_secs() * SLOWEST =>
            {
                attempts += 1;
                // Double the timeout, because a server that cannot resume must send the whole file in one attempt.
                if took >= timeout {
                    timeout *= 2;
                }
            }
            Err(DownloadError::TooLong(_)) => {
                fs_err::remove_file(partial)?;
                fs_err::remove_file(partial.with_extension("tag"))?;
                return ended;
            }
            ended => return ended,
        }
    }
}

/// The number of bytes already downloaded to the file `partial`.
fn length(partial: &Utf8Path) -> u64 {
    fs_err::metadata(partial).map_or(0, |about| about.len())
}

fn attempt(
    agent: &Agent,
    url: &Url,
    partial: &Utf8Path,
    limit: u64,
    timeout: Duration,
    progress: &dyn Fn(u64, Option<u64>),
) -> Result<(), DownloadError> {
    let tag_file = partial.with_extension("tag");
    // The tag file holds the `ETag` or `Last-Modified` value of the partial download. Sending it in `If-Range` prevents
    // joining parts of two different versions of the file.
    let tag = fs_err::read_to_string(&tag_file).unwrap_or_default();
    let have = if tag.is_empty() { 0 } else { length(partial) };
    let mut request = agent.get(url.with_query()).header(header::ACCEPT_ENCODING, "identity");
    if let Some(authorization) = url.authorization() {
        request = request.header(header::AUTHORIZATION, authorization);
    }
    if have > 0 {
        request = request.header(header::RANGE, format!("bytes={have}-")).header(header::IF_RANGE, &tag);
    }
    // Reject redirects from HTTPS to HTTP.
    let secure = url.starts_with("https://");
    let request = request.config().https_only(secure).timeout_recv_body(Some(timeout)).build();
    let answer = request.call()?;
    let (start, mut file) = match answer.status() {
        StatusCode::PARTIAL_CONTENT if starts_at(&answer, have) => {
            (have, fs_err::OpenOptions::new().append(true).open(partial)?)
        }
        StatusCode::OK => {
            fs_err::write(&tag_file, validator(&answer).unwrap_or_default())?;
            (0, fs_err::File::create(partial)?)
        }
        StatusCode::PARTIAL_CONTENT | StatusCode::RANGE_NOT_SATISFIABLE => {
            // The server did not send the requested byte range. Delete the tag file, so that the next attempt starts
            // from the beginning.
            fs_err::remove_file(&tag_file)?;
            return Err(DownloadError::Unreachable(
                "the server did not resume the download at the requested offset".to_owned(),
                Some(Retry::default()),
            ));
        }
        status => {
            let after = answer.headers().get(header::RETRY_AFTER).and_then(|value| value.to_str().ok());
            let retry = Retry::of_status(status.as_u16()).map(|retry| retry.with_header(after));
            return Err(DownloadError::Status(status, retry));
        }
    };
    let total = answer.body().content_length().map(|rest| start + rest);
    let mut body = answer.into_body().into_reader();
    let (mut buffer, mut there) = (vec![0; 64 << 10], start);
    loop {
        if there.max(total.unwrap_or_default()) > limit {
            return Err(DownloadError::TooLong(limit));
        }
        progress(there, total);
        let count = body.read(&mut buffer).map_err(ureq::Error::from)?;
        if count == 0 {
            break;
        }
        file.write_all(buffer.get(..count).unwrap_or_default())?;
        there += count as u64;
    }
    match total {
        Some(total) if total != there => {
            let problem = format!("the download stopped after {there} of {total} bytes");
            Err(DownloadError::Unreachable(problem, Some(Retry::default())))
        }
        _ => Ok(()),
    }
}

/// Whether the response starts at the requested offset.
fn starts_at<B>(answer: &Response<B>, offset: u64) -> bool {
    let range = answer.headers().get(header::CONTENT_RANGE).and_then(|value| value.to_str().ok());
    range.is_some_and(|range| range.starts_with(&format!("bytes {offset}-")))
}

/// Returns the value that identifies the version of the downloaded file: the response's strong `ETag`, or otherwise its
/// `Last-Modified` header.
fn validator<B>(answer: &Response<B>) -> Option<String> {
    let header = |name| answer.headers().get(name).and_then(|value| value.to_str().ok());
    let strong = header(header::ETAG).filter(|tag| !tag.starts_with("W/"));
    strong.or_else(|| header(header::LAST_MODIFIED)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// Without a minimum speed, a single received byte would earn another attempt with double the timeout.
    #[test]
    fn a_server_that_stalls_is_given_up() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::parse(&format!("http://{}/thing", listener.local_addr().unwrap())).unwrap();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream
                .write_all(b"HTTP/1.1 200 OK\r\nETag: \"one\"\r\nContent-Length: 1000000\r\n\r\nx")
                .unwrap();
            (stream, listener)
        });
        let directory = tempfile::tempdir().unwrap();
        let partial = Utf8Path::from_path(directory.path()).unwrap().join("partial");
        let ended = download(&agent(), &url, &partial, 1 << 20, Duration::from_secs(1), &|_, _| {});
        assert!(matches!(ended, Err(DownloadError::Unreachable(_, None))), "{ended:?}");
        let (_stream, listener) = server.join().unwrap();
        listener.set_nonblocking(true).unwrap();
        assert!(listener.accept().is_err(), "there was another attempt");
        assert_eq!(length(&partial), 1, "the next run resumes");
    }
}
