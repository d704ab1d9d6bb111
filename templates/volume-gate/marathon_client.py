# Written by calico-mesos-install: change the inventory, not this file.
"""The gate's requests to this host's Marathon, which forwards them to the leader. Runs with Python 3.6 and later."""

import base64
import contextlib
import http.client
import json
import re
import socket
import subprocess
from pathlib import Path
from typing import Dict, Iterator, List, Optional

from volume_rule import App, Json, Task

# Seconds.
TIMEOUT = 10
# How Mesos reports a launch that the agent's `chown` has denied.
DENIED = "Failed to change the ownership of the persistent volume"
# How it reports each task of a host that has lost power.
REBOOTED = "Abnormal executor termination"


def has_volumes(listed: Json) -> bool:
    return any("persistent" in volume for volume in (listed.get("container") or {}).get("volumes", []))


def read_app(listed: Json) -> App:
    """Converts an application from Marathon's format (Formats.scala of 1.1.5)."""
    tasks = {}
    for task in listed["tasks"]:
        # `apps repair` writes the dots of a volume ID as slashes.
        volumes = sorted(volume["persistenceId"].replace("/", ".") for volume in task.get("localVolumes", []))
        if volumes:
            is_lost = task.get("state") in ("TASK_LOST", "TASK_UNREACHABLE")
            tasks[task["id"]] = Task(task["host"], volumes, task.get("stagedAt"), bool(task.get("startedAt")), is_lost)
    waits = (listed.get("residency") or {}).get("taskLostBehavior") != "RELAUNCH_AFTER_TIMEOUT"
    return App(listed["instances"], tasks, bool(listed.get("deployments")), waits, failed_tasks(listed, tasks))


def failed_tasks(listed: Json, tasks: Dict[str, Task]) -> List[str]:
    """Returns the tasks that may have failed since the last change of the application. Marathon keeps only the last failure."""
    failure = listed.get("lastTaskFailure") or {}
    # Times have a fixed format, so they compare as strings.
    if failure.get("state") != "TASK_FAILED" or DENIED in failure["message"] or failure["timestamp"] < listed["version"]:
        return []
    if failure["message"] == REBOOTED:
        return [name for name, task in tasks.items() if task.host == failure["host"]]
    return [failure["taskId"]]


class Marathon:
    """Reads its settings for each request, since they change without a restart of the gate."""

    def __init__(self, etc: Path) -> None:
        self.etc = etc

    def apps(self, only: Optional[str]) -> Dict[str, Json]:
        """Returns all applications by ID, or one if it exists."""
        if only:
            found = self.call("GET", f"/v2/apps{only}?embed=app.tasks")
            return {only: found["app"]} if found else {}
        found = self.call("GET", "/v2/apps?embed=apps.tasks&embed=apps.deployments&embed=apps.lastTaskFailure")
        if found is None:
            raise OSError("Marathon does not list its applications")
        return {app["id"]: app for app in found["apps"]}

    def wipe(self, app: str, tasks: List[str]) -> None:
        """Releases the reservations of tasks. Mesos before 1.0 keeps the directories of their volumes."""
        self.call("POST", "/v2/tasks/delete?wipe=true", {"ids": tasks})
        # Each denied launch has counted as a failure.
        self.call("DELETE", f"/v2/queue{app}/delay")

    def events(self, silence: float) -> Iterator[Json]:
        """Yields each event, and an empty one for each other line of the stream. Fails after `silence` seconds without any.

        Also fails unless this instance has led, and so has its scheduler's port open. A follower would hold the events back in a buffer.
        """
        (port,) = re.findall(r"^LIBPROCESS_PORT=(\d+)", (self.etc / "default/marathon").read_text(), re.MULTILINE)
        socket.create_connection((self.option("http_address"), int(port)), TIMEOUT).close()
        with self.request("GET", "/v2/events", {"Accept": "text/event-stream"}, None, silence) as response:
            if response.status != 200:
                raise OSError(f"Marathon responds with status {response.status}")
            for line in response:
                yield json.loads(line[5:].decode()) if line.startswith(b"data:") else {}

    def zookeeper_file(self) -> Path:
        """Returns the file with Marathon's address in ZooKeeper. It is not an option if it contains a password."""
        with_password = self.etc / "marathon/zk"
        return with_password if with_password.exists() else self.etc / "marathon/conf/zk"

    def call(self, method: str, path: str, body: Optional[Json] = None) -> Optional[Json]:
        """Returns the response, or None for the status 404."""
        headers = {"Accept": "application/json", "Content-Type": "application/json"}
        with self.request(method, path, headers, json.dumps(body) if body else None, TIMEOUT) as response:
            if response.status == 404:
                return None
            if response.status >= 300:
                raise OSError(f"Marathon responds with status {response.status}")
            parsed: Json = json.loads(response.read().decode() or "{}")
            return parsed

    def option(self, name: str) -> str:
        return (self.etc / "marathon/conf" / name).read_text().strip()

    @contextlib.contextmanager
    def request(
        self, method: str, path: str, headers: Dict[str, str], body: Optional[str], timeout: float
    ) -> Iterator[http.client.HTTPResponse]:
        port = int(self.option("http_port"))
        with contextlib.closing(http.client.HTTPConnection(self.option("http_address"), port, timeout=timeout)) as connection:
            connection.connect()
            connection.request(method, path, body, {**headers, **self.login(port)})
            with connection.getresponse() as response:
                yield response

    def login(self, port: int) -> Dict[str, str]:
        """Returns the header with Marathon's password, if it has one. While Marathon restarts, any user can take its port."""
        credentials = self.etc / "calico-mesos-install/credentials/marathon"
        if not credentials.exists():
            return {}
        sockets = subprocess.check_output(["ss", "-ltne", "sport", "=", f":{port}"], timeout=TIMEOUT)
        # Root's sockets have no `uid:`.
        if b"LISTEN" not in sockets or any(int(user) != credentials.stat().st_uid for user in re.findall(rb"uid:(\d+)", sockets)):
            raise OSError(f"Marathon does not hold port {port}")
        return {"Authorization": "Basic " + base64.b64encode(credentials.read_bytes().split()[1]).decode()}
