"""Prints the TCP connections that an agent's tasks try to open without a response. Runs with Python 3.6 and later.

The arguments are the work directory and the seconds for which to watch.
"""

import contextlib
import ipaddress
import json
import os
import struct
import sys
import time
from typing import Iterator, Set, Tuple

from running import children_by_parent, family, read, running_tasks

SYN_SENT = "02"
# Seconds. Linux first retransmits after one second, and the task may give up soon afterwards.
PAUSE = 0.2


def unanswered(pid: int) -> Iterator[Tuple[str, str, int]]:
    """Yields the inode, IPv4 address and port of each such socket in the network namespace of a process."""
    for table in ("tcp", "tcp6"):
        for fields in map(str.split, read(f"/proc/{pid}/net/{table}").decode().splitlines()[1:]):
            if fields[3] == SYN_SENT and int(fields[6], 16) > 0:
                words, port = fields[2].split(":")
                packed = b"".join(struct.pack("=I", int(words[start : start + 8], 16)) for start in range(0, len(words), 8))
                address = ipaddress.IPv4Address(packed) if table == "tcp" else ipaddress.IPv6Address(packed).ipv4_mapped
                if address:
                    yield fields[9], str(address), int(port, 16)


def link(path: str) -> str:
    with contextlib.suppress(OSError):
        return os.readlink(path)
    return ""


def descriptors(pid: int) -> Iterator[str]:
    for member in family(pid, children_by_parent()):
        with contextlib.suppress(OSError):
            yield from (link(f"/proc/{member}/fd/{name}") for name in os.listdir(f"/proc/{member}/fd"))


def main() -> None:
    tasks = [task for task in running_tasks(sys.argv[1]) if task.pid]
    on_host = [task for task in tasks if link(f"/proc/{task.pid}/ns/net") == link("/proc/self/ns/net")]
    found: Set[Tuple[str, str, int]] = set()
    seen: Set[Tuple[str, str, int]] = set()
    deadline = time.monotonic() + float(sys.argv[2])
    while tasks and time.monotonic() < deadline:
        for task in set(tasks).difference(on_host):
            found.update((task.id, address, port) for _, address, port in unanswered(task.pid))
        # The host's table has the sockets of many tasks, and its own.
        new = set(unanswered(os.getpid())) - seen if on_host else set()
        seen |= new
        for task in on_host if new else []:
            own = set(descriptors(task.pid))
            found.update((task.id, address, port) for inode, address, port in new if f"socket:[{inode}]" in own)
        time.sleep(PAUSE)
    print(json.dumps(sorted(found)))


if __name__ == "__main__":
    main()
