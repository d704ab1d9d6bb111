# Written by calico-mesos-install: change the inventory, not this file.
"""Keeps the histories of all applications in one znode beside Marathon's state. Runs with Python 3.6 and later.

So all gates agree, the histories outlast the loss of a master, and a backup has them together with the tasks that they describe.
"""

import contextlib
import json
import threading
from pathlib import Path
from typing import Callable, Dict, Iterator, List, NamedTuple, Optional, Set, TypeVar

from marathon_client import Marathon, has_volumes, read_app
from volume_rule import App, History, Json
from zookeeper_client import BAD_VERSION, CLOSE, NO_NODE, NODE_EXISTS, Address, Refused, Session, connect, on_any_server, read_address

FORMAT = 1
ZNODE = b"/volume-history"
# Each conflict means that another gate has made progress.
ATTEMPTS = 20

Result = TypeVar("Result")


class Known(NamedTuple):
    listed: Json
    app: App
    history: History


@contextlib.contextmanager
def open_session(address: Address) -> Iterator[Session]:
    session = on_any_server(address, lambda server: Session(connect(server), {address.login} if address.login else set()))
    with session.connection:
        try:
            yield session
        finally:
            with contextlib.suppress(OSError):
                session.call(CLOSE)


class Store:
    def __init__(self, marathon: Marathon, state: Path) -> None:
        self.marathon, self.state = marathon, state
        self.lock = threading.Lock()
        # The applications with volumes, as of the last transaction.
        self.apps: Set[str] = set()

    def observe(self, only: Optional[str] = None) -> Dict[str, Json]:
        """Updates the history of one application or of all, and returns the standings of their tasks."""

        def work(apps: Dict[str, Known]) -> Dict[str, Json]:
            for known in apps.values():
                known.history.observe(known.app)
            return {name: known.history.describe(known.app) for name, known in apps.items()}

        self.import_recoveries()
        return self.transact(only, work, must_be_current=False)

    def change(self, name: str, work: Callable[[Optional[Known]], Result]) -> Result:
        """Runs `work` on the current history of an application, or on None if it does not exist or has no volumes."""
        self.import_recoveries()
        return self.transact(name, lambda apps: work(apps.get(name)), must_be_current=True)

    def transact(self, only: Optional[str], work: Callable[[Dict[str, Known]], Result], must_be_current: bool) -> Result:
        address = read_address(str(self.marathon.zookeeper_file()))
        with self.lock, open_session(address) as session:
            for _ in range(ATTEMPTS):
                try:
                    return self.attempt(session, address.path, only, work, must_be_current)
                except Refused as refused:
                    if refused.code not in (BAD_VERSION, NODE_EXISTS):
                        raise
        raise OSError("other gates keep changing the history")

    def attempt(
        self, session: Session, parent: bytes, only: Optional[str], work: Callable[[Dict[str, Known]], Result], must_be_current: bool
    ) -> Result:
        # Marathon is read after the znode, and the write fails if that has changed. So no older state replaces a newer one.
        try:
            data, version = session.get_data(parent + ZNODE)
        except Refused as refused:
            if refused.code != NO_NODE:
                raise
            data, version, only = b"", 0, None
        stored: Json = json.loads(data.decode()) if data else {"format": FORMAT, "apps": {}}
        if stored["format"] != FORMAT:
            raise ValueError(f"{(parent + ZNODE).decode()} in ZooKeeper is from a later version: upgrade the tool")
        apps = {}
        for name, listed in self.marathon.apps(only).items():
            if has_volumes(listed):
                app = read_app(listed)
                apps[name] = Known(listed, app, History(stored["apps"].get(name, {})) if data else History.inherited(app))
        result = work(apps)
        histories = {name: history for name, history in stored["apps"].items() if only and name != only}
        histories.update((name, known.history.stored()) for name, known in apps.items())
        changed = json.dumps({"format": FORMAT, "apps": histories}, sort_keys=True, separators=(",", ":")).encode()
        if not data:
            session.create(parent + ZNODE, changed, session.get_acl(parent))
        # A server can lag behind on reads, but not on writes.
        elif changed != data or must_be_current:
            session.set_data(parent + ZNODE, changed, version)
        self.apps = set(histories)
        for name, known in apps.items():
            tasks = known.history.to_wipe(known.app)
            if tasks:
                self.marathon.wipe(name, tasks)
        return result

    def is_draining(self, name: str) -> bool:
        """Returns whether the tool has scaled an application down, and is going to scale it up again."""
        return any(f'"{name}"' in file.read_text() for file in self.state.glob("unfinished/scaled-*.json"))

    def import_recoveries(self) -> None:
        """Migrates the unfinished recoveries that versions up to 0.9.0 have recorded in files."""
        for file in sorted(self.state.glob("recoveries/*.json")):
            record = json.loads(file.read_text())
            name = record["app"]
            listed = self.marathon.apps(name).get(name)
            # Those versions scaled the application down for the copy.
            if listed and record["targets"] and listed["instances"] == record["instances"] - len(record["targets"]):
                self.marathon.call("PUT", f"/v2/apps{name}?force=true", {"instances": record["instances"]})
            self.await_sources(name, record["sources"])
            with contextlib.suppress(FileNotFoundError):
                file.unlink()

    def await_sources(self, name: str, sources: List[Json]) -> None:
        def work(apps: Dict[str, Known]) -> None:
            for source in sources if name in apps else []:
                apps[name].history.await_dropped(source["task"], source["host"], source["volumes"])

        self.transact(name, work, must_be_current=True)
