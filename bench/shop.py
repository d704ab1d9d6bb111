"""The shop of the manual on a lab with the inventory of `init`, and what it does by this program's own eyes and connections."""

import collections
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import threading
import time
import tomllib
from typing import Any

from lab import ROOT, Lab, Violation

EXAMPLE = ROOT / "docs/examples/shop"
# By application: how the command line of its process begins, and its port.
PROGRAMS = {"db": (b"python3\0-c", 5432), "web": (b"python3\0-m", 8000), "cart": (b"busybox\0httpd", 80), "workers": (b"sleep\0", 0)}


@dataclasses.dataclass(frozen=True)
class Task:
    """The process of a task."""

    app: str
    id: str
    host: str
    address: str
    # The name of its working folder, which for the database is its volume.
    folder: str


def toml(value: Any) -> str:
    """A value in TOML, whose strings and numbers are JSON's."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(inner)}" for key, inner in value.items()) + "}"
    return "[" + ", ".join(map(toml, value)) + "]" if isinstance(value, list) else json.dumps(value)


class Shop(Lab):
    """Three masters and three agents, of which the last is a spare one."""

    def __init__(self, tool: pathlib.Path, folder: pathlib.Path, subnet: str, packages: pathlib.Path) -> None:
        [release] = [path.name for path in packages.iterdir() if not path.name.startswith(".")]
        super().__init__(tool, folder, subnet, 3, 3, "--like-init", "--release", release)
        self.inventory = tomllib.loads((folder / "lab/inventory.toml").read_text()) | tomllib.loads((EXAMPLE / "policy.toml").read_text())
        self.spare = self.inventory["hosts"].pop()
        self.inventory["packages"]["repo"] = str(packages.resolve())
        self.inventory["ssh"] |= {"identity_file": "lab/id_ed25519", "known_hosts": "lab/known_hosts"}
        self.inventory["vars"]["marathon_options"]["mesos_role"] = "shop"
        # The shop fills one agent, on any machine. The members of etcd share few processors, and must not take that for a failure.
        self.inventory["vars"] |= {"mesos_agent_resources": {"cpus": 2, "mem": 2048}, "etcd_election_timeout": 3000}
        self.inventory["vars"] |= {"etcd_heartbeat_interval": 300, "mesos_dns_external": False}
        self.apps = {app["id"].removeprefix("/shop/"): app for app in json.loads((EXAMPLE / "apps.json").read_text())}
        # By volume: its host, and the orders that it has accepted.
        self.orders: dict[str, tuple[str, set[str]]] = {}

    def begin(self, command: str, *arguments: str) -> subprocess.Popen[str]:
        (self.folder / "inventory.toml").write_text("".join(f"{key} = {toml(value)}\n" for key, value in self.inventory.items()))
        return super().begin(command, *arguments)

    def hosts(self, role: str = "") -> list[str]:
        return [host["name"] for host in self.inventory["hosts"] if host["name"].startswith(role)]

    def load_image(self, agent: str) -> None:
        image = subprocess.run([EXAMPLE / "busybox-image"], capture_output=True, check=True).stdout
        command = [self.tool, "lab", "ssh", "--dir", self.folder / "lab", agent, "--", "docker import - busybox"]
        subprocess.run(command, input=image, capture_output=True, check=True)

    def launch(self) -> None:
        (self.folder / "apps.json").write_text(json.dumps(list(self.apps.values())))
        self.must("apps launch", "--file", str(self.folder / "apps.json"))

    def tasks(self) -> list[Task]:
        """The tasks that have a process in this lab."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                line = (process / "cmdline").read_bytes()
                app = next((app for app, (program, _) in PROGRAMS.items() if line.startswith(program)), None)
                task = app and re.search(rf"MESOS_TASK_ID=(shop_{app}\.[\w-]+)", (process / "environ").read_text(errors="replace"))
                host = task and re.search(rf"/{self.id}/([\w-]+)", (process / "cgroup").read_text())
                # busybox forks for each request.
                if not (app and task and host) or app == "cart" and not re.search(r"NSpid:.*\t1\n", (process / "status").read_text()):
                    continue
                own = re.search(r"(192\.168\.[\d.]+)\n\s+/32 host LOCAL", (process / "net/fib_trie").read_text())
                found.append(Task(app, task[1], host[1], own[1] if own else "", os.path.basename(os.readlink(process / "cwd"))))
            except OSError:
                continue
        return found

    def ask(self, agent: str, task: Task, path: str = "", method: str = "GET") -> str | None:
        """The answer of a task to a request from an agent's network."""
        url = f"http://{task.address}:{PROGRAMS[task.app][1]}/{path}"
        command = ["nsenter", f"--net=/run/netns/{self.id}-{agent}", "curl", "-sf", "--noproxy", "*", "-m", "5", "-X", method, url]
        done = subprocess.run(command, capture_output=True, text=True)
        return done.stdout if done.returncode == 0 else None

    def lack(self) -> str:
        """What keeps the shop from being whole; nothing if each application has its instances, and all agents reach them."""
        tasks = self.tasks()
        counts = collections.Counter(task.app for task in tasks)
        for name, app in self.apps.items():
            if counts[name] != app.get("instances", 1):
                return f"{name} has {counts[name]} processes for {app.get('instances', 1)} instances"
        for task in tasks:
            for agent in self.hosts("agent") if PROGRAMS[task.app][1] else []:
                if self.ask(agent, task) is None:
                    return f"{agent} does not reach {task.id} at {task.address} on {task.host}"
        return ""

    def await_whole(self, seconds: int, after: str) -> None:
        end = time.time() + seconds
        while lack := self.lack():
            if time.time() > end:
                raise Violation(f"{seconds} s after {after}, {lack}")
            time.sleep(1)

    def check_unique(self) -> None:
        tasks = self.tasks()
        for values in ([task.id for task in tasks], [task.address for task in tasks if task.address]):
            if twice := [value for value, count in collections.Counter(values).items() if count > 1]:
                raise Violation(f"twice at the same time: {twice}")

    def check_orders(self, new: str) -> None:
        """Reads the earlier orders back from each replica, and writes a new one."""
        replicas = {task.folder: task for task in self.tasks() if task.app == "db"}
        if gone := self.orders.keys() - replicas.keys():
            raise Violation(f"no task has the volumes {sorted(gone)}, and nothing has named their loss")
        for volume, task in replicas.items():
            _, orders = self.orders.setdefault(volume, (task.host, set()))
            if lost := orders - set(re.findall(r"order-\d+", self.ask(task.host, task) or "")):
                raise Violation(f"the database on {task.host} has lost {sorted(lost)}")
            if self.ask(task.host, task, new, "PUT") is None:
                raise Violation(f"the database on {task.host} takes no order")
            orders.add(new)


class Customer(threading.Thread):
    """Asks the web service all the time. Like a load balancer, it tries each instance, and looks for new ones if none answers."""

    def __init__(self, shop: Shop) -> None:
        super().__init__(daemon=True)
        self.shop = shop
        self.leaves = threading.Event()
        self.unanswered: list[str] = []
        self.start()

    def is_served(self, tasks: list[Task]) -> bool:
        return any(self.shop.ask(task.host, task) for task in tasks)

    def run(self) -> None:
        known: list[Task] = []
        while not self.leaves.wait(0.5):
            if not self.is_served(known):
                known = [task for task in self.shop.tasks() if task.app == "web"]
                if not self.is_served(known):
                    self.unanswered.append(time.strftime("%T"))
