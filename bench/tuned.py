"""A lab with the defaults, tuned only for hosts that share few CPUs."""

import json
import pathlib
import subprocess
import tomllib
from typing import Any

from lab import Lab, release_of

# A member of etcd that waits for a CPU must not be taken for a failed one.
ETCD_TUNING = {"etcd_election_timeout": 3000, "etcd_heartbeat_interval": 300}
# A restarted agent kills the tasks that do not respond within two seconds.
AGENT_CPU_SHARES = 8192


def toml(value: Any) -> str:
    """A value in TOML, whose strings and numbers are JSON's."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(inner)}" for key, inner in value.items()) + "}"
    return "[" + ", ".join(map(toml, value)) + "]" if isinstance(value, list) else json.dumps(value)


def describe(settings: dict[str, Any]) -> str:
    """The differences from the defaults, for results."""
    listed = ", ".join(f"`{name} = {toml(value)}`" for name, value in settings.items())
    return f"{listed}; agents, load balancers and the first master have {AGENT_CPU_SHARES} CPU shares"


class TunedLab(Lab):
    """Each command gets the current value of `inventory`."""

    def __init__(
        self, tool: pathlib.Path, folder: pathlib.Path, subnet: str, packages: pathlib.Path, masters: int, agents: int, reuse: bool = False
    ) -> None:
        super().__init__(tool, folder, subnet, masters, agents, "--release", release_of(packages), reuse=reuse)
        self.inventory = tomllib.loads((folder / ("inventory.toml" if reuse else "lab/inventory.toml")).read_text())
        self.inventory["packages"]["repo"] = str(packages.resolve())
        self.inventory["ssh"] |= {"identity_file": "lab/id_ed25519", "known_hosts": "lab/known_hosts"}
        self.inventory["vars"] = self.inventory.get("vars", {}) | ETCD_TUNING

    def save_inventory(self) -> None:
        """Replaces the file atomically, since another command may be reading it."""
        new = self.folder / "inventory.new"
        new.write_text("".join(f"{key} = {toml(value)}\n" for key, value in self.inventory.items()))
        new.replace(self.folder / "inventory.toml")

    def begin(self, command: str, *arguments: str) -> subprocess.Popen[str]:
        self.save_inventory()
        return super().begin(command, *arguments)

    def hosts(self, role: str = "") -> list[str]:
        return [host["name"] for host in self.inventory["hosts"] if not role or role in host["roles"]]

    def favour_agents(self) -> None:
        """Includes the load balancer and the first master, or reloads and names would wait for seconds while agents start tasks."""
        for host in self.hosts("agent") + self.hosts("marathon-lb") + self.hosts("master")[:1]:
            self.on(host, f"echo {AGENT_CPU_SHARES} >/sys/fs/cgroup/cpu/cpu.shares")

    def save_journals(self, directory: pathlib.Path | None = None) -> None:
        for host in self.hosts():
            ((directory or self.folder) / f"{host}.journal").write_text(self.on(host, "journalctl -n 20000 -o short-precise")[1])
