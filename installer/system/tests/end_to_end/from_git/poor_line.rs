//! A line to a host's sshd that breaks again and again.

use std::io::{Read as _, copy};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The bytes that a connection carries to the host before it is cut. The package of etcd alone has more than three times as many.
const BYTES: u64 = 3 << 20;

pub(super) struct PoorLine {
    /// Its port on loopback.
    pub(super) port: u16,
    cuts: Arc<AtomicUsize>,
}

impl PoorLine {
    pub(super) fn to(address: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let line = Self { port: listener.local_addr().unwrap().port(), cuts: Arc::default() };
        let cuts = Arc::clone(&line.cuts);
        std::thread::spawn(move || {
            for near in listener.incoming().map_while(Result::ok) {
                let Ok(far) = TcpStream::connect((address.as_str(), 22)) else { continue };
                let cuts = Arc::clone(&cuts);
                std::thread::spawn(move || carry(&near, &far, &cuts));
            }
        });
        line
    }

    /// The number of connections that it has cut.
    pub(super) fn cuts(&self) -> usize {
        self.cuts.load(Ordering::SeqCst)
    }
}

fn carry(near: &TcpStream, far: &TcpStream, cuts: &AtomicUsize) {
    for stream in [near, far] {
        stream.set_nodelay(true).unwrap();
    }
    let close = || {
        // Either end may have closed already.
        let _ = [near, far].map(|stream| stream.shutdown(Shutdown::Both));
    };
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let _ = copy(&mut { far }, &mut { near });
            close();
        });
        if copy(&mut near.take(BYTES), &mut { far }).is_ok_and(|bytes| bytes == BYTES) {
            cuts.fetch_add(1, Ordering::SeqCst);
        }
        close();
    });
}
