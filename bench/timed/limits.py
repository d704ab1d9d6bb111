"""Measures `validate` on inventories with an error on every host, and on files that exceed the limits."""

from timed.timer import Cost, Timer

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


def validate(timer: Timer, text: str, status: int, times: int = 1) -> Cost:
    """A child's peak memory starts at that of this process, so a large file is written in pieces."""
    with (timer.work / "limits.toml").open("w") as file:
        file.writelines(text for _ in range(times))
    return timer.run(f"tool validate limits.toml 2>/dev/null && status=0 || status=$?; [ $status = {status} ]")


def describe(cost: Cost) -> str:
    return f"{cost.seconds:.2f} s, {cost.memory / 1e6:.0f} MB"


def measure(timer: Timer) -> None:
    rack = '[[hosts]]\nname = "r{0}-{{1..10000}}"\naddress = "10.{0}.0.{{1..10000}}"\nroles = ["agent"]\n'
    beyond = {
        "30,000 tables of hosts": inventory(30_000, "", ""),
        "2,000,000 hosts in ranges": HEAD + "".join(rack.format(number) for number in range(1, 201)),
        "50,000 nested lists": f"{HEAD}[vars]\nx = {'[' * 50_000}{']' * 50_000}\n",
        "a log file of 1 MB": "Jan 01 10:00:00 gate sshd[17]: session opened for user root by (uid=0)\n" * 14_000,
    }
    result = timer.results["Errors and limits"] = {}
    for what, change in MISTAKES.items():
        costs = (validate(timer, inventory(count, *change), 0 if what == CORRECT else 2) for count in (1000, 10_000))
        result[f"1,000 and 10,000 hosts: {what}"] = "; ".join(map(describe, costs))
    (timer.work / "limits.toml").write_text(inventory(10_000, "", ""))
    result["`explain` of one of these 10,000 correct hosts"] = describe(timer.run("tool explain limits.toml --host agent-1"))
    result["a policy of 200 groups with 20 rules each"] = describe(validate(timer, policy(200, 20), 0))
    result["rejected: 50 MB of `[[hosts]]`"] = describe(validate(timer, "[[hosts]]\n" * 1000, 2, times=5000))
    result |= {f"rejected: {what}": describe(validate(timer, text, 2)) for what, text in beyond.items()}
