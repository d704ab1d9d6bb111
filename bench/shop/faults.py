"""The faults of the shop's campaign."""

import contextlib
import os
import random
import signal
import time

from lab import Violation
from shop.cluster import DATABASES, REMOVAL, Customer
from shop.operator import Operator
from shop.outages import Outages

UNITS = {"master": ["zookeeper", "etcd", "mesos-master", "marathon"], "agent": ["mesos-slave", "docker", "calico", "etcd-relay"]}
# For each service, a script that succeeds on its leader's host. Only the leading Marathon has its scheduler's port.
IS_LEADER = {
    "zookeeper": "timeout 3 bash -c 'exec 3<>/dev/tcp/{0}/2181 && echo srvr >&3 && grep -q \"Mode: leader\" <&3'",
    "mesos-master": "curl -s --noproxy '*' -m 3 {0}:5050/metrics/snapshot | grep -Eq '\"master.?/elected\": ?1'",
    "marathon": "ss -ltn sport = :5055 | grep -q LISTEN",
}
# The ways to stop a service that starts again.
STOPS = {"killed": "kill -s KILL --kill-whom=main", "restarted": "restart --no-block"}


class Faults:
    """Each public method is an event."""

    def __init__(self, operator: Operator, customer: Customer) -> None:
        self.operator, self.customer = operator, customer
        self.shop, self.note = operator.shop, operator.observer.note
        self.outages = Outages(self.shop, operator.observer)

    def _begin(self, host: str = "") -> None:
        """From now on commands may fail. After a fault of a host, so may the web service."""
        self.operator.has_faults = True
        if host:
            self.customer.leaves.set()

    def _take_host(self, chance: random.Random, agents: float = 0.7) -> str | None:
        host = self.outages.take(chance, self.shop.hosts("agent" if chance.random() < agents else "master"))
        self._begin(host or "")
        return host

    def _stop(self, chance: random.Random, host: str, unit: str, remark: str = "") -> None:
        how = chance.choice(list(STOPS))
        self._begin(host)
        if self.shop.on(host, f"systemctl {STOPS[how]} {unit}")[0]:
            self.note(f"{unit} on {host}{remark} is {how}")

    def _stay_away(self, chance: random.Random, host: str) -> None:
        """Waits for a short time, or until the masters have removed an agent."""
        is_long = chance.random() < 0.5
        seconds = chance.uniform(REMOVAL + 7, REMOVAL + 15) if is_long else chance.uniform(1, 8)
        end = time.time() + seconds
        if is_long and chance.random() < 0.25 and self.operator.execute("verify", seconds=seconds).status == 0:
            raise Violation(f"`verify` passes although {host} is away")
        time.sleep(max(0, end - time.time()))

    def crash_tasks(self, chance: random.Random) -> None:
        tasks = sorted((task for task in self.shop.tasks() if task.app in DATABASES), key=lambda task: (task.app, task.host))
        self._begin()
        for task in chance.sample(tasks, min(len(tasks), chance.randint(1, 3))):
            with contextlib.suppress(ProcessLookupError):
                os.kill(task.pid, signal.SIGKILL)
                self.note(f"{task.id.partition('-')[0]} on {task.host} crashes")

    def crash(self, chance: random.Random) -> None:
        host = chance.choice(self.shop.members())
        self._stop(chance, host, chance.choice(UNITS[host.partition("-")[0]]))

    def election(self, chance: random.Random) -> None:
        unit, end = chance.choice(list(IS_LEADER)), time.time() + 20
        while time.time() < end:
            for host in self.shop.hosts("master"):
                if self.shop.on(host, IS_LEADER[unit].format(self.shop.address[host]))[0]:
                    return self._stop(chance, host, unit, ", the leader,")
            time.sleep(2)
        self.note(f"{unit} has no leader to stop")

    def partition(self, chance: random.Random) -> None:
        if host := self._take_host(chance):
            with self.outages.disconnected(host):
                self._stay_away(chance, host)

    def power_loss(self, chance: random.Random) -> None:
        if host := self._take_host(chance):
            with self.outages.powered_off([host]):
                self._stay_away(chance, host)

    def blackout(self, chance: random.Random) -> None:
        self._begin("all")
        with self.outages.powered_off(list(self.shop.address)):
            time.sleep(chance.uniform(0, 5))

    def new_hardware(self, chance: random.Random) -> None:
        """The agent must keep its ID through the boot and a later restart, unless it was away for long enough to be removed."""
        if not (host := self._take_host(chance, agents=1)):
            return
        hardware, before, mib = self.shop.hardware, self.shop.agent_id(host), chance.randrange(1, 500)
        hardware.remove_memory(host, mib)
        removal = time.time() + REMOVAL
        with self.outages.powered_off([host]):
            self.note(f"{host} has {mib} MiB less memory")
        while not self.shop.is_registered(host) and time.time() < removal:
            time.sleep(1)
        was_in_time = time.time() < removal
        hardware.grow_disk(host)
        self.shop.on(host, "systemctl restart mesos-slave")
        self.note(f"{host} has 1 GiB more disk, and its agent is restarted")
        time.sleep(5)
        if was_in_time and self.shop.agent_id(host) != before:
            raise Violation(f"{host} has a new agent ID")

    def missing_mount(self, chance: random.Random) -> None:
        if not (host := self._take_host(chance, agents=0.5)):
            return
        hardware = self.shop.hardware
        hardware.set_attached(host, False)
        self.operator.owed.append(lambda: self.operator.run("apply", "--yes"))
        try:
            with self.outages.powered_off([host]):
                self.note(f"{host} loses a mount")
            for command in ("status", "plan"):
                result = self.operator.execute(command)
                if result.status == 0 or host not in [found.get("host") for found in result.findings("mounts")]:
                    raise Violation(f"`{command}` exits with {result.status}, and does not report the missing mount: {result.errors()}")
        finally:
            hardware.set_attached(host, True)
            self.shop.on(host, f"systemctl start {hardware.mount_unit(host)}")
