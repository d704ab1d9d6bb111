"""Calico's data in etcd: hosts, pools, addresses, profiles and endpoints, under the same keys as the real Calico."""

import ipaddress
import json
import re

from etcd import Failed, below

HOSTS = "bgp/v1/host/"
MESH = "bgp/v1/global/node_mesh"
POOLS = "v1/ipam/v4/pool/"
PROFILES = "v1/policy/profile/"
ENDPOINTS = "v1/host/"

ALLOW = {"action": "allow"}


def hosts(tree):
    """Returns the addresses of the hosts by name."""
    fits = {re.fullmatch(f"{HOSTS}([^/]+)/ip_addr_v4", key): address for key, address in tree.items()}
    return {fit[1]: address for fit, address in fits.items() if fit}


def own_address(tree, host):
    address = hosts(tree).get(host)
    if address is None:
        raise Failed(f"BGP configuration for host {host} not found.")
    return address


def pools(tree):
    """Returns the settings of each pool, by its network."""
    return {ipaddress.IPv4Network(value["cidr"], strict=False): value for value in below(tree, POOLS).values()}


def pool_key(network):
    return POOLS + str(network).replace("/", "-")


def address_of(text):
    return str(ipaddress.IPv4Address(text))


def profile(name, inbound, outbound):
    """Returns a profile: the tags of its members, and the rules for their packets."""
    return {"id": name, "tags": [name], "inbound_rules": [inbound], "outbound_rules": [outbound]}


def closed_profile(name):
    """Returns a profile that accepts connections from its own members only, and all outgoing ones."""
    return profile(name, ALLOW | {"src_tag": name}, ALLOW)


def write_profile(write, wanted):
    """Writes a profile with `write`: etcd's `put`, or `create` to keep an existing profile."""
    rules = dict(wanted)
    write(f"{PROFILES}{wanted['id']}/tags", rules.pop("tags"))
    write(f"{PROFILES}{wanted['id']}/rules", rules)


def profiles(tree):
    """Returns the profiles by name."""
    found = {}
    for key, value in below(tree, PROFILES).items():
        name, _, kind = key.rpartition("/")
        known = found.setdefault(name, {"id": name, "tags": [], "inbound_rules": [], "outbound_rules": []})
        known |= {"tags": value} if kind == "tags" else value
    return found


class Endpoint:
    """The network interface of a container, as seen from its host."""

    def __init__(self, host, orchestrator, workload, id, profiles, addresses, mac):
        self.host, self.orchestrator, self.workload, self.id = host, orchestrator, workload, id
        self.profiles, self.addresses, self.mac = profiles, addresses, mac

    @property
    def interface(self):
        return "cali" + self.id[:11]

    @property
    def workload_key(self):
        return f"{ENDPOINTS}{self.host}/workload/{self.orchestrator}/{self.workload}"

    @property
    def key(self):
        return f"{self.workload_key}/endpoint/{self.id}"

    def put(self, etcd, gateway):
        nets = [f"{address}/32" for address in self.addresses]
        value = {"state": "active", "name": self.interface, "mac": self.mac, "profile_ids": self.profiles}
        gateways = {"ipv4_gateway": gateway, "ipv6_gateway": None}
        etcd.put(self.key, value | gateways | {"ipv4_nets": nets, "ipv6_nets": []})


def endpoints(tree, **wanted):
    """Returns the endpoints whose fields have these values."""
    found = []
    for key in sorted(tree):
        # The pattern is strict because the id becomes part of an interface name.
        fits = re.fullmatch(ENDPOINTS + "([^/]+)/workload/([^/]+)/([^/]+)/endpoint/([0-9a-z]+)", key)
        if fits:
            value = json.loads(tree[key])
            addresses = [net.partition("/")[0] for net in value["ipv4_nets"]]
            found.append(Endpoint(*fits.groups(), value["profile_ids"], addresses, value["mac"]))
    return [one for one in found if all(getattr(one, name) == value for name, value in wanted.items())]
