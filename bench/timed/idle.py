"""Measures what the tool's own services cost on a cluster that runs one task."""

import pathlib
import time

from lab import Lab, release_of
from timed.hosts import booted
from timed.timer import Timer

MINUTES = 2
AGENT_SERVICES = ["cluster-firewall", "etcd-relay", "address-cleanup", "mesos-dns-watchdog"]


def cpu_seconds(lab: Lab, service: str) -> float:
    """Includes the children that have exited."""
    stat = lab.on("agent-1", f"cat /proc/$(systemctl show -P MainPID {service})/stat")[1]
    return sum(map(int, stat.rpartition(")")[2].split()[11:15])) / 100


def measure(timer: Timer, packages: pathlib.Path | None) -> None:
    with booted(timer, 3, 1, packages) as lab:
        timer.run("ours apply $i --yes; ours apps launch $i address-mesos")
        # The services repeat some work after a change.
        time.sleep(30)
        before = {service: cpu_seconds(lab, service) for service in AGENT_SERVICES}
        time.sleep(60 * MINUTES)
        used = {service: (cpu_seconds(lab, service) - before[service]) / MINUTES for service in AGENT_SERVICES}
        count = f"journalctl -q -o cat --since -{MINUTES}min | wc -l"
        lines = sorted(int(lab.on(host, count)[1]) / MINUTES for host in lab.address if host.startswith("master"))
    parts = ", ".join(f"`{service}` {seconds:.2f}" for service, seconds in used.items())
    timer.results["An idle cluster"] = {
        "release": release_of(packages) if packages else "lab",
        "CPU seconds a minute of the tool's own services on an agent": f"{sum(used.values()):.2f}: {parts}",
        "lines a minute in the journals of three masters": ", ".join(f"{count:.0f}" for count in lines),
    }
