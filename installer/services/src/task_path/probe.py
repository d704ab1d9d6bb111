"""Connects from short-lived Calico endpoints to this host's services. Runs as root, with Python 3.6 and later.

The argument is the request as JSON, and the output is the report; mod.rs defines both.

Nothing outlasts a kill: the interfaces vanish with the process, the records in etcd expire, and no address is reserved.
"""

import contextlib
import ctypes
import fcntl
import http.client
import ipaddress
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
import urllib.parse
import uuid
from typing import Any, Callable, Dict, Iterator, List

Json = Dict[str, Any]

NAME = "calico-mesos-install"
MAC = "ee:ee:ee:ee:ee:ee"
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
BLOCK_SIZE = 64
# Each agent uses its own pair among the last free addresses of a block.
PAIRS_PER_BLOCK = 8
# In seconds. Felix adds an endpoint's route and its rules independently, so the first connections may fail.
ETCD_TIMEOUT = 10
FELIX_TIMEOUT = 60
CONNECT_TIMEOUT = 20
RECORD_LIFETIME = 150
LONGEST_LISTING = 200_000


class Untested(Exception):
    """The test cannot be made; the text says why."""


def run(*command: str, text: str = "") -> str:
    done = subprocess.run(command, input=text.encode(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False)
    if done.returncode != 0:
        raise Untested(f"`{' '.join(command)}` failed: {done.stderr.decode(errors='replace').strip()}")
    return done.stdout.decode(errors="replace")


def wait_until(condition: Callable[[], bool], timeout: float) -> bool:
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


def etcd(authority: str, method: str, key: str, **fields: Any) -> Json:
    """Returns the key's node, which is empty if the key is missing."""
    with contextlib.closing(http.client.HTTPConnection(authority, timeout=ETCD_TIMEOUT)) as connection:
        try:
            connection.request(method, f"/v2/keys/calico/{key}?{urllib.parse.urlencode(fields)}")
            response = connection.getresponse()
            if response.status not in (200, 201, 404):
                raise Untested(f"etcd responds to {method} /calico/{key} with status {response.status}")
            return dict(json.loads(response.read()).get("node", {}))
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Untested(f"etcd does not respond: {error}") from error


@contextlib.contextmanager
def temporary_records(authority: str, directory: str, values: Json) -> Iterator[None]:
    etcd(authority, "DELETE", directory, recursive="true")
    etcd(authority, "PUT", directory, dir="true", ttl=RECORD_LIFETIME)
    try:
        for key, value in values.items():
            etcd(authority, "PUT", f"{directory}/{key}", value=json.dumps(value))
        yield
    finally:
        with contextlib.suppress(Untested):
            etcd(authority, "DELETE", directory, recursive="true")


def free_addresses(request: Json) -> List[str]:
    """Returns two addresses that Calico will not assign soon: it takes them from the front of a block's list (pycalico/block.py)."""
    pool = ipaddress.IPv4Network(request["pool"])
    blocks = pool.num_addresses // BLOCK_SIZE
    first, pair = divmod(request["number"], PAIRS_PER_BLOCK)
    last_first: List[List[str]] = []
    for block in range(first, first + min(blocks, 64)):
        base = pool[(-1 - block) % blocks * BLOCK_SIZE]
        node = etcd(request["etcd"], "GET", f"ipam/v2/assignment/ipv4/block/{base}-26", quorum="true")
        free = json.loads(node["value"])["unallocated"] if node else list(range(BLOCK_SIZE))
        last_first.append([str(base + offset) for offset in reversed(free)])
        if len(free) // 2 >= 2 * pair + 2:
            return last_first[-1][2 * pair : 2 * pair + 2]
    # In a small pool, agents may share a pair: each has its own routes to it.
    ranked = sorted((rank, address) for block_free in last_first for rank, address in enumerate(block_free))
    if len(ranked) < 2:
        raise Untested(f"too few addresses of {pool} are free")
    start = 2 * (request["number"] % max(1, len(ranked) // 4))
    return [address for _, address in ranked[start : start + 2]]


def check_errno(result: int) -> None:
    if result != 0:
        raise Untested(f"cannot use a network namespace: {os.strerror(ctypes.get_errno())}")


class Endpoint:
    """A network namespace that is connected like a task's (`provision_veth` in pycalico/datastore_datatypes.py)."""

    def __init__(self, address: str, gateway: str) -> None:
        self.address, self.gateway = address, gateway
        self.id = uuid.uuid4().hex
        self.interface = "cali" + self.id[:11]
        self.outside = os.open("/proc/self/ns/net", os.O_RDONLY)
        check_errno(LIBC.unshare(CLONE_NEWNET))
        self.inside = os.open("/proc/self/ns/net", os.O_RDONLY)
        check_errno(LIBC.setns(self.outside, CLONE_NEWNET))
        peer = f"name eth0 address {MAC} netns /proc/{os.getpid()}/fd/{self.inside}"
        run("ip", "-batch", "-", text=f"link add {self.interface} type veth peer {peer}\nlink set {self.interface} up\n")
        routes = f"route add {gateway} dev eth0\nroute add default via {gateway} dev eth0\n"
        with self.entered():
            run("ip", "-batch", "-", text=f"link set eth0 up\naddress add {address}/32 dev eth0\n{routes}")
            self.listener = socket.socket()
        self.listener.bind((address, 0))
        self.listener.listen()

    def close(self) -> None:
        run("ip", "link", "delete", self.interface)

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        check_errno(LIBC.setns(self.inside, CLONE_NEWNET))
        try:
            yield
        finally:
            check_errno(LIBC.setns(self.outside, CLONE_NEWNET))

    def record(self, profile: str) -> Json:
        networks = {"ipv4_nets": [f"{self.address}/32"], "ipv6_nets": [], "ipv4_gateway": self.gateway}
        return {"state": "active", "name": self.interface, "mac": MAC, "profile_ids": [profile], **networks}

    def is_routed(self) -> bool:
        with open("/proc/self/net/route", "rb") as routes:
            return self.interface.encode() in routes.read()

    def has_gateway(self) -> bool:
        with self.entered():
            return "lladdr" in run("ip", "neighbour", "show", self.gateway)


def connects(address: str, port: int) -> bool:
    with socket.socket() as connection:
        connection.settimeout(1)
        return connection.connect_ex((address, port)) == 0


def gets_dns_response(address: str, domain: str) -> bool:
    """Queries a name of the server's own, so that nothing is forwarded."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in f"leader.{domain}".split(".") if label)
    with socket.socket(type=socket.SOCK_DGRAM) as connection, contextlib.suppress(OSError):
        connection.settimeout(1)
        connection.connect((address, 53))
        connection.send(b"\0\1\0\0\0\1\0\0\0\0\0\0" + labels + b"\0\0\1\0\1")
        return bool(connection.recv(512))
    return False


def blocked_paths(request: Json, task: Endpoint, other: Endpoint) -> List[str]:
    if not wait_until(lambda: task.is_routed() and other.is_routed(), FELIX_TIMEOUT):
        return ["route"]
    pending: Dict[str, Callable[[], bool]] = {"other-task": lambda: connects(*other.listener.getsockname())}
    if request["agent_port"]:
        pending["agent"] = lambda: connects(task.gateway, request["agent_port"])
    if request["dns_domain"]:
        pending["name-server"] = lambda: gets_dns_response(task.gateway, request["dns_domain"])

    def all_pass() -> bool:
        for path in [path for path, passes in pending.items() if passes()]:
            del pending[path]
        return not pending

    # The endpoint speaks first, as an executor does: a packet from the host could teach it the gateway's MAC address.
    with task.entered():
        wait_until(all_pass, CONNECT_TIMEOUT)
    if pending and not task.has_gateway():
        return ["gateway"]
    down = [service for service in pending if service != "other-task" and not pending[service]()]
    blocked = [path for path in pending if path not in down]
    # An agent opens a second connection to each executor.
    if request["agent_port"] and not wait_until(lambda: connects(*task.listener.getsockname()), CONNECT_TIMEOUT):
        blocked.append("executor")
    if down and not blocked:
        raise Untested(f"the {down[0].replace('-', ' ')} does not respond to its own host either")
    return blocked


def listing(*command: str) -> str:
    """Returns a firewall's rules without set elements and Felix's chains, which can be long. A missing program has no rules."""
    try:
        return re.sub(r"elements = \{[^}]*\}|\n-A felix-.*", "", run(*command))[:LONGEST_LISTING]
    except (OSError, Untested):
        return ""


def evidence(interface: str) -> Json:
    def arp_ignore(name: str) -> int:
        with open(f"/proc/sys/net/ipv4/conf/{name}/arp_ignore", encoding="ascii") as value:
            return int(value.read())

    listings = {
        "nft": listing("nft", "-nn", "list", "ruleset"),
        "iptables": listing("iptables-save", "-t", "filter"),
        "iptables_legacy": listing("iptables-legacy-save", "-t", "filter"),
    }
    return {"arp_ignore": max(arp_ignore("all"), arp_ignore(interface)), "listings": listings}


def test(request: Json) -> Json:
    host, gateway, addresses = socket.gethostname(), request["address"], free_addresses(request)
    profile = f"{NAME}_{host}"
    rules: Json = {"id": profile}
    for direction, peer in (("inbound_rules", "src_net"), ("outbound_rules", "dst_net")):
        rules[direction] = [{"action": "allow", peer: f"{address}/32"} for address in (gateway, *addresses)]
    with contextlib.ExitStack() as stack:
        task, other = (stack.enter_context(contextlib.closing(Endpoint(address, gateway))) for address in addresses)
        endpoints = {f"task-path/endpoint/{endpoint.id}": endpoint.record(profile) for endpoint in (task, other)}
        stack.enter_context(temporary_records(request["etcd"], f"v1/policy/profile/{profile}", {"rules": rules, "tags": []}))
        stack.enter_context(temporary_records(request["etcd"], f"v1/host/{host}/workload/{NAME}", endpoints))
        blocked = blocked_paths(request, task, other)
        return {"blocked": blocked, **(evidence(task.interface) if blocked else {})}


def main() -> None:
    request = json.loads(sys.argv[1])
    # After a lost connection, the test finishes and cleans up, while its repetition waits.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        fcntl.flock(os.open(request["lock"], os.O_RDONLY), fcntl.LOCK_EX)
        print(json.dumps(test(request)))
    except (OSError, Untested) as error:
        print(json.dumps({"untested": str(error)}))


if __name__ == "__main__":
    main()
