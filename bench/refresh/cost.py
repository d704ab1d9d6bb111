"""Measures what a refresh of Mesos-DNS costs a Mesos master and the publisher of `state-copy`, and how far names lag."""

import argparse
import json
import math
import pathlib
import statistics
import subprocess
import tomllib

from lab import ROOT, Violation, set_result
from refresh.load import TASKS_PER_AGENT, Load, Master, cpu_seconds, generated_state, measure
from tuned import TunedLab

TASK_COUNTS = [0, 20, 40]
REQUESTS = 1000
# Running tasks, and readers a second.
TARGET, ALONE = (1000, 100), (1000, 1)
SIZES = [(300, 30), ALONE, TARGET, (2000, 200)]
# One thread of the master serves its state, and also all offers and status updates.
CPU_BUDGET = 1


def master_seconds(lab: TunedLab) -> float:
    return cpu_seconds(lab.on("master-1", "cat /proc/$(systemctl show -P MainPID mesos-master)/stat")[1])


def cost(lab: TunedLab, tasks: int) -> float:
    """The master's CPU seconds for each request. Like Mesos-DNS, curl accepts gzip and opens a new connection each time."""
    app = {"id": "/idle", "cmd": "exec sleep 86400", "cpus": 0.01, "mem": 32, "instances": tasks, "ipAddress": {"groups": ["idle"]}}
    file = lab.folder / "app.json"
    file.write_text(json.dumps(app))
    lab.must("apps launch", "--file", str(file))
    url, before = f"http://{lab.address['master-1']}:5050/master/state.json?n=[1-{REQUESTS}]", master_seconds(lab)
    if not lab.on("master-1", f"curl -sSf --fail-early -H 'Accept-Encoding: gzip' -H 'Connection: close' '{url}' >/dev/null")[0]:
        raise Violation(f"the master does not serve its state: see {lab.folder}/log")
    return (master_seconds(lab) - before) / REQUESTS


def master_cost(asked: argparse.Namespace) -> tuple[float, float]:
    """The real master's seconds for a request, and for each task in it."""
    if asked.master_cost:
        return asked.master_cost[0] / 1e3, asked.master_cost[1] / 1e3
    lab = TunedLab(asked.tool, asked.dir, asked.subnet, asked.packages, 1, 1)
    try:
        lab.must("apply", "--yes")
        costs = [cost(lab, tasks) for tasks in TASK_COUNTS]
    finally:
        lab.lab("down")
    per_task, fixed = statistics.linear_regression(TASK_COUNTS, costs)
    return fixed, per_task


def unpack_mesos_dns(packages: pathlib.Path, directory: pathlib.Path) -> pathlib.Path:
    package = next(packages.glob("*/*/*/mesos-dns-[0-9]*.rpm"), None)
    if package is None:
        raise Violation(f"{packages} has no package of Mesos-DNS")
    directory.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["rpm2archive", "-"], input=package.read_bytes())
    subprocess.run(["tar", "-xzC", directory, "./usr/bin/mesos-dns"], input=archive, check=True)
    return directory / "usr/bin/mesos-dns"


def agents_without_copy(fixed: float, per_task: float) -> int:
    """Solves agents * (fixed + agents * per_agent) = CPU_BUDGET."""
    per_agent = per_task * TASKS_PER_AGENT
    return math.floor((math.sqrt(fixed**2 + 4 * per_agent * CPU_BUDGET) - fixed) / (2 * per_agent))


def describe(load: Load) -> str:
    return (
        f"lag {load.lag:.1f} s; publisher {load.publisher_cpu:.0%} of a CPU, {load.publisher_bytes / 1e6:.0f} MB; "
        f"master {load.master_rate:.1f} requests a second, {load.master_cpu:.0%} of a CPU (extrapolated); "
        f"Mesos-DNS {load.dns_cpu:.0%} of a CPU; copy {load.copy_bytes / 1e3:.0f} kB"
    )


def missed_targets(load: Load, alone: Load) -> list[str]:
    targets = {
        "all readers are served in time": load.reader_rate >= 0.98 * TARGET[1],
        "the publisher takes at most a quarter of a CPU": load.publisher_cpu <= 0.25,
        "the publisher takes at most 100 MB": load.publisher_bytes <= 100e6,
        "the master's work does not grow with readers": load.master_rate <= 1.1 * alone.master_rate,
        "a name lags by at most 3 s": load.lag <= 3,
    }
    return [target for target, is_met in targets.items() if not is_met]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--master-cost", type=float, nargs=2, metavar="MS", help="an earlier run's two CPU times; no lab is booted")


def run(asked: argparse.Namespace) -> int:
    if not (asked.packages / "0.28").is_dir():
        raise SystemExit("this measures the real programs: pass the repository of release 0.28 with --packages")
    role = tomllib.loads((ROOT / "roles/mesos-master.toml").read_text())
    finished = role["vars"]["mesos_master_flags"]["default"]["max_completed_tasks_per_framework"]
    loads = {}
    fixed, per_task = master_cost(asked)
    mesos_dns = unpack_mesos_dns(asked.packages, asked.dir)
    for tasks, readers in SIZES:
        with Master(generated_state(tasks, finished), fixed + per_task * (tasks + finished)) as master:
            loads[tasks, readers] = measure(mesos_dns, asked.dir, master, readers)
    missed = missed_targets(loads[TARGET], loads[ALONE])
    result = {
        "the master's CPU time for a request": f"{fixed * 1e3:.2f} ms, and {per_task * 1e3:.3f} ms for each task",
        "agents whose refreshes saturate it without `state-copy` (extrapolated)": agents_without_copy(fixed, per_task),
        "finished tasks": finished,
        **{f"{tasks:,} tasks, read {readers} × a second": describe(load) for (tasks, readers), load in loads.items()},
        "missed targets": "; ".join(missed) or "none",
    }
    print(*(f"{name}: {value}" for name, value in result.items()), sep="\n")
    if asked.results:
        set_result(asked.results, "A refresh of Mesos-DNS", result)
    return 1 if missed else 0
