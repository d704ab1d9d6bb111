#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
"""Compares Calico's endpoints of this host with Docker's containers. Runs with Python 3.6 and later.

usage: docker-endpoints containers          prints the IDs of the running containers on Calico's networks
       docker-endpoints leaked ETCD HOST    prints the addresses of endpoints whose containers have exited
       docker-endpoints release ETCD HOST   deletes these endpoints and Docker's records of them, and releases their addresses

ETCD is ADDRESS:PORT of the relay to etcd, and HOST is this host's name in Calico.
"""

import fcntl
import json
import os
import socket
import sys
import urllib.parse
from typing import Any, Dict, Iterator, List, Set, Tuple

DOCKER = "/var/run/docker.sock"
DRIVER = "/run/docker/plugins/calico.sock"
STORE = "/v2/keys/docker/network/v1.0"
# In seconds. Inspecting a starting container blocks while Docker looks for the driver, which can take 30 s.
TIMEOUT = 40

# The addresses of each endpoint, by its key in etcd.
Endpoints = Dict[str, List[str]]


class Failure(Exception):
    """A server gave no usable response, so the state is unknown."""


def ask(server: str, path: str, body: Any = None, may_be_missing: bool = False, method: str = "GET") -> Any:
    """Returns the JSON response from a Unix socket or ADDRESS:PORT. With `may_be_missing`, a missing or changed item gives None."""
    method, content = (method, "") if body is None else ("POST", json.dumps(body))
    request = f"{method} {path} HTTP/1.0\r\nHost: localhost\r\nContent-Length: {len(content)}\r\n\r\n{content}"
    address, _, port = server.partition(":")
    try:
        # http.client does not support Unix sockets.
        with socket.socket(socket.AF_INET if port else socket.AF_UNIX) as connection:
            connection.settimeout(TIMEOUT)
            connection.connect((address, int(port)) if port else address)
            connection.sendall(request.encode())
            head, _, answer = connection.makefile("rb").read().decode().partition("\r\n\r\n")
        status = head.partition(" ")[2][:3]
        if status == "200":
            return json.loads(answer)
    except (OSError, ValueError) as error:
        raise Failure(f"no answer from {server} to {path}: {error}") from error
    if status in ("404", "412") and may_be_missing:
        return None
    raise Failure(f"{server} answers {path} with status {status or 'none'}: {answer.strip()[:200]}")


def values(node: Dict[str, Any]) -> Iterator[Tuple[str, str]]:
    """Yields the keys and values in an etcd tree."""
    if "value" in node:
        yield node["key"], node["value"]
    for child in node.get("nodes", []):
        yield from values(child)


def endpoints(etcd: str, folder: str) -> Endpoints:
    answer = ask(etcd, f"/v2/keys{folder}?recursive=true&quorum=true", may_be_missing=True)
    found = {}
    for key, value in values(answer["node"] if answer else {}):
        if "/workload/" in key and "/endpoint/" in key:
            endpoint = json.loads(value)
            networks = endpoint.get("ipv4_nets", []) + endpoint.get("ipv6_nets", [])
            found[key] = [network.partition("/")[0] for network in networks]
    return found


def endpoint_ids(containers: List[Dict[str, Any]]) -> Set[str]:
    networks = [(container.get("NetworkSettings") or {}).get("Networks") or {} for container in containers]
    return {network["EndpointID"] for own in networks for network in own.values() if network.get("EndpointID")}


def running_containers() -> List[Dict[str, Any]]:
    """Inspects each container. Unlike listing, this waits for a container that is starting or exiting."""
    listed = ask(DOCKER, "/containers/json?all=1")
    inspected = [ask(DOCKER, f"/containers/{container['Id']}/json", may_be_missing=True) for container in listed]
    return [container for container in inspected if container and container["State"]["Running"]]


def leaked(etcd: str, host: str) -> Endpoints:
    """Returns the endpoints that exist both before and after Docker reports that no container has them."""
    folder = f"/calico/v1/host/{host}/workload/libnetwork"
    suspects = {os.path.basename(key) for key in endpoints(etcd, folder)}
    if not suspects:
        return {}
    suspects -= endpoint_ids(running_containers())
    return {key: addresses for key, addresses in endpoints(etcd, folder).items() if os.path.basename(key) in suspects}


def delete_record(etcd: str, network: str, endpoint: str) -> None:
    """Docker removes a network only if its count of endpoints is 0. Other hosts change the count at the same time."""
    key = f"{STORE}/endpoint_count/{network}"
    # The count is read first: once the record is deleted, no later run would correct it.
    answer = ask(etcd, f"{key}?quorum=true", may_be_missing=True)
    if not ask(etcd, f"{STORE}/endpoint/{network}/{endpoint}", may_be_missing=True, method="DELETE"):
        return
    for _ in range(100):
        count = json.loads(answer["node"]["value"])["Count"] if answer else 0
        if count == 0:
            return
        change = {"prevIndex": answer["node"]["modifiedIndex"], "value": json.dumps({"Count": count - 1})}
        if ask(etcd, f"{key}?{urllib.parse.urlencode(change)}", may_be_missing=True, method="PUT"):
            return
        answer = ask(etcd, f"{key}?quorum=true", may_be_missing=True)
    raise Failure(f"the count of endpoints of the network {network} keeps changing")


def forget(etcd: str, endpoint: str) -> None:
    """Deletes Docker's own record, which Docker leaves behind if etcd is down when it starts after a crash."""
    networks = ask(etcd, f"{STORE}/endpoint?quorum=true", may_be_missing=True)
    for node in networks["node"].get("nodes", []) if networks else []:
        delete_record(etcd, os.path.basename(node["key"]), endpoint)


def release(etcd: str, host: str) -> None:
    """Makes the driver calls that Docker missed. The endpoint is deleted last, so that a retry still finds it."""
    for key, addresses in leaked(etcd, host).items():
        # Docker or an operator may have released an address already, and a task on any host may have it by now.
        taken = {address for other, own in endpoints(etcd, "/calico/v1/host").items() if other != key for address in own}
        endpoint = {"EndpointID": os.path.basename(key), "NetworkID": ""}
        ask(DRIVER, "/NetworkDriver.Leave", endpoint)
        for address in sorted(set(addresses) - taken):
            ask(DRIVER, "/IpamDriver.ReleaseAddress", {"Address": address})
            print(f"released {address}")
        forget(etcd, endpoint["EndpointID"])
        ask(DRIVER, "/NetworkDriver.DeleteEndpoint", endpoint)


def main(verb: str = "", *arguments: str) -> None:
    if verb == "containers" and not arguments:
        for container in running_containers():
            # Checking the interface works even while etcd, which stores Docker's networks, is down.
            if any(os.path.exists(f"/sys/class/net/cali{own[:11]}") for own in endpoint_ids([container])):
                print(container["Id"])
    elif verb == "leaked" and len(arguments) == 2:
        print(*sorted(address for addresses in leaked(*arguments).values() for address in addresses))
    elif verb == "release" and len(arguments) == 2:
        # The lock keeps a starting driver and `apply` from releasing the same address. Only root can open this directory.
        fcntl.flock(os.open(os.path.dirname(DRIVER), os.O_RDONLY), fcntl.LOCK_EX)
        release(*arguments)
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Failure as failure:
        sys.exit(f"docker-endpoints: {failure}")
