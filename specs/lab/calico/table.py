"""The chains and sets `felix-…`, with which a node filters the traffic of its host's containers.

Only interfaces `cali…` are filtered. A packet needs a matching rule in a profile of the sender and in one of the
receiver; packets from the host itself are accepted. All others are dropped.
"""

import re

import model
import program
import rules

# Packets of established connections return to the built-in chain, and meet its policy.
KNOWN = "-m conntrack --ctstate RELATED,ESTABLISHED -j RETURN"
SENT, RECEIVED = "-i cali+ -j felix-FROM-ENDPOINT", "-o cali+ -j felix-TO-ENDPOINT"
FRAME = {
    "felix-INPUT": [f"-i cali+ {KNOWN}", SENT],
    "felix-FORWARD": [f"-i cali+ {KNOWN}", f"-o cali+ {KNOWN}", SENT, RECEIVED, "-i cali+ -j ACCEPT", "-o cali+ -j ACCEPT"],
    "felix-FROM-ENDPOINT": ["-j DROP"],
    "felix-TO-ENDPOINT": ["-j DROP"],
}
MASQUERADE = "-m set --match-set felix-masq-ipam-pools src -m set ! --match-set felix-all-ipam-pools dst -j MASQUERADE"


def wanted(tree, host):
    """Returns the members of each set, and the rules of each chain."""
    endpoints, profiles, pools = model.endpoints(tree), model.profiles(tree), model.pools(tree)
    masked = [str(network) for network, pool in pools.items() if pool.get("masquerade")]
    sets = {"felix-all-ipam-pools": [*map(str, pools)], "felix-masq-ipam-pools": masked}
    chains = {name: [*lines] for name, lines in FRAME.items()}
    for one in endpoints:
        own = [profiles[name] for name in one.profiles if name in profiles]
        for tag in (tag for profile in own for tag in profile["tags"]):
            sets.setdefault(rules.set_of(tag), []).extend(one.addresses)
        for direction, side, way in (("from", "-i", "outbound"), ("to", "-o", "inbound")) if one.host == host else ():
            name = f"felix-{direction}-{one.id[:11]}"
            lines = [rules.to_iptables(part) for profile in own for rule in profile[f"{way}_rules"] for part in rules.split(rule)]
            chains[name] = [*filter(None, lines), "-j DROP"]
            chains[f"felix-{direction.upper()}-ENDPOINT"].insert(0, f"{side} {one.interface} -g {name}")
    # A rule may name a tag that no address bears.
    return {name: [] for name in re.findall(r"--match-set (\S+)", str(chains))} | sets, chains


def write(sets, chains):
    lines = []
    for name, members in sets.items():
        lines += [f"create {name} hash:net", "create felix-tmp hash:net", "flush felix-tmp"]
        lines += [*(f"add felix-tmp {member}" for member in members), f"swap felix-tmp {name}", "destroy felix-tmp"]
    program.run("ipset", "-exist", "restore", text="\n".join([*lines, ""]))
    restore("iptables", chains)
    restore("ip6tables", FRAME)
    there = "felix-masq-ipam-pools" in program.run("iptables-save", "-t", "nat")
    if there != bool(sets["felix-masq-ipam-pools"]):
        program.run("iptables", "-t", "nat", "-D" if there else "-I", "POSTROUTING", *MASQUERADE.split())


def restore(tool, chains):
    """Replaces all of Felix's chains at once, and leaves those of others alone."""
    there = program.run(f"{tool}-save", "-t", "filter")
    stale = set(re.findall(r"(?m)^:(felix-\S+)", there)) - set(chains)
    hooks = [f"{chain} -j felix-{chain}" for chain in ("INPUT", "FORWARD")]
    lines = ["*filter", *(f":{name} -" for name in (*chains, *stale))]
    lines += [f"-A {name} {line}" for name, own in chains.items() for line in own]
    lines += [*(f"-I {hook}" for hook in hooks if hook not in there), *(f"-X {name}" for name in stale)]
    program.run(f"{tool}-restore", "--noflush", text="\n".join([*lines, "COMMIT", ""]))
