"""Makes the volume IDs in Marathon's task records parsable. Runs with Python 3.6 and later.

The input is Marathon's zk://SERVERS/PATH. Each dot in a volume ID becomes a slash. The record keeps its length, so its
encoding needs no other change. Prints the ID of each task that has such a volume, also if an earlier run has repaired it.
"""

import re
import sys
from typing import List

from zookeeper_client import CLOSE, Address, Session, connect, on_any_server


def repair_task(session: Session, znode: bytes, task: bytes) -> bool:
    """Returns whether the task has a volume with a dot."""
    # The byte before an ID is its length, which can be that of a dot. So the match starts at the application's ID.
    labels = task.rpartition(b".")[0].split(b".")
    volume_id = re.compile(b"[./]".join(map(re.escape, labels)) + rb"#[^\x00-\x1f]+?#[0-9a-f-]{36}")
    record, version = session.get_data(znode)
    repaired = volume_id.sub(lambda found: found.group().replace(b".", b"/"), record)
    if repaired != record:
        session.set_data(znode, repaired, version)
    return any(b"/" in found for found in volume_id.findall(repaired))


def repair(server: str, state: bytes) -> List[bytes]:
    prefix = state + b"/task:"
    with connect(server) as connection:
        session = Session(connection, set())
        tasks = [znode[len(prefix) :] for znode in session.children(state) if znode.startswith(prefix)]
        repaired = [task for task in tasks if repair_task(session, prefix + task, task)]
        session.call(CLOSE)
    return repaired


if __name__ == "__main__":
    servers, _, path = sys.stdin.read()[len("zk://") :].rpartition("@")[2].partition("/")
    address = Address(b"", servers.split(","), b"/" + path.strip("/").encode())
    try:
        print(b"\n".join(on_any_server(address, lambda server: repair(server, address.path + b"/state"))).decode())
    except (OSError, ValueError) as failure:
        sys.exit(str(failure))
