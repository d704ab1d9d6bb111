"""The user's requests in the shop's campaign. Each gives the oracle its permission first, and withdraws it if it is rejected."""

import dataclasses
import json
import pathlib
import random
import tarfile
import uuid

from lab import Violation
from shop.cluster import DATABASES, Customer, Json, tasks_in
from shop.observer import count_rows
from shop.operator import REFUSED, Kill, Operator, Result, draw_kill
from shop.oracle import Load, Rows, contains

ERASE = "systemctl stop marathon mesos-master etcd zookeeper && rm -rf /var/lib/etcd/* /var/lib/zookeeper /var/lib/mesos"
# The seconds for which a request waits for Marathon.
MARATHON_TIMEOUT = 20


@dataclasses.dataclass
class Backup:
    """What the last backup may contain. It outlasts a sequence."""

    counts: dict[str, list[int]] = dataclasses.field(default_factory=dict)
    agent_ids: list[str] = dataclasses.field(default_factory=list)


def rows_in(file: pathlib.Path) -> Rows:
    """The rows of the first volume in a file of `apps save`."""
    with tarfile.open(file) as archive:
        contents = (archive.extractfile(member) for member in archive if member.name.endswith(".rows"))
        return count_rows(b"".join(content.read() for content in contents if content))


def withdraw(counts: list[int], count: int) -> None:
    """Removes the last request for a count."""
    del counts[-1 - counts[::-1].index(count)]


def oldest(tasks: list[str]) -> str:
    """Marathon creates a task's ID, a UUID with the time, together with its volumes."""
    return min(tasks, key=lambda task: uuid.UUID(task.partition(".")[2]).time)


class Commands:
    """Each public method is an event, and draws its choices from `chance`."""

    def __init__(self, operator: Operator, customer: Customer, backup: Backup, timeout: str) -> None:
        self.operator, self.customer, self.backup = operator, customer, backup
        self.shop, self.note, self.databases = operator.shop, operator.observer.note, operator.observer.databases
        self.timeout = ["--timeout", timeout]

    def _look_up(self, name: str) -> Json | None:
        _, apps = self.shop.marathon(MARATHON_TIMEOUT) or ("", {})
        if name not in apps:
            self.note(f"a request is dropped, since Marathon does not list {name}")
        return apps.get(name)

    def _draw_task(self, chance: random.Random, name: str) -> str | None:
        app = self._look_up(name)
        tasks = sorted(tasks_in(app, "TASK_RUNNING")) if app else []
        return chance.choice(tasks) if tasks else None

    def _draw_count(self, chance: random.Random, name: str) -> int:
        return chance.choice([count for count in DATABASES[name] if count != self.databases[name].counts[-1]])

    def _launch(self, name: str, edition: str | None, instances: int | None, kill: Kill | None) -> Result:
        app = self.shop.apps[name] | {"env": self.shop.apps[name].get("env", {}) | ({"EDITION": edition} if edition else {})}
        file = self.operator.definition_file(app | ({"instances": instances} if instances else {}))
        # Marathon continues the deployment of a killed launch, and the tool advises `--force` to replace it.
        options = ([] if instances else ["--keep-instances"]) + (["--force"] if kill else [])
        self.note(f"the tool scales {name} to {instances}" if instances else f"the tool changes {name}")
        return self.operator.finish("apps launch", "--file", file, *options, *self.timeout, kill=kill)

    def scale(self, chance: random.Random) -> None:
        """Without a fault, the tool keeps the oldest volume."""
        name, kill = chance.choice(list(DATABASES)), draw_kill(chance)
        with self.operator.turn:
            if not (app := self._look_up(name)):
                return
            with self.operator.request():
                count, database = self._draw_count(chance, name), self.databases[name]
                database.counts.append(count)
                result = self._launch(name, app["env"].get("EDITION"), count, kill)
                if result.status == REFUSED and not kill:
                    withdraw(database.counts, count)
            tasks = tasks_in(app, "TASK_RUNNING")
            if self.operator.await_rest(name) and tasks and not self.operator.has_faults:
                if oldest(tasks) not in [replica.start.task for replica in database.current]:
                    raise Violation(f"the tool has scaled away {oldest(tasks)}, which has the oldest volume")

    def scale_by_api(self, chance: random.Random) -> None:
        name = chance.choice(list(DATABASES))
        if not (found := self.shop.marathon(MARATHON_TIMEOUT)):
            return self.note("a request is dropped, since Marathon does not respond")
        # The tool's commands may fail if an application changes under them.
        self.operator.has_faults = True
        with self.operator.request():
            count, counts = self._draw_count(chance, name), self.databases[name].counts
            # A command that has stopped a task sets the earlier count again.
            is_contested = self.operator.open_requests > 1 or self.operator.is_uncertain
            permitted = [count, counts[-1]] if is_contested else [count]
            counts += permitted
            status, body = self.shop.request(found[0], 8080, f"/v2/apps/shop/{name}", "PUT", {"instances": count})
            self.note(f"Marathon's API scales {name} to {count}: status {status}")
            if status == 409 and "deployments" in json.loads(body):
                for rejected in permitted:
                    withdraw(counts, rejected)
            elif status != 200:
                self.operator.is_uncertain = True
        self.operator.await_rest(name)

    def edit(self, chance: random.Random) -> None:
        name, edition, kill = chance.choice([*DATABASES, "web", "cart"]), str(chance.randrange(10**6)), draw_kill(chance)
        with self.operator.turn, self.operator.request():
            self._launch(name, edition, None, kill)

    def _save(self, name: str, task: str, kill: Kill | None) -> None:
        file, database = self.shop.folder / f"{name}.tar", self.databases[name]
        with self.operator.observer.lock:
            before = [dict(replica.rows) for replica in database.current if replica.start.task == task]
        is_replaced = bool(database.loads or database.waivers)
        result = self.operator.run("apps save", f"/shop/{name}", "--task", task, "--out", str(file), "--yes", *self.timeout, kill=kill)
        if result.status == 0 and not is_replaced and not all(contains(rows_in(file), rows) for rows in before):
            raise Violation(f"{name}: the file of `apps save` is missing acknowledged rows of {task}")

    def save(self, chance: random.Random) -> None:
        name, kill = chance.choice(list(DATABASES)), draw_kill(chance)
        with self.operator.turn, self.operator.request():
            if task := self._draw_task(chance, name):
                self._save(name, task, kill)

    def load(self, chance: random.Random) -> None:
        """Loads the database's last file, which may be of another replica."""
        name, kill = chance.choice(list(DATABASES)), draw_kill(chance)
        file, database = self.shop.folder / f"{name}.tar", self.databases[name]
        with self.operator.turn, self.operator.request():
            if not (task := self._draw_task(chance, name)):
                return
            if not file.exists():
                self._save(name, task, None)
            if file.exists():
                database.loads.append(load := Load(task, rows_in(file)))
                result = self.operator.run("apps load", f"/shop/{name}", str(file), "--task", task, "--yes", *self.timeout, kill=kill)
                if result.status == REFUSED and load in database.loads:
                    database.loads.remove(load)

    def release(self, chance: random.Random) -> None:
        """Releases a database's unused volumes. Without a fault, no replica needs one of them."""
        name, kill = chance.choice(list(DATABASES)), draw_kill(chance)
        database = self.databases[name]
        with self.operator.turn:
            with self.operator.request():
                database.waivers.append("--release")
                result = self.operator.finish("apps recover", f"/shop/{name}", "--release", "--yes", *self.timeout, kill=kill)
                if result.status == REFUSED and not kill or not (self.operator.has_faults or self.operator.is_uncertain):
                    database.waivers.remove("--release")
            self.operator.await_rest(name)

    def back_up(self, chance: random.Random | None = None) -> None:
        kill = draw_kill(chance) if chance else None
        with self.operator.turn, self.operator.request():
            # After a killed command, a database may be scaled down, and the backup's counts would be unknown.
            is_known = not self.operator.is_uncertain
            result = self.operator.finish("backup", "--out", str(self.shop.folder / "shop.backup"), kill=kill)
            counts = {name: list(database.counts) for name, database in self.databases.items()}
            self.backup.counts = counts if is_known and result.status == 0 else {}
            self.backup.agent_ids = list(map(self.shop.agent_id, self.shop.address))

    def restore(self, chance: random.Random) -> None:
        def attempt(kill: Kill | None = None) -> Result:
            for name, counts in self.backup.counts.items():
                self.databases[name].counts += counts
            self.operator.has_old_agent_ids |= self.backup.agent_ids != list(map(self.shop.agent_id, self.shop.address))
            return self.operator.finish("restore", "--yes", str(self.shop.folder / "shop.backup"), kill=kill)

        is_erased, kill = chance.random() < 0.5, draw_kill(chance)
        with self.operator.turn, self.operator.request():
            if not self.backup.counts:
                return self.note("a restore is dropped, since no backup has succeeded")
            # A restore kills the tasks that are newer than its backup, and Marathon then repeats old deployments.
            self.customer.leaves.set()
            self.operator.is_uncertain = True
            for master in self.shop.hosts("master") if is_erased else []:
                self.shop.on(master, ERASE)
            self.note(f"a restore begins on {'erased' if is_erased else 'running'} masters")
            if attempt(kill).status != 0:
                self.operator.owed.insert(0, attempt)

    def _apply(self, kill: Kill | None) -> None:
        self.shop.save_inventory()
        if self.operator.finish("apply", "--yes", kill=kill).status != 0:
            self.operator.owed.append(lambda: self.operator.run("apply", "--yes"))

    def change(self, chance: random.Random) -> None:
        """Attributes give an agent a new ID after a drain. The other changes restart services."""
        name = chance.choice(["zookeeper_snapshots_kept", "etcd_snapshot_count", "mesos_open_files", *["attributes"] * 3])
        with self.operator.turn, self.operator.request():
            if name == "attributes":
                chance.choice(self.shop.inventory["hosts"][3:5])[name] = {"rack": f"r{chance.randrange(10**6)}"}
            else:
                self.shop.inventory["vars"][name] = chance.randrange(8000, 9999)
            self.note(f"`apply` begins to change {name}")
            self._apply(draw_kill(chance))

    def reboot(self, chance: random.Random) -> None:
        host, kill = chance.choice(self.shop.hosts("agent" if chance.random() < 0.7 else "master")), draw_kill(chance)
        with self.operator.turn, self.operator.request():
            self.note(f"`reboot` begins on {host}")
            status = self.operator.finish("reboot", "--yes", "--limit", host, kill=kill).status
            if status != 0 and (kill or status != REFUSED):
                self.operator.owed.append(lambda: self.operator.run("reboot", "--yes", "--limit", host))

    def grow(self, chance: random.Random) -> None:
        """Gives the spare host the role of an agent, or takes it away."""
        spare = self.shop.inventory["hosts"][-1]
        with self.operator.turn, self.operator.request():
            spare["roles"] = [] if spare["roles"] else ["agent"]
            self.note(f"`apply` begins to {'add' if spare['roles'] else 'remove'} {spare['name']}")
            self._apply(draw_kill(chance))
            self.shop.prepare_agents()
