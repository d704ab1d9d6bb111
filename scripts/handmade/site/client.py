#!/usr/bin/python3
"""The client of the site's applications, on a master.

launch SECONDS  launches the applications in the JSON list on standard input
add SECONDS     launches them too, but leaves their instances where they start
state SECONDS   waits until all instances respond, and prints the tasks, the data and the counts of `watch` as JSON
watch           sends two requests a second to each application with two instances
"""

import base64
import http.client
import itertools
import json
import os
import socket
import sys
import threading
import time
import traceback
import urllib.request
from pathlib import Path
from typing import Any

Json = dict[str, Any]
LOG = Path("/var/log/site-client.log")
# It exists once the tool has given Marathon a password.
LOGIN = Path("/etc/calico-mesos-install/credentials/marathon")


def fetch(request: urllib.request.Request | str) -> str | None:
    try:
        with urllib.request.urlopen(request, timeout=5) as response:
            return response.read().decode().strip()
    except (OSError, http.client.HTTPException) as error:
        print(getattr(request, "full_url", request), error, file=sys.stderr)
        return None


def marathon(path: str, method: str = "GET", body: Json | None = None) -> Json:
    """Returns an empty object if the request fails."""
    headers = {"Accept": "application/json", "Content-Type": "application/json"}
    if LOGIN.exists():
        headers["Authorization"] = "Basic " + base64.b64encode(LOGIN.read_bytes().split()[-1]).decode()
    request = urllib.request.Request(f"http://{socket.gethostname()}:8080{path}", headers=headers, method=method)
    if body:
        request.data = json.dumps(body).encode()
    return json.loads(fetch(request) or "{}")


def applications() -> list[Json]:
    apps = marathon("/v2/apps?embed=apps.tasks&embed=apps.deployments").get("apps", [])
    return [app for app in apps if app["labels"].get("owner") == "site"]


def urls(app: Json) -> dict[str, str]:
    """The URL of each running task, by ID."""
    running = [task for task in app["tasks"] if task.get("state") == "TASK_RUNNING"]
    if app.get("ipAddress"):
        return {task["id"]: f"http://{task['ipAddresses'][0]['ipAddress']}" for task in running if task["ipAddresses"]}
    return {task["id"]: f"http://{task['host']}:{task['ports'][0]}" for task in running}


class Watcher:
    """Logs each request as `ok`, as `failed` if only another attempt succeeded, or as `outage` if no instance responded."""

    def __init__(self) -> None:
        self.urls: dict[str, list[str]] = {}

    def discover(self) -> None:
        """Keeps the last known instances while Marathon lists none."""
        for app in applications():
            found = list(urls(app).values())
            if found and app["id"] in self.urls:
                self.urls[app["id"]] = found
            elif len(found) > 1:
                self.urls[app["id"]] = found
                threading.Thread(target=self.keep_requesting, args=(app["id"],), daemon=True).start()

    def any_responds(self, app: str) -> bool:
        return any(fetch(f"{url}/started") for url in self.urls[app])

    def request(self, app: str, number: int) -> str:
        known = self.urls[app]
        if fetch(f"{known[number % len(known)]}/started"):
            return "ok"
        if self.any_responds(app):
            return "failed"
        self.discover()
        return "failed" if self.any_responds(app) else "outage"

    def keep_requesting(self, app: str) -> None:
        for number in itertools.count():
            result = self.request(app, number)
            with LOG.open("a") as log:
                log.write(f"{time.strftime('%T')} {app} {result}\n")
            time.sleep(0.5)


def watch() -> None:
    def abort(failure: threading.ExceptHookArgs) -> None:
        """A dead thread would hide the outages of its application."""
        traceback.print_exception(failure.exc_value)
        os._exit(1)

    threading.excepthook = abort
    watcher = Watcher()
    while True:
        watcher.discover()
        time.sleep(2)


def counts() -> Json:
    counted: Json = {}
    for line in LOG.read_text().splitlines() if LOG.exists() else []:
        _, app, result = line.split()
        counted.setdefault(app, {"ok": 0, "failed": 0, "outage": 0})[result] += 1
    return counted


def state() -> Json:
    apps = applications()
    found: Json = {"tasks": {}, "data": None, "requests": counts(), "problems": [] if apps else ["Marathon lists no application"]}
    found["instances"] = {app["id"]: app["instances"] for app in apps}
    for app in apps:
        responding = {task: started for task, url in urls(app).items() if (started := fetch(f"{url}/started"))}
        found["tasks"] |= responding
        if len(responding) != app["instances"]:
            found["problems"].append(f"{app['id']}: {len(responding)} of {app['instances']} instances respond")
        elif app["deployments"]:
            found["problems"].append(f"{app['id']}: a deployment is in progress")
        if app["id"] == "/db":
            found["data"] = [fetch(f"{url}/data/created") for url in urls(app).values()]
    return found


def print_state(deadline: float) -> None:
    while (found := state())["problems"] and time.monotonic() < deadline:
        time.sleep(1)
    print(json.dumps(found))


def is_spread(app: Json) -> bool:
    hosts = {task["host"] for task in app["tasks"]}
    return len(hosts) == len(app["tasks"]) == len(urls(app)) == app["instances"] and not app["deployments"]


def spread(deadline: float) -> None:
    """Kills tasks until no two instances share an agent. GROUP_BY does not ensure that, and UNIQUE would prevent drains."""
    while time.monotonic() < deadline:
        apps = applications()
        uneven = [app for app in apps if not is_spread(app)]
        if apps and not uneven:
            return
        for app in uneven:
            running = urls(app)
            if app["deployments"]:
                continue
            if len(app["tasks"]) > app["instances"]:
                # Marathon 1.1 sometimes launches a second task with a volume.
                surplus = min((task["id"] in running, task["id"]) for task in app["tasks"])[1]
                marathon(f"/v2/apps{app['id']}/tasks/{surplus}?wipe=true", "DELETE")
            elif len(running) > 1:
                marathon("/v2/tasks/delete", "POST", {"ids": [min(running)]})
        time.sleep(1)
    sys.exit(f"the instances do not run on different agents: {state()}")


def submit(deadline: float) -> None:
    for app in json.load(sys.stdin):
        while not marathon(f"/v2/apps{app['id']}?force=true", "PUT", app):
            if time.monotonic() > deadline:
                sys.exit(f"Marathon does not accept {app['id']}")
            time.sleep(1)


def launch(deadline: float) -> None:
    submit(deadline)
    spread(deadline)


def add(deadline: float) -> None:
    submit(deadline)
    print_state(deadline)


if sys.argv[1] == "watch":
    watch()
else:
    {"launch": launch, "add": add, "state": print_state}[sys.argv[1]](time.monotonic() + float(sys.argv[2]))
