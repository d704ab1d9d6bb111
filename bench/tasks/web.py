"""Responds with VERSION on port 8000, and keeps doing so for LINGER seconds after SIGTERM. Three versions are broken."""

import contextlib
import math
import os
import signal
import socket
import sys
import threading
import time

VERSION = os.environ["VERSION"]
STATUS = "500 Internal Server Error" if VERSION == "responds-500" else "200 OK"
closes_at = math.inf


def linger(*_: object) -> None:
    global closes_at
    closes_at = min(closes_at, time.monotonic() + float(os.environ["LINGER"]))


def respond(connection: socket.socket) -> None:
    with connection, contextlib.suppress(OSError):
        connection.settimeout(5)
        connection.recv(4096)
        connection.sendall(f"HTTP/1.0 {STATUS}\r\n\r\n{VERSION}".encode())


if VERSION == "crashes":
    sys.exit("web: this version crashes")
if VERSION == "never-listens":
    signal.pause()
signal.signal(signal.SIGTERM, linger)
with socket.create_server(("", 8000)) as server:
    server.settimeout(0.05)
    while True:
        try:
            threading.Thread(target=respond, args=(server.accept()[0],)).start()
        except TimeoutError:
            # Closing resets the queued connections, and now there are none.
            if time.monotonic() >= closes_at:
                break
