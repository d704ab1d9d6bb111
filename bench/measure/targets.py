"""The targets, and what the figures of each part say about them."""

import collections
from collections.abc import Iterator
from statistics import median
from typing import Any

from tools import Ours, Pyinfra
from workloads import ADDED, ALONE, BY_HAND, CUT, FIRST, FLOOR, LATENCY, NOTE, NOTHING, TASKS, VALUE

Target = collections.namedtuple("Target", "what unit limit measured")


def cluster(figures: dict[str, Any]) -> Iterator[Target]:
    others = [(workload, FLOOR, "× `ssh true`", None) for workload in figures["seconds"] if workload not in (FIRST, NOTHING, NOTE)]
    for workload, other, unit, limit in ((NOTHING, FLOOR, "× `ssh true`", 2.5), *others, (NOTE, FLOOR, "× `ssh true`", 3.6),
                                         (NOTE, Pyinfra.name, "× pyinfra", 0.5), (FIRST, BY_HAND, "× the steps of `explain`", 1.25),
                                         (FIRST, FLOOR, "× (scp + dnf)", None)):
        if other in (by_tool := figures["seconds"].get(workload, {})):
            yield Target(workload, unit, limit, median(by_tool[Ours.name]) / median(by_tool[other]))
    if programs := figures.get("programs"):
        yield Target(TASKS, "programs on an agent, as with two tasks", programs["2"], programs["10"])
    quick = figures["quick start"]
    yield Target("`verify --tasks` in the quick start", "× the first `apply`", 2.0, quick["verify"] / quick["apply"])


def ratios(figures):
    """The ratios of hosts with three small services. The limits are those of the short form, with three hosts and a debug build: twice
    the usual ratios, since machines differ."""
    ours, floor = ({workload: median(by[name]) for workload, by in figures["seconds"].items()} for name in (Ours.name, FLOOR))
    yield Target(NOTHING, "× `ssh true`", 4, ours[NOTHING] / floor[NOTHING])
    yield Target(FIRST, "× (scp + dnf)", 3.2, ours[FIRST] / floor[FIRST])
    yield Target(NOTE, "× nothing to do", 4, ours[NOTE] / ours[NOTHING])
    yield Target(VALUE, "× (1.5 × nothing to do + `systemctl restart`)", 3, ours[VALUE] / (1.5 * ours[NOTHING] + floor[VALUE]))
    yield Target(ADDED, "× that host alone", 2, ours[ADDED] / ours[ALONE])


def wire(figures):
    sizes = figures[LATENCY][Ours.name]["sizes"]
    # The command is the largest message. It follows the two requests for its channel and its shell.
    yield Target("round trips after authentication", "", 4, len(sizes) - sizes.index(max(sizes)) + 2)
    # Seven of them are TCP, the key exchange and the login.
    yield Target("round trips from connect to disconnect", "", 11, len(sizes))
    yield Target(CUT, "× the bytes", 1.05, figures[CUT][Ours.name]["up"] / figures[FIRST][Ours.name]["up"])


def offline(figures):
    for what in ("validate", "render", "plan"):
        yield Target(f"{what}, {figures['hosts']:,} hosts", "s", 2, figures["runs"][what]["seconds"])
        yield Target(f"{what}, {figures['hosts']:,} hosts", "MB", 500, megabytes(figures["runs"][what]))
    if dns := figures.get("task-dns"):
        for what, run in dns["with"].items():
            for key, unit in (("seconds", "time"), ("memory", "memory")):
                yield Target(f"{what}, {dns['agents']:,} agents", f"× the {unit} without `task-dns`", 1.5,
                             run[key] / dns["without"][what][key])
    yield Target("judging 10,000 tasks", "s", 1, figures["runs"]["tasks"]["seconds"])
    yield Target("judging 10,000 tasks", "MB", 100, megabytes(figures["runs"]["tasks"]))


def limits(figures):
    correct = figures["mistakes"]["correct"][1]["cpu"]
    yield Target("10,000 hosts with the slowest mistake", "× correct ones", 3, max(many["cpu"] for what, (_, many) in figures["mistakes"].items() if what != "correct") / correct)
    if "policy" in figures:
        yield Target("a policy of 200 groups with 20 rules each", "s", 1, figures["policy"]["cpu"])
    yield Target("the slowest refusal", "s", 1, max(run["cpu"] for run in figures["refusals"].values()))
    yield Target("the largest refusal", "MB", 200, max(map(megabytes, figures["refusals"].values())))


def megabytes(run):
    return run["memory"] * 2**20 / 1e6


OF_PART = {"cluster": cluster, "offline": offline, "limits": limits}
