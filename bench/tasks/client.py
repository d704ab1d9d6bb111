"""Sends requests at a fixed rate, and appends a line of JSON for each to a file in the directory RECORDS.

A request fails after DEADLINE seconds. Those that are in progress at SIGTERM are not recorded.
"""

import concurrent.futures
import itertools
import json
import os
import signal
import socket
import time
from collections.abc import Callable

RATE = 5
Request = Callable[[], str]
# Whether the request succeeded, its response or error, and its seconds.
Result = tuple[bool, str, float]


def get(name: str, port: int, site: str = "web") -> str:
    """Allows 1 s to connect to each address of the name, and retries nothing else."""
    with socket.create_connection((name, port), timeout=1) as connection, connection.makefile("rb") as response:
        connection.settimeout(30)
        connection.sendall(f"GET / HTTP/1.0\r\nHost: {site}.site.test\r\n\r\n".encode())
        head, _, body = response.read().decode().partition("\r\n\r\n")
    if head.split()[1:2] != ["200"]:
        raise OSError(head.partition("\r")[0] or "empty response")
    return body


def look_up_missing() -> str:
    try:
        raise OSError(f"resolves to {socket.gethostbyname('missing.site.test')}")
    except socket.gaierror as error:
        if error.errno != socket.EAI_NONAME:
            raise
        return "no such name"


def attempt(request: Request) -> Result:
    began = time.monotonic()
    try:
        return True, request(), time.monotonic() - began
    except OSError as error:
        return False, str(error), time.monotonic() - began


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    task, deadline = os.environ["MESOS_TASK_ID"], float(os.environ["DEADLINE"])
    frequent: dict[str, Request] = {
        "web": lambda: get("web.marathon.mesos", 8000),
        "docker-web": lambda: get("docker-web.marathon.mesos", 8000),
    }
    # Requested only while the file `.plain` exists.
    plain: dict[str, Request] = {"plain": lambda: get("docker-plain.marathon.mesos", 8000)}
    if balancer := os.environ.get("BALANCER"):
        frequent["balancer"] = lambda: get(balancer, 80)
        plain["balanced plain"] = lambda: get(balancer, 80, "plain")
    each_second: dict[str, Request] = {
        "database": lambda: get("db.marathon.mesos", 8000),
        "site name": lambda: socket.gethostbyname("wiki.site.test"),
        "short name": lambda: socket.gethostbyname("wiki"),
        "missing name": look_up_missing,
    }
    # Calico connects a task shortly after it has started.
    while not attempt(frequent["web"])[0]:
        time.sleep(1 / RATE)

    pool = concurrent.futures.ThreadPoolExecutor(300)
    pending: dict[concurrent.futures.Future[Result], tuple[float, str]] = {}
    with open(f"{os.environ['RECORDS']}/{task}", "a", buffering=1) as records:
        for tick in itertools.count():
            due = frequent | plain if os.path.exists(f"{os.environ['RECORDS']}/.plain") else frequent
            for target, request in (due if tick % RATE else due | each_second).items():
                pending[pool.submit(attempt, request)] = (time.time(), target)
            time.sleep(-time.monotonic() % (1 / RATE))
            for future, (sent, target) in list(pending.items()):
                if future.done() or time.time() > sent + deadline:
                    result = future.result() if future.done() else (False, "no response", deadline)
                    print(json.dumps([sent, task, target, *result]), file=records)
                    del pending[future]


main()
