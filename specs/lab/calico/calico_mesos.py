"""The plugin that the network isolator of Mesos calls, with a JSON object as input and another as output.

The caller evaluates the output, not the exit status. Felix creates the routes to connected containers.
"""

import json
import os
import socket
import sys
import uuid

import ipam
import model
import program
from etcd import Etcd, Failed
from version import VERSION

ORCHESTRATOR = "mesos"


def main():
    if "--version" in sys.argv:
        print(f"calico_mesos {VERSION} (stand-in: IPv4 only)")
        return
    try:
        call = json.load(sys.stdin)
        answer = (COMMANDS[call["command"]](call["args"]) or {}) | {"error": None}
    except KeyError as missing:
        answer = {"error": f"Missing {missing.args[0]}"}
    except (Failed, OSError, ValueError, TypeError) as failure:
        answer = {"error": str(failure)}
    print(json.dumps(answer), end="")
    sys.exit(bool(answer["error"]))


def allocate(args):
    """Allocates addresses from the pools."""
    if args.get("num_ipv6"):
        raise Failed("the stand-in has no IPv6 addresses")
    etcd = Etcd()
    tree, _ = etcd.tree()
    return {"ipv4": ipam.take(etcd, tree, None, args.get("num_ipv4", 0), args["uid"]), "ipv6": []}


def reserve(args):
    """Allocates the given addresses."""
    etcd = Etcd()
    ipam.reserve(etcd, etcd.tree()[0], [model.address_of(address) for address in args["ipv4_addrs"]], args["uid"])


def isolate(args):
    """Connects a container, using allocated addresses."""
    hostname, container, pid = args["hostname"], args["container_id"], args["pid"]
    addresses = [model.address_of(address) for address in args["ipv4_addrs"]]
    etcd, host = Etcd(), socket.gethostname()
    tree, _ = etcd.tree()
    if model.endpoints(tree, host=host, orchestrator=ORCHESTRATOR, workload=container):
        raise Failed("This container has already been configured with Calico Networking.")
    gateway = model.own_address(tree, host)
    profiles = profiles_of(hostname, first_address(), args.get("netgroups", []))
    for profile in profiles:
        model.write_profile(etcd.create, profile)
    names = [profile["id"] for profile in profiles]
    endpoint = model.Endpoint(host, ORCHESTRATOR, container, uuid.uuid4().hex, names, addresses, "")
    try:
        endpoint.mac = connect(pid, endpoint.interface, addresses, gateway)
        endpoint.put(etcd, gateway)
    except (Failed, OSError):
        program.remove_pair(endpoint.interface)
        raise


def first_address() -> str:
    """Returns the address that the real plugin takes for the host's, whichever the agent has."""
    interfaces = json.loads(program.run("ip", "-4", "-json", "address"))
    others = (interface for interface in interfaces if interface.get("ifname") not in ("lo", "docker0"))
    return next(str(address["local"]) for interface in others for address in interface.get("addr_info", []))


def profiles_of(hostname, address, groups):
    """Returns a profile for the task's own host, and one for each net-group; `public` comes first, and accepts everyone."""
    own = (model.ALLOW | {side: f"{address}/32"} for side in ("src_net", "dst_net"))
    public = model.profile("public", model.ALLOW, model.ALLOW)
    groups = sorted(groups, key=lambda group: group != "public")
    of_groups = (public if group == "public" else model.closed_profile(f"ng_{group}") for group in groups)
    return [model.profile(f"default_{hostname}", *own), *of_groups]


def connect(pid, interface, addresses, gateway):
    """Creates `eth0` with these addresses in a process's own network namespace, and returns its MAC address."""
    space = f"/proc/{pid}/ns/net"
    if os.stat(space).st_ino == os.stat("/proc/self/ns/net").st_ino:
        raise Failed(f"the process {pid} has the network of the host")
    program.make_pair(interface, "eth0", "netns", str(pid))
    commands = ["link set eth0 up", *(f"addr add {address}/32 dev eth0" for address in addresses)]
    commands += [f"route add {gateway} dev eth0 scope link", f"route add default via {gateway} dev eth0"]
    inside = ("nsenter", f"--net={space}", "ip")
    program.run(*inside, "-batch", "-", text="\n".join(commands))
    return json.loads(program.run(*inside, "-json", "link", "show", "eth0"))[0]["address"]


def release(args):
    """Releases the given addresses. The real plugin fails on every uid: its library refuses Python 2's unicode."""
    if "uid" in args:
        raise Failed("Unhandled error AssertionError")
    ipam.release(Etcd(), map(model.address_of, args["ips"]))


def cleanup(args):
    """Releases a container's addresses and removes its endpoint. The interface goes with the container."""
    container, _, etcd, host = args["container_id"], args["hostname"], Etcd(), socket.gethostname()
    found = model.endpoints(etcd.tree()[0], host=host, orchestrator=ORCHESTRATOR, workload=container)
    if not found:
        raise Failed(f"No endpoint found with container-id: {container}")
    for endpoint in found:
        ipam.release(etcd, endpoint.addresses)
        etcd.remove(endpoint.workload_key)


COMMANDS = {"allocate": allocate, "reserve": reserve, "isolate": isolate, "release": release, "cleanup": cleanup}
