"""Health checks of the protocol COMMAND, which run in the task's network, and of HTTP, which the real Marathon runs itself."""

# Debian 11 has Python 3.9, which cannot evaluate `|` between types.
from __future__ import annotations

import contextlib
import subprocess
import time
from collections.abc import Callable
from typing import Any


def check_of(app: dict[str, Any]) -> dict[str, Any] | None:
    """Returns the first such check of an app; Mesos takes no more."""
    return next((check for check in app["healthChecks"] if check.get("protocol") in ("COMMAND", "HTTP")), None)


def passes(task: Any, check: dict[str, Any], docker: list[str]) -> bool:
    name = task.record["docker"]
    inside = [*docker, "exec", name] if name else ["nsenter", f"--net=/proc/{task.pid}/ns/net"]
    limit = ["timeout", str(check.get("timeoutSeconds", 20))]
    if check["protocol"] == "HTTP":
        port = check.get("port") or next(iter(task.record["ports"]), 0)
        command = ["curl", "-f", f"http://127.0.0.1:{port}{check.get('path', '/')}"]
    else:
        command = [*inside, "sh", "-c", check["command"]["value"]]
    return subprocess.run([*limit, *command], capture_output=True, check=False).returncode == 0


def watch(tasks: Callable[[], list[Any]], docker: list[str], report: Callable[[Any, bool], None]) -> None:
    """Reports the health of the running tasks. Before the first success, failures in the grace period do not count. Never returns."""
    while True:
        time.sleep(1)
        for task in tasks():
            check = check_of(task.app)
            if not check or not task.pid or time.monotonic() < task.next_check:
                continue
            healthy = passes(task, check, docker)
            is_in_grace = time.time() < task.record["statuses"][-1]["timestamp"] + check.get("gracePeriodSeconds", 300)
            if healthy or task.healthy is not None or not is_in_grace:
                task.failures = 0 if healthy else task.failures + 1
                if check["protocol"] == "COMMAND" and 0 < check.get("maxConsecutiveFailures", 3) <= task.failures:
                    task.killing = task.is_unhealthy = True
                task.next_check = time.monotonic() + check.get("intervalSeconds", 60)
                with contextlib.suppress(FileNotFoundError):  # The task has exited meanwhile.
                    report(task, healthy)
