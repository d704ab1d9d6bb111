"""Seeded sequences of commands and faults on the shop: `bench/faults --shop`.

Each event is followed by the same checks. The orders that were written are still there, unless the tool has named their loss. No task
runs twice, and no address is held twice. The web service has answered throughout a command. `verify` fails while a host is away, and
passes once the shop is whole.
"""

import copy
import json
import pathlib
import random
import time
from collections.abc import Callable

from lab import Violation, failures, set_result
from shop import Customer, Shop

# The time for the shop to be whole again by itself. The ten minutes that Mesos and Marathon wait by default must not fit into it.
RECOVERY = 300
# Masters give an agent up after 75 s.
SHORT, LONG = 10, 100
UNITS = {"master": ["zookeeper", "etcd", "mesos-master", "marathon"], "agent": ["mesos-slave", "docker", "calico", "etcd-relay"]}
ERASE = "systemctl stop marathon mesos-master etcd zookeeper && rm -rf /var/lib/etcd /var/lib/zookeeper /var/lib/mesos"


def findings(said: str, name: str) -> list[dict[str, str]]:
    """The failures and warnings of a check in the output of a command."""
    events = [json.loads(line) for line in said.splitlines() if line.startswith("{")]
    return [event for event in events if event["type"] == "check" and event["name"] == name and not event["ok"]]


class Events:
    """Each public method is an event. It returns what it has done."""

    def __init__(self, shop: Shop) -> None:
        self.shop = shop
        self.chance = random.Random()
        self.file = str(shop.folder / "shop.backup")
        self.saved_apps = copy.deepcopy(shop.apps)

    def _run(self, command: str, *arguments: str) -> None:
        """Runs a command. If it refuses to lose volumes, their loss is named, and accepted."""
        status, said = self.shop.run(command, "--yes", *arguments)
        if status == 4 and (losing := {found["host"] for found in findings(said, "volumes") if "/shop/db" in found["seen"]}):
            self.shop.must(command, "--yes", "--abandon-volumes", *arguments)
            self.shop.orders = {volume: kept for volume, kept in self.shop.orders.items() if kept[0] not in losing}
        elif status != 0:
            raise Violation(f"`{command}` ended with {status}: {failures(said)}")

    def change(self) -> str:
        name = self.chance.choice(["zookeeper_snapshots_kept", "etcd_snapshot_count", "mesos_open_files", "attributes"])
        if name == "attributes":
            agent = self.chance.choice(self.shop.inventory["hosts"][3:])
            agent[name] = {"rack": f"r{self.chance.randrange(10**6)}"}
        else:
            self.shop.inventory["vars"][name] = self.chance.randrange(8000, 9999)
        self._run("apply")
        return name

    def reboot(self) -> str:
        host = self.chance.choice(self.shop.hosts())
        self._run("reboot", "--limit", host)
        return host

    def grow(self) -> str:
        """Adds the spare agent, or removes it as the manual says."""
        hosts, spare = self.shop.inventory["hosts"], self.shop.spare
        if spare["name"] not in self.shop.hosts():
            hosts.append(dict(spare))
            self._run("apply")
            self.shop.load_image(spare["name"])
            return "a third agent"
        hosts[-1]["roles"] = []
        self._run("apply")
        hosts.pop()
        self._run("apply")
        self.shop.on("master-1", f"/usr/local/libexec/calico-mesos-install/forget-host {spare['name']}")
        return "back to two agents"

    def edit(self) -> str:
        name = self.chance.choice(["db", "web", "cart"])
        self.shop.apps[name].setdefault("env", {})["EDITION"] = str(self.chance.randrange(10**6))
        self.shop.launch()
        return name

    def back_up(self) -> str:
        pathlib.Path(self.file).unlink(missing_ok=True)
        self.shop.must("backup", "--out", self.file)
        self.saved_apps = copy.deepcopy(self.shop.apps)
        return ""

    def restore(self) -> str:
        is_erased = self.chance.random() < 0.5
        for master in self.shop.hosts("master") if is_erased else []:
            self.shop.on(master, ERASE)
        self._run("restore", self.file)
        self.shop.apps = copy.deepcopy(self.saved_apps)
        return "on erased masters" if is_erased else "on running masters"

    def _while_away(self, seconds: int) -> None:
        end = time.time() + seconds
        if self.shop.run("verify")[0] == 0:
            raise Violation("`verify` passes although a host is away")
        time.sleep(max(0, end - time.time()))

    def crash(self) -> str:
        host = self.chance.choice(self.shop.hosts())
        unit = self.chance.choice(UNITS[host.partition("-")[0]])
        self.shop.on(host, f"systemctl kill -s KILL --kill-whom=main {unit}")
        return f"{unit} on {host}"

    def partition(self) -> str:
        host, seconds = self.chance.choice(self.shop.hosts()), self.chance.choice([SHORT, LONG])
        self.shop.lab("cut", host, check=True)
        self._while_away(seconds)
        self.shop.lab("mend", host, check=True)
        return f"{host} for {seconds} s"

    def power_loss(self) -> str:
        host = self.chance.choice([None, None, *self.shop.hosts("agent"), self.chance.choice(self.shop.hosts("master"))])
        seconds = self.chance.choice([SHORT, LONG]) if host else 0
        self.shop.lab("power-off", *filter(None, [host]), check=True)
        self._while_away(seconds)
        self.shop.lab("up", check=True)
        return f"{host} for {seconds} s" if host else "all hosts"


Event = Callable[[Events], str]
COMMANDS: list[Event] = [Events.change, Events.reboot, Events.grow, Events.edit, Events.back_up]
# A restore ends the tasks that are newer than its backup, so it may interrupt the web service like a fault.
FAULTS: list[Event] = [Events.crash, Events.partition, Events.power_loss, Events.restore]


def give_up_lost_volumes(shop: Shop, said: str) -> bool:
    """A volume that `verify` names must be intact. The database is replicated, so its task is then wiped, as the manual says."""
    named = findings(said, "volumes-in-use")
    for found in named:
        task, folder = found["seen"].split()[2], found["seen"].split()[-1]
        _, orders = shop.orders.pop(folder.rpartition("/")[2], ("", set[str]()))
        if lost := orders - set(shop.on(found["host"], f"ls '{folder}'")[1].split()):
            raise Violation(f"{folder} on {found['host']} has lost {sorted(lost)}")
        login = "$(cut -d ' ' -f 2 /etc/calico-mesos-install/credentials/marathon)"
        wipe = f"http://{shop.address['master-1']}:8080/v2/tasks/delete?wipe=true"
        shop.on("master-1", f"curl -sSf -u {login} -H 'Content-Type: application/json' -d '{json.dumps({'ids': [task]})}' {wipe}")
    return bool(named)


def take(events: Events, event: Event, seed: int) -> str:
    """Takes an event and makes the checks. Returns what has happened."""
    shop = events.shop
    # All hosts share this machine's processors, and a restarted agent ends the tasks that do not answer it within two seconds.
    for agent in shop.hosts("agent"):
        shop.on(agent, "echo 8192 >/sys/fs/cgroup/cpu/cpu.shares")
    customer = Customer(shop)
    try:
        notes = [event(events)]
    finally:
        customer.leaves.set()
    customer.join()
    if event in COMMANDS and customer.unanswered:
        raise Violation(f"the web service did not answer at {', '.join(customer.unanswered)}")
    begun = time.time()
    if event in COMMANDS or event is Events.restore:
        shop.await_whole(60, "the command has ended with 0")
    else:
        shop.await_whole(RECOVERY, "the fault")
        notes.append(f"whole after {time.time() - begun:.0f} s")
    status, said = shop.run("verify")
    if status != 0 and event in FAULTS:
        # The one command of the manual: it waits for the services, and releases the addresses of ended tasks.
        shop.must("apply", "--yes")
        notes.append("`apply`")
        status, said = shop.run("verify")
    if status != 0:
        raise Violation(f"the shop is whole, and `verify` ends with {status}: {failures(said)}")
    shop.await_whole(60, "`verify` has passed")
    if event in COMMANDS:
        # A command must name a loss before it begins, so a warning of `verify` does not excuse one.
        shop.check_orders(f"order-{seed}")
    if give_up_lost_volumes(shop, said):
        notes.append("a lost or spare volume is named")
    shop.check_unique()
    shop.check_orders(f"order-{seed}")
    return "; ".join(filter(None, notes))


def open_shop(shop: Shop) -> Events:
    shop.must("apply", "--yes")
    for agent in shop.hosts("agent"):
        shop.load_image(agent)
    shop.launch()
    events = Events(shop)
    take(events, Events.back_up, 0)
    return events


def campaign(shop: Shop, seeds: range, only: list[str], results: pathlib.Path | None) -> int:
    """Takes an event for each seed, and prints its row. The first violation ends it, since later events would start from its remains."""
    kinds = [kind for kind in COMMANDS + FAULTS if kind.__name__ in only] or COMMANDS + FAULTS
    begun = time.time()
    try:
        events = open_shop(shop)
        print("| seed | event | what happened | seconds |\n|---|---|---|---|", flush=True)
        for seed in seeds:
            events.chance.seed(seed)
            event, start = events.chance.choice(kinds), time.time()
            print(f"| {seed} | {event.__name__} | ", end="", flush=True)
            print(f"{take(events, event, seed)} | {time.time() - start:.0f} |", flush=True)
    except Violation as violation:
        print(f"VIOLATION: {violation}")
        for host in shop.hosts():
            (shop.folder / f"{host}.journal").write_text(shop.on(host, "journalctl -n 20000")[1])
        return 1
    finally:
        shop.lab("down")
    if results:
        release, minutes = shop.inventory["cluster"]["release"], f"{(time.time() - begun) / 60:.0f}"
        set_result(results, "Events on the shop", {"release": release, "events without a violation": len(seeds), "minutes": minutes})
    return 0
