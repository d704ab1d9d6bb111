#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
"""Responds to `GET /apps/APPLICATION` with `start` or `wait`: whether a task may start on an empty persistent volume.

Marathon 1.1 stores `taskLostBehavior`, but ignores it: it replaces a lost task with one on a new volume. It lists the lost task before it
launches the replacement, so a decision at the launch is never too early. Runs with Python 3.6 and later.
"""

import argparse
import base64
import contextlib
import http.client
import http.server
import json
import re
import socketserver
import subprocess
from pathlib import Path
from typing import Any, Dict, Optional

Json = Dict[str, Any]

# Seconds.
TIMEOUT = 10
# As in volume IDs, an underscore stands for a slash.
REQUEST = re.compile(r"/apps/([a-z0-9][a-z0-9._-]{0,249})")


def waits_for_lost_data(app: Json) -> bool:
    has_lost_volume = any(task.get("state") == "TASK_LOST" and task.get("localVolumes") for task in app["tasks"])
    return has_lost_volume and (app.get("residency") or {}).get("taskLostBehavior") != "RELAUNCH_AFTER_TIMEOUT"


def login(credentials: Path, port: int) -> Dict[str, str]:
    """Returns the header with Marathon's password, if it has one. While Marathon restarts, any user can take its port."""
    if not credentials.exists():
        return {}
    sockets = subprocess.check_output(["ss", "-ltne", "sport", "=", f":{port}"], timeout=TIMEOUT)
    # Root's sockets have no `uid:`.
    if b"LISTEN" not in sockets or any(int(user) != credentials.stat().st_uid for user in re.findall(rb"uid:(\d+)", sockets)):
        raise OSError(f"Marathon does not hold port {port}")
    return {"Authorization": "Basic " + base64.b64encode(credentials.read_bytes().split()[1]).decode()}


def fetch_app(settings: argparse.Namespace, name: str) -> Optional[Json]:
    """Returns the application with its tasks, or None if the volume belongs to another framework."""
    address, port = ((settings.options / option).read_text().strip() for option in ("http_address", "http_port"))
    with contextlib.closing(http.client.HTTPConnection(address, int(port), timeout=TIMEOUT)) as marathon:
        marathon.connect()
        headers = {"Accept": "application/json", **login(settings.credentials, int(port))}
        marathon.request("GET", f"/v2/apps/{name.replace('_', '/')}?embed=app.tasks", headers=headers)
        response = marathon.getresponse()
        if response.status == 404:
            return None
        if response.status != 200:
            raise OSError(f"Marathon responds with status {response.status}")
        app: Json = json.loads(response.read().decode())["app"]
        return app


def decide(settings: argparse.Namespace, name: str) -> str:
    # A recovery stores its record before it wipes the lost task. Read in this order, one of the two is always seen.
    app = fetch_app(settings, name)
    is_recovering = (settings.recoveries / f"{name}.json").exists()
    return "wait" if is_recovering or (app and waits_for_lost_data(app)) else "start"


class Server(socketserver.ThreadingMixIn, socketserver.TCPServer):
    allow_reuse_address = daemon_threads = True
    # A deployment creates its volumes on many agents at once.
    request_queue_size = 128
    settings: argparse.Namespace


class Handler(http.server.BaseHTTPRequestHandler):
    server: Server
    timeout = TIMEOUT

    def do_GET(self) -> None:
        request = REQUEST.fullmatch(self.path)
        if not request:
            return self.respond(200 if self.path == "/health" else 404, "")
        try:
            self.respond(200, decide(self.server.settings, request[1]))
        except (OSError, ValueError, LookupError, http.client.HTTPException, subprocess.SubprocessError) as error:
            print(f"No decision on {request[1]}: {error}", flush=True)
            self.respond(503, "")

    def respond(self, status: int, body: str) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: Any) -> None:
        """Keeps clients' requests out of the journal."""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--listen", required=True)
    parser.add_argument("--port", type=int, required=True)
    for path in ("--options", "--credentials", "--recoveries"):
        parser.add_argument(path, type=Path, required=True)
    settings = parser.parse_args()
    server = Server((settings.listen, settings.port), Handler)
    server.settings = settings
    server.serve_forever()


if __name__ == "__main__":
    main()
