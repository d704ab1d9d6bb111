#!/usr/bin/python3 -BEsS
# Written by calico-mesos-install: change the inventory, not this file.
"""Decides for the agents whether a task may start on its persistent volumes, by the rule in volume_rule.py. Runs with Python 3.6 and later.

usage: volume-gate serve ADDRESS PORT
       volume-gate show APP | drop APP TASK | release APP TASK | adopt APP TASK SOURCE | await-move APP FROM

The service responds to:
  POST /launch/APPLICATION/UUID/{empty,used}  with `start`, `wait` or `deny`, the task's ID, and its kind of executor
  GET /volumes                                with the standings of all tasks

The other commands are for the tool. They print the standings of the application's tasks, or why the request is refused.
"""

import contextlib
import http.client
import http.server
import json
import re
import socketserver
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, List, Optional, Set

from marathon_client import TIMEOUT, Marathon
from volume_rule import DENY, START, Json, Refusal
from volume_store import Known, Store
from zookeeper_client import Refused

# As in volume IDs, an underscore stands for a slash.
LAUNCH = re.compile(r"/launch/([a-z0-9][a-z0-9._-]{0,249})/([0-9a-f-]{36})/(empty|used)")
FAILURES = (OSError, ValueError, LookupError, Refused, http.client.HTTPException, subprocess.SubprocessError)
# In seconds: how often all applications are observed without an event, and the pause after a failure.
SWEEP = 60
PAUSE = 2


def decide(store: Store, name: str, volume: str, is_empty: bool) -> str:
    app = "/" + name.replace("_", "/")

    def work(known: Optional[Known]) -> str:
        # The volume belongs to another framework.
        if not known:
            return START
        task = next((task for task, it in known.app.tasks.items() if any(own.endswith(volume) for own in it.volumes)), None)
        if not task:
            return DENY
        executor = "custom" if known.listed.get("executor") not in (None, "", "//cmd") else known.listed["container"]["type"].lower()
        return f"{known.history.decide(known.app, task, is_empty, store.is_draining(app))} {task} {executor}"

    return store.change(app, work)


def operate(store: Store, verb: str, name: str, *arguments: str) -> Json:
    def work(known: Optional[Known]) -> Json:
        if not known:
            raise Refusal("none of its tasks has a persistent volume")
        _, app, history = known
        history.observe(app)
        if verb == "await-move":
            (history.moved_from,) = arguments
        elif verb != "show":
            getattr(history, verb)(app, *arguments)
        return history.describe(app)

    try:
        return {"standings": store.change(name, work)}
    except Refusal as refusal:
        return {"refusal": str(refusal)}


class Observer:
    """Follows the events of the leading Marathon: which replica a scale-down has stopped shows only until the next one stops."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.changed = threading.Condition()
        # The applications to observe. None stands for all.
        self.due: Set[Optional[str]] = set()

    def start(self) -> None:
        for work in (self.listen, self.work):
            threading.Thread(target=work, daemon=True).start()

    def request(self, name: Optional[str]) -> None:
        with self.changed:
            self.due.add(name)
            self.changed.notify()

    def listen(self) -> None:
        while True:
            next_sweep = 0.0
            with contextlib.suppress(*FAILURES):
                for event in self.store.marathon.events(SWEEP):
                    if event.get("appId") in self.store.apps:
                        self.request(event["appId"])
                    elif self.store.apps and event.get("eventType") in ("deployment_success", "deployment_failed"):
                        self.request(None)
                    elif time.monotonic() >= next_sweep:
                        next_sweep = time.monotonic() + SWEEP
                        self.request(None)
            time.sleep(PAUSE)

    def work(self) -> None:
        last_failure = ""
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.due)
                name = self.due.pop() if len(self.due) == 1 else None
                self.due.clear()
            try:
                self.store.observe(name)
                last_failure = ""
            except FAILURES as error:
                if str(error) != last_failure:
                    print(f"Cannot observe the applications: {error}", flush=True)
                last_failure = str(error)
                time.sleep(PAUSE)
                self.request(name)


class Server(socketserver.ThreadingMixIn, socketserver.TCPServer):
    allow_reuse_address = daemon_threads = True
    # A deployment creates its volumes on many agents at once.
    request_queue_size = 128
    store: Store


class Handler(http.server.BaseHTTPRequestHandler):
    server: Server
    timeout = TIMEOUT

    def do_GET(self) -> None:
        if self.path != "/volumes":
            return self.respond(200 if self.path == "/health" else 404, "")
        try:
            standings = self.server.store.observe()
        except FAILURES as error:
            return self.respond(503, str(error))
        self.respond(200, json.dumps(standings))

    def do_POST(self) -> None:
        launch = LAUNCH.fullmatch(self.path)
        if not launch:
            return self.respond(404, "")
        try:
            decision = decide(self.server.store, launch[1], launch[2], launch[3] == "empty")
        except FAILURES as error:
            print(f"No decision on {launch[1]}: {error}", flush=True)
            return self.respond(503, "")
        print(f"{launch[3].capitalize()} volume {launch[2]} of {launch[1]}: {decision}", flush=True)
        self.respond(200, decision)

    def respond(self, status: int, body: str) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: Any) -> None:
        """Keeps clients' requests out of the journal."""


def main(arguments: List[str]) -> None:
    counts = {"serve": 2, "show": 1, "drop": 2, "release": 2, "adopt": 3, "await-move": 2}
    if not arguments or counts.get(arguments[0]) != len(arguments) - 1:
        sys.exit(__doc__)
    store = Store(Marathon(Path("/etc")), Path("/var/lib/calico-mesos-install"))
    if arguments[0] != "serve":
        return print(json.dumps(operate(store, *arguments)))
    server = Server((arguments[1], int(arguments[2])), Handler)
    server.store = store
    Observer(store).start()
    server.serve_forever()


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except FAILURES as failure:
        sys.exit(str(failure))
