"""What thousands of hosts cost without a connection to any."""

import json
import pathlib
import tomllib

from shell import ROOT, call, cost

MASTERS = 5
DNS_AGENTS = 2000


def all_packages() -> set[str]:
    roles = [tomllib.loads(path.read_text()) for path in (ROOT / "roles").glob("*.toml")]
    return {name for role in roles for key in ("packages", "optional_packages") for name in role.get(key, [])}


def inventory_of(count):
    """An inventory with all roles of both containerizers, whose packages the hosts have themselves."""
    packages = all_packages()
    # Each table is a network of its own, a /24.
    hosts = [("master", 0, MASTERS), *(("agent", before, min(250, count - before)) for before in range(MASTERS, count, 250))]
    tables = [f'[[hosts]]\nname = "{role}-{{{before + 1}..{before + number}}}"\naddress = "10.64.{network}.{{1..{number}}}"\n'
              f'roles = ["{role}"]\n' for network, (role, before, number) in enumerate(hosts)]
    return (f'[cluster]\nname = "light"\nrelease = "lab"\ncontainerizers = ["mesos", "docker"]\n'
            f'[packages]\nprovided = {json.dumps(sorted(packages))}\n' + "".join(tables))


def of_task_dns(tool: pathlib.Path, scale: pathlib.Path, folder: pathlib.Path) -> dict[str, dict[str, dict[str, float]]]:
    """What an inventory costs with and without `task-dns`. Neither program generates keys."""
    whole = inventory_of(MASTERS + DNS_AGENTS)
    inventory, runs = folder / "task-dns.toml", {}
    for name, text in (("with", whole), ("without", whole + "[vars]\ntask_dns = false\n")):
        inventory.write_text(text)
        # The stage `facts` mostly imitates hosts.
        lines = [line.split("\t") for line in call(scale, "stages", inventory).splitlines() if not line.startswith("facts")]
        plan = {"seconds": sum(float(took) for _, took, _ in lines), "memory": max(int(memory) for _, _, memory in lines)}
        runs[name] = {"validate": cost(tool, "validate", inventory), "plan": plan}
    return runs


def stages(tool, scale, folder, count):
    """Time and peak memory of `validate`, and of the stages of `plan`."""
    inventory = folder / "many.toml"
    inventory.write_text(inventory_of(count))
    runs = {"validate": cost(tool, "validate", inventory)}
    few = folder / "few.toml"
    few.write_text(inventory_of(100))
    for line in [*call(scale, "stages", inventory).splitlines(), call(scale, "tasks", few).strip()]:
        what, took, memory = line.split("\t")
        runs[what] = {"seconds": float(took), "memory": int(memory)}
    return {"hosts": count, "runs": runs, "task-dns": {"agents": DNS_AGENTS} | of_task_dns(tool, scale, folder)}
