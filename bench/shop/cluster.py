"""Runs the manual's shop, with more databases and fewer workers, on a lab, and looks at it independently of the tool."""

import collections
import contextlib
import dataclasses
import http.client
import json
import pathlib
import re
import subprocess
import threading
import time
import tomllib
from typing import Any

from shop.hardware import Hardware, unmount_disks
from lab import ROOT, Violation
from tuned import ETCD_TUNING, TunedLab

type Json = dict[str, Any]

EXAMPLE = ROOT / "docs/examples/shop"
# On each agent, outside the file system that a power loss affects.
RECORDS = "/var/tmp/shop"
REPORTS = f"{RECORDS}/reports"
# The instance counts that each database can have.
DATABASES = {"db": [1, 2], "ledger": [1, 2], "stock": [1, 2], "journal": [1, 2, 3]}
# Each application's command line prefix and port.
PROGRAMS = {
    "db": (b"python3\0-I", 5432),
    "ledger": (b"python3\0-I", 80),
    "stock": (b"python3\0-I", 0),
    "journal": (b"python3\0-I", 0),
    "web": (b"python3\0-c", 8000),
    "cart": (b"busybox\0httpd", 80),
    "workers": (b"sleep\0", 0),
}
# The seconds after which the masters may remove an unreachable agent. They take up to one ping longer.
REMOVAL = 25
# What differs from the defaults.
SETTINGS: Json = {
    # Memory and disk are measured.
    "mesos_agent_resources": {"cpus": 2},
    # Sandboxes are deleted within the campaign.
    "mesos_agent_flags": {"gc_delay": "30secs"},
    "mesos_master_flags": {"slave_ping_timeout": "5secs", "max_slave_ping_timeouts": REMOVAL // 5},
    "marathon_options": {
        "reconciliation_initial_delay": 5000,
        "reconciliation_interval": 10000,
        "scale_apps_initial_delay": 5000,
        "scale_apps_interval": 10000,
        "min_revive_offers_interval": 1000,
        "decline_offer_duration": 10000,
    },
    # A JVM without the optimising compiler needs much less CPU time to start.
    "marathon_java_options": ["-Xmx512m", "-XX:TieredStopAtLevel=1"],
    **ETCD_TUNING,
}


def as_database(app: Json, volumes: list[str]) -> Json:
    """Gives an application these persistent volumes and the program tasks/database.py. In Docker, it gets Python from its host."""
    mounts: list[Json] = [{"containerPath": name, "mode": "RW", "persistent": {"size": 10}} for name in volumes]
    container, paths = app["container"] | {"volumes": mounts}, volumes
    if docker := container.get("docker"):
        paths = [f"/{name}" for name in volumes]
        mounts += [{"containerPath": f"/{name}", "hostPath": name, "mode": "RW"} for name in volumes]
        shared = [f"{path}:{path}:ro" for path in ("/bin", "/etc/alternatives", "/lib", "/lib64", "/usr")] + [f"{RECORDS}:{RECORDS}"]
        container["docker"] = docker | {"parameters": docker.get("parameters", []) + [{"key": "volume", "value": it} for it in shared]}
    env = {"PROGRAM": (ROOT / "bench/tasks/database.py").read_text(), "VOLUMES": " ".join(paths), "REPORTS": REPORTS}
    if port := PROGRAMS[app["id"].removeprefix("/shop/")][1]:
        env["LISTEN"] = str(port)
    program = {"cmd": 'exec python3 -I -S -c "$PROGRAM"', "env": env, "cpus": 0.05, "mem": 64, "maxLaunchDelaySeconds": 10}
    return {"instances": 1} | app | program | {"container": container}


def definitions() -> dict[str, Json]:
    """Each containerizer has a database with replicas and one without, and one of these has two volumes."""
    apps = {app["id"].removeprefix("/shop/"): app for app in json.loads((EXAMPLE / "apps.json").read_text())}
    docker = {"type": "DOCKER", "docker": {"image": "busybox"}}
    return apps | {
        "db": as_database(apps["db"], ["data"]),
        "ledger": as_database(apps["ledger"], ["data"]),
        "stock": as_database({"id": "/shop/stock", "ports": [], "container": {"type": "MESOS"}}, ["data", "log"]),
        "journal": as_database({"id": "/shop/journal", "ports": [], "container": docker, "instances": 2}, ["data", "log"]),
        "workers": apps["workers"] | {"instances": 2},
    }


def app_of(task: str) -> str:
    return task.removeprefix("shop_").partition(".")[0]


def tasks_in(app: Json, state: str) -> list[str]:
    """Marathon also lists a stopped task that has volumes, but without `stagedAt`."""
    return [task["id"] for task in app["tasks"] if task.get("stagedAt") and task.get("state") == state]


@dataclasses.dataclass(frozen=True)
class Task:
    """The process of a task."""

    app: str
    id: str
    host: str
    address: str
    pid: int


class Shop(TunedLab):
    """Three masters and three agents, of which the last is a spare one without roles."""

    def __init__(self, tool: pathlib.Path, folder: pathlib.Path, subnet: str, packages: pathlib.Path, keep: bool) -> None:
        self.keep = keep
        is_reused = keep and (folder / "inventory.toml").exists()
        if not is_reused:
            (folder / "inventory.toml").unlink(missing_ok=True)
            unmount_disks(folder)
        super().__init__(tool, folder, subnet, packages, 3, 3, reuse=is_reused)
        self.hardware = Hardware(self)
        if not is_reused:
            self.inventory |= tomllib.loads((EXAMPLE / "policy.toml").read_text())
            self.inventory["hosts"][-1]["roles"] = []
            self.hardware.install()
        self.inventory["vars"] |= SETTINGS
        self.save_inventory()
        self.apps = definitions()
        # The master that is queried first, since one that is away costs a timeout.
        self.responding = ""

    def close(self) -> None:
        if not self.keep:
            (self.folder / "inventory.toml").unlink()
            self.lab("power-off")
            unmount_disks(self.folder)
            self.lab("down")

    def members(self) -> list[str]:
        return self.hosts("master") + self.hosts("agent")

    def prepare_agents(self) -> None:
        """Gives each new agent the image, and the file without which no database starts."""
        for agent in (agent for agent in self.hosts("agent") if not self.reports(agent).exists()):
            image = subprocess.run([EXAMPLE / "busybox-image"], capture_output=True, check=True).stdout
            script = f"docker import - busybox && install -D -m 666 /dev/null {REPORTS}"
            command = [self.tool, "lab", "ssh", "--dir", self.folder / "lab", agent, "--", script]
            subprocess.run(command, input=image, capture_output=True)

    def reports(self, host: str) -> pathlib.Path:
        return pathlib.Path(f"{self.folder}/lab/hosts/{host}/upper{REPORTS}")

    def agent_id(self, host: str) -> str:
        """Empty if the agent has none, or its disk has lost power."""
        try:
            return (self.hardware.var_lib(host) / ".disks/mesos/meta/slaves/latest").readlink().name
        except OSError:
            return ""

    def request(self, host: str, port: int, path: str, method: str = "GET", body: Json | None = None) -> tuple[int, bytes]:
        """The status is 0 if there is no response."""
        headers = {"Accept": "application/json", "Content-Type": "application/json"} | (self.marathon_login() if port == 8080 else {})
        try:
            with contextlib.closing(http.client.HTTPConnection(self.address[host], port, timeout=10 if body else 3)) as connection:
                connection.request(method, path, json.dumps(body) if body else None, headers)
                response = connection.getresponse()
                return response.status, response.read()
        except OSError, http.client.HTTPException:
            return 0, b""

    def marathon(self, timeout: float = 0) -> tuple[str, dict[str, Json]] | None:
        """A master whose Marathon responds within that many seconds, and the applications with their tasks."""
        end = time.time() + timeout
        while True:
            for master in sorted(self.hosts("master"), key=lambda master: master != self.responding):
                status, body = self.request(master, 8080, "/v2/apps?embed=apps.tasks&embed=apps.deployments")
                if status == 200:
                    self.responding = master
                    return master, {app["id"].removeprefix("/shop/"): app for app in json.loads(body)["apps"]}
            if time.time() > end:
                return None
            time.sleep(1)

    def is_registered(self, agent: str) -> bool:
        status, body = self.request(agent, 5051, "/metrics/snapshot")
        return status == 200 and json.loads(body).get("slave/registered") == 1

    def tasks(self) -> list[Task]:
        """The tasks that have a process in this lab."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                line = (process / "cmdline").read_bytes()
                if not any(line.startswith(prefix) for prefix, _ in PROGRAMS.values()):
                    continue
                host = re.search(rf"/{self.id}/([\w-]+)", (process / "cgroup").read_text())
                task = host and re.search(r"MESOS_TASK_ID=(shop_(\w+)\.[\w-]+)", (process / "environ").read_text(errors="replace"))
                # busybox forks for each request.
                is_fork = line.startswith(b"busybox") and not re.search(r"NSpid:.*\t1\n", (process / "status").read_text())
                if is_fork or not (host and task and line.startswith(PROGRAMS[task[2]][0])):
                    continue
                own = re.search(r"(192\.168\.[\d.]+)\n\s+/32 host LOCAL", (process / "net/fib_trie").read_text())
                address = own[1] if own and PROGRAMS[task[2]][1] else ""
                found.append(Task(task[2], task[1], host[1], address, int(process.name)))
            except OSError:
                continue
        return found

    def reaches(self, agent: str, task: Task) -> bool:
        """Whether a task responds to a request from an agent's network."""
        curl = ["curl", "-sf", "--noproxy", "*", "-m", "5", f"http://{task.address}:{PROGRAMS[task.app][1]}/"]
        command = ["nsenter", f"--net=/run/netns/{self.id}-{agent}", *curl]
        return bool(task.address) and subprocess.run(command, capture_output=True).returncode == 0

    def lack(self) -> str:
        """Why the shop is unhealthy; nothing if each stateless application has its instances, and all agents reach all services."""
        tasks = self.tasks()
        counts = collections.Counter(task.app for task in tasks)
        for name, app in self.apps.items():
            if name not in DATABASES and counts[name] != app.get("instances", 1):
                return f"{name} has {counts[name]} processes for {app.get('instances', 1)} instances"
        for task in tasks:
            for agent in self.hosts("agent") if PROGRAMS[task.app][1] else []:
                if not self.reaches(agent, task):
                    return f"{agent} does not reach {task.id} at {task.address} on {task.host}"
        return ""

    def check_unique(self) -> None:
        tasks = self.tasks()
        for values in ([task.id for task in tasks], [task.address for task in tasks if task.address]):
            if twice := [value for value, count in collections.Counter(values).items() if count > 1]:
                raise Violation(f"twice at the same time: {twice}")


class Customer(threading.Thread):
    """Polls the web service. Like a load balancer, it tries each instance, and looks for new ones if none responds."""

    def __init__(self, shop: Shop) -> None:
        super().__init__(daemon=True)
        self.shop = shop
        self.leaves = threading.Event()
        self.unanswered: list[str] = []
        self.start()

    def is_served(self, tasks: list[Task]) -> bool:
        return any(self.shop.reaches(task.host, task) for task in tasks)

    def run(self) -> None:
        known: list[Task] = []
        while not self.leaves.wait(1):
            if not self.is_served(known):
                known = [task for task in self.shop.tasks() if task.app == "web"]
                if not self.is_served(known) and not self.leaves.is_set():
                    self.unanswered.append(time.strftime("%T"))
