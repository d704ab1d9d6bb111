"""Runs the publisher of `state-copy` and Mesos-DNS on loopback, with a generated state and further readers."""

import concurrent.futures
import contextlib
import dataclasses
import http.client
import http.server
import ipaddress
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from typing import Any

from lab import ROOT, Violation

LOOPBACK = "127.0.0.1"
TASKS_PER_AGENT = 10
SECONDS = 20
# The first task has this address plus the number of the master's response, so its record shows how old the names are.
MARKER = ipaddress.IPv4Address("10.0.0.0")


@dataclasses.dataclass
class Load:
    lag: float
    publisher_cpu: float
    publisher_bytes: int
    dns_cpu: float
    master_rate: float
    master_cpu: float
    reader_rate: float
    copy_bytes: int


def generated_state(running: int, finished: int) -> bytes:
    """Tasks as Mesos 0.28.2 lists those of Marathon, with a Calico address and a health check."""
    master = uuid.uuid4()
    resources = {"cpus": 0.1, "disk": 0, "mem": 32, "ports": "[31000-31000]"}
    agents = [
        {"id": f"{master}-S{number}", "hostname": f"agent-{number}", "pid": f"slave(1)@{MARKER + 2**17 + number}:5051"}
        | {f"{kind}resources": resources for kind in ("", "used_", "offered_", "unreserved_")}
        for number in range(running // TASKS_PER_AGENT)
    ]

    def task(number: int, *states: str) -> dict[str, Any]:
        name, address = (f"app-{number // 4}", str(MARKER + 2**16 + number)) if number else ("marker", str(MARKER))
        network = {"ip_address": address, "ip_addresses": [{"ip_address": address}], "groups": [name]}
        status = {"timestamp": time.time(), "healthy": True, "container_status": {"network_infos": [network]}}
        return {
            "id": f"{name}.{uuid.uuid4()}",
            "name": name,
            "framework_id": f"{master}-0000",
            "executor_id": "",
            "slave_id": agents[number % len(agents)]["id"],
            "state": states[-1],
            "resources": resources,
            "statuses": [status | {"state": state} for state in states],
            "discovery": {"name": name, "visibility": "FRAMEWORK", "ports": {"ports": [{"number": 80, "protocol": "tcp"}]}},
            "container": {"type": "MESOS", "network_infos": [{"groups": [name], "ip_addresses": [{}], "labels": {}}]},
        }

    marathon = {
        "name": "marathon",
        "pid": f"scheduler@{LOOPBACK}:5055",
        "tasks": [task(number, "TASK_RUNNING") for number in range(running)],
        "completed_tasks": [task(running + number, "TASK_RUNNING", "TASK_KILLED") for number in range(finished)],
    }
    return json.dumps({"leader": f"master@{LOOPBACK}:5050", "elected_time": 1, "slaves": agents, "frameworks": [marathon]}).encode()


class Master(http.server.HTTPServer):
    """Like the real master, it serves one request at a time, and its state does not change meanwhile."""

    def __init__(self, state: bytes, cost: float) -> None:
        super().__init__((LOOPBACK, 0), Handler)
        self.state, self.cost = state, cost
        self.request_times: list[float] = []


class Handler(http.server.BaseHTTPRequestHandler):
    server: Master

    def do_GET(self) -> None:
        body = b'{"master": {}}'
        if self.path == "/master/state.json":
            body = self.server.state.replace(f'"{MARKER}"'.encode(), f'"{MARKER + len(self.server.request_times)}"'.encode())
            self.server.request_times.append(time.monotonic())
            time.sleep(self.server.cost)
        elif self.path.startswith("/metrics/"):
            body = json.dumps({"master/valid_status_updates": time.monotonic()}).encode()
        with contextlib.suppress(ConnectionError):
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(body)


def free_port() -> int:
    with socket.create_server((LOOPBACK, 0)) as server:
        return int(server.getsockname()[1])


def get(port: int, path: str, encoding: str = "identity") -> bytes:
    with contextlib.closing(http.client.HTTPConnection(LOOPBACK, port, timeout=1)) as connection:
        connection.request("GET", path, headers={"Accept-Encoding": encoding})
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"{path} has status {response.status}")
        return response.read()


@contextlib.contextmanager
def running(log: pathlib.Path, *command: object) -> Iterator[pathlib.Path]:
    """Yields the process's directory in /proc."""
    with log.open("w") as file, subprocess.Popen(list(map(str, command)), stdout=file, stderr=file) as process:
        try:
            yield pathlib.Path(f"/proc/{process.pid}")
        finally:
            process.kill()


def cpu_seconds(stat: str) -> float:
    fields = stat.split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def lag(master: Master, dns_port: int) -> float:
    address = ipaddress.IPv4Address(json.loads(get(dns_port, "/v1/hosts/marker.marathon.mesos"))[0]["ip"])
    return time.monotonic() - master.request_times[int(address) - int(MARKER)]


def await_names(master: Master, dns_port: int) -> None:
    for _ in range(100):
        with contextlib.suppress(OSError, ValueError):
            lag(master, dns_port)
            return
        time.sleep(0.1)
    raise Violation("Mesos-DNS has no names after 10 s")


def ticks(rate: int) -> Iterator[None]:
    began = time.monotonic()
    for tick in range(1, rate * SECONDS + 1):
        time.sleep(max(0, began + tick / rate - time.monotonic()))
        yield


def measure(mesos_dns: pathlib.Path, directory: pathlib.Path, master: Master, readers: int) -> Load:
    """One of the readers is Mesos-DNS. The others send its request, and discard the response."""
    port, dns_port, config = free_port(), free_port(), directory / "mesos-dns.json"
    source = {"masters": [f"{LOOPBACK}:{port}"], "refreshSeconds": 1, "stateTimeoutSeconds": 1, "IPSources": ["netinfo"]}
    config.write_text(json.dumps(source | {"dnson": False, "externalon": False, "httplistener": LOOPBACK, "httpport": dns_port}))
    options = [f"--listen={LOOPBACK}", f"--port={port}", f"--master={LOOPBACK}:{master.server_port}", "--follow-health"]
    options += [f"--address={LOOPBACK}", f"--work-dir={directory}", f"--frozen-file={directory}/frozen"]
    threading.Thread(target=master.serve_forever, daemon=True).start()
    with (
        running(directory / "publisher.log", sys.executable, "-IS", ROOT / "templates/state-copy/publisher.py", *options) as publisher,
        running(directory / "mesos-dns.log", mesos_dns, f"-config={config}") as dns,
        concurrent.futures.ThreadPoolExecutor(readers + 1) as pool,
    ):

        def read() -> int:
            return len(get(port, "/master/state.json", "gzip"))

        def counters() -> list[float]:
            return [*(cpu_seconds((process / "stat").read_text()) for process in (publisher, dns)), len(master.request_times)]

        await_names(master, dns_port)
        before, began = counters(), time.monotonic()
        longest = pool.submit(max, (lag(master, dns_port) for _ in ticks(20)))
        reads = [pool.submit(read) for _ in ticks(readers - 1)]
        for future in reads:
            future.result()
        longest.result()
        elapsed = time.monotonic() - began
        publisher_cpu, dns_cpu, rate = ((end - start) / elapsed for start, end in zip(before, counters(), strict=True))
        peak = int((publisher / "status").read_text().partition("VmHWM:")[2].split()[0]) * 1024
        load = Load(longest.result(), publisher_cpu, peak, dns_cpu, rate, rate * master.cost, len(reads) / elapsed + 1, read())
    master.shutdown()
    return load
