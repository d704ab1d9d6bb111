"""Checks that the shop recovers once the faults of a sequence have ended.

Each database serves again: by itself if its agents have kept their IDs, and otherwise after the command that `status` prints.
`status` fails while one waits, and passes once the shop is whole. One `apply` is allowed for that, but only after the databases serve.
"""

import collections
import concurrent.futures
import random
import re
import shlex
import time
from collections.abc import Callable

from lab import Violation
from shop.cluster import DATABASES, Json, tasks_in
from shop.operator import REFUSED, Operator, Result, draw_kill
from shop.oracle import Database

# The seconds that the shop has to recover by itself, or after a command. Marathon may launch a waiting task only once a minute.
RECOVERY = 180
# The seconds for which `status` may pass while a database is down, since its task may just be starting.
UNREPORTED = 100
# The seconds between two runs of `status`, and for which it may fail on a whole shop before the `apply`.
STATUS_INTERVAL, BEFORE_APPLY = 10, 30
# The seconds without an acknowledgement after which a task counts as down.
SILENCE = 10


class DatabaseViolation(Violation):
    def __init__(self, names: list[str], text: str) -> None:
        super().__init__(text)
        self.names = names


def advice(status: Result) -> dict[str, list[str]]:
    """For each database, the arguments of the first `apps recover` in the help of a failed check."""
    found: dict[str, list[str]] = {}
    for finding in (finding for finding in status.findings() if finding["level"] == "failed"):
        if command := re.search(r"`apps recover ([^`]+)`", finding.get("remedy") or ""):
            arguments = [word for word in shlex.split(command[1]) if word not in ("INVENTORY", "--yes") and not word.endswith(".toml")]
            for name in (name for name in DATABASES if f"/shop/{name}" in arguments):
                found.setdefault(name, arguments)
    return found


class Recovery:
    def __init__(self, operator: Operator, chance: random.Random, aftershock: Callable[[], None] | None = None) -> None:
        """`aftershock` is a fault that overlaps the first `apps recover`."""
        self.operator, self.chance, self.aftershock = operator, chance, aftershock
        self.shop, self.observer = operator.shop, operator.observer
        self.deadline = time.time() + RECOVERY
        self.unreported_since: dict[str, float] = {}
        self.recovered: collections.Counter[str] = collections.Counter()
        self.failed: collections.Counter[str] = collections.Counter()

    def _apps(self) -> dict[str, Json]:
        return (self.shop.marathon() or ("", {}))[1]

    def await_services(self) -> None:
        """Waits for the services that return by themselves. A command that is owed may have stopped them, so this is no check."""
        end = time.time() + 45
        while not (self._apps() and all(map(self.shop.is_registered, self.shop.hosts("agent")))) and time.time() < end:
            time.sleep(2)

    def rerun_owed(self, is_last_chance: bool) -> None:
        """A drain can be refused until the volumes are recovered, or the unused ones released."""
        commands, self.operator.owed = self.operator.owed, []
        for command in commands:
            with self.operator.request():
                result = command()
                if result.status == REFUSED and is_last_chance:
                    for name in DATABASES:
                        self.operator.run("apps recover", f"/shop/{name}", "--release", "--yes")
                    result = command()
                elif result.status not in (0, REFUSED):
                    self.await_services()
                    result = command()
            if result.status != 0 and is_last_chance:
                raise Violation(f"after the faults, a rerun exits with {result.status}: {result.errors()}")
            if result.status != 0:
                self.operator.owed.append(command)
            self.deadline = time.time() + RECOVERY

    def _waiting(self, apps: dict[str, Json]) -> set[str]:
        """The databases with a replica that is down, and whose task Marathon lists as lost."""
        with self.observer.lock:
            return {
                name
                for name, database in self.observer.databases.items()
                if name in apps and not database.is_changing()
                for replica in database.current
                if replica.start.task in tasks_in(apps[name], "TASK_LOST")
                and replica not in database.serving(time.time() - SILENCE).values()
            }

    def _status(self) -> Result:
        before, begun = self._waiting(self._apps()), time.time()
        status = self.operator.execute("status")
        with self.observer.lock:
            down = [name for name, it in self.observer.databases.items() if len(it.serving(begun - SILENCE)) < min(it.counts)]
        self.unreported_since = {name: self.unreported_since.get(name, begun) for name in down if status.status == 0}
        unreported = {name for name, since in self.unreported_since.items() if begun - since > UNREPORTED}
        if status.status == 0 and (unreported := unreported | before & self._waiting(self._apps())):
            raise DatabaseViolation(sorted(unreported), f"`status` passes although {', '.join(sorted(unreported))} waits")
        return status

    def _may_need_command(self, database: Database, app: Json | None) -> bool:
        has_new_agent_id = any(self.shop.agent_id(replica.start.host) != replica.start.agent_id for replica in database.current)
        # A replica that is being added may be lost before its first report.
        has_lost_new_replica = database.is_changing() and app is not None and bool(tasks_in(app, "TASK_LOST"))
        return has_new_agent_id or has_lost_new_replica or bool(database.waivers) or self.operator.has_old_agent_ids

    def _recover(self, name: str, arguments: list[str]) -> None:
        database = self.observer.databases[name]
        # Replicas on different agents can be lost at different times.
        if self.recovered[name] >= max(database.counts):
            raise DatabaseViolation([name], f"`status` still demands `apps recover {' '.join(arguments)}` after it has succeeded")
        with self.operator.request(), concurrent.futures.ThreadPoolExecutor() as pool:
            if "--release" in arguments:
                database.waivers.append("--release")
            is_first = not self.recovered and not self.failed
            fault = pool.submit(self.aftershock) if self.aftershock and is_first else None
            result = self.operator.finish("apps recover", *arguments, "--yes", kill=draw_kill(self.chance) if is_first else None)
            if fault:
                fault.result()
        (self.recovered if result.status == 0 else self.failed)[name] += 1
        # The first attempt can meet the last effects of a fault.
        if self.failed[name] > 2:
            raise DatabaseViolation([name], f"the command that `status` prints exits with {result.status}: {result.errors()}")
        self.deadline = time.time() + RECOVERY

    def _follow(self, status: Result, lacks: dict[str, str]) -> bool:
        """Runs the commands that `status` prints, except for databases that must return by themselves."""
        apps, has_followed = self._apps(), False
        if not apps or not all(map(self.shop.is_registered, self.shop.hosts("agent"))):
            return False
        for finding in status.findings("applications"):
            for app in re.findall(r"`apps restart INVENTORY (\S+) --force`", finding["seen"]):
                with self.operator.request():
                    self.operator.run("apps restart", app, "--force")
                has_followed = True
        for name, arguments in advice(status).items():
            database = self.observer.databases[name]
            if not database.violations and (name not in lacks or self._may_need_command(database, apps.get(name))):
                self._recover(name, arguments)
                has_followed = True
                if self.failed[name]:
                    break
        return has_followed

    def _conclude(self) -> bool:
        """`status` has passed, so no interrupted command is left that could still change a database."""
        was_uncertain, self.operator.is_uncertain = self.operator.is_uncertain, False
        if was_uncertain and self.operator.rest():
            return False
        self.shop.check_unique()
        self.observer.check_disks()
        return True

    def run(self) -> None:
        """Does not wait for a database whose oracle has found a violation."""
        self.rerun_owed(is_last_chance=False)
        next_status, serving_since, has_applied = time.time() + STATUS_INTERVAL, time.time(), False
        # The last `status`, unless a command has run since.
        status: Result | None = None
        while True:
            self.shop.prepare_agents()
            lacks, violated = self.operator.rest(), self.observer.violated()
            if violated and lacks.keys() <= violated:
                return
            if not lacks and self.operator.owed:
                self.rerun_owed(is_last_chance=True)
                status, serving_since = None, time.time()
                continue
            lack = "; ".join(dict.fromkeys(lacks.values())) or self.shop.lack()
            if lacks:
                serving_since = time.time()
            if time.time() > next_status or not lack and (not status or status.status == 0):
                status, next_status = self._status(), time.time() + STATUS_INTERVAL
                if status.status == 0 and not lack and self._conclude():
                    return
                if self._follow(status, lacks):
                    status, serving_since = None, time.time()
                elif status.status != 0 and not lacks and not has_applied and time.time() > serving_since + BEFORE_APPLY:
                    with self.operator.request():
                        self.operator.run("apply", "--yes")
                    status, has_applied, self.deadline = None, True, time.time() + RECOVERY
            if status and time.time() > self.deadline:
                text = f"the shop does not recover: {lack or 'it is whole'}. `status` exits with {status.status}: {status.errors()}"
                raise DatabaseViolation(list(lacks), text)
            time.sleep(0.5)
