"""BIRD, which announces the routes to this host's containers and installs those to other hosts' containers."""

import ipam
import model

CONFIG = "/etc/calico/confd/config/bird.cfg"

# Graceful restart preserves the routes while a peer restarts. Without any neighbour BIRD does not listen.
CONFIGURATION = """\
log stderr all;
router id {address};
graceful restart wait 10;
timeformat protocol "%T";
protocol device {{}}
protocol static {{ ipv4; {blocks} }}
protocol kernel {{
    learn; persist; graceful restart; scan time 2;
    ipv4 {{ import where ifname ~ "cali*"; export where source != RTS_INHERIT; }};
}}
template bgp mesh {{
    local {address} as {number};
    direct; graceful restart; connect delay time 1; connect retry time 5; error wait time 1, 5;
    ipv4 {{ import all; export where source != RTS_BGP; next hop self; }};
}}
"""


def configuration(tree, host, address):
    number, peers = tree["bgp/v1/global/as_num"], set(model.hosts(tree).values()) - {address}
    own = sorted(key.rpartition("/")[2].replace("-", "/") for key in tree if key.startswith(ipam.affinities(host)))
    blocks = "".join(f"route {block} blackhole; " for block in own)
    text = CONFIGURATION.format(address=address, number=number, blocks=blocks)
    mesh = "protocol bgp Mesh_{name} from mesh {{ neighbor {peer} as {number}; }}\n"
    return text + "".join(mesh.format(name=peer.replace(".", "_"), peer=peer, number=number) for peer in sorted(peers))
