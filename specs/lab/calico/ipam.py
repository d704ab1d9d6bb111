"""Addresses as Calico keeps them: blocks of 64 that belong to a host, and handles that count their addresses."""

from __future__ import annotations

import ipaddress
import itertools
import socket
from collections.abc import Iterable, Iterator
from typing import Any

import model
from etcd import Etcd, Failed, below

BLOCKS = "ipam/v2/assignment/ipv4/block/"
HANDLES = "ipam/v2/handle/"
Tree = dict[str, str]
Network = ipaddress.IPv4Network


def affinities(host: str) -> str:
    return f"ipam/v2/host/{host}/ipv4/block/"


def claimed(tree: Tree, host: str) -> list[Network]:
    return sorted(Network(key.rpartition("/")[2].replace("-", "/")) for key in tree if key.startswith(affinities(host)))


def owners(block: dict[str, Any]) -> list[Any]:
    """Returns the attributes of each address of a block; a free one has none."""
    return [None if index is None else block["attributes"][index] for index in block["allocations"]]


def assign(etcd: Etcd, address: str, owner: dict[str, Any] | None, borrow: bool = True) -> bool:
    """Gives a free address to an owner, or frees a used one. Returns whether that was possible."""
    network, host = Network(f"{address}/26", strict=False), socket.gethostname()
    name, place = str(network).replace("/", "-"), int(ipaddress.IPv4Address(address)) % 64
    new = {"cidr": str(network), "affinity": f"host:{host}", "allocations": [None] * 64, "unallocated": [*range(64)]}
    while True:
        there, unchanged = etcd.read(BLOCKS + name)
        block = there or new
        # The plugins' library cannot parse a block without an owner.
        if not block["affinity"]:
            raise Failed("Unhandled error AssertionError")
        given = owners(block)
        if bool(given[place]) == bool(owner) or not (borrow or block["affinity"] == new["affinity"]):
            return False
        handle, given[place] = (owner or given[place])["handle_id"], owner
        attributes = [one for index, one in enumerate(given) if one and one not in given[:index]]
        free = [one for one in block["unallocated"] if one != place] + ([] if owner else [place])
        changes = {"attributes": attributes, "allocations": [one and attributes.index(one) for one in given]}
        if etcd.put(BLOCKS + name, block | changes | {"unallocated": free}, unchanged):
            break
    if not there:
        etcd.ask("PUT", affinities(host) + name, value="")
    while handle:
        there, unchanged = etcd.read(HANDLES + handle)
        counts = there["block"] if there else {}
        counts[str(network)] = counts.get(str(network), 0) + (1 if owner else -1)
        counts = {cidr: count for cidr, count in counts.items() if count > 0}
        if not counts:
            etcd.remove(HANDLES + handle)
        if not counts or etcd.put(HANDLES + handle, {"id": handle, "block": counts}, unchanged):
            break
    return True


def candidates(tree: Tree, pools: list[Network] | None) -> Iterator[tuple[str, bool]]:
    """Yields the free addresses of this host's blocks, of new blocks, and of other hosts' blocks, and whether each is borrowed."""
    blocks = {Network(block["cidr"]): block for block in below(tree, BLOCKS).values()}
    for network in claimed(tree, socket.gethostname()):
        # Unless a pool is requested, a block need not be in one.
        if network in blocks and (pools is None or any(map(network.subnet_of, pools))):
            yield from ((str(network[place]), False) for place in blocks[network]["unallocated"])
    pools = list(model.pools(tree)) if pools is None else pools
    for pool in pools:
        yield from ((str(one), False) for network in pool.subnets(new_prefix=26) if network not in blocks for one in network)
    # A concurrent call may have created a block for this host, and not have claimed it yet.
    own = f"host:{socket.gethostname()}"
    for network, block in sorted(blocks.items(), key=lambda entry: entry[1]["affinity"] != own):
        if any(map(network.subnet_of, pools)):
            yield from ((str(network[place]), True) for place in block["unallocated"])


def take(etcd: Etcd, tree: Tree, pools: list[Network] | None, count: int, handle: str | None) -> list[str]:
    """Allocates addresses from these pools, or from any; fewer if they have no more."""
    owner: dict[str, Any] = {"handle_id": handle, "secondary": {}}
    taken = (one for one, borrow in candidates(tree, pools) if assign(etcd, one, owner, borrow))
    return [*itertools.islice(taken, count)]


def remove_pool(etcd: Etcd, tree: Tree, pool: Network) -> None:
    """Removes a pool. Its blocks that are in use remain, without an owner."""
    if pool not in model.pools(tree):
        raise Failed(f"{pool} is not a configured pool.")
    etcd.put(model.pool_key(pool), model.pools(tree)[pool] | {"disabled": True})
    for name, block in below(tree, BLOCKS).items():
        if block["affinity"] and Network(block["cidr"]).subnet_of(pool):
            if any(owners(block)):
                etcd.put(BLOCKS + name, block | {"affinity": ""})
            else:
                etcd.remove(BLOCKS + name)
            etcd.remove(affinities(block["affinity"].removeprefix("host:")) + name)
    etcd.remove(model.pool_key(pool))


def reserve(etcd: Etcd, tree: Tree, addresses: list[str], handle: str | None) -> None:
    """Allocates the given addresses, either all or none."""
    for number, address in enumerate(addresses):
        inside = any(ipaddress.IPv4Address(address) in network for network in model.pools(tree))
        if not inside or not assign(etcd, address, {"handle_id": handle, "secondary": {}}):
            release(etcd, addresses[:number])
            raise Failed(f"IP '{address}' already in use." if inside else f"{address} is not in any configured pool")


def release(etcd: Etcd, addresses: Iterable[str]) -> None:
    for address in addresses:
        assign(etcd, address, None)
