"""The master: takes part in the election, and records the registered agents with their tasks."""

import base64
import json
import logging
import socket
import threading
import time
import uuid

from standin import VERSION, program, registry, web, zookeeper
from standin.flags import MASTER, Flags
from standin.tasks import read_json

AUTHENTICATED = ("/create-volumes", "/destroy-volumes", "/quota", "/reserve", "/teardown", "/unreserve")


class Master:
    """A master, leading or not."""

    def __init__(self, flags, identity):
        self.flags, self.identity, self.id = flags, identity, str(uuid.uuid4())
        ping = flags.seconds("slave_ping_timeout")
        # Agents report more often than required, so that a single lost message has no effect.
        self.interval, self.patience = min(2.0, ping / 3), ping * int(flags["max_slave_ping_timeouts"])
        self.leader, self.elected_time, self.recovered = None, None, False
        self.lock, self.agents, self.schedulers, self.closed = threading.RLock(), {}, {}, {}
        # By framework: its role and user, which like the real master this one never updates.
        self.registrations = {}
        self.status_updates = 0
        self.registry = registry.Registry(flags["work_dir"])
        self.credentials = read_json(flags["credentials"])["credentials"] if flags["credentials"] else []
        # The MasterInfo that this master publishes in ZooKeeper; its own `ip` is the four bytes as a number.
        address = {"hostname": identity.hostname, "ip": identity.ip, "port": identity.address[1]}
        self.published = address | {"address": address, "id": self.id, "pid": identity.pid, "version": VERSION}
        self.published["ip"] = int.from_bytes(socket.inet_aton(identity.ip), "little")

    def leads(self):
        """Returns whether this master is the leader."""
        return self.leader is not None and self.leader["id"] == self.id

    def see(self, leader, contenders):
        """Records the result of an election. Like the real master, a former leader exits."""
        with self.lock:
            led, before, self.leader = self.leads(), self.leader, leader
            if led and not self.leads():
                program.give_up("Lost leadership: ending, so that no two masters lead")
            if leader != before:
                logging.info("The leading master is %s", leader and leader["pid"])
            if self.leads():
                self.elected_time = self.elected_time or time.time()
            # The real master's replicated log needs a quorum once, to be recovered.
            self.recovered = self.recovered or contenders >= int(self.flags["quorum"])

    def authorize(self, path: str, header: "str | None") -> None:
        """Applies --firewall_rules and --authenticate_http."""
        path, rules = path.removeprefix("/master"), self.flags["firewall_rules"] or "{}"
        rules = json.loads(rules) if rules.startswith("{") else read_json(rules)
        if path in rules.get("disabled_endpoints", {}).get("paths", []):
            raise web.Answer(403)
        logins = (base64.b64encode(f"{it['principal']}:{it['secret']}".encode()).decode() for it in self.credentials)
        is_known = any(header == f"Basic {login}" for login in logins)
        if path in AUTHENTICATED and self.flags["authenticate_http"] == "true" and not is_known:
            raise web.Answer(401)

    def answer(self, method, path, body):
        path = path.removeprefix("/master").removesuffix(".json")
        if path == "/health":
            return ""
        if method == "GET" and path in ("/maintenance/schedule", "/maintenance/status", "/quota"):
            return {}
        if path == "/api/v1/scheduler":
            raise web.Answer(403 if self.flags["authenticate"] == "true" else 405)
        if path in ("/stand-in/launch", "/stand-in/kill", "/stand-in/destroy"):
            asked = self.proven(body, "authenticate")
            address = self.agents[asked["agent"]]["pid"].rpartition("@")[2].split(":")
            return web.ask(method, address, path, asked)
        if path == "/stand-in/framework" and self.leads():
            told = self.proven(body, "authenticate")
            # Like the real master, it answers a scheduler on a connection of its own.
            socket.create_connection(tuple(told["address"]), 5).close()
            self.schedulers[told["id"]] = time.monotonic()
            self.registrations.setdefault(told["id"], told.get("info", {}))
            return {}
        if path == "/state-summary":
            heard = self.schedulers.copy().items()
            return {"frameworks": [{"id": name, "active": time.monotonic() - at < 10} for name, at in heard]}
        with self.lock:
            late = time.monotonic() - self.patience
            self.agents = {name: agent for name, agent in self.agents.items() if agent["heard"] > late}
            if path == "/registrar(1)/registry":
                return self.registry.store(self.agents) if self.leads() and self.recovered else {}
            if path == "/state":
                return self.state()
            if path == "/slaves":
                key = "reserved_resources_full"
                return {"slaves": [agent | {key: self.agents[agent["id"]].get(key, {})} for agent in self.state()["slaves"]]}
            if path == "/metrics/snapshot":
                return self.metrics()
            if method == "POST" and path == "/stand-in/agent":
                if not self.leads() or not self.recovered:
                    raise web.Answer(503, "this master does not lead, or has no quorum yet")
                return self.hear(self.proven(body, "authenticate_slaves"))
        raise web.Answer(404, "no such endpoint\n")

    def proven(self, body, flag):
        """Returns a caller's message, after checking its credential if the flag requires one."""
        told = web.parsed(body)
        if told.pop("credential", None) not in self.credentials and self.flags[flag] == "true":
            raise web.Answer(401, "not authenticated")
        return told

    def hear(self, told):
        """Registers an agent, or updates it and its tasks."""
        name = told.get("id") or f"{self.id}-S{uuid.uuid4()}"
        if name not in self.agents:
            logging.info("Registered agent %s at %s (%s)", name, told["pid"], told["hostname"])
        self.status_updates += told.get("tasks") != self.agents.get(name, {}).get("tasks")
        # Another agent at the same address has been replaced.
        self.agents = {other: agent for other, agent in self.agents.items() if agent["pid"] != told["pid"]}
        if not told.get("leaves"):
            self.agents[name] = told | {"id": name, "heard": time.monotonic()}
            if not name.startswith(self.id):
                self.agents[name]["reregistered_time"] = self.elected_time
            if told["pid"] not in self.closed:
                self.closed[told["pid"]] = 0.0
                threading.Thread(target=self.link, args=(told["pid"],), daemon=True, name="link").start()
        self.registry.store(self.agents)
        return {"id": name, "seconds": self.interval}

    def link(self, pid: str) -> None:
        """Stays connected to an agent, and records when its port was last closed. Never returns."""
        while True:
            try:
                with socket.create_connection(tuple(pid.rpartition("@")[2].split(":")), 15) as connection:
                    connection.recv(1)
            except OSError as failure:
                if isinstance(failure, ConnectionRefusedError):
                    self.closed[pid] = time.monotonic()
                time.sleep(0.5)

    def is_active(self, agent):
        """Like the real master, it notices an agent's exit, but not the loss of its power or network."""
        return time.monotonic() - agent["heard"] < 3 * self.interval or agent["heard"] > self.closed[agent["pid"]]

    def state(self):
        """Returns the supported part of the real master's /state."""
        agents, frameworks, orphans = [], {}, []
        for name, info in self.registrations.copy().items():
            frameworks[name] = info | {"id": name, "name": name, "active": True, "tasks": [], "completed_tasks": []}
        for agent in self.agents.values():
            told = {key: agent[key] for key in agent.keys() - {"tasks", "ended", "heard", "reserved_resources_full"}}
            agents.append(told | {"active": self.is_active(agent)})
        for told, key in (("tasks", "tasks"), ("ended", "completed_tasks")):
            for task in (task for agent in self.agents.values() for task in agent[told]):
                if task["framework_id"] in frameworks:
                    frameworks[task["framework_id"]][key].append(task)
                elif key == "tasks":
                    orphans.append(task)
        state = {"version": VERSION, "build": "stand-in", "id": self.id, "pid": self.identity.pid, "slaves": agents}
        state |= {"hostname": self.identity.hostname, "cluster": self.flags["cluster"], "flags": self.flags.reported()}
        state |= {"activated_slaves": sum(agent["active"] for agent in agents), "frameworks": list(frameworks.values())}
        state |= {"orphan_tasks": orphans}
        state |= {"leader": self.leader["pid"]} if self.leader else {}
        return state | ({"elected_time": self.elected_time} if self.leads() else {})

    def metrics(self):
        """Returns the supported part of the real master's metrics."""
        active = sum(map(self.is_active, self.agents.values()))
        metrics = {"master/elected": float(self.leads()), "master/slaves_active": active}
        metrics |= {"master/slaves_inactive": len(self.agents) - active, "master/frameworks_active": len(self.registrations)}
        metrics |= {"master/valid_status_updates": self.status_updates}
        # This metric exists only after the elected master has read the registry.
        return metrics | ({"registrar/registry_size_bytes": 451.0} if self.leads() and self.recovered else {})


def work(flags):
    for name in ("zk", "work_dir", "quorum"):
        if not flags[name]:
            raise program.Mistake(f"Flag --{name} is required")
    session = zookeeper.Session(flags["zk"], flags.seconds("zk_session_timeout"))
    master = Master(flags, program.Identity(flags, "master", 5050))
    server = web.Server(master.identity.address)
    server.authorize = master.authorize
    server.start(master.answer)

    def see(leader, contenders):
        master.see(leader, contenders)
        if leader:
            # The replicas of the real master's log find each other below this znode (src/master/main.cpp).
            session.call("ensure_path", f"{session.path}/log_replicas")

    master.registry.follow(lambda: None if master.leads() else master.leader)
    session.elect(session.path, master.published, see)
    return session


def main():
    return program.run("mesos-master", Flags(MASTER), work)
