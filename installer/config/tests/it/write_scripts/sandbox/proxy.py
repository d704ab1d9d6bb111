"""Passes requests on to etcd as its member, with or without TLS. It listens on the relay's port.

While /run/faults/on exists, each run of a script gets one fault that no earlier run had: a query fails, or its response is cut
off. The file contains `SERIES RUN`. The fault is written to `damaged` beside it, and each later deletion to `deleted`.
"""

import collections
import http.client
import http.server
import socket
import ssl
import threading
from pathlib import Path
from typing import Counter, Dict, Optional, Set, Tuple

FAULTS = Path("/run/faults")
SCHEME, _, MEMBER = Path("/run/etcd-url").read_text().strip().partition("://")


class Faults:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.counts: Counter[Tuple[str, str]] = collections.Counter()
        self.tried: Set[Tuple[str, str, int, str]] = set()
        self.of_run: Dict[str, Dict[str, str]] = {}

    def choose(self, method: str, path: str) -> Optional[str]:
        if not (FAULTS / "on").exists():
            return None
        run = (FAULTS / "on").read_text()
        if method == "DELETE" and run in self.of_run:
            with (FAULTS / "deleted").open("a") as deleted:
                print(path, file=deleted)
        if method != "GET":
            return None
        if run in self.of_run:
            return self.of_run[run].get(path)
        self.counts[run, path] += 1
        for fault in ("failed", "truncated", "empty"):
            trial = (run.split()[0], path, self.counts[run, path], fault)
            if trial not in self.tried:
                self.tried.add(trial)
                self.of_run[run] = {path: fault}
                (FAULTS / "damaged").write_text(f"the {fault} response to {path}")
                return fault
        return None


def tls(purpose: ssl.Purpose) -> ssl.SSLContext:
    context = ssl.create_default_context(purpose, cafile="/etc/etcd/tls/ca.pem")
    context.load_cert_chain("/etc/etcd/tls/cert.pem", "/etc/etcd/tls/key.pem")
    return context


class Handler(http.server.BaseHTTPRequestHandler):
    faults = Faults()
    as_server = tls(ssl.Purpose.CLIENT_AUTH) if SCHEME == "https" else None
    as_client = tls(ssl.Purpose.SERVER_AUTH) if SCHEME == "https" else None
    disable_nagle_algorithm = True

    def setup(self) -> None:
        tls_handshake = b"\x16"
        if self.as_server and self.request.recv(1, socket.MSG_PEEK) == tls_handshake:
            self.request = self.as_server.wrap_socket(self.request, server_side=True)
        super().setup()

    def forward(self) -> None:
        with self.faults.lock:
            fault = self.faults.choose(self.command, self.path)
        etcd = http.client.HTTPSConnection(MEMBER, context=self.as_client) if self.as_client else http.client.HTTPConnection(MEMBER)
        etcd.request(self.command, self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))), dict(self.headers))
        response = etcd.getresponse()
        status, body = response.status, response.read()
        etcd.close()
        # The status alone is the whole result for a missing key, so only a failure can damage it.
        if fault == "failed" or (fault and status == 404):
            status, body = 500, b'{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: request timed out"}\n'
        self.send_response(status)
        for name, value in response.getheaders():
            if name.startswith("X-"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if fault != "empty":
            self.wfile.write(body[: len(body) // 2] if fault == "truncated" else body)

    do_GET = do_PUT = do_POST = do_DELETE = forward


http.server.ThreadingHTTPServer(("127.0.0.1", 379), Handler).serve_forever()
