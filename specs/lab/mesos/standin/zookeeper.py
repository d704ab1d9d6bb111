"""Leader election with a real ZooKeeper, as in the real Mesos: the contender with the lowest number leads."""

import json
import logging
import re
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.security import CREATOR_ALL_ACL, READ_ACL_UNSAFE

from standin.program import Mistake

PREFIX = "json.info_"


class Session:
    """A session with the servers of a zk:// address. An expired session is replaced by a new one."""

    def __init__(self, url, seconds=10.0):
        found = re.fullmatch(r"zk://(?:([^/@]+)@)?([\w.:,-]+)((?:/[^/]+)+)/*", url.strip())
        if not found:
            raise Mistake(f"Error parsing ZooKeeper URL '{url}': expected zk://host:port,host:port/path")
        who, servers, self.path = found.groups()
        # A starting ZooKeeper can leave a connection unanswered. The real client tries again before its session ends;
        # kazoo divides that time among the servers.
        servers = servers if "," in servers else f"{servers},{servers}"
        # The data published by the current leader in the last election below.
        self.leader = None
        self.seconds, retry = seconds, {"max_tries": -1, "max_delay": 1}
        # With credentials, other clients can read this session's nodes, but not change them.
        known = {"auth_data": [("digest", who)], "default_acl": CREATOR_ALL_ACL + READ_ACL_UNSAFE} if who else {}
        self.client = KazooClient(hosts=servers, timeout=seconds, connection_retry=retry, **known)
        # The errors that `call` raises without a session.
        self.failures = (KazooException, self.client.handler.timeout_exception)
        self.client.start_async()

    def call(self, operation, *arguments, **options):
        """Calls an operation of the client and waits for its result."""
        return getattr(self.client, operation + "_async")(*arguments, **options).get(timeout=5)

    def read(self, node):
        """Returns the content of a node as text; empty if the node does not exist."""
        try:
            return self.call("get", node)[0].decode()
        except NoNodeError:
            return ""

    def write(self, node, content):
        """Creates or updates a node."""
        self.call("ensure_path", node)
        self.call("set", node, content.encode())

    def elect(self, path, candidate=None, watcher=lambda *_: None):
        """Contends below a path with a candidate, and tells `watcher(leader, contenders)` after each change what the
        leader has published; None if no one leads, or ZooKeeper was silent until the session ended."""
        threading.Thread(target=self._elect, args=(path, candidate, watcher), daemon=True, name="election").start()

    def _elect(self, path, candidate, watcher):
        heard, changed = time.monotonic(), threading.Event()

        def wake(_):
            changed.set()

        # Watches end with their connection.
        self.client.add_listener(wake)
        while True:
            try:
                changed.clear()
                self.leader, contenders = self._look(path, candidate, wake)
                watcher(self.leader, contenders)
                changed.wait()
                heard = time.monotonic()
            except self.failures as failure:
                if time.monotonic() - heard > self.seconds:
                    logging.warning("No connection to ZooKeeper: %r", failure)
                    self.leader, heard = None, time.monotonic()
                    watcher(None, 0)
                time.sleep(1)

    def _look(self, path, candidate, wake):
        try:
            names = self.call("get_children", path, watch=wake)
        except NoNodeError:
            self.call("ensure_path", path)
            names = self.call("get_children", path, watch=wake)
        # The numbers have ten digits, so sorting by name also sorts by number.
        nodes = sorted(f"{path}/{name}" for name in names if name.startswith(PREFIX))
        # A node that was deleted in the meantime is skipped.
        masters = [json.loads(content) for content in map(self.read, nodes) if content]
        if candidate and candidate not in masters:
            content = json.dumps(candidate).encode()
            self.call("create", f"{path}/{PREFIX}", content, ephemeral=True, sequence=True)
        return (masters[0] if masters else None), len(masters)
