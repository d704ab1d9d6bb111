"""Seeded sequences of commands and faults on the shop: `bench/faults --shop`.

After each event, the tool's own advice is followed, and the same checks are made. No acknowledged write is gone from every disk, and the
databases serve all of them unless the tool has announced a loss. No task runs twice, and no address is held twice. The web service has
responded throughout a command. `verify` fails while a host is away, and passes once the shop is whole.
"""

import copy
import json
import pathlib
import random
import re
import signal
import subprocess
import time
from collections.abc import Callable

from lab import LIMIT, Violation, failures, set_result
from shop import DATABASES, SETTINGS, Customer, Shop
from tuned import describe

# The timeout for the shop to recover by itself. It must be shorter than the ten minutes that Mesos and Marathon wait by default.
RECOVERY = 300
# With the shop's settings, the master removes an agent after 75 s.
SHORT, LONG = 10, 100
UNITS = {"master": ["zookeeper", "etcd", "mesos-master", "marathon"], "agent": ["mesos-slave", "docker", "calico", "etcd-relay"]}
ERASE = "systemctl stop marathon mesos-master etcd zookeeper && rm -rf /var/lib/etcd/* /var/lib/zookeeper /var/lib/mesos"
# Each command's approximate duration in seconds, within which it is killed.
DURATIONS = {"apply": 25, "reboot": 25, "apps launch": 12, "apps recover": 15, "backup": 4, "restore": 40}


def findings(said: str, name: str) -> list[dict[str, str]]:
    """The failures and warnings of a check in the output of a command."""
    events = [json.loads(line) for line in said.splitlines() if line.startswith("{")]
    return [event for event in events if event["type"] == "check" and event["name"] == name and not event["ok"]]


class Events:
    """Each public method but `run` and `launch` is an event. It returns what it has done."""

    def __init__(self, shop: Shop) -> None:
        self.shop = shop
        self.chance = random.Random()
        self.file = str(shop.folder / "shop.backup")
        self.saved_apps = copy.deepcopy(shop.apps)
        # For the current event: the signal for its next command, its notes, and the databases that may have lost a volume.
        self.signal: signal.Signals | None = None
        self.notes: list[str] = []
        self.abandoned: set[str] = set()

    def _kill(self, command: str, *arguments: str) -> None:
        """Starts a command, and sends it the pending signal at a random moment. `status` must not hide a scale-down that is left."""
        sent, self.signal = self.signal, None
        if not sent:
            return
        process, seconds = self.shop.begin(command, *arguments), self.chance.uniform(0.3, DURATIONS[command])
        try:
            process.communicate(timeout=seconds)
            self.notes.append(f"`{command}` finished before {sent.name}")
        except subprocess.TimeoutExpired:
            process.send_signal(sent)
            process.communicate(timeout=LIMIT)
            self.notes.append(f"{sent.name} to `{command}` after {seconds:.0f} s")
        if command in ("apply", "reboot") and self.shop.run("status")[0] == 0:
            self.shop.await_whole(60, "`status` has passed after the signal")

    def run(self, command: str, *arguments: str) -> None:
        """Runs a command to its end, again if it was killed. A loss of volumes that it announces is accepted."""
        self._kill(command, *arguments)
        status, said = self.shop.run(command, *arguments)
        if status == 4 and (losses := " ".join(found["seen"] for found in findings(said, "volumes"))):
            self.shop.must(command, "--abandon-volumes", *arguments)
            self.abandoned |= {name for name in DATABASES if f"/shop/{name}" in losses}
        elif status != 0:
            raise Violation(f"`{command}` exited with {status}: {failures(said)}")

    def launch(self) -> None:
        file = self.shop.folder / "apps.json"
        file.write_text(json.dumps(list(self.shop.apps.values())))
        # Marathon continues the deployment of a killed launch, and the tool advises `--force` to replace it.
        self.run("apps launch", "--file", str(file), *(["--force"] if self.signal else []))

    def change(self) -> str:
        name = self.chance.choice(["zookeeper_snapshots_kept", "etcd_snapshot_count", "mesos_open_files", "attributes"])
        if name == "attributes":
            agent = self.chance.choice(self.shop.inventory["hosts"][3:])
            agent[name] = {"rack": f"r{self.chance.randrange(10**6)}"}
        else:
            self.shop.inventory["vars"][name] = self.chance.randrange(8000, 9999)
        self.run("apply", "--yes")
        return name

    def reboot(self) -> str:
        host = self.chance.choice(self.shop.hosts())
        self.run("reboot", "--yes", "--limit", host)
        return host

    def grow(self) -> str:
        """Adds the spare agent, or removes it as the manual says."""
        hosts, spare = self.shop.inventory["hosts"], self.shop.spare
        if spare["name"] not in self.shop.hosts():
            hosts.append(dict(spare))
            self.run("apply", "--yes")
            self.shop.load_image(spare["name"])
            return "a third agent"
        hosts[-1]["roles"] = []
        self.run("apply", "--yes")
        hosts.pop()
        self.run("apply", "--yes")
        return "back to two agents"

    def edit(self) -> str:
        name = self.chance.choice(["db", "web", "cart", "ledger"])
        self.shop.apps[name].setdefault("env", {})["EDITION"] = str(self.chance.randrange(10**6))
        self.launch()
        return name

    def scale(self) -> str:
        """The ledger must keep its original volume, and the replica of `db` must get its own back."""
        name, counts = self.chance.choice([("db", [1, 2]), ("ledger", [2, 1])])
        for count in counts:
            self.shop.apps[name]["instances"] = count
            self.launch()
        return f"{name} to {counts[0]} and back"

    def back_up(self) -> str:
        self._kill("backup", "--out", f"{self.file}.{self.chance.randrange(10**6)}")
        pathlib.Path(self.file).unlink(missing_ok=True)
        self.shop.must("backup", "--out", self.file)
        self.saved_apps = copy.deepcopy(self.shop.apps)
        return ""

    def restore(self) -> str:
        is_erased = self.chance.random() < 0.5
        for master in self.shop.hosts("master") if is_erased else []:
            self.shop.on(master, ERASE)
        self.run("restore", "--yes", self.file)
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
        host = self.chance.choice([*self.shop.hosts("agent"), self.chance.choice(self.shop.hosts("master"))])
        seconds = self.chance.choice([SHORT, LONG])
        self.shop.hardware.cut_power([host])
        self._while_away(seconds)
        self.shop.lab("up", check=True)
        return f"{host} for {seconds} s"

    def blackout(self) -> str:
        self.shop.hardware.cut_power(list(self.shop.address))
        self.shop.lab("up", check=True)
        return "all hosts"

    def new_hardware(self) -> str:
        """The agent must keep its ID through the boot, and through a later restart."""
        host, hardware = self.chance.choice(self.shop.hosts("agent")), self.shop.hardware
        latest = hardware.var_lib(host) / ".disks/mesos/meta/slaves/latest"
        before, mib = latest.readlink(), self.chance.randrange(1, 500)
        hardware.remove_memory(host, mib)
        hardware.cut_power([host])
        self.shop.lab("up", check=True)
        self.shop.await_whole(RECOVERY, "the boot")
        hardware.grow_disk(host)
        self.shop.on(host, "systemctl restart mesos-slave")
        self.shop.must("apply", "--yes")
        if latest.readlink() != before:
            raise Violation(f"{host} has a new agent ID")
        return f"{host} with {mib} MiB less memory, then 1 GiB more disk"

    def missing_mount(self) -> str:
        host, hardware = self.chance.choice(self.shop.hosts()), self.shop.hardware
        hardware.set_attached(host, False)
        hardware.cut_power([host])
        self.shop.lab("up", check=True)
        for command in ("status", "plan"):
            status, said = self.shop.run(command)
            if status == 0 or host not in [found.get("host") for found in findings(said, "mounts")]:
                raise Violation(f"`{command}` exits with {status}, and does not report the mount that {host} is missing: {failures(said)}")
        hardware.set_attached(host, True)
        self.shop.on(host, f"systemctl start {hardware.mount_unit(host)}")
        self.shop.must("apply", "--yes")
        return host

    def kill(self) -> str:
        self.signal = self.chance.choice([signal.SIGHUP, signal.SIGKILL])
        # Drains have the most to undo.
        event = self.chance.choice([*COMMANDS, Events.restore, Events.reboot, Events.reboot])
        return f"{event.__name__} {event(self)}"


Event = Callable[[Events], str]
COMMANDS: list[Event] = [Events.change, Events.reboot, Events.grow, Events.edit, Events.scale, Events.back_up]
# A restore kills the tasks that are newer than its backup, so it may interrupt the web service like a fault.
FAULTS: list[Event] = [Events.crash, Events.partition, Events.power_loss, Events.blackout, Events.restore]
FAULTS += [Events.new_hardware, Events.missing_mount, Events.kill]


def follow_volume_advice(events: Events, said: str) -> bool:
    """Recovers the lost volumes that `verify` reports, and releases the orphaned ones. Returns whether there were any."""
    advice = {}
    for found in findings(said, "volumes-in-use"):
        if command := re.search(r"`apps recover INVENTORY (\S+?)( --from \S+)?`", json.dumps(found)):
            advice[command[0]] = [command[1], *(command[2].split() + ["--release"] if command[2] else [])]
    for arguments in sorted(advice.values(), key=len):
        if "--release" in arguments:
            # The recovery of the same application may have released it.
            if arguments[2] not in events.shop.run("verify")[1]:
                continue
        elif events.chance.random() < 0.5:
            events.signal = signal.SIGKILL
        events.run("apps recover", *arguments, "--yes")
        events.notes.append(f"{'released a volume of' if '--release' in arguments else 'recovered'} {arguments[0]}")
    return bool(advice)


def settle(events: Events, is_fault: bool) -> None:
    """Follows the tool's advice until the shop is whole and `verify` passes."""
    shop, deadline = events.shop, time.time() + (RECOVERY if is_fault else 60)
    while lack := shop.lack():
        # A database whose volume was dropped or lost never starts by itself.
        needs_recovery = events.abandoned or (is_fault and "was lost with its agent" in shop.run("status")[1])
        if needs_recovery and follow_volume_advice(events, shop.run("verify")[1]):
            break
        if time.time() > deadline:
            raise Violation(f"the shop does not recover: {lack}")
        time.sleep(1)
    shop.check_disks()
    status, said = shop.run("verify")
    if status != 0 and is_fault:
        # The one command of the manual: it waits for the services, and releases the addresses of exited tasks.
        shop.must("apply", "--yes")
        events.notes.append("`apply`")
        status, said = shop.run("verify")
    # A command must announce a loss before it begins, so a later warning does not excuse one.
    for name in DATABASES.keys() - events.abandoned if not is_fault else []:
        if lost := shop.in_use[name] - shop.served(name):
            raise Violation(f"the command has taken {sorted(lost)} from {name}")
    if follow_volume_advice(events, said):
        shop.await_whole(60, "`apps recover`")
        status, said = shop.run("verify")
    if status != 0:
        raise Violation(f"the shop is whole, and `verify` exits with {status}: {failures(said)}")
    shop.await_whole(60, "`verify` has passed")


def take(events: Events, event: Event, seed: int) -> str:
    """Runs an event and the checks. Returns what has happened."""
    shop, events.notes, events.abandoned = events.shop, [], set()
    shop.favour_agents()
    customer = Customer(shop)
    try:
        done = event(events)
    finally:
        customer.leaves.set()
    customer.join()
    if event in COMMANDS and customer.unanswered:
        raise Violation(f"the web service did not answer at {', '.join(customer.unanswered)}")
    settle(events, event in FAULTS)
    for name in events.abandoned:
        shop.in_use[name] &= shop.served(name)
    shop.check_unique()
    shop.check_orders(seed)
    return "; ".join(filter(None, [done, *events.notes]))


def open_shop(shop: Shop) -> Events:
    shop.must("apply", "--yes")
    for agent in shop.hosts("agent"):
        shop.load_image(agent)
    events = Events(shop)
    events.launch()
    take(events, Events.back_up, 0)
    return events


def kind_of(seed: int, kinds: list[Event]) -> Event:
    """Each block of as many seeds as there are kinds has each kind once."""
    block, position = divmod(seed, len(kinds))
    return random.Random(block).sample(kinds, len(kinds))[position]


def campaign(shop: Shop, seeds: range, only: list[str], results: pathlib.Path | None) -> int:
    """Runs an event for each seed, and prints its row. Stops at the first violation, which would affect later events."""
    kinds = [kind for kind in COMMANDS + FAULTS if kind.__name__ in only] or COMMANDS + FAULTS
    begun = time.time()
    try:
        events = open_shop(shop)
        print("| seed | event | what happened | seconds |\n|---|---|---|---|", flush=True)
        for seed in seeds:
            events.chance.seed(seed)
            event, start = kind_of(seed, kinds), time.time()
            print(f"| {seed} | {event.__name__} | ", end="", flush=True)
            print(f"{take(events, event, seed)} | {time.time() - start:.0f} |", flush=True)
    except Violation as violation:
        print(f"VIOLATION: {violation}")
        shop.save_journals()
        return 1
    finally:
        shop.close()
    if results:
        release, minutes = shop.inventory["cluster"]["release"], f"{(time.time() - begun) / 60:.0f}"
        result = {"release": release, "events without a violation": len(seeds), "minutes": minutes}
        set_result(results, "Events on the shop", result | {"unlike the defaults": describe(SETTINGS)})
    return 0
