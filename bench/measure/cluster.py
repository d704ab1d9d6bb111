"""The main job: a cluster of three masters and seven agents with both containerizers, and the cluster of the quick start."""

import collections
import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import shutil
import sys
import tomllib
from collections.abc import Iterator
from typing import Any

from by_hand import Installation
from hosts import Host, ssh
from shell import ROOT, Failed, call, seconds
from tools import WORK, Ours, Pyinfra, profile
from workloads import BY_HAND, FIRST, FLOOR, FLOORS, NOTE, NOTHING, TASKS

MASTERS, AGENTS = 3, 7
RECEIPT = "cat /var/lib/calico-mesos-install/receipt.json"
# Short runs vary most.
REPETITIONS = 5
# Creates an image for tasks from calico-node, which every agent has.
IMAGE = """docker export calico-node | docker import - bench"""


@dataclasses.dataclass(frozen=True)
class Bed:
    """Where clusters are booted: the tool, the lab directory with `dist` beside it, and the subnet."""

    program: pathlib.Path
    lab: pathlib.Path
    subnet: str

    @property
    def inventory(self) -> pathlib.Path:
        return self.lab / "inventory.toml"

    @contextlib.contextmanager
    def booted(self, masters: int, agents: int, *options: str) -> Iterator[list[Host]]:
        """New hosts, with the inventory that `lab up` writes."""
        self.down()
        try:
            sizes = ["--masters", masters, "--agents", agents]
            call(self.program, "lab", "up", "--dir", self.lab, "--subnet", self.subnet, *sizes, *options, cwd=self.lab.parent)
            made = tomllib.loads(self.inventory.read_text())["hosts"]
            yield [Host(host["name"], host["address"], host["address"], 22, self.lab) for host in made]
        finally:
            self.down()

    def down(self) -> None:
        if (self.lab / "lab.json").exists():
            self.inventory.unlink(missing_ok=True)
            call(self.program, "lab", "down", "--dir", self.lab)
        # Each first run generates its own secrets and certificates.
        shutil.rmtree(self.lab / "tls", ignore_errors=True)
        (self.lab / "secrets.toml").unlink(missing_ok=True)

    def command(self, *words: str) -> list[str | pathlib.Path]:
        return [self.program, "--roles", WORK / Ours.name, words[0], self.inventory, *words[1:]]


class Cluster:
    """Durations by workload and tool. Each host also has ten files that no service reads, for a change without a restart."""

    def __init__(self, bed: Bed, rival: Pyinfra | None) -> None:
        self.bed, self.rival, self.note = bed, rival, 0
        self.seconds: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
        self.profiles: dict[str, list[dict[str, float]]] = collections.defaultdict(list)
        self.programs: dict[int, int] = {}

    def measure(self, rounds: int) -> dict[str, Any]:
        for number in range(rounds):
            with self.booted() as hosts:
                self.keep(FIRST, FLOOR, self.install(hosts))
            with self.booted() as hosts:
                self.keep(FIRST, BY_HAND, self.by_hand(hosts))
            with self.booted() as hosts:
                self.apply(FIRST, changed=len(hosts))
                call(*self.bed.command("verify"))
                for _ in range(REPETITIONS):
                    self.apply(NOTHING, changed=0)
                    self.floor(NOTHING, hosts)
                    self.apply_change()
                    self.floor(NOTE, hosts)
                if self.rival and number == 0:
                    self.compare(self.rival, hosts)
                if number == 0:
                    self.with_tasks(hosts)
        return {"masters": MASTERS, "agents": AGENTS, "seconds": self.seconds, "profiles": self.profiles, "programs": self.programs}

    def repeat(self, workload: str, hosts: list[Host]) -> None:
        for _ in range(REPETITIONS):
            self.apply(workload, changed=0)
            self.floor(workload, hosts)

    def with_tasks(self, hosts: list[Host]) -> None:
        """Counts the programs of a run with two tasks on each agent and with ten, half of them in Docker, and times it."""
        agents, file = hosts[MASTERS:], self.bed.lab / "apps.json"
        call(*self.bed.command("apply", "--yes"))
        ssh(agents, IMAGE)
        ssh(agents[:1], "docker network create --driver calico --ipam-driver calico bench")
        [namespace] = ssh(agents[-1:], "readlink /proc/self/ns/pid")
        in_docker = {"type": "DOCKER", "docker": {"image": "bench", "parameters": [{"key": "net", "value": "bench"}]}}
        kinds: list[dict[str, Any]] = [{"ipAddress": {"groups": ["bench"]}}, {"container": in_docker}]
        common = {"cmd": "sleep 36000", "cpus": 0.01, "mem": 32, "instances": AGENTS, "constraints": [["hostname", "UNIQUE"]]}
        for tasks in range(1, 11):
            file.write_text(json.dumps({"id": f"/bench/{tasks}"} | common | kinds[tasks % 2]))
            call(self.bed.program, "--roles", WORK / Ours.name, "apps", "launch", self.bed.inventory, "--file", file)
            if tasks in (2, 10):
                apply = self.bed.command("apply", "--yes", "--limit", agents[-1].name)
                self.programs[tasks] = len(call(ROOT / "bench/programs", namespace.strip(), *apply).split())
        self.repeat(TASKS, hosts)

    def by_hand(self, hosts: list[Host]) -> float:
        """The seconds of the steps of `explain`, after which nothing may be left to do."""
        # `plan` generates the secrets and certificates.
        call(*self.bed.command("plan"))
        installation = Installation({host: call(*self.bed.command("explain", "--host", host.name)) for host in hosts}, self.render())
        took = float(seconds(installation.run))
        call(*self.bed.command("plan", "--detailed-exitcode"))
        return took

    def render(self) -> pathlib.Path:
        rendered = self.bed.lab.parent / "rendered"
        call(*self.bed.command("render", "--out", str(rendered)))
        return rendered

    @contextlib.contextmanager
    def booted(self) -> Iterator[list[Host]]:
        with self.bed.booted(MASTERS, AGENTS, "--var", f"bench_note={self.note}") as hosts:
            self.edit("roles = [", 'roles = ["bench-notes", ')
            yield hosts

    def edit(self, old: str, new: str) -> None:
        text = self.bed.inventory.read_text()
        if old not in text:
            raise Failed(f"{self.bed.inventory} lacks `{old}`")
        self.bed.inventory.write_text(text.replace(old, new))

    def change(self) -> None:
        self.edit(f"bench_note = {self.note}\n", f"bench_note = {self.note + 1}\n")
        self.note += 1

    def apply_change(self) -> None:
        self.change()
        self.apply(NOTE, changed=MASTERS + AGENTS)

    def keep(self, workload: str, name: str, took: float) -> None:
        print(f"cluster, {workload}, {name}: {took:.2f} s", file=sys.stderr)
        self.seconds[workload][name].append(took)

    def apply(self, workload: str, changed: int) -> None:
        """Times a run, which must change the given number of hosts."""
        phases, summary = profile(self.bed.command("apply", "--yes", "--json"))
        if summary["hosts"]["changed"] != changed:
            raise Failed(f"{workload}: {summary['hosts']['changed']} hosts were changed instead of {changed}")
        self.keep(workload, Ours.name, phases["all"])
        self.profiles[workload].append(phases)

    def floor(self, workload: str, hosts: list[Host]) -> None:
        for name, options in FLOORS.items():
            self.keep(workload, name, seconds(ssh, hosts, "true", options))

    def install(self, hosts: list[Host]) -> float:
        """The seconds of scp and then dnf for the packages that the plan uploads, on all hosts at once."""
        events = map(json.loads, call(*self.bed.command("plan", "--json")).splitlines())
        steps = {event["host"]: event["steps"] for event in events if event["type"] == "plan"}
        files = {path.stem: path for path in self.bed.lab.parent.glob("dist/lab/*/*/*.rpm")}

        def on(host: Host) -> None:
            rpms = [files[step["package"]] for step in steps[host.name] if step["action"] == "upload"]
            call("scp", "-q", *host.options, *rpms, f"{host.door}:/root/")
            ssh([host], "dnf -y install /root/*.rpm", FLOORS[FLOOR])

        with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
            return float(seconds(lambda: list(pool.map(on, hosts))))

    def compare(self, rival: Pyinfra, hosts: list[Host]) -> None:
        """Has pyinfra maintain the same packages, files and units. It cannot form the cluster, so it makes no first run."""
        rendered = self.render()
        receipts = map(json.loads, ssh(hosts, RECEIPT))
        entries = [(host.name, {"ssh_hostname": host.door, "ssh_user": "root", "ssh_key": str(host.key),
                                "ssh_known_hosts_file": str(host.known_hosts), "rendered": str(rendered / host.name),
                                **{key: list(receipt[key]) for key in ("packages", "files", "units")}})
                   for host, receipt in zip(hosts, receipts, strict=True)]
        (rival.folder / "cluster_hosts.py").write_text(f"hosts = {entries!r}\n")
        for workload in (NOTHING, NOTE):
            if workload == NOTE:
                self.change()
                self.render()
            deploy = [rival.venv / "bin/pyinfra", "-y", "cluster_hosts.py", WORK / "pyinfra/cluster.py"]
            self.keep(workload, rival.name, seconds(call, *deploy, cwd=rival.folder))
            # Exits with 0 only if pyinfra has produced the same state as this tool.
            call(*self.bed.command("plan", "--detailed-exitcode"))


def quick_start(bed: Bed) -> dict[str, float]:
    """The seconds of the first `apply` and of `verify --tasks`, as `scripts/quickstart` runs them."""
    with bed.booted(1, 2):
        return {"apply": seconds(call, *bed.command("apply", "--yes")), "verify": seconds(call, *bed.command("verify", "--tasks"))}
