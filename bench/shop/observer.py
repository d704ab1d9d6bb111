"""Feeds the databases' reports to their oracles, and keeps the timeline of a sequence.

The reports are read from the hosts' disks, so even a short-lived process on a disconnected host is seen.
"""

import collections
import dataclasses
import json
import threading
import time

from lab import Violation
from shop.cluster import DATABASES, Shop, app_of
from shop.oracle import Database, Report, Rows


def count_rows(content: bytes) -> Rows:
    return collections.Counter(content.decode(errors="replace").split())


class Observer(threading.Thread):
    def __init__(self, shop: Shop) -> None:
        super().__init__(daemon=True)
        self.shop = shop
        self.databases = {name: Database(name) for name in DATABASES}
        # It guards the databases.
        self.lock = threading.RLock()
        self.offsets = dict.fromkeys(shop.address, 0)
        self.notes: list[tuple[float, str]] = []
        self.missing_on_disks: set[str] = set()

    def run(self) -> None:
        while True:
            self.poll()
            time.sleep(0.5)

    def note(self, text: str, moment: float | None = None) -> None:
        self.notes.append((moment or time.time(), text))
        self.shop.log.write(f"##### {time.strftime('%T', time.localtime(moment))} {text}\n")

    def timeline(self, since: float) -> str:
        notes = (note for note in sorted(self.notes) if note[0] >= since)
        return "".join(f"  {time.strftime('%T', time.localtime(moment))} {moment - since:4.0f} s  {text}\n" for moment, text in notes)

    def _new_reports(self, host: str) -> list[Report]:
        if not (path := self.shop.reports(host)).exists():
            return []
        with path.open("rb") as file:
            file.seek(self.offsets[host])
            lines = [line for line in file if line.endswith(b"\n")]
        self.offsets[host] += sum(map(len, lines))
        agent_id = self.shop.agent_id(host)
        return [dataclasses.replace(Report(*json.loads(line)), host=host, agent_id=agent_id) for line in lines]

    def poll(self) -> None:
        with self.lock:
            reports = (report for host in self.offsets for report in self._new_reports(host))
            for report in sorted(reports, key=lambda report: report.time):
                if start := self.databases[app_of(report.task)].observe(report):
                    self.note(f"{report.task.partition('-')[0]} starts on {report.host} {start}", report.time)

    def take_violations(self) -> dict[str, list[str]]:
        with self.lock:
            self.poll()
            found = {name: database.violations for name, database in self.databases.items() if database.violations}
            for database in self.databases.values():
                database.violations = []
            return found

    def violated(self) -> set[str]:
        return {name for name, database in self.databases.items() if database.violations}

    def check_disks(self) -> None:
        """Even released and replaced rows stay on some disk."""
        with self.lock:
            acknowledged = {name: dict(database.acknowledged) for name, database in self.databases.items()}
        stored: collections.Counter[str] = collections.Counter()
        for file in self.shop.hardware.files("*.rows"):
            stored |= collections.Counter(count_rows(file.read_bytes()))
        for name, rows in acknowledged.items():
            if lost := {writer for writer, count in rows.items() if stored[writer] < count} - self.missing_on_disks:
                self.missing_on_disks |= lost
                raise Violation(f"{name}: acknowledged rows of the writers {sorted(lost)} are gone from every disk")
