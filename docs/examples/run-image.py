#!/usr/bin/env python3
"""Runs one task from a Docker image in the Mesos containerizer, with a Calico address.

This is an example of a framework for Mesos 0.28. It prints each state of the task, and the task's output once it has
exited. It exits with 0 if the task finished, and with 1 otherwise. Ctrl-C kills the task; a master restart stops only
this program.
"""

import argparse
import http.client
import json
import sys
import urllib.error
import urllib.parse
import urllib.request
import uuid
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]

ACTIVE_STATES = {"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}
# In seconds. The master sends a heartbeat every 15.
TIMEOUT = 60
MAX_OUTPUT_BYTES = 1 << 20
# A proxy from the environment would hold back the stream of events.
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Failure(Exception):
    """A fatal error, with a message for the user."""


def task_info(options: argparse.Namespace, offer: Json) -> Json:
    """Describes the task. `container` is the part that another framework needs, too."""
    return {
        "name": options.image,
        # net-modules looks up addresses by this ID alone, so it must be unique among all frameworks.
        "task_id": {"value": f"run-image-{uuid.uuid4()}"},
        "agent_id": offer["agent_id"],
        "resources": [
            {"name": "cpus", "type": "SCALAR", "scalar": {"value": options.cpus}},
            {"name": "mem", "type": "SCALAR", "scalar": {"value": options.mem}},
        ],
        "command": {"value": options.command} if options.command else {"shell": False},
        "container": {
            "type": "MESOS",
            "mesos": {"image": {"type": "DOCKER", "docker": {"name": options.image}}},
            "network_infos": [{"ip_addresses": [{"protocol": "IPv4"}], "groups": options.group}],
        },
    }


class Framework:
    """A subscription to the scheduler API. The master kills the framework's tasks when the connection closes."""

    def __init__(self, master: str, user: str) -> None:
        self.master = master
        self.headers = {"Content-Type": "application/json", "Accept": "application/json"}
        info = {"name": "run-image", "user": user, "checkpoint": True}
        self.stream = self.post({"type": "SUBSCRIBE", "subscribe": {"framework_info": info}})
        self.headers["Mesos-Stream-Id"] = self.stream.headers["Mesos-Stream-Id"]
        self.id = next(self.events("SUBSCRIBED"))["subscribed"]["framework_id"]

    def post(self, call: Json) -> http.client.HTTPResponse:
        request = urllib.request.Request(f"http://{self.master}/api/v1/scheduler", json.dumps(call).encode(), self.headers)
        try:
            return HTTP.open(request, timeout=TIMEOUT)
        except urllib.error.HTTPError as error:
            reason = error.read(1000).decode(errors="replace")
            if error.code == 307:
                reason = f"it is not the leader; use --master {urllib.parse.urlsplit(error.headers['Location']).netloc}"
            elif "authentication is required" in reason:
                reason += '; this program needs mesos_authentication = "accepted"'
            raise Failure(f"the master refused {call['type']} with status {error.code}: {reason}") from error

    def call(self, kind: str, **fields: Any) -> None:
        self.post({"framework_id": self.id, "type": kind, kind.lower(): fields}).close()

    def events(self, *kinds: str) -> Iterator[Json]:
        """Yields the events of these types. Each is a line with its length, followed by that many bytes of JSON."""
        while length := self.stream.readline(20):
            event = json.loads(self.stream.read(int(length)))
            if event["type"] == "ERROR":
                raise Failure(event["error"]["message"])
            if event["type"] in kinds:
                yield event
        raise Failure("the master closed the connection")


def fits(options: argparse.Namespace, offer: Json) -> bool:
    free = {resource["name"]: resource["scalar"]["value"] for resource in offer["resources"] if "scalar" in resource}
    return options.agent in (None, offer["hostname"]) and free.get("cpus", 0) >= options.cpus and free.get("mem", 0) >= options.mem


def show(text: str) -> None:
    """Prints text from the cluster without the characters that would control a terminal."""
    for line in text.splitlines():
        print("".join(char if char.isprintable() or char == "\t" else "?" for char in line), flush=True)


def show_status(status: Json, agent: str) -> None:
    detail = status.get("message", "")
    if status["state"] == "TASK_RUNNING":
        networks = status["container_status"]["network_infos"]
        detail = " ".join(address["ip_address"] for network in networks for address in network["ip_addresses"])
    show(f"{status['state']} on {agent}: {detail}")


def show_output(offer: Json) -> None:
    """Prints the start of the sandbox's stdout and stderr, which also have the lines of Mesos' executor."""
    agent = "http://{ip}:{port}".format(**offer["url"]["address"])
    try:
        with HTTP.open(f"{agent}/state", timeout=TIMEOUT) as response:
            state = json.load(response)
        for framework in state["frameworks"] + state["completed_frameworks"]:
            if framework["id"] != offer["framework_id"]["value"]:
                continue
            for executor in framework["executors"] + framework["completed_executors"]:
                for name in ("stdout", "stderr"):
                    query = urllib.parse.urlencode({"path": f"{executor['directory']}/{name}"})
                    with HTTP.open(f"{agent}/files/download?{query}", timeout=TIMEOUT) as response:
                        show(response.read(MAX_OUTPUT_BYTES).decode(errors="replace"))
    except OSError as error:
        show(f"The agent at {agent} gave no output of the task: {error}")


def run(options: argparse.Namespace) -> bool:
    """Launches the task on the first offer that fits, waits for it to exit, and returns whether it finished."""
    framework = Framework(options.master, options.user)
    show("Waiting for an offer")
    events = framework.events("OFFERS", "UPDATE")
    accepted: Json = {}
    while True:
        event = next(events)
        for offer in event.get("offers", {}).get("offers", []):
            if not accepted and fits(options, offer):
                accepted = offer
                launch = {"type": "LAUNCH", "launch": {"task_infos": [task_info(options, offer)]}}
                framework.call("ACCEPT", offer_ids=[offer["id"]], operations=[launch])
            else:
                # No other framework gets these resources until they are declined.
                framework.call("DECLINE", offer_ids=[offer["id"]], filters={"refuse_seconds": 3600 if accepted else 5})
        if event["type"] == "UPDATE":
            status = event["update"]["status"]
            if "uuid" in status:
                framework.call("ACKNOWLEDGE", agent_id=status["agent_id"], task_id=status["task_id"], uuid=status["uuid"])
            show_status(status, accepted["hostname"])
            if status["state"] not in ACTIVE_STATES:
                show_output(accepted)
                return status["state"] == "TASK_FINISHED"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--master", required=True, metavar="HOST:PORT", help="the leading master")
    parser.add_argument("--group", required=True, action="append", help="a net-group of the task; may be repeated")
    parser.add_argument("--agent", help="the name of the agent (default: any)")
    parser.add_argument("--user", default="nobody", help="a user of the image (default: %(default)s)")
    parser.add_argument("--cpus", type=float, default=0.1, help="processors (default: %(default)s)")
    parser.add_argument("--mem", type=int, default=64, help="memory in MiB (default: %(default)s)")
    parser.add_argument("image", help="the path of the archive in the agents' folder, without .tar")
    parser.add_argument("command", nargs="?", help="a command for the image's sh (default: the image's ENTRYPOINT and CMD)")
    options = parser.parse_args()
    try:
        return 0 if run(options) else 1
    except (Failure, OSError, ValueError, http.client.HTTPException) as error:
        print(f"error: cannot run {options.image} through {options.master}: {str(error)!r}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
