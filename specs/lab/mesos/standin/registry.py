"""The agents in the masters' registry. Followers copy the leader's, in place of the replicated log."""

import contextlib
import pathlib
import threading
import time
from collections.abc import Callable
from typing import Any, Optional

from standin import web
from standin.tasks import read_json, write_json

Json = dict[str, Any]
# The default of --slave_reregister_timeout, in seconds.
REREGISTER_TIMEOUT = 600


class Registry:
    def __init__(self, work_dir: str) -> None:
        # A stopped master is a member by this directory. LevelDB creates LOCK once.
        log = pathlib.Path(work_dir, "replicated_log")
        log.mkdir(parents=True, exist_ok=True)
        (log / "LOCK").open("a").close()
        self.path = str(log / "agents.json")
        self.agents: list[Json] = []
        with contextlib.suppress(OSError, ValueError):
            self.agents = read_json(self.path)
        # The agents that have not registered since the election.
        self.awaited: Optional[list[Json]] = None
        self.deadline = 0.0

    def replace(self, agents: list[Json]) -> None:
        if agents != self.agents:
            self.agents = agents
            with contextlib.suppress(OSError):
                write_json(self.path, agents)

    def store(self, registered: dict[str, Json]) -> Json:
        """Records the leader's agents, and returns the registry as its endpoint does."""
        if self.awaited is None:
            self.awaited, self.deadline = self.agents, time.monotonic() + REREGISTER_TIMEOUT
        if time.monotonic() > self.deadline:
            self.awaited = []
        self.awaited = [agent for agent in self.awaited if agent["info"]["id"]["value"] not in registered]
        present = [{"info": {"id": {"value": name}, "hostname": registered[name]["hostname"]}} for name in sorted(registered)]
        self.replace(self.awaited + present)
        return {"slaves": {"slaves": self.agents}}

    def follow(self, other_leader: Callable[[], Optional[Json]]) -> None:
        def copy() -> None:
            while True:
                if leader := other_leader():
                    with contextlib.suppress(OSError, KeyError, web.Answer):
                        self.replace(web.ask("GET", leader["address"], "/registrar(1)/registry")["slaves"]["slaves"])
                time.sleep(2)

        threading.Thread(target=copy, daemon=True, name="registry").start()
