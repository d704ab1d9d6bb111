#!/usr/bin/python3 -I
# Written by calico-mesos-install: change the inventory, not this file.
"""Forwards a net-modules call to Calico's plugin, and completes a new task's network setup. Runs with Python 3.6 and later.

The plugin leaves the task's loopback interface down, so the task cannot reach 127.0.0.1 or its own address, and health checks fail.
It also allows traffic only with the host's first address, which may not be the agent's.
"""

import http.client
import json
import os
import subprocess
import sys
import urllib.parse
from typing import Any, Dict, List, Optional

Json = Dict[str, Any]

MODULES = "/calico/modules.json"
SETTINGS = "/etc/sysconfig/calico"
KEYS = "/v2/keys"
PROFILES = KEYS + "/calico/v1/policy/profile"
# The rule key that holds the peer's network, by direction.
PEER = {"inbound_rules": "src_net", "outbound_rules": "dst_net"}


def plugin() -> str:
    """Returns the path of the plugin. net-modules passes no arguments, and calls the plugin itself for addresses."""
    with open(MODULES, encoding="utf-8") as file:
        parameters = json.load(file)["libraries"][0]["modules"][0]["parameters"]
    return str({parameter["key"]: parameter["value"] for parameter in parameters}["ipam_command"])


def setting(name: str) -> str:
    with open(SETTINGS, encoding="utf-8") as file:
        pairs = [line.strip().partition("=") for line in file]
    return {key: value for key, _, value in pairs}[name]


def node(method: str, path: str, value: Optional[Json] = None) -> Json:
    """Returns etcd's node after the request."""
    body = None if value is None else urllib.parse.urlencode({"value": json.dumps(value)})
    connection = http.client.HTTPConnection(setting("ETCD_AUTHORITY"), timeout=20)
    connection.request(method, path, body, {"Content-Type": "application/x-www-form-urlencoded"})
    response = connection.getresponse()
    if response.status >= 300:
        raise OSError(f"etcd answers {method} {path} with status {response.status}")
    return dict(json.load(response)["node"])


def drop_addresses(container: str) -> None:
    """net-modules has just released them. The plugin would do so again, although another task may have them by now."""
    for endpoint in node("GET", f"{KEYS}/calico/v1/host/{os.uname().nodename}/workload/mesos/{container}/endpoint").get("nodes", []):
        node("PUT", KEYS + endpoint["key"], {**json.loads(endpoint["value"]), "ipv4_nets": [], "ipv6_nets": []})


def raise_loopback(pid: int) -> None:
    subprocess.run(["nsenter", f"--net=/proc/{pid}/ns/net", "ip", "link", "set", "lo", "up"], check=True)


def lacks(rules: List[Json], wanted: Json) -> bool:
    """Whether the rule is missing from a list of rules of the same form. Any other list is an operator's, and is left alone."""
    has_same_form = all(rule.keys() == wanted.keys() and rule["action"] == "allow" for rule in rules)
    return bool(rules) and has_same_form and wanted not in rules


def open_agent(hostname: str) -> None:
    """Adds the agent's address to the profile that all tasks of the host have."""
    path = f"{PROFILES}/default_{hostname}/rules"
    profile = json.loads(node("GET", path)["value"])
    is_changed = False
    for direction, peer in PEER.items():
        wanted = {"action": "allow", peer: setting("IP") + "/32"}
        if lacks(profile.get(direction, []), wanted):
            profile[direction].append(wanted)
            is_changed = True
    if is_changed:
        node("PUT", path, profile)


def answer(text: bytes) -> bytes:
    """Returns the plugin's output unchanged, which is empty if it has crashed."""
    call = json.loads(text)
    if call["command"] == "isolate" and call["args"].get("hostname"):
        # The plugin names the host's profile after the name that the agent announces, but policy rules use the inventory's.
        call["args"]["hostname"] = setting("HOSTNAME")
    if call["command"] == "cleanup":
        drop_addresses(call["args"]["container_id"])
    output = subprocess.run([plugin()], input=json.dumps(call).encode(), stdout=subprocess.PIPE, check=False).stdout
    if call["command"] == "isolate" and output and not json.loads(output).get("error"):
        raise_loopback(call["args"]["pid"])
        open_agent(call["args"]["hostname"])
    return output


def main() -> None:
    try:
        output = answer(sys.stdin.buffer.read())
    except (OSError, LookupError, ValueError, http.client.HTTPException, subprocess.CalledProcessError) as error:
        output = json.dumps({"error": f"the task's network cannot be set up: {type(error).__name__}: {error}"}).encode()
    # net-modules reads the output, and not the exit status.
    sys.stdout.buffer.write(output)


if __name__ == "__main__":
    main()
