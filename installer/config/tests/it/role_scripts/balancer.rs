//! The templates of marathon-lb 1.15, in HAProxy.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::process::Command;

use data::Data;
use model::HostPath;
use testkit::fixtures::rendered;

use crate::role_scripts::{INVENTORY, Place};

/// The status that a client gets if the first server closes the connection without a response.
fn status_after_a_reset(method: &str) -> String {
    let vars = "marathon_lb_version = '1.15'\nmarathon_lb_image = 'site/marathon-lb:v1.15.0'\n";
    let inventory = INVENTORY.replace(r#""agent""#, "'agent', 'marathon-lb'") + vars;
    let host = rendered(&inventory, &Data::built_in()).unwrap().pop().unwrap();
    let file = |name| &host.files[&format!("/etc/marathon-lb/{name}").parse::<HostPath>().unwrap()].content;
    let head = file("backend-head").replace("{backend}", "web").replace("{balance}", "roundrobin");
    let backend = head.replace("{mode}", "http") + file("http-options");

    let [front, back] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let (place, server) = (Place::new(), back.local_addr().unwrap());
    let frontend = "frontend in\n  mode http\n  bind fd@0\n  default_backend web";
    let config = format!("{frontend}\n{backend}  server one {server}\n  server two {server}\n");
    fs_err::write(place.path("haproxy.cfg"), config).unwrap();
    let mut client = TcpStream::connect(front.local_addr().unwrap()).unwrap();
    let mut command = Command::new("haproxy");
    command.arg("-f").arg(place.path("haproxy.cfg")).stdin(OwnedFd::from(front));
    let mut haproxy = command.spawn().unwrap();
    drop(command);
    std::thread::spawn(move || {
        drop(back.accept().unwrap());
        let mut second = back.accept().unwrap().0;
        assert!(second.read(&mut [0; 4096]).unwrap() > 0);
        second.write_all(b"HTTP/1.0 200 OK\r\n\r\n").unwrap();
    });
    let mut line = [0; 12];
    let result = write!(client, "{method} / HTTP/1.0\r\nContent-Length: 0\r\n\r\n");
    let result = result.and_then(|()| client.read_exact(&mut line));
    haproxy.kill().unwrap();
    haproxy.wait().unwrap();
    result.unwrap();
    String::from_utf8_lossy(&line[9..]).into_owned()
}

#[test]
#[ignore = "needs haproxy"]
fn only_a_request_that_changes_nothing_is_sent_again() {
    assert_eq!(["GET", "HEAD", "POST"].map(status_after_a_reset), ["200", "200", "502"]);
}
