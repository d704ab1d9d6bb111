"""Finds the running tasks of an agent, from its checkpoints (src/slave/paths.cpp of 0.28.2). Runs with Python 3.6 and later."""

import contextlib
import os
import subprocess
from pathlib import Path
from typing import Dict, Iterator, List, NamedTuple, Tuple

DOCKER = ["docker", "-H", "unix:///var/run/docker.sock"]


class Task(NamedTuple):
    id: str
    # The first process of its container; 0 if Docker does not list a running one.
    pid: int
    # The ID of its container: Docker's, or else that of Mesos.
    container: str
    is_docker: bool
    sandbox: Path


def read(path: str) -> bytes:
    """Processes and cgroups can vanish at any time."""
    with contextlib.suppress(OSError):
        return Path(path).read_bytes()
    return b""


def stat_of(pid: int) -> List[bytes]:
    """Returns the fields of /proc/PID/stat that follow the name."""
    return read(f"/proc/{pid}/stat").rpartition(b") ")[2].split()


def all_pids() -> List[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


def children_by_parent() -> Dict[int, List[int]]:
    """The oldest child comes first."""
    children: Dict[int, List[int]] = {}
    for _, parent, pid in sorted((int(stat[19]), int(stat[1]), pid) for pid, stat in ((pid, stat_of(pid)) for pid in all_pids()) if stat):
        children.setdefault(parent, []).append(pid)
    return children


def family(pid: int, children: Dict[int, List[int]]) -> List[int]:
    """Returns a process and its descendants, by generation."""
    found = [pid]
    for member in found:
        found += children.get(member, [])
    return found


def cgroups(pid: int) -> Iterator[Tuple[List[str], Path]]:
    """Yields the controllers and the directory of each cgroup of a process. That of version 2 has no controllers."""
    mounts = [line.split() for line in os.fsdecode(read("/proc/self/mountinfo")).splitlines() if " - cgroup" in line]
    for line in os.fsdecode(read(f"/proc/{pid}/cgroup")).splitlines():
        _, names, path = line.split(":", 2)
        controllers = names.split(",") if names else []
        for mount in mounts:
            is_hierarchy = set(controllers) <= set(mount[-1].split(",")) if controllers else mount[-3] == "cgroup2"
            if is_hierarchy and Path(mount[3]) in (Path(path), *Path(path).parents):
                yield controllers, Path(mount[4]) / Path(path).relative_to(mount[3])
                break


def containers(names: List[str]) -> Dict[str, Tuple[int, str]]:
    """Returns the PID and the ID of each container that Docker lists."""
    command = ["timeout", "8", *DOCKER, "inspect", "--type", "container", "-f", "{{.Name}} {{.State.Pid}} {{.Id}}", *names]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False)
    if done.returncode != 0 and b"No such container" not in done.stderr:
        raise OSError("Docker does not respond on this agent; `status` shows what to do")
    return {words[0][1:]: (int(words[1]), words[2]) for words in map(str.split, done.stdout.decode().splitlines()) if words}


def running_tasks(work: str, pattern: str = "*") -> List[Task]:
    """Returns the tasks whose IDs match the pattern."""
    meta, tasks = Path(work, "meta"), []
    agent = meta / "slaves" / (meta / "slaves/latest").resolve().name
    for directory in agent.glob(f"frameworks/*/executors/{pattern}/runs/*/tasks/{pattern}"):
        run = directory.parents[1]
        pid = 0 if run.is_symlink() or (run / "executor.sentinel").exists() else int(read(f"{run}/pids/forked.pid") or 0)
        # Another process may have that PID by now.
        if os.fsencode(f"MESOS_EXECUTOR_ID={run.parents[1].name}") in read(f"/proc/{pid}/environ").split(b"\0"):
            is_docker = any(word.endswith((b"docker", b"docker-executor")) for word in read(f"/proc/{pid}/cmdline").split(b"\0")[:2])
            container = f"mesos-{agent.name}.{run.name}" if is_docker else run.name
            tasks.append(Task(directory.name, pid, container, is_docker, Path(work) / run.relative_to(meta)))
    names = [task.container for task in tasks if task.is_docker]
    listed = containers(names) if names else {}
    return [Task(task.id, *listed.get(task.container, (0, "")), True, task.sandbox) if task.is_docker else task for task in tasks]
