"""Decides whether a database serves on the right data, from its processes' reports and its user's requests alone.

The invariant: a process starts on volumes that all have every acknowledged row of one current replica, and no replica disappears.
Only a request of the user permits an exception. A request can take effect late or never, so its permission lasts until the database is
next seen at rest. Timing decides nothing here: a slow machine only delays that moment.
"""

import dataclasses

# The number of rows of each writer.
type Rows = dict[str, int]


def contains(rows: Rows, part: Rows) -> bool:
    return all(rows.get(writer, 0) >= count for writer, count in part.items())


def common(first: Rows, second: Rows) -> Rows:
    return {writer: min(count, second[writer]) for writer, count in first.items() if writer in second}


@dataclasses.dataclass(frozen=True)
class Report:
    """The acknowledgement of a row, from tasks/database.py."""

    time: float
    task: str
    writer: str
    row: int
    # In a writer's first report, what each volume contained before.
    volumes: list[Rows] | None
    host: str = ""
    agent_id: str = ""


@dataclasses.dataclass(eq=False)
class Replica:
    number: int
    rows: Rows
    # The first report of its latest writer.
    start: Report

    def __str__(self) -> str:
        return f"replica {self.number} ({sum(self.rows.values())} rows)"


@dataclasses.dataclass(frozen=True)
class Load:
    task: str
    rows: Rows


class Database:
    def __init__(self, name: str) -> None:
        self.name = name
        self.acknowledged: Rows = {}
        self.current: list[Replica] = []
        self.retired: list[Replica] = []
        self.violations: list[str] = []
        self.replicas_seen = 0
        self.of_writer: dict[str, Replica] = {}
        self.last_report: dict[str, Report] = {}
        # The permissions: the instance count at rest and those requested since, the loads, and the reasons to accept any data.
        self.counts = [0]
        self.loads: list[Load] = []
        self.waivers: list[str] = []
        self.gained = 0

    def may_gain(self) -> int:
        return sum(max(0, count - min(self.counts[: index + 1])) for index, count in enumerate(self.counts)) - self.gained

    def may_lose(self) -> int:
        return sum(max(self.counts[: index + 1]) - count for index, count in enumerate(self.counts))

    def is_changing(self) -> bool:
        return len(self.counts) > 1 or bool(self.waivers)

    def violate(self, text: str) -> None:
        """Only the first violation counts, since later ones may follow from it."""
        if not self.waivers:
            self.violations.append(f"{self.name}: {text}")
            self.waivers.append("a violation")

    def observe(self, report: Report) -> str | None:
        """Takes the reports in their order. Returns a description of each start."""
        description = None
        if report.volumes is not None:
            replica, description = self._identify(report, [common(rows, self.acknowledged) for rows in report.volumes])
            replica.start, self.of_writer[report.writer] = report, replica
        self.of_writer[report.writer].rows[report.writer] = self.acknowledged[report.writer] = report.row
        self.last_report[report.task] = report
        return description

    def _identify(self, report: Report, volumes: list[Rows]) -> tuple[Replica, str]:
        def served(replicas: list[Replica]) -> Replica | None:
            found = (replica for replica in replicas if all(contains(rows, replica.rows) for rows in volumes))
            return max(found, key=lambda replica: sum(replica.rows.values()), default=None)

        loads = [load for load in self.loads if all(rows == common(load.rows, self.acknowledged) for rows in volumes)]
        own_loads = [load for load in loads if load.task == report.task]
        # A file can have all rows of the replica that it was saved from, and still be meant for another. For the same one, a
        # restart looks like the load, so the permission stays.
        if (replica := served(self.current)) and (not own_loads or replica.start.task == report.task):
            return replica, f"on {replica}"
        if loads:
            load = (own_loads or loads)[0]
            self.loads.remove(load)
            self.current = [replica for replica in self.current if replica.start.task != load.task]
            replica = self._add(volumes[0], report)
            return replica, f"on a loaded file, as {replica}"

        retired = served(self.retired)
        if retired:
            data = f"on the stale volumes of {retired}"
        elif any(volumes):
            data = f"on volumes with {' and '.join(str(sum(rows.values())) for rows in volumes)} acknowledged rows"
        else:
            data = "on empty volumes"
        if self.may_gain() > 0 and (retired or not any(volumes)):
            self.gained += 1
        else:
            self.violate(f"{report.task} serves on {report.host} {data}, instead of {' or '.join(map(str, self.current))}")
        if not retired:
            replica = self._add(volumes[0], report)
            return replica, f"{data}, as replica {replica.number}"
        self.retired.remove(retired)
        self.current.append(retired)
        return retired, data

    def _add(self, rows: Rows, start: Report) -> Replica:
        self.replicas_seen += 1
        self.current.append(Replica(self.replicas_seen, dict(rows), start))
        return self.current[-1]

    def serving(self, since: float) -> dict[str, Replica]:
        """The tasks that have acknowledged a row after that time."""
        return {task: self.of_writer[report.writer] for task, report in self.last_report.items() if report.time > since}

    def lack(self, instances: int, tasks: list[str], since: float) -> str:
        """Why the database is not at rest, if Marathon had these instances and running tasks at that time."""
        serving = self.serving(since)
        if instances not in self.counts:
            return f"{self.name} has {instances} instances instead of {self.counts[-1]}"
        if len(tasks) != instances or serving.keys() != set(tasks):
            return f"{self.name} has {len(tasks)} running and {len(serving)} serving tasks for {instances} instances"
        return ""

    def rest(self, since: float) -> None:
        """Withdraws all permissions. Nothing has been lacking since that time, and no request can still take effect."""
        serving = self.serving(since)
        gone = [replica for replica in self.current if replica not in serving.values()]
        if len(gone) > self.may_lose():
            self.violate(f"it has all its instances, and none serves {' or '.join(map(str, gone))}")
        self.current, self.retired = list(dict.fromkeys(serving.values())), self.retired + gone
        self.counts, self.loads, self.waivers, self.gained = [len(serving)], [], [], 0
