"""Measures `validate` on inventories with an error on every host, and on files that exceed the limits."""

import os
import pathlib
import subprocess

HEAD = ('[cluster]\nname = "limits"\nrelease = "lab"\ncontainerizers = ["mesos"]\n\n'
        '[[hosts]]\nname = "master"\naddress = "10.0.0.1"\nroles = ["master"]\n')
CORRECT = "correct"
# The text replacement that causes each error in a host's table.
MISTAKES = {
    CORRECT: ("", ""),
    "a misspelt key": ("address", "adress"),
    "a wrong type": ('["agent"]', '"agent"'),
    "an unknown role": ('"agent"]', '"agnet"]'),
    "an unknown variable": ("roles", "vars = { mesos_agent_workdir = 1 }\nroles"),
    "no roles": ('roles = ["agent"]', ""),
    "a network as the address": ('"\nroles', '/24"\nroles'),
    "no quotes": ('address = "', "address = "),
    "`:` for `=`": ("address =", "address:"),
    "a list without its end": ('"agent"]', '"agent"'),
}


def inventory(count: int, right: str, wrong: str) -> str:
    """An inventory with a table for each host."""
    tables = (f'[[hosts]]\nname = "agent-{number}"\naddress = "10.1.{number // 200}.{number % 200 + 1}"\nroles = ["agent"]\n'
              for number in range(count))
    return HEAD + "".join(table.replace(right, wrong) for table in tables)


def policy(groups: int, rules: int) -> str:
    """An inventory with the given numbers of netgroups, and of rules in each."""
    def table(group: int) -> str:
        inbound = [f"allow tcp from netgroup g{(group + rule) % groups} to ports {8000 + rule}" for rule in range(rules - 2)]
        return f"[netgroups.g{group}]\ninbound = {inbound}\noutbound = ['deny tcp to hosts @master ports 2181', 'allow']\n"
    return inventory(100, "", "") + "".join(map(table, range(groups)))


def validate(tool: pathlib.Path, file: pathlib.Path, text: str, times: int = 1, expected: int = 2) -> dict[str, float]:
    """The CPU time and memory (MiB) of `validate` for a file that repeats `text`."""
    with file.open("w") as opened:
        opened.writelines(text for _ in range(times))
    process = subprocess.Popen([tool, "validate", file], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    if os.waitstatus_to_exitcode(status) != expected:
        raise RuntimeError(f"validate {file} ended with {os.waitstatus_to_exitcode(status)}")
    return {"cpu": usage.ru_utime + usage.ru_stime, "memory": usage.ru_maxrss >> 10}


def measure(tool: pathlib.Path, folder: pathlib.Path) -> dict[str, object]:
    """The figures for each error with 1,000 and 10,000 hosts, for each rejected file, and for a large policy."""
    file = folder / "limits.toml"
    rack = '[[hosts]]\nname = "r{0}-{{1..10000}}"\naddress = "10.{0}.0.{{1..10000}}"\nroles = ["agent"]\n'
    beyond = {
        "50 MB of `[[hosts]]`": ("[[hosts]]\n" * 1000, 5000),
        "30,000 tables of hosts": (inventory(30_000, "", ""), 1),
        "2,000,000 hosts in ranges": (HEAD + "".join(rack.format(number) for number in range(1, 201)), 1),
        "50,000 nested lists": (f"{HEAD}[vars]\nx = {'[' * 50_000}{']' * 50_000}\n", 1),
        "a log file of 1 MB": ("Jan 01 10:00:00 gate sshd[17]: session opened for user root by (uid=0)\n", 14_000),
    }
    refusals = {what: validate(tool, file, text, times) for what, (text, times) in beyond.items()}
    mistakes = {what: [validate(tool, file, inventory(count, *change), expected=0 if what == CORRECT else 2) for count in (1000, 10_000)]
                for what, change in MISTAKES.items()}
    return {"mistakes": mistakes, "refusals": refusals, "policy": validate(tool, file, policy(200, 20), expected=0)}
