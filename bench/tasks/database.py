"""Appends a row to each of its VOLUMES every second, and acknowledges it in the host's file REPORTS once it is durable.

A row is the name of its writer. The program takes a new name at its start and whenever a volume changes under it, and then also reports
what the volumes contained. Like a real database, it initialises empty volumes. It responds on the port LISTEN, if that is set.
"""

import collections
import contextlib
import json
import os
import pathlib
import select
import signal
import socket
import sys
import time

VOLUMES = [pathlib.Path(path) for path in os.environ["VOLUMES"].split()]


def file_of(volume: pathlib.Path) -> pathlib.Path:
    """Each volume has its own file name, so that swapped volumes look empty."""
    return volume / f"{volume.name}.rows"


def read(volume: pathlib.Path) -> collections.Counter[str]:
    exists = file_of(volume).name in os.listdir(volume)
    return collections.Counter(file_of(volume).read_text(errors="replace").split() if exists else [])


def append(volume: pathlib.Path, writer: str) -> None:
    with file_of(volume).open("a") as file:
        # The first line break isolates a row that a power loss has torn.
        file.write(f"\n{writer}\n")
        file.flush()
        os.fsync(file.fileno())
    directory = os.open(volume, os.O_DIRECTORY)
    os.fsync(directory)
    os.close(directory)


def respond_for_a_second(servers: list[socket.socket]) -> None:
    end = time.monotonic() + 1
    while (left := end - time.monotonic()) > 0:
        for server in select.select(servers, [], [], left)[0]:
            with contextlib.suppress(OSError), server.accept()[0] as connection:
                connection.settimeout(1)
                connection.recv(4096)
                connection.sendall(b"HTTP/1.0 200 OK\r\n\r\n")


def main() -> None:
    # The first process of a Docker container ignores a signal without a handler.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    servers = [socket.create_server(("", int(port))) for port in os.environ.get("LISTEN", "").split()]
    reports = os.open(os.environ["REPORTS"], os.O_WRONLY | os.O_APPEND)
    expected, writer = None, ""
    while True:
        found = [read(volume) for volume in VOLUMES]
        is_new = found != expected
        if is_new:
            writer = os.urandom(4).hex()
        for volume in VOLUMES:
            append(volume, writer)
        expected = [rows + collections.Counter([writer]) for rows in found]
        report = [time.time(), os.environ["MESOS_TASK_ID"], writer, expected[0][writer], found if is_new else None]
        os.write(reports, f"{json.dumps(report)}\n".encode())
        respond_for_a_second(servers)


if __name__ == "__main__":
    main()
