"""Runs a sequence of overlapping commands and faults on the shop of the manual for each seed.

No database may serve without a row that it has acknowledged, and each must serve again afterwards.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import json
import pathlib
import random
import time

from lab import Violation, set_result
from shop.cluster import DATABASES, SETTINGS, Customer, Shop
from shop.commands import Backup, Commands
from shop.faults import Faults
from shop.observer import Observer
from shop.operator import Operator
from shop.recovery import DatabaseViolation, Recovery
from shop.sequences import COMMANDS, FAULTS, RARE_COMMANDS, RARE_FAULTS, Event, Sequence, draw
from tuned import describe

# `verify` is slow, so it follows only every tenth seed and the last.
VERIFY_EVERY = 10


class Campaign:
    def __init__(self, shop: Shop) -> None:
        self.shop, self.observer, self.backup = shop, Observer(shop), Backup()
        self.operator = Operator(shop, self.observer)

    def open(self) -> None:
        """Installs or updates the cluster, and launches what is missing. The oracles accept the data that a reused lab has."""
        for name, database in self.observer.databases.items():
            database.counts, database.waivers = list(DATABASES[name]), ["an earlier campaign"]
        self.observer.start()
        self.operator.has_faults = True
        self.shop.favour_agents()
        self.operator.must("apply", "--yes")
        self.shop.prepare_agents()
        _, apps = self.shop.marathon(60) or ("", {})
        if missing := [app for name, app in self.shop.apps.items() if name not in apps]:
            self.operator.must("apps launch", "--file", self.operator.definition_file(*missing))
        try:
            Recovery(self.operator, random.Random(0)).run()
        except DatabaseViolation as violation:
            print(f"Before the first seed: {violation}", flush=True)
            self.reset(violation.names)

    def reset(self, names: list[str]) -> None:
        """Replaces databases after a violation. If that is not enough, it runs `apply` and replaces all."""
        try:
            self._replace(names)
        except Violation:
            self.operator.run("apply", "--yes")
            self._replace(list(DATABASES))

    def _replace(self, names: list[str]) -> None:
        self.operator.has_faults, self.backup.counts = True, {}
        recovery = Recovery(self.operator, random.Random(0))
        recovery.rerun_owed(is_last_chance=False)
        recovery.await_services()
        if names:
            with self.operator.request():
                self.operator.recreate(names)
        Recovery(self.operator, random.Random(0)).run()
        if found := self.observer.take_violations():
            raise Violation(f"during the reset: {found}")

    def play(self, seed: int, sequence: Sequence) -> None:
        """Runs the events, each in its own thread, and then checks the recovery."""
        operator = self.operator = Operator(self.shop, self.observer)
        customer = Customer(self.shop)
        faults = Faults(operator, customer)
        # A command whose task cannot start would hold up the recovery.
        timeout = "40s" if any(event.is_fault() for event in sequence.events) else "3m"
        commands = Commands(operator, customer, self.backup, timeout)

        def start(event: Event) -> None:
            time.sleep(event.offset)
            getattr(faults if event.is_fault() else commands, event.kind)(random.Random(event.seed))

        chance = random.Random(f"operator {seed}")
        try:
            self.shop.favour_agents()
            if any(event.kind == "restore" for event in sequence.events) and (chance.random() < 0.7 or not self.backup.counts):
                commands.back_up()
            with concurrent.futures.ThreadPoolExecutor(len(sequence.events)) as pool:
                list(pool.map(start, sequence.events))
        finally:
            customer.leaves.set()
        self.observer.note("the events have ended")
        Recovery(operator, chance, functools.partial(start, sequence.aftershock) if sequence.aftershock else None).run()
        if customer.unanswered:
            raise Violation(f"no host had a fault, and the web service did not respond at {', '.join(customer.unanswered)}")

    def verify(self) -> None:
        if self.operator.execute("verify").status != 0:
            with self.operator.request():
                self.operator.must("apply", "--yes")
            self.operator.must("verify")

    def save_evidence(self, seed: int, report: str) -> pathlib.Path:
        directory = self.shop.folder / f"seed-{seed}"
        directory.mkdir(exist_ok=True)
        (directory / "timeline").write_text(report)
        (directory / "marathon.json").write_text(json.dumps(self.shop.marathon(), indent=2))
        self.shop.save_journals(directory)
        return directory

    def take(self, seed: int, sequence: Sequence, verifies: bool) -> bool:
        """Runs a sequence and prints its row. Returns whether it had no violation, and otherwise resets the databases."""
        begun, texts, names = time.time(), [], []
        print(f"| {seed} | {', '.join(map(str, sequence.events))} | ", end="", flush=True)
        self.observer.note(f"seed {seed} begins")
        try:
            self.play(seed, sequence)
            if verifies and not self.observer.violated():
                self.verify()
        except Violation as violation:
            texts, names = [str(violation)], violation.names if isinstance(violation, DatabaseViolation) else []
        wrong_data = self.observer.take_violations()
        texts = [text for found in wrong_data.values() for text in found] + texts
        print(f"{time.time() - begun:.0f} | {'VIOLATION' if texts else 'passed'} |", flush=True)
        if texts:
            report = "".join(f"VIOLATION: {text}\n" for text in texts) + self.observer.timeline(begun)
            print(f"{report}The journals and Marathon's tasks are in {self.save_evidence(seed, report)}.", flush=True)
            self.reset(list(dict.fromkeys([*wrong_data, *names])))
        return not texts


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=20, help="the number of sequences")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the seed of the first sequence; the others count on")
    kinds = [*FAULTS, *COMMANDS, *RARE_FAULTS, *RARE_COMMANDS]
    parser.add_argument("--only", nargs="+", choices=kinds, default=[], help="the events to choose from")
    parser.add_argument("--keep", action="store_true", help="leave the lab running, and reuse the one that an earlier --keep has left")


def run(asked: argparse.Namespace) -> int:
    """Continues after a violation, unless the shop cannot be reset."""
    seeds, only, results = range(asked.seed, asked.seed + asked.runs), asked.only, asked.results
    with contextlib.closing(Shop(asked.tool, asked.dir, asked.subnet, asked.packages, asked.keep)) as shop:
        runner, failed = Campaign(shop), []
        try:
            runner.open()
            begun = time.time()
            print("| seed | events | seconds | result |\n|---|---|---|---|", flush=True)
            for seed in seeds:
                if not runner.take(seed, draw(seed, only), seed % VERIFY_EVERY == VERIFY_EVERY - 1 or seed == seeds[-1]):
                    failed.append(seed)
        except Violation as violation:
            print(f"The shop cannot be opened or reset: {violation}")
            shop.save_journals()
            return 1
    minutes, violations = f"{(time.time() - begun) / 60:.0f}", ", ".join(map(str, failed)) or "none"
    print(f"{len(seeds)} sequences in {minutes} minutes; seeds with violations: {violations}")
    if results:
        result = {"release": shop.inventory["cluster"]["release"], "sequences": len(seeds), "seeds with violations": violations}
        set_result(results, "Events on the shop", result | {"minutes": minutes, "unlike the defaults": describe(SETTINGS)})
    return 1 if failed else 0
