"""Compares the main job on ten hosts with the previous version, with pyinfra, and with the steps of `explain`."""

import dataclasses
import json
import pathlib
import sys
import time

from lab import ROOT, Lab
from timed.by_hand import Installation
from timed.hosts import NEW_NOTE, add_notes, booted
from timed.timer import LARGE, Timer

ROUNDS = 7
NOTHING, CHANGE = "nothing to do", "one variable, no restart"
WORKLOADS = {NOTHING: "ours apply $i --yes", CHANGE: f"{NEW_NOTE}; ours apply $i --yes", "`status`": "ours status $i",
             "`verify`": "ours verify $i"}
# Exits with 0 only if the hosts are as this tool would leave them.
IS_DONE = "ours plan $i --detailed-exitcode"
RENDER = "ours render $i --out rendered"
FIRST = "first run"


def install_and_time(timer: Timer) -> dict[str, float]:
    add_notes(timer)
    first = timer.run("ours apply $i --yes").seconds
    timer.run("ours verify $i")
    seconds = {FIRST: first} | {name: timer.median(script, ROUNDS).seconds for name, script in WORKLOADS.items()}
    print(f"{timer.tool}:", ", ".join(f"{name} {took:.2f} s" for name, took in seconds.items()), file=sys.stderr)
    return seconds


def time_pyinfra(timer: Timer, lab: Lab) -> dict[str, float]:
    """It maintains the same packages, files and units. It cannot form the cluster, so it makes no first run."""
    work = ROOT / "bench/work"
    timer.run(f"'{sys.executable}' -m venv ../venv; ../venv/bin/pip install --quiet --requirement '{work}/requirements.txt'")
    hosts = []
    for name, address in lab.address.items():
        receipt = json.loads(lab.on(name, "cat /var/lib/calico-mesos-install/receipt.json")[1])
        login = {"ssh_hostname": address, "ssh_user": "root", "ssh_key": "lab/id_ed25519", "ssh_known_hosts_file": "lab/known_hosts"}
        hosts.append((name, login | {"rendered": f"rendered/{name}"} | {key: list(receipt[key]) for key in ("packages", "files", "units")}))
    (timer.work / "hosts.py").write_text(f"hosts = {hosts!r}\n")
    seconds = {}
    for name, preparation in ((NOTHING, RENDER), (CHANGE, f"{NEW_NOTE}; {RENDER}")):
        timer.run(preparation)
        seconds[name] = timer.run(f"../venv/bin/pyinfra -y hosts.py '{work}/pyinfra/cluster.py'").seconds
        timer.run(IS_DONE)
    return seconds


def time_by_hand(timer: Timer, lab: Lab) -> dict[str, float]:
    add_notes(timer)
    # `plan` generates the secrets and certificates.
    timer.run(f"ours plan $i; rm -rf rendered; {RENDER}")
    installation = Installation(lab, {host: timer.output(f"ours explain $i --host {host}") for host in lab.address})
    begun = time.monotonic()
    installation.run()
    seconds = time.monotonic() - begun
    timer.run(IS_DONE)
    return {FIRST: seconds}


def measure(timer: Timer, earlier_tool: pathlib.Path | None) -> None:
    """Each cluster has the machine to itself."""
    others = {}
    if earlier_tool:
        earlier = dataclasses.replace(timer, tool=earlier_tool.resolve(), directory=timer.directory / "earlier")
        earlier.work.mkdir(parents=True, exist_ok=True)
        with booted(earlier, LARGE.masters, LARGE.agents):
            others["version " + earlier.output("tool --version").split()[1]] = install_and_time(earlier)
    with booted(timer, LARGE.masters, LARGE.agents) as lab:
        ours = install_and_time(timer)
        others["pyinfra"] = time_pyinfra(timer, lab)
    with booted(timer, LARGE.masters, LARGE.agents) as lab:
        others["the steps of `explain`"] = time_by_hand(timer, lab)
    timer.results["Beside others"] = {f"{name}, beside {other}": f"{ours[name] / seconds:.2f} of its {seconds:.2f} s"
                                      for other, times in others.items() for name, seconds in times.items()}
