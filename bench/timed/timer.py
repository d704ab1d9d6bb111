"""Times a command of the tool and its plain equivalent, and makes a table of the results."""

import dataclasses
import os
import pathlib
import shlex
import subprocess
import sys
import time
from collections.abc import Callable
from typing import NamedTuple, Self

from lab import LIMIT, Violation

MEMORY_LIMIT = 200_000_000


class Size(NamedTuple):
    inventory_agents: int
    groups: int
    source_files: int
    masters: int
    agents: int
    apps: int
    megabytes: int


SMALL = Size(inventory_agents=2, groups=10, source_files=10, masters=1, agents=2, apps=1, megabytes=1)
LARGE = Size(inventory_agents=2000, groups=1000, source_files=2000, masters=3, agents=7, apps=20, megabytes=1000)


class Plain(NamedTuple):
    """The equivalent of a command: its name in the table, and a shell script."""

    name: str
    script: str


class Cost(NamedTuple):
    seconds: float
    memory: int


class Row(NamedTuple):
    ours: Cost
    plain_name: str = ""
    plain_seconds: float = 0
    copies_data: bool = False


@dataclasses.dataclass
class Timer:
    tool: pathlib.Path
    directory: pathlib.Path
    subnet: str
    sizes: list[Size]
    # The size of the input that is being measured.
    size: Size = SMALL
    # Shell functions and variables for the scripts.
    prelude: str = ""
    rows: dict[str, dict[Size, Row]] = dataclasses.field(default_factory=dict)
    # The results that have tables of their own, by heading.
    results: dict[str, dict[str, object]] = dataclasses.field(default_factory=dict)

    @property
    def work(self) -> pathlib.Path:
        return self.directory / "work"

    def for_each_size(self, measure: Callable[[Self], None]) -> None:
        for size in self.sizes:
            self.size = size
            measure(self)

    def run(self, script: str) -> Cost:
        """Runs a script, in which `tool` is the tool. The cost includes its child processes."""
        line = f'tool() {{ {shlex.quote(str(self.tool))} "$@"; }}\n{self.prelude}\n{script}'
        command = ["timeout", str(LIMIT), "bash", "-eo", "pipefail", "-c", line]
        with open(self.directory / "log", "a", buffering=1) as log, open(self.directory / "output", "w") as output:
            log.write(f"$ {script}\n")
            begun = time.monotonic()
            process = subprocess.Popen(command, cwd=self.work, stdin=subprocess.DEVNULL, stdout=output, stderr=log)
            _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            raise Violation(f"`{script}` has failed: see `log` and `output` in {self.directory}")
        return Cost(time.monotonic() - begun, usage.ru_maxrss * 1024)

    def output(self, script: str) -> str:
        self.run(script)
        return (self.directory / "output").read_text().strip()

    def median(self, script: str, rounds: int) -> Cost:
        os.sync()
        return sorted(self.run(script) for _ in range(rounds))[rounds // 2]

    def time(self, name: str, script: str, plain: Plain | None = None, rounds: int = 1) -> None:
        """Times the tool, and then the equivalent."""
        ours = self.median(script, rounds)
        self.keep(name, Row(ours, plain.name, self.median(plain.script, rounds).seconds) if plain else Row(ours))

    def time_copy(self, name: str, script: str, plain: Plain) -> None:
        """Times the equivalent, and then the tool. Like the tool, the former ends with its data on disk."""
        floor = self.median(f"{plain.script} && sync", 1)
        ours = self.median(script, 1)
        self.keep(name, Row(ours, plain.name, floor.seconds, copies_data=True))
        if ours.memory >= MEMORY_LIMIT:
            raise Violation(f"{name} took {ours.memory / 1e6:.0f} MB")

    def keep(self, name: str, row: Row) -> None:
        self.rows.setdefault(name, {})[self.size] = row
        print(f"{name}: {cell(row)}", file=sys.stderr)


def cell(row: Row) -> str:
    plain = f" ({row.plain_seconds:.2f} s)" if row.plain_name else ""
    return f"{row.ours.seconds:.2f} s{plain}, {row.ours.memory / 1e6:.0f} MB"


def ratio(small: Row, large: Row) -> str:
    """For a copy, this compares what the large input adds, which leaves out the restarts."""
    if large.copies_data and large is not small:
        return f"{(large.ours.seconds - small.ours.seconds) / (large.plain_seconds - small.plain_seconds):.2f}*"
    return f"{large.ours.seconds / large.plain_seconds:.2f}" if large.plain_name else ""


def table(timer: Timer) -> str:
    pairs = {name: (rows[timer.sizes[0]], rows[timer.sizes[-1]]) for name, rows in timer.rows.items()}
    rows = [[name, small.plain_name, cell(small), cell(large), ratio(small, large)] for name, (small, large) in pairs.items()]
    return "".join(f"| {' | '.join(row)} |\n" for row in [["command", "plain equivalent", "small", "large", "ratio"], ["---"] * 5, *rows])
