"""The agent: finds the leading master, registers with it, and runs the tasks that a framework requests."""

import logging
import os
import pathlib
import re
import signal
import threading

from standin import VERSION, modules, program, storage, web, zookeeper
from standin.flags import SLAVE, Flags
from standin.tasks import Tasks, read_json, run


def measured(work_dir):
    """Returns the resources that an agent offers unless `--resources` names them (Containerizer::resources)."""
    os.makedirs(work_dir, exist_ok=True)
    volume = os.statvfs(work_dir)
    mem, disk = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20, volume.f_blocks * volume.f_frsize >> 20
    mem, disk = mem - 1024 if mem >= 2048 else mem // 2, disk - 5120 if disk >= 10240 else disk // 2
    return {"cpus": os.cpu_count(), "mem": mem, "disk": disk, "ports": "[31000-32000]"}


def pairs(flag, text):
    """Parses key:value;key:value, with numbers as numbers."""
    values = {}
    for pair in filter(None, (part.strip() for part in text.split(";"))):
        key, _, value = (part.strip() for part in pair.partition(":"))
        if not key or not value:
            raise program.Mistake(f"Failed to load flag '{flag}': '{pair}' is not key:value")
        values[key] = float(value) if re.fullmatch(r"\d+(\.\d+)?", value) else value
    return values


class Agent:
    """An agent with its properties, its registration and its tasks."""

    def __init__(self, flags, identity, commands):
        self.flags, self.meta = flags, f"{flags['work_dir']}/meta/slaves"
        self.info = {"hostname": identity.hostname, "pid": identity.pid, "version": VERSION}
        self.info["attributes"] = pairs("attributes", flags["attributes"])
        self.info["resources"] = measured(flags["work_dir"]) | pairs("resources", flags["resources"])
        self.leader, self.registered, self.news = None, False, threading.Event()
        self.tasks = Tasks(flags, commands, identity, self.news.set)
        # An agent that finds the record of another boot is a new one.
        boot, now = pathlib.Path(flags["work_dir"], "meta/boot_id"), pathlib.Path("/proc/sys/kernel/random/boot_id").read_text()
        if not boot.exists() or boot.read_text().strip() == now.strip():
            self.recover(f"{self.meta}/latest")
        boot.parent.mkdir(parents=True, exist_ok=True)
        boot.write_text(now)
        self.tasks.recover(self.info.get("id"))
        collecting = (flags["work_dir"], flags.seconds("gc_delay"), self.info.get("id"), self.tasks.sandboxes)
        threading.Thread(target=storage.collect_garbage, args=collecting, daemon=True, name="gc").start()

    def recover(self, latest):
        """Recovers the id of the last agent. `latest` links to its folder, and slave.info has its properties."""
        if not (old := storage.read_slave_info(pathlib.Path(latest, "slave.info"))):
            return
        for key in ("hostname", "attributes", "resources"):
            if old[key] != self.info[key]:
                what = f"Incompatible agent info: {key} was {old[key]} and is {self.info[key]}"
                how = f"To begin as a new agent, at the cost of the tasks of the old one: rm -f {latest}"
                raise program.Mistake(f"Failed to perform recovery: {what}. {how}")
        self.info["id"] = old["id"]
        logging.info("Recovered as agent %s", old["id"])

    def see(self, leader, _contenders):
        if leader != self.leader:
            self.leader, self.registered = leader, False
            logging.info("The leading master is %s", leader and leader["pid"])
            self.news.set()

    def leave(self, *_):
        """Unregisters, ends the tasks and the agent; its next start is that of a new one."""
        tell, self.report = self.report, lambda _: 60.0
        tell(self.leader, leaves=True)
        self.tasks.lock.acquire()  # For good: the monitor must not clear the same tasks.
        for task in self.tasks.values():
            self.tasks.clear(task)
        os.remove(f"{self.meta}/latest")
        program.give_up("Unregistered and shut down")

    def keep_registered(self):
        """Reports this agent and its tasks to the leading master. Never returns."""
        while True:
            self.news.clear()
            leader, pause = self.leader, self.flags.seconds("registration_backoff_factor")
            if leader:
                try:
                    pause = self.report(leader)
                except (web.Answer, OSError) as failure:
                    if self.registered:
                        logging.warning("The master does not take the report: %s", failure)
                    self.registered = False
            self.news.wait(pause)

    def report(self, leader, **more):
        """Sends a report to a master, and returns the number of seconds until the next one."""
        known = {"credential": read_json(self.flags["credential"])} if self.flags["credential"] else {}
        reserved = more["reserved_resources_full"] = {}
        for name, role in self.tasks.volumes().items():
            reserved.setdefault(role, []).append({"name": "disk", "disk": {"persistence": {"id": name}}})
        told = web.ask("POST", leader["address"], "/stand-in/agent", self.info | self.tasks.report() | known | more)
        if "id" not in self.info:
            self.info["id"] = told["id"]
            os.makedirs(f"{self.meta}/{told['id']}", exist_ok=True)
            storage.write_slave_info(pathlib.Path(self.meta, told["id"], "slave.info"), self.info)
            # ln replaces a link atomically.
            run("ln", "-sfnT", told["id"], f"{self.meta}/latest")
        if not self.registered:
            logging.info("Registered with %s as %s", leader["pid"], told["id"])
        # The registration counts only if the master is still the leader.
        self.registered = leader is self.leader
        return told["seconds"]

    def frameworks(self) -> list:
        """Returns the tasks as in an agent's /state, where each has an executor with the same ID."""
        executors: dict = {}
        for task in self.tasks.report()["tasks"]:
            executors.setdefault(task["framework_id"], []).append({"id": task["id"], "tasks": [task], "queued_tasks": []})
        return [{"id": name, "name": name, "checkpoint": True, "executors": own} for name, own in executors.items()]

    def answer(self, method, path, body):
        path = path.removeprefix("/slave(1)").removesuffix(".json")
        if path == "/health":
            return ""
        if path == "/state":
            return self.info | {"build": "stand-in", "flags": self.flags.reported(), "frameworks": self.frameworks()}
        if path == "/metrics/snapshot":
            return {"slave/registered": float(self.registered), "slave/tasks": len(self.tasks)}
        if method == "POST" and path.startswith("/stand-in/"):
            asked = web.parsed(body)
            if asked["agent"] != self.info.get("id"):
                raise web.Answer(409, f"this is not the agent {asked['agent']}")
            if path == "/stand-in/kill":
                if task := self.tasks.get(asked["name"]):
                    task.killing = True
            elif path == "/stand-in/destroy":
                self.tasks.checkpoint({name: role for name, role in self.tasks.volumes().items() if name != asked["volume"]})
            elif why := self.tasks.launch(**asked):
                raise web.Answer(409, why)
            else:
                # The framework may read the new task from the master's state next.
                self.report(self.leader)
            self.news.set()
            return True
        raise web.Answer(404, "no such endpoint\n")


def work(flags):
    if not flags["master"].strip():
        raise program.Mistake("Flag --master is required: zk://host:port/path")
    session, commands = zookeeper.Session(flags["master"]), modules.load(flags)
    os.makedirs(flags["work_dir"], exist_ok=True)
    identity = program.Identity(flags, "slave(1)", 5051)
    server = web.Server(identity.address)
    agent = Agent(flags, identity, commands)
    server.start(agent.answer)
    signal.signal(signal.SIGUSR1, agent.leave)
    threading.Thread(target=agent.keep_registered, daemon=True, name="registration").start()
    session.elect(session.path, watcher=agent.see)
    return session


def main():
    return program.run("mesos-slave", Flags(SLAVE), work)
