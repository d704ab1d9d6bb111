"""The programs of a host's node, by the name that they are called with: its start, confd and Felix."""

import ipaddress
import json
import os
import pathlib
import re
import subprocess
import sys

import bird
import felix
import ipam
import model
import program
from etcd import Etcd, Failed
from version import VERSION

DEFAULTS = {
    "v1/config/InterfacePrefix": "cali",
    "bgp/v1/global/as_num": "64511",
    "bgp/v1/global/node_mesh": json.dumps({"enabled": True}),
    "v1/config/LogSeverityFile": "none",
    "v1/config/LogSeverityScreen": "info",
    "v1/config/LogFilePath": "none",
    "v1/config/IpInIpEnabled": "false",
    "v1/config/ReportingIntervalSecs": "0",
}


def main():
    try:
        {"start_runit": start, "confd": confd, "calico-felix": felix.main}[os.path.basename(sys.argv[0])]()
    except Failed as failure:
        sys.exit(str(failure))


def start():
    print(f"calico-node {VERSION} (stand-in: without ip-in-ip and IPv6)", flush=True)
    if not os.environ.get("IP"):
        addresses = program.run("ip", "-o", "-4", "address")
        os.environ["IP"] = re.findall(r": (?!lo |docker|tunl)\S+ +inet ([\d.]+)", addresses)[-1]
    register(Etcd(), os.environ["HOSTNAME"], model.address_of(os.environ["IP"]))
    print("Calico node started successfully", flush=True)
    os.execv("/sbin/runsvdir", ["/sbin/runsvdir", "-P", "/etc/service"])


def register(etcd, host, address):
    tree, _ = etcd.tree()
    if os.environ.get("NO_DEFAULT_POOLS") != "true" and not model.pools(tree):
        etcd.put(model.pool_key("192.168.0.0/16"), {"cidr": "192.168.0.0/16"})
    # Every start writes these folders, whether they exist or not.
    for folder in (ipam.affinities(host), model.POOLS):
        etcd.ask("PUT", folder, "?dir=true")
        etcd.ask("PUT", folder.replace("v4", "v6"), "?dir=true")
    values = {key: value for key, value in DEFAULTS.items() if key not in tree}
    values |= {"v1/Ready": "true", f"v1/host/{host}/bird_ip": address, f"{model.HOSTS}{host}/ip_addr_v4": address}
    if os.environ.get("AS"):
        values[f"{model.HOSTS}{host}/as_num"] = os.environ["AS"]
    else:
        etcd.remove(f"{model.HOSTS}{host}/as_num")
    # The address of the tunnel has neither a handle nor an endpoint.
    tunnel = f"v1/host/{host}/config/IpInIpTunnelAddr"
    tunnelled = [network for network, pool in model.pools(tree).items() if pool.get("ipip")]
    if tunnel not in tree or not any(ipaddress.IPv4Address(tree[tunnel]) in network for network in tunnelled):
        values |= {tunnel: one for one in ipam.take(etcd, tree, tunnelled, 1, None)}
    for key, value in values.items():
        etcd.ask("PUT", key, value=value)


def confd():
    etcd, own, config = Etcd(), pathlib.Path("/etc/confd/confd.toml"), pathlib.Path(bird.CONFIG)
    # Unless it is told not to, confd uses the given address only to learn those of the members.
    if not own.exists() or "no_discover = true" not in own.read_text():
        members = json.loads(etcd.request("GET", "/v2/members")[2])["members"]
        etcd.scheme, etcd.authority = members[0]["clientURLs"][0].split("://")

    def keep(tree):
        text = bird.configuration(tree, os.environ["HOSTNAME"], os.environ["IP"])
        if not config.exists() or config.read_text() != text:
            config.write_text(text)
            # The signal goes to every visible process that has `bird` in its name.
            subprocess.run(["pkill", "-HUP", "bird"], check=False)

    etcd.follow(keep)
