#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
"""Runs before Mesos' program of the same name starts an executor. Runs with Python 3.6 and later.

It delays a task that cannot have its volumes now. A task is paused while the tool copies its volumes, and then continues. A task
that `chown` has held fails, but only after a minute, since Marathon launches it again at once.

It also changes the flags of `mesos-containerizer launch` (src/slave/containerizer/mesos/launch.cpp of 0.28.2).
"""

import fcntl
import json
import os
import signal
import stat
import sys
import time
from pathlib import Path
from shlex import quote
from typing import Any, Dict, Iterator, List

Json = Dict[str, Any]

RESOURCES = Path("/etc/mesos/agent-resources.json")
HELD = Path("/run/mesos-volumes/held")
PAUSED = Path("/run/mesos-volumes/paused")
# Seconds.
LONGEST_WAIT = 60
POLL = 0.1


def is_paused(task: str) -> bool:
    """A pause is a lock, so it cannot outlast the run that has taken it."""
    try:
        with (PAUSED / task).open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except FileNotFoundError:
        pass
    except BlockingIOError:
        return True
    return False


def hold(task: str) -> str:
    """Returns `wait`, `retry` once another launch could succeed, or nothing if this one may."""
    try:
        return (HELD / task).read_text().strip() or "wait"
    except FileNotFoundError:
        return ""


def await_volumes(task: str) -> None:
    name, deadline, is_held = Path("/proc/self/comm"), time.monotonic() + LONGEST_WAIT, False
    # The tool pauses a task first, and then looks for its processes that are not named `mesos-waiting`. This does the reverse.
    while is_paused(task) or hold(task) == "wait":
        is_held = is_held or bool(hold(task))
        reason = "waits for its data" if is_held else "is paused while its data is copied"
        print(f"The task {reason}: docs/volumes.md", file=sys.stderr, flush=True)
        name.write_text("mesos-waiting")
        while is_paused(task) or hold(task) == "wait":
            if time.monotonic() > deadline:
                sys.exit(1)
            time.sleep(POLL)
        name.write_text("launcher")
    if is_held or hold(task):
        sys.exit(1)


def as_command(script: str) -> Json:
    """The program runs the script as root, but in the task's environment."""
    return {"shell": True, "value": f"PATH=/usr/sbin:/usr/bin:/sbin:/bin && umask 022 && {script}"}


def volume_roots(work: Path) -> Iterator[Path]:
    """A mount disk is itself a volume (`getPersistentVolumePath` in src/slave/paths.cpp of 0.28.2)."""
    yield work / "volumes"
    resources = json.loads(RESOURCES.read_bytes()) if RESOURCES.exists() else []
    for source in (resource["disk"]["source"] for resource in resources if "disk" in resource):
        yield Path(source["mount"]["root"]) if "mount" in source else Path(source["path"]["root"]) / "volumes"


def masks(sandbox: Path, hides_volumes: bool) -> Iterator[str]:
    """Yields the commands that hide the sandboxes and volumes of other tasks."""
    # WORK/slaves/AGENT/frameworks/FRAMEWORK/executors/EXECUTOR/runs/CONTAINER
    work = sandbox.parents[7]
    own = [sandbox, *(Path(os.path.normpath(os.readlink(str(entry)))) for entry in sandbox.iterdir() if entry.is_symlink())]
    roots = [work / "slaves", *(volume_roots(work) if hides_volumes else [])]
    for root in (root for root in roots if root not in own):
        # A relative path still leads below the mask, and `$PWD` above it.
        steps = [f"mkdir -p {quote(str(root))}", f"cd {quote(str(root))}", 'mount -n -t tmpfs -o mode=755,size=64k none "$PWD"']
        for path in (quote(str(path.relative_to(root))) for path in own if root in path.parents):
            steps += [f'mkdir -p "$PWD"/{path}', f'mount -n --no-canonicalize --rbind ./{path} "$PWD"/{path}']
        yield " && ".join(steps)


def confine(flags: Dict[str, str], command: Json) -> None:
    """Completes the isolator `namespaces/pid`."""
    # The mounts of the isolator would propagate to the host, where each launch doubles them.
    commands = [as_command("mount --make-rslave /"), *json.loads(flags["--commands"])["commands"]]
    if flags.get("--user", "root") != "root" and "--rootfs" not in flags:
        # Any other executor can get further volumes later.
        commands += map(as_command, masks(Path(flags["--sandbox"]), hides_volumes=command["value"].endswith("/mesos-executor")))
    flags["--commands"] = json.dumps({"commands": commands}, ensure_ascii=False)
    # Process 1 must reap orphans. An executor does not, but its shell does, unless that replaces itself with its last command.
    if command.get("shell", True):
        command["value"] += "\nexit"


def launch_flags(words: List[str]) -> List[str]:
    flags = dict(word.partition("=")[::2] for word in words)
    if "--command" not in flags:
        return words
    # Every user can read the flags until the downloads are complete. The program uses neither `environment` nor `uris`.
    command = {key: value for key, value in json.loads(flags["--command"]).items() if key in ("shell", "value", "arguments")}
    if os.getpid() == 1:
        confine(flags, command)
    flags["--command"] = json.dumps(command, ensure_ascii=False)
    return [f"{name}={value}" for name, value in flags.items()]


def protect_output() -> None:
    """Without `task-logs`, the output goes directly to files that every user could read."""
    for output in (1, 2):
        if stat.S_ISREG(os.fstat(output).st_mode):
            os.fchmod(output, 0o600)


def main() -> None:
    (links, program), words = os.path.split(sys.argv[0]), sys.argv[1:]
    # Python adds LC_CTYPE to its own environment.
    entries = Path("/proc/self/environ").read_bytes().split(b"\0")
    environment = dict(entry.split(b"=", 1) for entry in entries if b"=" in entry[1:])
    # The ID of a task's executor is that of the task.
    task, is_launch = os.environ.get("MESOS_EXECUTOR_ID", ""), words[:1] == ["launch"]
    if task and "/" not in task and (program == "mesos-docker-executor" or is_launch):
        protect_output()
        await_volumes(task)
    if is_launch:
        words[1:] = launch_flags(words[1:])
    # Python ignores it, and programs would inherit that. The agent ignores SIGPIPE itself.
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
    os.execve(os.path.join(os.readlink(f"{links}/programs"), program), [program, *words], environment)


if __name__ == "__main__":
    main()
