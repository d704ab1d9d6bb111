"""BIRD, which announces the routes to this host's containers and installs those to other hosts' containers."""

import json

import ipam
import model
from etcd import below

CONFIG = "/etc/calico/confd/config/bird.cfg"

# Graceful restart preserves the routes while a peer restarts. Without any neighbour BIRD does not listen.
CONFIGURATION = """\
log stderr all;
router id {address};
graceful restart wait 10;
timeformat protocol "%T";
protocol device {{}}
protocol direct {{ ipv4; interface -"cali*", "*"; }}
protocol static {{ ipv4; {blocks} }}
protocol kernel {{
    learn; persist; graceful restart; scan time 2;
    ipv4 {{ import all; export where source != RTS_INHERIT && source != RTS_DEVICE; }};
}}
filter announced {{ {announced} reject; }}
template bgp session {{
    local {address} as {number};
    multihop; graceful restart; connect delay time 1; connect retry time 5; error wait time 1, 5;
    ipv4 {{ import all; export filter announced; next hop self; gateway recursive; add paths on; }};
}}
"""


def as_number(tree: dict[str, str], host: str) -> str:
    return tree.get(f"{model.HOSTS}{host}/as_num") or tree["bgp/v1/global/as_num"]


def neighbours(tree: dict[str, str], host: str, address: str) -> list[tuple[str, str, str]]:
    """Returns the kind, address and AS number of each. Like confd, it fails on a host of the mesh without an address."""
    found = []
    if json.loads(tree[model.MESH])["enabled"]:
        for other in sorted({key.split("/")[3] for key in tree if key.startswith(model.HOSTS)}):
            if (peer := tree[f"{model.HOSTS}{other}/ip_addr_v4"]) not in ("", address):
                found.append(("Mesh", peer, as_number(tree, other)))
    for kind, directory in (("Global", "bgp/v1/global"), ("Node", model.HOSTS + host)):
        found += [(kind, peer["ip"], peer["as_num"]) for peer in below(tree, f"{directory}/peer_v4/").values()]
    return found


def configuration(tree, host, address):
    own = ipam.claimed(tree, host)
    blocks = "".join(f"route {block} blackhole; " for block in own)
    announced = "".join(f"if net = {block} then accept; if net ~ {block} then reject; " for block in own)
    announced += "".join(f"if net ~ {pool} then accept; " for pool in model.pools(tree))
    text = CONFIGURATION.format(address=address, number=as_number(tree, host), blocks=blocks, announced=announced)
    for kind, peer, number in neighbours(tree, host, address):
        text += f"protocol bgp {kind}_{peer.replace('.', '_')} from session {{ neighbor {peer} as {number}; }}\n"
    return text
