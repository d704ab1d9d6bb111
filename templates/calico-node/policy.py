"""Reads or writes Calico's profiles and Docker's networks, for Python 3.6 and later.

The argument is `read` or `write`, and descriptor 3 has the request as JSON.

read   {"networks": BOOL, "tasks": BOOL} prints {"policy": ...}, or {"error": CAUSE}. It changes nothing.
write  {"write": [PROFILE], "remove": [NAME]} can be repeated after an interruption. A profile is Calico's JSON of rules, with
       `tags`. As a name or a tag, `network NAME` stands for that network's ID.
"""

import http.client
import json
import re
import socket
import sys
import urllib.parse
from typing import Any, Dict, Iterator, List, Optional, Tuple

Json = Dict[str, Any]

SETTINGS = "/etc/sysconfig/calico"
ROOT = "/calico/v1"
PROFILES = ROOT + "/policy/profile"
NETWORKS = "/docker/network/v1.0/network"
NETWORK = "network "
DRIVER = "calico"
# Request timeouts in seconds. The tool allows 20 s for a whole read.
TIMEOUTS = {"read": 8, "write": 60}


class Failed(Exception):
    """The request cannot be completed; the text says why."""


def exchange(service: str, connection: http.client.HTTPConnection, method: str, path: str, body: Optional[str], kind: str) -> Any:
    """Returns the JSON response, or None if the target of a GET or DELETE does not exist."""
    try:
        connection.request(method, path, body, {"Content-Type": kind})
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
        # etcd also returns 404 if its v2 API is disabled, but without a JSON body.
        if response.status == 404 and method in ("GET", "DELETE") and text.startswith("{"):
            return None
        if response.status >= 300:
            raise Failed(f"{service} answers {method} {path} with status {response.status}: {text.strip()[:300]}")
        return json.loads(text or "null")
    except (OSError, ValueError, http.client.HTTPException) as error:
        raise Failed(f"{service} does not answer: {error}") from error
    finally:
        connection.close()


def etcd_authority() -> str:
    """Returns where Calico's programs reach etcd: the relay, which adds TLS and finds a working member."""
    try:
        with open(SETTINGS, encoding="utf-8") as settings:
            return re.findall(r"(?m)^ETCD_AUTHORITY=(\S+)", settings.read())[-1]
    except (FileNotFoundError, IndexError) as error:
        raise Failed("Calico is not installed") from error


def etcd(method: str, key: str, value: Any = None) -> Any:
    body = None if value is None else urllib.parse.urlencode({"value": json.dumps(value)})
    connection = http.client.HTTPConnection(etcd_authority())
    return exchange("etcd", connection, method, "/v2/keys" + key, body, "application/x-www-form-urlencoded")


class DockerConnection(http.client.HTTPConnection):
    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect("/var/run/docker.sock")


def docker(method: str, path: str, value: Any = None) -> Any:
    body = None if value is None else json.dumps(value)
    return exchange("Docker", DockerConnection("localhost"), method, path, body, "application/json")


def values(node: Json) -> Iterator[Tuple[str, str]]:
    if "value" in node:
        yield node["key"], node["value"]
    for child in node.get("nodes", []):
        yield from values(child)


def read_profiles(with_tasks: bool) -> Dict[str, Json]:
    """Returns the keys `rules` and `tags` of each profile, and its tasks, from a single request."""
    answer = etcd("GET", (ROOT if with_tasks else PROFILES) + "?recursive=true&sorted=true&quorum=true")
    profiles: Dict[str, Json] = {}
    for key, value in values(answer["node"] if answer else {}):
        of_profile = re.fullmatch(PROFILES + "/([^/]+)/(rules|tags)", key)
        if of_profile:
            profiles.setdefault(of_profile[1], {})[of_profile[2]] = value
        of_endpoint = re.fullmatch(ROOT + "/host/([^/]+)/workload/[^/]+/[^/]+/endpoint/[^/]+", key)
        if of_endpoint:
            endpoint = json.loads(value)
            addresses = " ".join(net.partition("/")[0] for net in endpoint.get("ipv4_nets", []))
            for name in endpoint.get("profile_ids", []):
                profiles.setdefault(name, {}).setdefault("tasks", []).append(f"{addresses} on {of_endpoint[1]}")
    return profiles


def has_networks_of_docker() -> bool:
    """Whether etcd has networks that every Docker must list."""
    answer = etcd("GET", NETWORKS + "?quorum=true")
    return any(value and not json.loads(value).get("inDelete") for _, value in values(answer["node"] if answer else {}))


def read_networks() -> Tuple[Dict[str, str], Dict[str, str]]:
    """Returns the names of Calico's networks by ID, and why each other name cannot be used."""
    by_name: Dict[str, List[Json]] = {}
    listed = docker("GET", "/networks")
    # If Docker cannot reach etcd, it lists only its local networks, and reports no error.
    if all(network["Scope"] != "global" for network in listed) and has_networks_of_docker():
        raise Failed("Docker lists none of the networks that it has in etcd: see `journalctl -u docker`")
    for network in listed:
        by_name.setdefault(network["Name"], []).append(network)
    names, unusable = {}, {}
    for name, (network, *others) in by_name.items():
        if others:
            unusable[name] = "Docker has several networks of this name"
        elif network["Driver"] != DRIVER:
            unusable[name] = f"Docker has a network of this name with the driver `{network['Driver']}`"
        else:
            names[network["Id"]] = name
    return names, unusable


def read(request: Json) -> Json:
    try:
        profiles = read_profiles(request["tasks"])
        names, unusable = read_networks() if request["networks"] else ({}, {})
    except Failed as failure:
        return {"error": str(failure)}
    return {"policy": dict(profiles=profiles, networks=names, unusable=unusable)}


def create_network(name: str) -> str:
    """Creates a network for all hosts, and returns its ID. Docker rejects a name that is taken."""
    ipam = {"Driver": DRIVER, "Config": []}
    return docker("POST", "/networks/create", {"Name": name, "Driver": DRIVER, "IPAM": ipam, "CheckDuplicate": True})["Id"]


def with_ids(value: Any, ids: Dict[str, str]) -> Any:
    """Returns a copy in which each `network NAME` is replaced."""
    if isinstance(value, dict):
        return {key: with_ids(item, ids) for key, item in value.items()}
    if isinstance(value, list):
        return [with_ids(item, ids) for item in value]
    if isinstance(value, str) and value.startswith(NETWORK) and value not in ids:
        raise Failed(f"the {value} was removed after the plan was made: run again")
    return ids.get(value, value)


def write_profile(profile: Json) -> None:
    """Both directions are in one key, so Felix never sees a partial change. Rules come first: tags give access to others."""
    folder, tags = f"{PROFILES}/{profile['id']}", profile.pop("tags")
    etcd("PUT", folder + "/rules", profile)
    etcd("PUT", folder + "/tags", tags)


def remove(names: List[str], ids: Dict[str, str]) -> None:
    # A task may have started since the plan was made.
    profiles = read_profiles(with_tasks=True)
    for name in names:
        tasks = profiles.get(ids.get(name, name), {}).get("tasks")
        if tasks:
            raise Failed(f"{name} is not removed, since tasks use it, such as {tasks[0]}: remove them, and run again")
        if name in ids:
            # Calico's driver removes the profile, and fails if there is none.
            etcd("PUT", f"{PROFILES}/{ids[name]}/tags", [ids[name]])
            docker("DELETE", "/networks/" + ids[name])
        elif not name.startswith(NETWORK):
            etcd("DELETE", f"{PROFILES}/{name}?recursive=true")


def write(request: Json) -> None:
    # Query Docker only if the request refers to a network, which it never does on a host without Docker.
    names = read_networks()[0] if f'"{NETWORK}' in json.dumps(request) else {}
    ids = {NETWORK + name: network_id for network_id, name in names.items()}
    for name in (profile["id"] for profile in request["write"]):
        if name.startswith(NETWORK) and name not in ids:
            ids[name] = create_network(name[len(NETWORK):])
    for profile in with_ids(request["write"], ids):
        write_profile(profile)
    if request["remove"]:
        remove(request["remove"], ids)


def main(verb: str) -> None:
    socket.setdefaulttimeout(TIMEOUTS[verb])
    with open(3, encoding="utf-8") as file:
        request = json.load(file)
    if verb == "read":
        print(json.dumps(read(request)))
        return
    try:
        write(request)
    except Failed as failure:
        sys.exit(str(failure))


if __name__ == "__main__":
    main(sys.argv[1])
