#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
"""Runs before Mesos' program of the same name starts an executor, and delays a task that cannot have its volumes now.

A task is paused while the tool copies its volumes, and then continues. A task that `chown` has held fails, but only after a
minute, since Marathon launches it again at once. Runs with Python 3.6 and later.
"""

import fcntl
import os
import signal
import sys
import time
from pathlib import Path

PROGRAMS = Path("/usr/libexec/mesos")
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


def main() -> None:
    program = os.path.basename(sys.argv[0])
    # Python adds LC_CTYPE to its own environment.
    entries = Path("/proc/self/environ").read_bytes().split(b"\0")
    environment = dict(entry.split(b"=", 1) for entry in entries if b"=" in entry[1:])
    # The ID of a task's executor is that of the task.
    task = os.environ.get("MESOS_EXECUTOR_ID", "")
    if task and "/" not in task and (program == "mesos-docker-executor" or sys.argv[1:2] == ["launch"]):
        await_volumes(task)
    # Python ignores it, and programs would inherit that. The agent ignores SIGPIPE itself.
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
    os.execve(str(PROGRAMS / program), [program, *sys.argv[1:]], environment)


if __name__ == "__main__":
    main()
