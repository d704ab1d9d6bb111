"""Prints what an agent's tasks use: CPUs, and MiB of memory and of volumes. Runs with Python 3.6 and later.

The arguments are the work directory, and a JSON object with the paths of each task's volumes.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Dict, List, Optional

from running import Task, cgroups, children_by_parent, family, read, running_tasks, stat_of

MIB = 1 << 20
# Seconds.
SAMPLE = 1
LONGEST_COUNT = 10


def numbers(file: Path) -> Dict[bytes, int]:
    return {name: int(value) for name, value in map(bytes.split, read(str(file)).splitlines())}


class Meter:
    """Reads a task's own cgroups, of either version. A task without them is the sum of its processes."""

    def __init__(self, task: Task) -> None:
        self.pid = task.pid
        self.cgroups = [directory for _, directory in cgroups(task.pid) if task.container in str(directory)]

    def cpu_seconds(self, children: Dict[int, List[int]]) -> float:
        for directory in self.cgroups:
            nanoseconds = read(f"{directory}/cpuacct.usage") or 1000 * numbers(directory / "cpu.stat").get(b"usage_usec", 0)
            if nanoseconds:
                return int(nanoseconds) / 1e9
        return sum(sum(map(int, stat_of(pid)[11:15])) for pid in family(self.pid, children)) / os.sysconf("SC_CLK_TCK")

    def memory(self, children: Dict[int, List[int]]) -> int:
        """The kernel reclaims the inactive file cache before it kills a task."""
        for directory in self.cgroups:
            for file, cache in (("memory.usage_in_bytes", b"total_inactive_file"), ("memory.current", b"inactive_file")):
                used = read(f"{directory}/{file}")
                if used:
                    return max(0, int(used) - numbers(directory / "memory.stat").get(cache, 0))
        return sum(sum(map(int, stat_of(pid)[21:22])) for pid in family(self.pid, children)) * os.sysconf("SC_PAGE_SIZE")


def start_count(directories: List[str]) -> "subprocess.Popen[bytes]":
    command = ["timeout", str(LONGEST_COUNT), "du", "-scxk", "--", *directories]
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def counted(count: "subprocess.Popen[bytes]") -> Optional[float]:
    """`du` also fails if a file vanishes, but then it still prints the total."""
    lines = count.communicate()[0].splitlines()
    return int(lines[-1].split()[0]) / 1024 if len(lines) > 1 and count.returncode in (0, 1) else None


def main() -> None:
    work, volumes = sys.argv[1], json.loads(sys.argv[2])
    tasks = running_tasks(work)
    counts = {task.id: start_count([f"{task.sandbox}/{path}/." for path in volumes[task.id]]) for task in tasks if task.id in volumes}
    meters, children = {task.id: Meter(task) for task in tasks if task.pid}, children_by_parent()
    before = {name: (meter.cpu_seconds(children), time.monotonic()) for name, meter in meters.items()}
    time.sleep(SAMPLE if meters else 0)
    used: Dict[str, Dict[str, Optional[float]]] = {task.id: {"volumes": 0} for task in tasks}
    children = children_by_parent()
    for name, meter in meters.items():
        cpus = (meter.cpu_seconds(children) - before[name][0]) / (time.monotonic() - before[name][1])
        used[name].update(cpus=max(0, cpus), mem=meter.memory(children) / MIB)
    for name, count in counts.items():
        used[name]["volumes"] = counted(count)
    disk = os.statvfs(work)
    print(json.dumps({"tasks": used, "disk_free": disk.f_bavail * disk.f_frsize / MIB}))


if __name__ == "__main__":
    main()
