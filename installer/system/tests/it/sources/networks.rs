//! Downloads over ordinary networks: busy servers, cut connections, private CAs, passwords and parallel jobs.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::{Place, download, git_source, images, sha256};
use system::upstream::Upstream;
use system::web_server::{Answer, Server};

/// A file, a git repository and an image of release 0.28.
const PACKAGES: [&str; 3] = ["etcd", "mesos", "marathon"];

const BUSY: &str = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

fn upstream() -> Upstream {
    Upstream::without(&[
        "calico-node-image",
        "calico-libnetwork-image",
        "marathon-lb-image",
        "marathon-lb115-image",
    ])
}

/// A directory whose release is that of `upstream`, with its ports replaced by `ports`.
fn release_of(upstream: &Upstream, ports: [u16; 3]) -> Place {
    let mut release = fs_err::read_to_string(upstream.data().join("specs/releases/0.28.toml")).unwrap();
    for (old, new) in upstream.ports().into_iter().zip(ports) {
        release = release.replace(&format!(":{old}/"), &format!(":{new}/"));
    }
    let place = Place::new("");
    place.write("data/specs/releases/t.toml", release.as_bytes());
    place
}

/// Returns a port that sends `response` to its first `failures` connections, and forwards the others to `target`.
fn failing_at_first(target: u16, failures: usize, response: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for (number, mut client) in listener.incoming().map(Result::unwrap).enumerate() {
            if number < failures {
                let _ = client.read(&mut [0; 4096]).and_then(|_| client.write_all(response.as_bytes()));
                continue;
            }
            let server = TcpStream::connect(("127.0.0.1", target)).unwrap();
            let back = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (mut from, mut to) in [(client, server), back] {
                std::thread::spawn(move || io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Write)));
            }
        }
    });
    port
}

/// A source of each kind at `address`.
fn all_kinds(scheme: &str, address: &str) -> [String; 3] {
    let url = format!("{scheme}://{address}/thing");
    [download(&url), git_source(&url, &"a".repeat(40)), images::source(&format!("{address}/thing:1"), None)]
}

/// Fetching an image takes `sources lock`, which ignores git sources.
fn verb(source: &str) -> &'static str {
    if source.contains("\"git\"") { "fetch" } else { "lock" }
}

/// Runs `command` until it prints that it waits, then sends it SIGINT. Returns that line and the exit status.
pub(super) fn first_wait(mut command: Command) -> (String, Option<i32>) {
    let mut child = command.stderr(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let line = lines.find(|line| line.contains("waiting")).unwrap_or_default();
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    (line, child.wait().unwrap().code())
}

#[test]
fn every_kind_of_source_survives_a_failed_first_request() {
    let upstream = upstream();
    let [web, git, registry] = upstream.ports();
    // skopeo first tries TLS.
    let ports =
        [failing_at_first(web, 1, BUSY), failing_at_first(git, 1, ""), failing_at_first(registry, 2, BUSY)];
    let fetched = release_of(&upstream, ports).run("fetch", &PACKAGES);
    assert_eq!(fetched.status, 0, "{}", fetched.stderr);
    for package in PACKAGES {
        assert!(fetched.stderr.contains(&format!("waiting   {package}: ")), "{}", fetched.stderr);
    }
    assert!(fetched.stderr.contains("503 Service Unavailable; retrying in 1 s"), "{}", fetched.stderr);
}

#[test]
fn a_refused_connection_is_retried_and_retry_after_is_followed() {
    let server = Server::new();
    server.put("/v2/", Answer::File(Vec::new(), "\"1\""));
    for path in ["/thing", "/thing/info/refs?service=git-upload-pack", "/v2/thing/manifests/1"] {
        server.put(path, Answer::Status("429 Too Many Requests\r\nRetry-After: 3"));
    }
    for (address, pause) in [("127.0.0.1:1", 1), (server.address(), 3)] {
        for source in all_kinds("http", address) {
            let place = Place::new(&source);
            let (line, _) = first_wait(place.command(&["sources", verb(&source)]));
            assert!(line.ends_with(&format!("; retrying in {pause} s")), "{source}: {line}");
        }
    }
}

#[test]
fn a_build_shows_why_it_waits_and_can_be_interrupted() {
    let place =
        Place::new(&format!("{}\nsha256 = \"{}\"", download("http://127.0.0.1:1/thing"), sha256(b"")));
    let (line, status) = first_wait(place.command(&["build"]));
    assert!(line.contains("source `thing`: cannot reach http://127.0.0.1:1/thing"), "{line}");
    assert_eq!(status, Some(130));
}

#[test]
fn permanent_failures_are_not_retried() {
    let server = Server::new();
    server.put("/v2/", Answer::File(Vec::new(), "\"1\""));
    for status in ["401 Unauthorized", "403 Forbidden", "404 Not Found"] {
        for path in ["/thing", "/thing/info/refs?service=git-upload-pack", "/v2/thing/manifests/1"] {
            server.put(path, Answer::Status(status));
        }
        // skopeo reports only a 401 with an error code if the response has no body.
        let kinds = if status.starts_with("401") { 3 } else { 2 };
        for source in all_kinds("http", server.address()).into_iter().take(kinds) {
            let failed = Place::new(&source).run(verb(&source), &[]);
            assert!(failed.status == 1 && !failed.stderr.contains("waiting"), "{source}: {}", failed.stderr);
        }
    }
    let place = Place::new(&git_source("ssh://git@127.0.0.1:1/thing", &"a".repeat(40)));
    place.sh("mkdir programs; ln -s /bin/false programs/ssh", &[]);
    let failed = place.run("fetch", &[]);
    assert!(failed.status == 1 && !failed.stderr.contains("waiting"), "{}", failed.stderr);
}

#[test]
fn a_dead_mirror_is_not_waited_for() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"first".to_vec(), "\"one\""));
    let place = Place::new(&format!("{}\nsha256 = \"{}\"", download(&url), sha256(b"first")));
    let fetched = place.run("fetch", &["--mirror", "http://127.0.0.1:1"]);
    assert!(fetched.status == 0 && !fetched.stderr.contains("waiting"), "{}", fetched.stderr);
}

#[test]
fn jobs_share_an_empty_cache() {
    let upstream = upstream();
    let place = release_of(&upstream, upstream.ports());
    assert_eq!(place.run("lock", &PACKAGES).status, 0);
    fs_err::remove_dir_all(place.directory.join("store")).unwrap();
    let said: String = std::thread::scope(|scope| {
        let jobs = [(); 4].map(|()| scope.spawn(|| place.run("fetch", &PACKAGES)));
        let jobs = jobs.into_iter().map(|job| job.join().unwrap());
        jobs.inspect(|job| assert_eq!(job.status, 0, "{}", job.stderr)).map(|job| job.stderr).collect()
    });
    assert_eq!(said.matches("(from upstream)").count(), PACKAGES.len(), "{said}");
}

#[test]
fn jobs_keep_each_others_records() {
    let (slow, server) = (TcpListener::bind("127.0.0.1:0").unwrap(), Server::new());
    let other = download(&server.put("/other", Answer::File(b"second".to_vec(), "\"one\"")));
    let place = Place::new(&format!(
        "{}\n[packages.other]\nversion = \"1\"\n{}",
        download(&format!("http://{}/thing", slow.local_addr().unwrap())),
        other.replace("thing", "other")
    ));
    std::thread::scope(|scope| {
        let first = scope.spawn(|| place.run("lock", &["thing"]));
        let (mut client, _) = slow.accept().unwrap();
        assert!(client.read(&mut [0; 4096]).unwrap() > 0);
        assert_eq!(place.run("lock", &["other"]).status, 0);
        client.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nfirst").unwrap();
        assert_eq!(first.join().unwrap().status, 0);
    });
    let lock = place.lock();
    assert!(lock.contains(&sha256(b"first")) && lock.contains(&sha256(b"second")), "{lock}");
}

/// Responds with 404 over TLS, and prints its address. skopeo does not verify registries on 127.0.0.1.
const TLS_SERVER: &str = r#"
import http.server, os, ssl, sys, threading
server = http.server.ThreadingHTTPServer(("127.0.0.2", 0), http.server.SimpleHTTPRequestHandler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("ca.pem", "ca.key")
server.socket = context.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
print("%s:%d" % server.server_address, flush=True)
sys.stdin.read()
"#;

#[test]
fn one_variable_adds_a_ca_for_every_kind_of_source() {
    let site = Place::new("");
    let create = "openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=site \
                  -addext subjectAltName=IP:127.0.0.2 -keyout ca.key -out ca.pem; cat ca.pem";
    let ca = site.sh(create, &[]);
    let mut python = Command::new("python3");
    python.args(["-c", TLS_SERVER]).current_dir(&site.directory).stderr(Stdio::null());
    let mut server = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let address = BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    for source in all_kinds("https", &address) {
        let place = Place::new(&source);
        place.write("ca.pem", ca.as_bytes());
        let said = |environment: &[(&str, &str)]| place.run_with(environment, verb(&source), &[]).stderr;
        let (unset, mistyped) = (said(&[]), said(&[("SSL_CERT_FILE", "ca.pen")]));
        assert!(unset.contains("set SSL_CERT_FILE"), "{unset}");
        assert!(mistyped.contains("Correct SSL_CERT_FILE"), "{mistyped}");
        let trusted = said(&[("SSL_CERT_FILE", "ca.pem")]);
        assert!(trusted.contains("404") || trusted.contains("not found"), "{trusted}");
    }
    server.wait().unwrap();
}

#[test]
fn passwords_are_decoded_and_appear_nowhere() {
    let server = Server::new();
    // The header for `ci:pass@word`.
    server.require("Basic Y2k6cGFzc0B3b3Jk");
    server.put("/thing", Answer::Redirect("/moved".to_owned()));
    server.put("/moved", Answer::File(b"first".to_vec(), "\"one\""));
    let private = format!("http://ci:pass%40word@{}", server.address());
    let pinned = format!("{}\nsha256 = \"{}\"", download("http://127.0.0.1:1/thing"), sha256(b"first"));
    let url = format!("{private}/thing");
    let check = |source: &str, verb, more: &[&str], status| {
        let place = Place::new(source);
        let ended = place.run_with(&[("CALICO_MESOS_INSTALL_MIRRORS", &private)], verb, more);
        let files = place.sh("rm -r data/specs/releases; grep -ra ci:pass . || true", &[]);
        let all = [ended.stdout, ended.stderr, files].concat();
        assert!(ended.status == status && !all.contains("ci:pass"), "{source}: {all}");
        all
    };
    check(&download(&url), "lock", &[], 0);
    check(&download(&url), "list", &["--json"], 0);
    check(&pinned, "fetch", &[], 0);
    check(&pinned, "fetch", &["--offline"], 2);
    assert!(check(&pinned, "fetch", &["--mirror", &private], 2).contains("CALICO_MESOS_INSTALL_MIRRORS"));
    let git = check(&git_source(&url, &"a".repeat(40)), "fetch", &[], 1);
    assert!(git.contains("not found"), "git was not admitted: {git}");
    for invalid in [download(&url.replace("%40", "/")), download(&url.replace("://", ":/"))] {
        check(&invalid, "list", &[], 2);
    }
    check(&git_source("http://127.0.0.1:1/thing?ci:pass", &"a".repeat(40)), "fetch", &[], 2);
    check(&pinned, "fetch", &["--mirror", &private.replace("%40", "/")], 2);
}

#[test]
fn a_terminal_gets_no_snippet_with_a_password() {
    let shown = |login: &str| {
        let place = Place::new(&format!("{}\nfiel = 1", download(&format!("https://{login}example.org/a"))));
        let build = format!("'{}' --data data build --release t", system::TOOL);
        place.sh("env -u NO_COLOR script -qc \"$1\" /dev/null || true", &[&build])
    };
    assert!(shown("").contains("https://example.org/a"));
    let private = shown("ci:secret@");
    assert!(private.contains("unknown key") && !private.contains("secret"), "{private}");
}

#[test]
fn git_gets_a_password_in_no_argument_and_sends_it_to_no_other_server() {
    let (server, other) = (Server::new(), Server::new());
    let refs = "/thing/info/refs?service=git-upload-pack";
    // The header for `ci:secret`.
    other.require("Basic Y2k6c2VjcmV0");
    server.put(refs, Answer::Redirect(format!("{}{refs}", other.url)));
    for (server, is_admitted) in [(&other, true), (&server, false)] {
        let place =
            Place::new(&git_source(&format!("http://ci:secret@{}/thing", server.address()), &"a".repeat(40)));
        let trace = "strace -f -s 4096 -e trace=execve -o started \"$1\" --data data sources fetch --release t \
                     --cache store 2>&1 || true";
        let said = place.sh(trace, &[system::TOOL]);
        assert_eq!(said.contains("not found"), is_admitted, "{said}");
        let started = place.sh("cat started", &[]);
        assert!(started.contains("remote-http") && !started.contains("secret"), "{started}");
    }
}

#[test]
fn a_web_page_is_not_locked_as_an_archive() {
    let (server, page) = (Server::new(), b"\n<!DOCTYPE html><title>Blocked</title>");
    let url = server.put("/thing.tar.gz", Answer::File(page.to_vec(), "\"one\""));
    let place = Place::new(&download(&url));
    // An earlier version has cached the page.
    place.write(&format!("store/sha256/{}", sha256(page)), page);
    place.write(&format!("store/seen/{}", sha256(url.as_bytes())), sha256(page).as_bytes());
    place.write("saved", page);
    for more in [&[][..], &["--source", "thing=saved"]] {
        let rejected = place.run("lock", more);
        assert!(rejected.status == 1 && rejected.stderr.contains("is a web page"), "{}", rejected.stderr);
    }
    for (body, kind) in [("", "is empty"), ("Not Found", "is other data"), ("{\"error\": 1}", "is JSON")] {
        server.put("/thing.tar.gz", Answer::File(body.into(), "\"one\""));
        let rejected = place.run("lock", &[]);
        assert!(rejected.status == 1 && rejected.stderr.contains(kind), "{}", rejected.stderr);
    }
    server.put("/thing.tar.gz", Answer::File(b"\x1f\x8b".to_vec(), "\"two\""));
    assert_eq!(place.run("lock", &[]).status, 0);
    assert!(place.lock().contains(&sha256(b"\x1f\x8b")), "{}", place.lock());
}
