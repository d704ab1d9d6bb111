"""Felix, which keeps the packet filter and the routes of this host's containers as etcd says."""

import json
import os
import pathlib
import socket
import sys

import model
import program
import table
from etcd import Etcd, Failed

KERNEL = pathlib.Path("/proc/sys/net/ipv4/conf")
RTMGRP_LINK = 1


def main() -> None:
    etcd = Etcd("FELIX_ETCDADDR", "FELIX_ETCDSCHEME")
    if int(KERNEL.joinpath("all/rp_filter").read_text()) > 1:
        sys.exit("BadKernelConfig: net.ipv4.conf.all.rp_filter set to 'loose'")
    KERNEL.joinpath("default/rp_filter").write_text("1")
    # Felix ignores HOSTNAME.
    host, in_force = socket.gethostname(), None
    # The last step of Felix's start: a subscription to interface changes, which the stub does not read.
    links = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
    links.bind((os.getpid(), RTMGRP_LINK))

    def keep(tree: dict[str, str]) -> None:
        nonlocal in_force
        # The filter comes first, so that no route exists without it.
        if (wanted := table.wanted(tree, host)) != in_force:
            table.write(*wanted)
            in_force = wanted
        keep_routes(model.endpoints(tree, host=host))

    etcd.follow(keep)


def keep_routes(endpoints: list[model.Endpoint]) -> None:
    """Maintains a route to each container of this host; BIRD announces them to the other hosts."""
    shown = json.loads(program.run("ip", "-json", "-4", "route", "show"))
    there = {(route["dst"], route["dev"]) for route in shown if route.get("dev", "").startswith("cali")}
    interfaces = {name for _, name in socket.if_nameindex()}
    wanted = {(address, one.interface) for one in endpoints for address in one.addresses}
    changes = [("del", *route) for route in there - wanted]
    changes += [("replace", *route) for route in wanted - there if route[1] in interfaces]
    for verb, address, interface in changes:
        # An interface may disappear at any time with its routes; this must not affect the others.
        try:
            # The host answers for the gateway's address on its end of the pair.
            KERNEL.joinpath(f"{interface}/proxy_arp").write_text("1")
            program.run("ip", "route", verb, address, "dev", interface)
        except (Failed, OSError) as failure:
            print(failure, file=sys.stderr, flush=True)
