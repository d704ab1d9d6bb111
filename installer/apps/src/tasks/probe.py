"""A probe: answers on the TCP and UDP ports in PROBE_PORTS, and tries those of other probes. For Python 3.6 and later.

`GET /reach?ADDRESS:PORT,ADDRESS:PORT/udp` on the TCP port PROBE_CONTROL returns `{"reaches": {TARGET: BOOL}}`, and
`GET /resolve?NAME` returns `{"addresses": [ADDRESS], "seconds": NUMBER}`.
"""

import contextlib
import json
import os
import resource
import selectors
import signal
import socket
import sys
import threading
import time
from typing import Dict, List

# A target counts as blocked after INTERVALS waits of INTERVAL seconds. Datagrams are resent in each.
INTERVALS, INTERVAL = 4, 0.5
NOBODY = 65534


def connect(target: str) -> socket.socket:
    place, _, protocol = target.partition("/")
    address, _, port = place.partition(":")
    client = socket.socket(type=socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM)
    client.setblocking(False)
    client.connect_ex((address, int(port)))
    return client


def has_answer(client: socket.socket, target: str) -> bool:
    try:
        return bool(client.recv(1) if target.endswith("/udp") else client.getpeername())
    except OSError:
        return False


def reach(targets: List[str]) -> Dict[str, bool]:
    """Tries all targets at once, since each blocked one takes the whole time."""
    reached = dict.fromkeys(targets, False)
    with contextlib.ExitStack() as sockets, selectors.DefaultSelector() as selector:
        waiting = {target: sockets.enter_context(connect(target)) for target in reached}
        for target, client in waiting.items():
            selector.register(client, selectors.EVENT_READ if target.endswith("/udp") else selectors.EVENT_WRITE, target)
        for _ in range(INTERVALS):
            for client in (client for target, client in waiting.items() if target.endswith("/udp")):
                with contextlib.suppress(OSError):
                    client.send(b"?")
            end = time.monotonic() + INTERVAL
            while waiting and time.monotonic() < end:
                for key, _ in selector.select(end - time.monotonic()):
                    selector.unregister(key.fileobj)
                    reached[key.data] = has_answer(waiting.pop(key.data), key.data)
    return reached


def resolve(name: str) -> Dict[str, object]:
    began = time.monotonic()
    try:
        addresses = socket.gethostbyname_ex(name)[2]
    except OSError:
        addresses = []
    return {"addresses": addresses, "seconds": time.monotonic() - began}


def answer_request(connection: socket.socket) -> None:
    # Other probes connect to this port too, and send nothing.
    with connection, connection.makefile("rb") as request, contextlib.suppress(OSError, ValueError, IndexError):
        path, _, query = request.readline(65536).decode().split()[1].partition("?")
        while request.readline(65536).strip():
            pass
        targets = [target for target in query.split(",") if target]
        result = resolve(query) if path == "/resolve" else {"reaches": reach(targets)}
        connection.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(result).encode())


def answer(server: socket.socket, is_udp: bool, is_control: bool) -> None:
    if is_udp:
        server.sendto(b"!", server.recvfrom(1)[1])
    elif is_control:
        threading.Thread(target=answer_request, args=(server.accept()[0],), daemon=True).start()
    else:
        server.accept()[0].close()


def main() -> None:
    # The first process of a container has no default handlers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    control, selector = os.environ["PROBE_CONTROL"], selectors.DefaultSelector()
    for port in {control, *os.environ["PROBE_PORTS"].split()}:
        for is_udp in (False, True):
            server = socket.socket(type=socket.SOCK_DGRAM if is_udp else socket.SOCK_STREAM)
            server.bind(("", int(port)))
            if not is_udp:
                server.listen(128)
            selector.register(server, selectors.EVENT_READ, (server, is_udp, port == control))
    # Only ports below 1024 need root.
    if os.getuid() == 0:
        os.setgroups([])
        os.setgid(NOBODY)
        os.setuid(NOBODY)
    while True:
        for key, _ in selector.select():
            with contextlib.suppress(OSError):
                answer(*key.data)


main()
