"""A site's DNS servers: dnsmasq in a network namespace on a lab's bridge, with neither an uplink nor a route to tasks."""

import contextlib
import ipaddress
import json
import subprocess
from collections.abc import Iterator

from lab import Lab

DNSMASQ = "dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --bind-interfaces"
RECORDS = "--local=/#/ --host-record=wiki.site.test,192.0.2.7"


def ip(arguments: str) -> bytes:
    return subprocess.run(["ip", *arguments.split()], stdout=subprocess.PIPE, check=True).stdout


@contextlib.contextmanager
def site_dns(lab: Lab, subnet: str) -> Iterator[list[subprocess.Popen[bytes]]]:
    """Runs two servers, and lists them in each host's /etc/resolv.conf."""
    network, namespace = ipaddress.ip_network(subnet), f"site-{lab.id}"
    addresses = [network[53], network[54]]
    bridge = json.loads(ip(f"-j route show {subnet}"))[0]["dev"]
    with contextlib.ExitStack() as stack:
        ip(f"netns add {namespace}")
        stack.callback(ip, f"netns delete {namespace}")
        ip(f"link add up master {bridge} type veth peer name site netns {namespace}")
        ip(f"-n {namespace} link set site up")
        servers = []
        for address in addresses:
            ip(f"-n {namespace} address add {address}/{network.prefixlen} dev site")
            command = f"ip netns exec {namespace} {DNSMASQ} {RECORDS} --listen-address={address}"
            servers.append(stack.enter_context(subprocess.Popen(command.split(), stderr=lab.log)))
            stack.callback(servers[-1].kill)
        lines = ["search office.test site.test", *(f"nameserver {address}" for address in addresses)]
        for host in lab.address:
            lab.on(host, "echo '{}' >/etc/resolv.conf".format("\n".join(lines)))
        yield servers
