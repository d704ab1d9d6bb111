"""Runs the manual's shop on a lab, and observes it independently of the tool."""

import collections
import dataclasses
import json
import pathlib
import re
import subprocess
import threading
import time
import tomllib
from typing import Any

from hardware import Hardware, unmount_disks
from lab import ROOT, Violation
from tuned import ETCD_TUNING, TunedLab

EXAMPLE = ROOT / "docs/examples/shop"
# Each application's command line prefix and port.
PROGRAMS = {
    "db": (b"python3\0-c", 5432),
    "web": (b"python3\0-c", 8000),
    "cart": (b"busybox\0httpd", 80),
    "ledger": (b"busybox\0httpd", 80),
    "workers": (b"sleep\0", 0),
}
# Each database's HTTP method and path prefix for storing an order.
DATABASES = {"db": ("PUT", ""), "ledger": ("GET", "?")}
# What differs from the defaults.
SETTINGS: dict[str, Any] = {
    # The shop fills one agent, on any machine. Memory and disk are measured.
    "mesos_agent_resources": {"cpus": 2},
    # Sandboxes are deleted within the campaign, and an agent is removed after 75 s.
    "mesos_agent_flags": {"gc_delay": "30secs"},
    "mesos_master_flags": {"max_slave_ping_timeouts": 5},
    **ETCD_TUNING,
}


@dataclasses.dataclass(frozen=True)
class Task:
    """The process of a task."""

    app: str
    id: str
    host: str
    address: str


class Shop(TunedLab):
    """Three masters and three agents, of which the last is a spare one."""

    def __init__(self, tool: pathlib.Path, folder: pathlib.Path, subnet: str, packages: pathlib.Path) -> None:
        unmount_disks(folder)
        super().__init__(tool, folder, subnet, packages, 3, 3)
        self.inventory |= tomllib.loads((EXAMPLE / "policy.toml").read_text())
        self.spare = self.inventory["hosts"].pop()
        self.inventory["vars"] |= SETTINGS
        self.hardware = Hardware(self)
        self.apps = {app["id"].removeprefix("/shop/"): app for app in json.loads((EXAMPLE / "apps.json").read_text())}
        # All orders that a database has acknowledged, and by database those that its tasks must still serve.
        self.acknowledged: set[str] = set()
        self.in_use: dict[str, set[str]] = {name: set() for name in DATABASES}

    def close(self) -> None:
        self.lab("power-off")
        unmount_disks(self.folder)
        self.lab("down")

    def load_image(self, agent: str) -> None:
        image = subprocess.run([EXAMPLE / "busybox-image"], capture_output=True, check=True).stdout
        command = [self.tool, "lab", "ssh", "--dir", self.folder / "lab", agent, "--", "docker import - busybox"]
        subprocess.run(command, input=image, capture_output=True, check=True)

    def tasks(self) -> list[Task]:
        """The tasks that have a process in this lab."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                line = (process / "cmdline").read_bytes()
                task = re.search(r"MESOS_TASK_ID=(shop_(\w+)\.[\w-]+)", (process / "environ").read_text(errors="replace"))
                app = task and line.startswith(PROGRAMS[task[2]][0]) and task[2]
                host = task and re.search(rf"/{self.id}/([\w-]+)", (process / "cgroup").read_text())
                # busybox forks for each request.
                is_fork = line.startswith(b"busybox") and not re.search(r"NSpid:.*\t1\n", (process / "status").read_text())
                if is_fork or not (app and task and host):
                    continue
                own = re.search(r"(192\.168\.[\d.]+)\n\s+/32 host LOCAL", (process / "net/fib_trie").read_text())
                found.append(Task(app, task[1], host[1], own[1] if own else ""))
            except OSError:
                continue
        return found

    def ask(self, agent: str, task: Task, path: str = "", method: str = "GET") -> str | None:
        """A task's response to a request from an agent's network."""
        url = f"http://{task.address}:{PROGRAMS[task.app][1]}/{path}"
        command = ["nsenter", f"--net=/run/netns/{self.id}-{agent}", "curl", "-sf", "--noproxy", "*", "-m", "5", "-X", method, url]
        done = subprocess.run(command, capture_output=True, text=True)
        return done.stdout if done.returncode == 0 else None

    def lack(self) -> str:
        """Why the shop is unhealthy; nothing if each application has its instances, and all agents reach them."""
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

    def served(self, database: str) -> set[str]:
        """The orders that the running tasks of a database have."""
        listings = (self.ask(task.host, task) or "" for task in self.tasks() if task.app == database)
        return {order for listing in listings for order in re.findall(r"order-[\d-]+", listing)}

    def check_disks(self) -> None:
        if lost := self.acknowledged - self.hardware.files("order-*"):
            raise Violation(f"these acknowledged writes are gone from every disk: {sorted(lost)}")

    def check_orders(self, seed: int) -> None:
        """Reads the earlier orders back, and writes a new one to each task of a database."""
        self.check_disks()
        for name in DATABASES:
            if lost := self.in_use[name] - self.served(name):
                raise Violation(f"no task of {name} serves {sorted(lost)}, and the tool has not reported their loss")
        for task in (task for task in self.tasks() if task.app in DATABASES):
            (method, path), order = DATABASES[task.app], f"order-{seed}-{len(self.acknowledged)}"
            if self.ask(task.host, task, path + order, method) is None:
                raise Violation(f"{task.id} on {task.host} accepts no order")
            self.acknowledged.add(order)
            self.in_use[task.app].add(order)


class Customer(threading.Thread):
    """Polls the web service. Like a load balancer, it tries each instance, and looks for new ones if none responds."""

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
