"""calicoctl's commands for pools, profiles and this host's node."""

import ipaddress
import os
import re
import signal
import socket
import subprocess
import sys

import ipam
import model
import program
import rules
from etcd import Etcd, Failed
from version import VERSION

DOCKER = "/var/run/docker.sock"
USAGE = """Usage: calicoctl pool (add|remove) <CIDRS>... [--ipip] [--nat-outgoing] | pool show
       calicoctl profile (add|remove) <PROFILES>... | profile show
       calicoctl profile <PROFILE> rule (add|remove) (inbound|outbound) [--at=<N>] <RULE> | rule show
       calicoctl [node] bgp peer add <IP> as <AS> | bgp node-mesh [on|off]
       calicoctl node --detach=false | status | version
The stand-in knows no other commands."""


def main():
    options = dict(word[2:].partition("=")[::2] for word in sys.argv[1:] if word.startswith("--"))
    words = [word for word in sys.argv[1:] if not word.startswith("--")]
    try:
        if "version" in [*words[:1], *options]:
            print(f"calicoctl {VERSION} (stand-in: pools, profiles and status only)")
        else:
            command(Etcd(), words, options)
    except (Failed, OSError, ValueError) as failure:
        sys.exit(str(failure))


def command(etcd, words, options):
    tree, _ = etcd.tree()
    # Without `match`, which the Python of Debian 11 lacks.
    verb, names = " ".join(words[:2]), words[2:]
    of_profile = " ".join(words[:1] + words[2:5])
    if words == ["pool", "show"]:
        kinds = {"ipip": "ipip", "masquerade": "nat-outgoing"}
        options_of = lambda pool: ",".join(name for key, name in kinds.items() if pool.get(key))
        rows = [[str(network), options_of(pool)] for network, pool in model.pools(tree).items()]
        print_table(["IPv4 CIDR", "Options"], rows)
    elif verb == "pool add" and names:
        for cidr in names:
            add_pool(etcd, tree, cidr, options)
    elif verb == "pool remove" and names:
        for name in names:
            ipam.remove_pool(etcd, tree, ipaddress.IPv4Network(name))
    elif verb == "profile remove" and names:
        for name in names:
            if not etcd.remove(model.PROFILES + name):
                raise Failed(f"there is no profile {name}")
    elif words == ["bgp", "node-mesh"]:
        print("on" if etcd.read(model.MESH)[0]["enabled"] else "off")
    elif verb == "bgp node-mesh" and names in (["on"], ["off"]):
        etcd.put(model.MESH, {"enabled": names == ["on"]})
    elif peer := re.fullmatch(r"(node )?bgp peer add (\S+) as (\d+)", " ".join(words)):
        owner = model.HOSTS + socket.gethostname() if peer[1] else "bgp/v1/global"
        etcd.put(f"{owner}/peer_v4/{model.address_of(peer[2])}", {"ip": peer[2], "as_num": peer[3]})
    elif words == ["profile", "show"]:
        print_table(["Name"], [[name] for name in model.profiles(tree)])
    elif verb == "profile add" and names:
        for name in names:
            model.write_profile(etcd.create, model.closed_profile(name))
    elif of_profile == "profile rule show":
        show_rules(profile_of(tree, words[1]))
    elif re.fullmatch("profile rule (add|remove) (in|out)bound", of_profile) and words[5:]:
        profile = profile_of(tree, words[1])
        change_rules(profile[f"{words[4]}_rules"], words[3], words[5:], options.get("at"))
        model.write_profile(etcd.put, profile)
    elif words == ["node"] and options == {"detach": "false"}:
        run_node(etcd)
    elif words == ["status"]:
        status(tree)
    else:
        raise Failed(USAGE)


def run_node(etcd: Etcd) -> None:
    """Replaces the node's container, which Docker itself restarts, and stops it at SIGTERM."""
    variables = [f"HOSTNAME={socket.gethostname()}", "IP=", "IP6=", "CALICO_NETWORKING=true", "AS=", "NO_DEFAULT_POOLS="]
    options = [f"--env={one}" for one in [*variables, f"ETCD_AUTHORITY={etcd.authority}", f"ETCD_SCHEME={etcd.scheme}"]]
    options += [f"--volume={path}:{path}:rw" for path in ("/var/log/calico", "/var/run/calico", "/lib/modules")]
    program.run("docker", "rm", "-f", "calico-node")
    program.run("docker", "run", "-d", "--name=calico-node", "--restart=always", "--net=host", "--privileged", *options, f"calico/node:v{VERSION}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        subprocess.run(["docker", "logs", "--follow", "calico-node"], check=False)
    finally:
        program.run("docker", "stop", "calico-node")
    sys.exit(1)


def add_pool(etcd, tree, cidr, options):
    network = ipaddress.IPv4Network(cidr)
    for other in model.pools(tree):
        if other != network and other.overlaps(network):
            raise Failed(f"Cannot add IP pool {cidr} - pool overlaps with an existing pool {other}")
    value = {"cidr": cidr} | ({"ipip": "tunl0"} if "ipip" in options else {})
    etcd.put(model.pool_key(network), value | ({"masquerade": True} if "nat-outgoing" in options else {}))


def network_names():
    """Returns the names of Docker's networks by id; each id is also the name of a profile. Empty without Docker."""
    try:
        shown = program.run("docker", "network", "ls", "--no-trunc", "--format", "{{.ID}} {{.Name}}")
    except Failed:
        return {}
    return dict(line.split(" ", 1) for line in shown.splitlines())


def id_of(name):
    """Returns a profile's name in etcd, for this name or that of its Docker network."""
    return next((id for id, called in network_names().items() if called == name), name)


def profile_of(tree, name):
    if name not in model.profiles(tree) and not os.path.exists(DOCKER):
        raise Failed("requests.exceptions.ConnectionError: the name may be a network's, but Docker does not answer")
    profile = model.profiles(tree).get(id_of(name))
    if not profile:
        raise Failed(f"Profile {name} not found.")
    return profile


def show_rules(profile):
    names = network_names()
    for way in ("inbound", "outbound"):
        print(f"{way.capitalize()} rules:")
        for number, rule in enumerate(profile[f"{way}_rules"], 1):
            shown = {key: names.get(value, value) if key.endswith("_tag") else value for key, value in rule.items()}
            print(f" {number:3} {rules.to_words(shown)}")


def change_rules(side, verb, words, at):
    """Adds or removes a rule in one direction, at a position counted from 1; a rule is also removed by its text."""
    if verb == "remove" and len(words) == 1 and words[0].isdigit():
        words, at = [], words[0]
    rule = rules.from_words(words)
    rule |= {key: id_of(rule[key]) for key in rule if key.endswith("_tag")}
    place = int(at) - 1 if at else side.index(rule) if rule in side else len(side)
    if verb == "add":
        side.insert(place if at else len(side), rule)
    elif 0 <= place < len(side):
        del side[place]
    else:
        raise Failed("there is no such rule")


def status(tree):
    if not os.path.exists(DOCKER):
        raise Failed("Docker is not running")
    shown = program.run("docker", "exec", "calico-node", "birdcl", "-s", "/var/run/calico/bird.ctl", "show protocols")
    peers = (line.split() for line in shown.splitlines() if line.startswith("Mesh_"))
    rows = [[row[0][5:].replace("_", "."), "node-to-node mesh", *row[3:5], " ".join(row[5:])] for row in peers]
    own, number = model.hosts(tree).get(socket.gethostname()), tree.get("bgp/v1/global/as_num")
    print(f"calico-node container is running\nRunning felix version none (stand-in {VERSION})\n\nIPv4 BGP status")
    print(f"IP: {own or 'unknown'}    AS Number: {number or 'unknown'} (inherited)")
    print_table(["Peer address", "Peer type", "State", "Since", "Info"], rows)


def print_table(heads, rows):
    widths = [max(map(len, column)) for column in zip(heads, *rows)]
    rule = "+" + "".join("-" * (width + 2) + "+" for width in widths)
    shown = ["| " + " | ".join(f"{cell:^{width}}" for cell, width in zip(row, widths)) + " |" for row in (heads, *rows)]
    print("\n".join([rule, shown[0], rule, *shown[1:], rule]))
