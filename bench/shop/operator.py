"""Runs the tool's commands during one sequence, kills some, and remembers those that must be rerun."""

import contextlib
import dataclasses
import json
import random
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

from lab import LIMIT, Violation, failures
from shop.cluster import DATABASES, Json, Shop, tasks_in
from shop.observer import Observer

REFUSED, LOCKED = 4, 5
# Each command's approximate duration in seconds, within which it is killed.
DURATIONS = {"apply": 40, "reboot": 45, "restore": 60, "backup": 4, "apps launch": 8, "apps recover": 15, "apps save": 8, "apps load": 9}
# The share of commands that are killed.
KILLED = 0.4


@dataclasses.dataclass(frozen=True)
class Kill:
    signal: signal.Signals
    # The part of the command's duration that passes first.
    share: float


def draw_kill(chance: random.Random) -> Kill | None:
    kill = Kill(chance.choice([signal.SIGHUP, signal.SIGKILL]), chance.uniform(0.05, 1))
    return kill if chance.random() < KILLED else None


@dataclasses.dataclass(frozen=True)
class Result:
    # None if the command was killed.
    status: int | None
    output: str

    def findings(self, name: str = "") -> list[Json]:
        """The failures and warnings of one check, or of all."""
        events = [json.loads(line) for line in self.output.splitlines() if line.startswith("{") and line.endswith("}")]
        return [event for event in events if event["type"] == "check" and name in ("", event["name"]) and not event["ok"]]

    def errors(self) -> str:
        lines = self.output.splitlines()
        messages = [json.loads(line)["message"] for line in lines if line.startswith('{"type":"error"')]
        return "\n    ".join(filter(None, [failures(self.output), *messages]))


class Operator:
    def __init__(self, shop: Shop, observer: Observer) -> None:
        self.shop, self.observer = shop, observer
        # The tool locks the hosts, so its commands overlap with everything but each other.
        self.turn = threading.RLock()
        self.open_requests = 0
        self.last_request = 0.0
        # Whether a fault has begun, and whether a killed or failed request may still have effects.
        self.has_faults = self.is_uncertain = False
        # Whether a restore has brought back agent IDs that are gone.
        self.has_old_agent_ids = False
        # The commands that must succeed once the faults have ended.
        self.owed: list[Callable[[], Result]] = []

    @contextlib.contextmanager
    def request(self) -> Iterator[None]:
        """Encloses a change and its permissions. No database counts as at rest meanwhile."""
        with self.observer.lock:
            self.observer.poll()
            self.open_requests += 1
        try:
            yield
        finally:
            with self.observer.lock:
                self.open_requests -= 1
                self.last_request = time.time()

    def rest(self) -> dict[str, str]:
        """Returns the databases that are not at rest, with the reasons. The others lose their permissions."""
        begun, found = time.time(), self.shop.marathon()
        if not found:
            return dict.fromkeys(DATABASES, "Marathon does not respond")
        since, lacks = time.time(), {}
        # Each process acknowledges a row every second.
        time.sleep(1.5)
        with self.observer.lock:
            self.observer.poll()
            for name, database in self.observer.databases.items():
                app = found[1].get(name)
                if self.open_requests or self.last_request > begun:
                    lacks[name] = "a request is under way"
                elif not app or app["deployments"]:
                    lacks[name] = f"{name} has an unfinished deployment" if app else f"Marathon does not list {name}"
                elif lack := database.lack(app["instances"], tasks_in(app, "TASK_RUNNING"), since):
                    lacks[name] = lack
                elif not self.is_uncertain:
                    database.rest(since)
        return lacks

    def await_rest(self, name: str) -> bool:
        """Waits briefly for a database, so that the rest of the sequence is judged without the permissions of a finished request."""
        end = time.time() + 10
        while not self.is_uncertain and time.time() < end:
            if name not in self.rest():
                return True
            time.sleep(0.5)
        return False

    def execute(self, command: str, *arguments: str, seconds: float = LIMIT, sent: signal.Signals = signal.SIGKILL) -> Result:
        """Runs a command, and sends it a signal if it takes longer than that."""
        line = [self.shop.tool, *command.split(), self.shop.folder / "inventory.toml", "--json", *arguments]
        begun = time.time()
        with subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                output, errors = process.communicate(timeout=seconds)
                result = Result(process.returncode, output + errors)
            except subprocess.TimeoutExpired:
                process.send_signal(sent)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.communicate(timeout=LIMIT)
                process.kill()
                result = Result(None, "".join(process.communicate()))
        words = " ".join([command, *(argument.replace(f"{self.shop.folder}/", "") for argument in arguments)])
        self.shop.log.write(f"=== {words}: {result.status}\n{result.output}\n")
        outcome = f"gets {sent.name}" if result.status is None else f"exits with {result.status}"
        reason = f": {result.errors().partition('\n')[0][:250]}" if result.status else ""
        self.observer.note(f"`{words}` {outcome} after {time.time() - begun:.0f} s{reason}")
        if time.time() - begun > LIMIT or "panicked" in result.output:
            raise Violation(f"`{words}` hangs or panics: {result.output[-500:]}")
        return result

    def run(self, command: str, *arguments: str, kill: Kill | None = None) -> Result:
        """Runs a command that changes the cluster. A loss of volumes that it announces is accepted."""
        seconds, sent = (kill.share * DURATIONS[command], kill.signal) if kill else (LIMIT, signal.SIGKILL)
        result, end = self.execute(command, *arguments, seconds=seconds, sent=sent), time.time() + 60
        # The hosts take a moment to notice that a killed run is gone.
        while result.status == LOCKED and time.time() < end:
            time.sleep(2)
            result = self.execute(command, *arguments)
        losses = " ".join(found["seen"] for found in result.findings("volumes") if found["level"] == "failed")
        if result.status == REFUSED and losses and "--abandon-volumes" not in arguments:
            for name, database in self.observer.databases.items():
                if f"/shop/{name}" in losses or "any application" in losses:
                    database.waivers.append("--abandon-volumes")
            return self.run(command, "--abandon-volumes", *arguments, kill=kill)
        if result.status not in (0, REFUSED):
            is_excused, self.is_uncertain = self.has_faults or self.is_uncertain or result.status is None, True
            if not is_excused:
                raise Violation(f"`{command}` exits with {result.status} without any fault: {result.errors()}")
        return result

    def finish(self, command: str, *arguments: str, kill: Kill | None = None) -> Result:
        """Runs a command, and again if it was killed."""
        result = self.run(command, *arguments, kill=kill)
        if result.status is not None:
            return result
        if command in ("apply", "reboot"):
            self._check_drain_is_reported()
        return self.run(command, *arguments)

    def _check_drain_is_reported(self) -> None:
        def scaled_down() -> set[str]:
            _, apps = self.shop.marathon() or ("", {})
            return {name for name in DATABASES if name in apps and apps[name]["instances"] < min(self.observer.databases[name].counts)}

        if (before := scaled_down()) and self.execute("status").status == 0 and (hidden := before & scaled_down()):
            raise Violation(f"`status` passes although a killed drain has left {', '.join(hidden)} scaled down")

    def must(self, command: str, *arguments: str) -> None:
        result = self.run(command, *arguments)
        if result.status != 0:
            raise Violation(f"`{command}` exits with {result.status}: {result.errors()}")

    def definition_file(self, *apps: Json) -> str:
        file = self.shop.folder / "apps.json"
        file.write_text(json.dumps(apps))
        return str(file)

    def recreate(self, names: list[str]) -> Result:
        """Removes databases with their data, and launches them again."""
        for name in names:
            self.observer.databases[name].waivers.append("apps remove")
            self.observer.databases[name].counts.append(self.shop.apps[name]["instances"])
            if self.run("apps remove", f"/shop/{name}").status != 0:
                self.run("apps recover", f"/shop/{name}", "--release", "--yes", "--timeout", "60s")
                self.run("apps remove", f"/shop/{name}")
        return self.run("apps launch", "--force", "--file", self.definition_file(*(self.shop.apps[name] for name in names)))
