"""The rules of profiles: converts calicoctl's arguments to etcd's JSON, and the JSON to iptables' syntax."""

import hashlib
import ipaddress
import re
from typing import Any

from etcd import Failed

PROTOCOLS = ("tcp", "udp", "icmp", "icmpv6")
SIDES = {"from": "src", "to": "dst"}
PARTS = {"tag": "tag", "cidr": "net", "ports": "ports"}
KEYS = {"action", "protocol", "icmp_type", "icmp_code"} | {f"{side}_{part}" for side in SIDES.values() for part in PARTS.values()}


def from_words(words):
    """Parses a rule such as `allow tcp from tag web to ports 80,8000`. calicoctl fails on ranges of ports."""
    words, rule, side = list(words), {}, None
    while words:
        word = words.pop(0)
        if word in ("allow", "deny") and not rule:
            rule["action"] = word
        elif word in PROTOCOLS and len(rule) == 1:
            rule["protocol"] = word
        elif word in ("type", "code") and words:
            rule[f"icmp_{word}"] = int(words.pop(0))
        elif word in SIDES and rule:
            side = SIDES[word]
        elif side and word in PARTS and words:
            value = words.pop(0)
            rule[f"{side}_{PARTS[word]}"] = [int(one) for one in value.split(",")] if word == "ports" else value
        else:
            raise Failed(f"unknown part of a rule: {word}")
    return rule


def port_of(text):
    """Returns a single port as a number, and a range as `first:last`."""
    first, _, last = text.partition(":")
    if not re.fullmatch(r"\d+(:\d+)?", text) or not int(first) <= int(last or first) <= 65535:
        raise Failed(f"`{text}` is neither a port nor a range of ports")
    return text if last else int(text)


def to_words(rule):
    """Returns a rule as calicoctl shows it."""
    words = [rule["action"], rule.get("protocol")]
    words += [f"{part} {rule[f'icmp_{part}']}" for part in ("type", "code") if f"icmp_{part}" in rule]
    for word, side in SIDES.items():
        parts = [(name, rule.get(f"{side}_{PARTS[name]}")) for name in ("ports", "tag", "cidr")]
        shown = [f"{name} {','.join(map(str, part)) if name == 'ports' else part}" for name, part in parts if part]
        words += [word, *shown] if shown else []
    return " ".join(filter(None, words))


def set_of(tag):
    """Returns the set of a tag's addresses. Users choose tags, so their names are not used."""
    return "felix-v4-" + hashlib.sha256(str(tag).encode()).hexdigest()[:16]


def split(rule: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns rules with few enough ports for iptables, which takes 15 and counts a range as two."""
    for key in ("src_ports", "dst_ports"):
        if isinstance(ports := rule.get(key), list) and len(ports) > 7:
            return [*split(rule | {key: ports[:7]}), *split(rule | {key: ports[7:]})]
    return [rule]


def to_iptables(rule):
    """Returns the line of iptables. One bad rule would cost all chains, so it allows nothing, and denies all if it is
    to deny."""
    verdict = "-j DROP" if rule.get("action") == "deny" else "-j RETURN"
    try:
        return " ".join([*matches(rule), verdict])
    except (ValueError, TypeError, Failed):
        return verdict if verdict == "-j DROP" else None


def matches(rule):
    protocol = rule.get("protocol")
    if set(rule) - KEYS or protocol not in (None, *PROTOCOLS):
        raise ValueError("not understood")
    if protocol:
        yield f"-p {protocol}"
    if protocol == "icmp" and "icmp_type" in rule:
        yield "--icmp-type " + "/".join(str(int(rule[key])) for key in ("icmp_type", "icmp_code") if key in rule)
    for side in SIDES.values():
        if f"{side}_tag" in rule:
            yield f"-m set --match-set {set_of(rule[f'{side}_tag'])} {side}"
        # Felix leaves out a network of IPv6, and applies the rest of the rule.
        if f"{side}_net" in rule and ":" not in rule[f"{side}_net"]:
            yield f"--{side} {ipaddress.IPv4Network(rule[f'{side}_net'], strict=False)}"
        if f"{side}_ports" in rule:
            if protocol not in ("tcp", "udp"):
                raise ValueError("ports of no protocol")
            yield f"-m multiport --{side[0]}ports " + ",".join(str(port_of(str(one))) for one in rule[f"{side}_ports"])
