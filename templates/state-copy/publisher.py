#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
"""Serves Mesos-DNS a copy of the local master's state, while that master leads and knows the running tasks.

Mesos-DNS keeps its records if a response is not JSON, and tries the next master. If it has used a name, it reads only `leader` from the
response, and repeats the request at that address (`loadWrap` in records/generator.go of 0.6.0). Runs with Python 3.6 and later.
"""

import argparse
import asyncio
import collections
import contextlib
import gc
import gzip
import http.client
import json
import os
import re
import socket
import ssl
import threading
import time
from typing import Any, Deque, Dict, List, Optional, Set

Json = Dict[str, Any]

# All times are in seconds.
PAUSE = 0.5
# The state is fetched this often even if the metrics show no change.
LONGEST_REUSE = 15
MASTER_TIMEOUT = 20
PEER_TIMEOUT = 1
READER_TIMEOUT = 10
# The longest wait after an election. A framework may never return.
ELECTION_TIMEOUT = 90
# The wait for the next agent of the registry. One whose secret was replaced exits, and systemd starts it 20 s later.
AGENT_TIMEOUT = 45
# The wait for the next agent if the registry does not show which ones exist.
UNKNOWN_AGENT_TIMEOUT = 20
# Then a follower is ready without the leader's copy. After a change of ports, the leader's publisher may restart last.
FOLLOWER_TIMEOUT = 30
# Masters exit if they cannot recover the registry within a minute, so a new one may be first used after their second start.
NEW_REGISTRY_AGE = 120

# With the connections that are just being accepted or closed, this stays below the usual limit of 1,024 descriptors.
MAX_CONNECTIONS = 512
ACCEPTS_AT_ONCE = 32
BACKLOG = 1024
MAX_LOG_LINES_PER_MINUTE = 20
MAX_LOG_LINE_LENGTH = 300
MAX_REQUEST_BYTES = 8192
STATE_PATH = "/master/state.json"
# The metrics that change with a task, an agent, a framework or the leader (src/master/metrics.cpp of 0.28.2).
UPDATES = "master/valid_status_updates"
SIGNS_OF_CHANGE = re.compile(f"{UPDATES}|master/(elected|tasks_|slaves?_|frameworks_|messages_(re|un)?register_)")
ADDRESS_LABELS = ("Docker.NetworkSettings.IPAddress", "MesosContainerizer.NetworkSettings.IPAddress")
NETWORK_ERRORS = (OSError, http.client.HTTPException)


class Withheld(Exception):
    """The reason why this host has no copy."""


class Log:
    """Limits what clients and a flapping master can write to the journal."""

    def __init__(self) -> None:
        self.times: Deque[float] = collections.deque(maxlen=MAX_LOG_LINES_PER_MINUTE)

    def write(self, line: str) -> bool:
        """Returns whether the line was written."""
        now = time.monotonic()
        if len(self.times) == self.times.maxlen and now - self.times[0] < 60:
            return False
        self.times.append(now)
        print(line[:MAX_LOG_LINE_LENGTH], flush=True)
        return True


def pick(source: Json, *keys: str) -> Json:
    return {key: source[key] for key in keys if key in source}


def running_status(task: Json) -> Json:
    """The status from which Mesos-DNS takes the task's address. It also has the last result of a `COMMAND` check."""
    running = (status for status in task["statuses"] if status["state"] == "TASK_RUNNING")
    return max(running, key=lambda status: status["timestamp"], default={})


def name_of(task: Json) -> str:
    return task.get("discovery", {}).get("name") or task["name"]


def prefer_healthy(tasks: List[Json]) -> List[Json]:
    """Before its first result, a task looks like one without a check, so only a healthy task of the same name can hide it."""
    served = {name_of(task) for task in tasks if running_status(task).get("healthy")}
    return [task for task in tasks if name_of(task) not in served or running_status(task).get("healthy")]


def copy_task(task: Json) -> Json:
    status, discovery = running_status(task), task.get("discovery", {})
    labels = [label for label in status.get("labels", []) if label["key"] in ADDRESS_LABELS]
    networks = [pick(network, "ip_address", "ip_addresses") for network in status.get("container_status", {}).get("network_infos", [])]
    ports = [pick(port, "name", "number", "protocol") for port in discovery.get("ports", {}).get("ports", [])]
    return dict(
        pick(task, "id", "name", "slave_id", "state"),
        resources=pick(task["resources"], "ports"),
        discovery=dict(pick(discovery, "name"), ports={"ports": ports}),
        statuses=[dict(pick(status, "state", "timestamp"), labels=labels, container_status={"network_infos": networks})],
    )


def master_names(members: List[str]) -> List[Json]:
    """A Mesos-DNS that knows the masters by name has no addresses for master.mesos and masterN.mesos, but it names every framework."""
    return [{"name": name, "hostname": address, "tasks": []} for n, address in enumerate(members) for name in ("master", f"master{n}")]


def copy_state(state: Json, follow_health: bool, members: List[str]) -> Json:
    """Only what Mesos-DNS turns into records (records/generator.go of 0.6.0). Flags, labels and containers can hold credentials."""
    frameworks = []
    for framework in state["frameworks"]:
        tasks = [task for task in framework["tasks"] if task["state"] == "TASK_RUNNING"]
        if follow_health:
            tasks = prefer_healthy(tasks)
        frameworks.append(dict(pick(framework, "name", "hostname", "pid"), tasks=[copy_task(task) for task in tasks]))
    agents = [pick(agent, "id", "hostname", "pid") for agent in state["slaves"]]
    return {"leader": state["leader"], "slaves": agents, "frameworks": frameworks + master_names(members)}


class Election:
    """Decides when a new leader's state is complete. From then on, a missing agent or framework is an ordinary change."""

    def __init__(self, elected_time: float, agents: Optional[Set[str]], is_complete: bool) -> None:
        self.elected_time = elected_time
        # Host names, since a rebooted agent can have a new ID. None if they are unknown.
        self.agents = agents
        self.is_complete = is_complete
        self.began = self.last_return = time.monotonic()
        self.returned = 0

    def require_complete(self, state: Json) -> None:
        now = time.monotonic()
        if self.is_complete or now - self.began >= ELECTION_TIMEOUT:
            return
        returned = sum("reregistered_time" in agent for agent in state["slaves"])
        if returned > self.returned:
            self.returned, self.last_return = returned, now
        if self.agents is None:
            if now - self.last_return < UNKNOWN_AGENT_TIMEOUT:
                raise Withheld("the new leader waits for agents that its registry may not list")
        elif now - self.last_return < AGENT_TIMEOUT:
            missing = self.agents - {agent["hostname"] for agent in state["slaves"]}
            if missing:
                raise Withheld(f"the new leader waits for the agent {min(missing)}")
        if any(task["state"] == "TASK_RUNNING" for task in state.get("orphan_tasks", [])):
            raise Withheld("the new leader waits for a framework with running tasks")
        self.is_complete = True


class Publisher:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.election: Optional[Election] = None
        self.compressed: Optional[bytes] = None
        # The address of the master that has a copy.
        self.source: Optional[str] = None
        self.status = self.logged_status = "it has not read the master's state yet"
        self.log = Log()
        # Whether Mesos-DNS may start: a master has had a copy since this program started.
        self.is_ready = False
        # When any master last had a copy: by the wall clock, for comparison with a file, and by the monotonic one.
        self.published_time = 0.0
        self.frozen_since = time.monotonic()
        # The metrics from just before the last fetch of the state, and its time.
        self.signs: Optional[Json] = None
        self.fetched = 0.0

    def fetch(self, path: str) -> Optional[Json]:
        """Returns None if the master denies or redirects the request."""
        connection = http.client.HTTPConnection(self.options.master, timeout=MASTER_TIMEOUT)
        if self.options.tls:
            # The connection stays on this host and carries no credential.
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = http.client.HTTPSConnection(self.options.master, timeout=MASTER_TIMEOUT, context=context)
        with contextlib.closing(connection):
            connection.request("GET", path)
            response = connection.getresponse()
            if response.status >= 500:
                raise Withheld(f"the master responds with status {response.status}")
            return json.loads(response.read().decode(errors="replace")) if response.status == 200 else None

    def registry_time(self) -> float:
        """A time at or after the creation of the registry. LevelDB never rewrites LOCK."""
        try:
            return os.stat(os.path.join(self.options.work_dir, "replicated_log/LOCK")).st_mtime
        except PermissionError:
            # The master's umask closes the registry's directory, whose creation changed its parent.
            return os.stat(self.options.work_dir).st_mtime

    def has_new_registry(self, elected_time: float) -> bool:
        """A new registry lists the agents that have returned so far, and so always looks complete."""
        try:
            created = self.registry_time()
        except OSError:
            return True
        return created > max(self.published_time, elected_time - NEW_REGISTRY_AGE)

    def begin_election(self, elected_time: float) -> Election:
        registry = self.fetch("/registrar(1)/registry")
        if registry == {}:
            raise Withheld("the elected master has not recovered its registry")
        agents = None
        if registry and not self.has_new_registry(elected_time):
            agents = {agent["info"]["hostname"] for agent in registry.get("slaves", {}).get("slaves", [])} or None
        is_past = not self.is_ready and time.time() - elected_time >= ELECTION_TIMEOUT
        return Election(elected_time, agents, is_past)

    def complete_state(self) -> Json:
        state = self.fetch(STATE_PATH)
        if state is None:
            raise Withheld("the master denies or redirects the request for its state")
        if "elected_time" not in state:
            # A restarted master follows its former self until that session expires.
            if state.get("leader") in (None, state["pid"]):
                raise Withheld("no master is elected")
            if time.monotonic() - self.frozen_since >= FOLLOWER_TIMEOUT:
                self.is_ready = True
            raise Withheld(f"this master follows {state['leader']}")
        if self.election is None or self.election.elected_time != state["elected_time"]:
            self.election = self.begin_election(state["elected_time"])
        self.election.require_complete(state)
        return state

    def read_signs(self) -> Optional[Json]:
        """The master logs each request for its state, but none for its metrics. Some of those wait for a busy allocator."""
        metrics = self.fetch("/metrics/snapshot?timeout=200ms") or {}
        return {name: value for name, value in metrics.items() if SIGNS_OF_CHANGE.match(name)} if UPDATES in metrics else None

    def is_current(self) -> bool:
        """Whether the last result still holds. A follower's does while another master has a copy."""
        is_recent = time.monotonic() - self.fetched < LONGEST_REUSE
        earlier, self.signs = self.signs, None
        if not self.compressed:
            return is_recent and self.source not in (None, self.options.address)
        self.signs = self.read_signs()
        return is_recent and self.signs is not None and self.signs == earlier

    def refresh(self) -> None:
        compressed = None
        try:
            if self.is_current():
                return
            self.fetched = time.monotonic()
            copy = copy_state(self.complete_state(), self.options.follow_health, self.options.member)
            compressed = gzip.compress(json.dumps(copy, separators=(",", ":")).encode(), compresslevel=3)
            status = "the state is published"
        except Withheld as reason:
            status = str(reason)
        except NETWORK_ERRORS as error:
            status = f"the master does not respond ({type(error).__name__})"
        except (ValueError, LookupError, TypeError, AttributeError) as error:
            status = f"the master's response is invalid ({type(error).__name__}: {error})"
        if status != self.logged_status and self.log.write(status):
            self.logged_status = status
        self.compressed, self.status = compressed, status

    def peer_publishes(self, peer: str) -> bool:
        try:
            with contextlib.closing(http.client.HTTPConnection(peer, self.options.port, timeout=PEER_TIMEOUT)) as connection:
                connection.request("HEAD", STATE_PATH)
                return connection.getresponse().status == 200
        except NETWORK_ERRORS:
            return False

    def report(self) -> None:
        """Keeps `SECONDS REASON` in a file while no master has a copy. Names must not depend on free space for it."""
        path, own = self.options.frozen_file, self.options.address
        peers = (member for member in self.options.member if member != own)
        self.source = own if self.compressed else next(filter(self.peer_publishes, peers), None)
        with contextlib.suppress(OSError):
            if self.source:
                self.published_time, self.frozen_since = time.time(), time.monotonic()
                self.is_ready = True
                os.remove(path)
            else:
                with open(f"{path}.new", "w", encoding="utf-8") as file:
                    print(int(time.monotonic() - self.frozen_since), self.status, file=file)
                os.replace(f"{path}.new", path)


def http_response(status: str, body: bytes, headers: str = "") -> bytes:
    return f"HTTP/1.0 {status}\r\nContent-Length: {len(body)}\r\n{headers}\r\n".encode() + body


def respond(publisher: Publisher, request: str) -> bytes:
    compressed, source = publisher.compressed, publisher.source
    method, _, rest = request.partition(" ")
    path = rest.partition(" ")[0]
    if path == "/health" and publisher.is_ready:
        return http_response("200 OK", b"it is ready\n")
    if path not in ("/health", STATE_PATH, "/master/state"):
        return http_response("404 Not Found", b"not found\n")
    if path != "/health" and source and re.search(r"(?im)^host: *state-copy-\d+\.invalid", request):
        return http_response("200 OK", json.dumps({"leader": f"master@{source}:{publisher.options.port}"}).encode())
    if path == "/health" or compressed is None:
        return http_response("503 Service Unavailable", f"{publisher.status}\n".encode())
    if method == "HEAD":
        return http_response("200 OK", b"")
    if re.search("(?im)^accept-encoding:.*gzip", request):
        return http_response("200 OK", compressed, "Content-Encoding: gzip\r\n")
    return http_response("200 OK", gzip.decompress(compressed))


class Connection(asyncio.Protocol):
    """Serves one request. With http.server, readers would cost more CPU time than making the copy."""

    def __init__(self, publisher: Publisher, connections: Dict["Connection", Any]) -> None:
        self.publisher = publisher
        # The transports of all open connections, oldest first.
        self.connections = connections
        self.request = ""

    def connection_made(self, transport: Any) -> None:
        # Closing the new connection instead would let idle clients lock out the readers.
        if len(self.connections) >= MAX_CONNECTIONS:
            self.connections.pop(next(iter(self.connections))).abort()
        self.transport = self.connections[self] = transport
        self.timer = asyncio.get_event_loop().call_later(READER_TIMEOUT, transport.abort)

    def data_received(self, data: bytes) -> None:
        self.request += data.decode("latin-1")
        if len(self.request) > MAX_REQUEST_BYTES:
            self.transport.abort()
        elif "\r\n\r\n" in self.request:
            self.transport.write(respond(self.publisher, self.request))
            self.transport.close()

    def connection_lost(self, _: Optional[Exception]) -> None:
        self.connections.pop(self, None)
        self.timer.cancel()


def serve(publisher: Publisher) -> int:
    """Serves in a thread, and returns the port."""
    loop, options = asyncio.new_event_loop(), publisher.options
    log = Log()
    loop.set_exception_handler(lambda _, context: log.write(f"{context['message']}: {context.get('exception')!r}"))
    listener = socket.socket(socket.AF_INET6 if ":" in options.listen else socket.AF_INET)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind((options.listen, options.port))
    connections: Dict[Connection, Any] = collections.OrderedDict()
    # asyncio accepts its whole backlog before a connection can be counted, so the kernel's is set afterwards.
    loop.run_until_complete(loop.create_server(lambda: Connection(publisher, connections), sock=listener, backlog=ACCEPTS_AT_ONCE))
    listener.listen(BACKLOG)
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return int(listener.getsockname()[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", required=True, help="where the other hosts reach this one")
    parser.add_argument("--listen", required=True, metavar="ADDRESS")
    parser.add_argument("--port", required=True, type=int)
    parser.add_argument("--frozen-file", required=True, help="exists while no master has a copy")
    parser.add_argument("--master", required=True, metavar="ADDRESS:PORT")
    parser.add_argument("--work-dir", required=True, help="the master's work directory")
    parser.add_argument("--tls", action="store_true", help="connect to the master with TLS")
    parser.add_argument("--follow-health", action="store_true", help="if a name has healthy tasks, omit its others")
    parser.add_argument("--member", action="append", default=[], metavar="ADDRESS", help="a master, also this one")
    publisher = Publisher(parser.parse_args())
    serve(publisher)
    # By default, parsing one state triggers dozens of collections that find nothing.
    gc.set_threshold(100_000)
    while True:
        began = time.monotonic()
        publisher.refresh()
        elapsed = time.monotonic() - began
        publisher.report()
        # The master does nothing else while it serves its state, so it keeps at least half of its time.
        time.sleep(max(PAUSE, elapsed) if publisher.compressed else PAUSE)


if __name__ == "__main__":
    main()
