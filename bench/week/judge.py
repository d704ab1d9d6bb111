"""Does a week's routine work on a cluster, and lets client tasks judge it."""

import argparse
import contextlib
import dataclasses
import shutil
import signal
import time
from collections.abc import Callable, Iterator

from lab import Violation, set_result
from week.site_dns import site_dns
from tuned import ETCD_TUNING, describe
from week.cluster import BY_NAME, DEADLINE, WEB_SERVICES, Cluster, Request
from week.events import Week

LOOKUP_SECONDS = 2
# All clients send at the same tick, so requests that are this close may arrive in any order.
TICK_SECONDS = 0.1


@dataclasses.dataclass
class Observed:
    requests: list[Request]
    # Only those that a plan has announced.
    balancer_restarts: list[tuple[float, float]]
    is_database_drained: bool

    def sent(self, *targets: str) -> list[Request]:
        return [request for request in self.requests if request.target in targets]

    def failed(self, *targets: str) -> list[Request]:
        return [request for request in self.sent(*targets) if not request.ok]

    def expected_names(self) -> list[str]:
        return WEB_SERVICES if self.is_database_drained else BY_NAME

    def balancer_outages(self) -> Iterator[tuple[float, float]]:
        """Each lasts from the stop until the first response after the start."""
        served = [request.sent for request in self.sent("balancer") if request.ok]
        for stop, start in self.balancer_restarts:
            yield stop, min((sent for sent in served if sent > start), default=start)


# Whether the target is met, and figures for the result.
Verdict = tuple[bool, list[str]]
Judge = Callable[[Observed], Verdict]
Event = Callable[[Week], None]


def no_target(_: Observed) -> Verdict:
    return True, ["no target"]


def no_failure(seen: Observed) -> Verdict:
    return not seen.failed(*seen.expected_names(), "balancer"), []


def plain_service_never_fails(seen: Observed) -> Verdict:
    targets = ["plain", "balanced plain"] if seen.sent("balancer") else ["plain"]
    figures = [f"{name} {len(seen.failed(name))} of {len(seen.sent(name))}" for name in targets]
    return all(map(seen.sent, targets)) and not seen.failed(*targets) and no_failure(seen)[0], figures


def quick_lookups(*targets: str) -> Judge:
    def judge(seen: Observed) -> Verdict:
        slowest = max(request.seconds for request in seen.sent(*targets))
        figures = [f"lookups {len(seen.failed(*targets))} of {len(seen.sent(*targets))}", f"the slowest took {slowest:.1f} s"]
        return slowest <= LOOKUP_SECONDS and not seen.failed(*BY_NAME, "balancer", *targets), figures

    return judge


def balancer_fails_only_in_restarts(seen: Observed) -> Verdict:
    outages = list(seen.balancer_outages())

    def is_announced(request: Request) -> bool:
        return any(begin - request.seconds <= request.sent <= end + TICK_SECONDS for begin, end in outages)

    figures = [f"the balancer's announced restart took {end - begin:.1f} s" for begin, end in outages]
    return all(map(is_announced, seen.failed("balancer"))), figures


def balancer_may_restart(seen: Observed) -> Verdict:
    is_met, figures = balancer_fails_only_in_restarts(seen)
    return is_met and not seen.failed(*seen.expected_names()), figures


EVENTS: list[tuple[Event, Judge]] = [
    (Week.strict, no_failure),
    (Week.deploy, no_failure),
    (Week.deploy_without_delay, no_target),
    (Week.deploy_docker_image, plain_service_never_fails),
    (Week.restart, no_failure),
    (Week.restart_database, no_failure),
    (Week.scale, no_failure),
    (Week.back_up, no_failure),
    (Week.crash, no_failure),
    (Week.never_listen, no_failure),
    (Week.respond_500, no_failure),
    (Week.missing_name, quick_lookups("missing name", "short name")),
    (Week.silent_dns, quick_lookups("site name")),
    (Week.add_agent, no_failure),
    (Week.reboot_agents, balancer_may_restart),
    (Week.agent_flag, no_failure),
    (Week.deploy_after_agent_restart, no_failure),
    (Week.idle, no_failure),
    (Week.renew_certificates, no_failure),
    (Week.reboot_master, no_failure),
    (Week.master_flag, no_failure),
    (Week.restart_marathon, no_failure),
    (Week.stop_zookeeper, no_failure),
    (Week.power_off_master, no_failure),
    (Week.three_masters, no_failure),
    (Week.new_secret, balancer_may_restart),
    (Week.remove_agent, no_failure),
    (Week.strict, no_failure),
]
# Clients stay on two agents, so a drain needs a third.
NEED_THIRD_AGENT = {"add_agent", "reboot_agents", "renew_certificates", "three_masters", "remove_agent"}


def observe(week: Week, event: Event, since: float) -> tuple[Observed, list[str]]:
    """Runs an event, and waits until the clients are served and the monitoring passes. Also returns what went wrong other than requests."""
    cluster, errors = week.cluster, []
    cluster.favour_agents()
    week.drained.clear()
    week.figures.clear()
    week.is_balancer_restart_announced = False
    database_agents = cluster.agents_of("db")
    try:
        event(week)
        cluster.await_green()
        cluster.await_served(week.version, week.targets)
    except Violation as violation:
        errors.append(" ".join(str(violation).split()))
    end = time.time()
    # By then, each request of the event has been recorded.
    time.sleep(DEADLINE + 1)
    requests = [request for request in cluster.requests(since) if request.sent < end]
    if not requests:
        raise Violation(f"no client is running after `{event.__name__}`: {errors}")
    restarts = cluster.balancer_restarts(since) if week.is_balancer_restart_announced else []
    return Observed(requests, restarts, not week.drained.isdisjoint(database_agents)), errors


def results(week: Week, events: list[tuple[Event, Judge]]) -> Iterator[tuple[str, bool, str]]:
    """For each event: its name, whether it met its target, and its figures."""
    since = time.time()
    stored = {request.text for request in week.cluster.requests(0) if request.target == "database" and request.ok}
    for event, judge in events:
        seen, errors = observe(week, event, since)
        is_met, figures = judge(seen)
        figures += week.figures
        if seen.is_database_drained:
            figures.append("the plan announced the database's drain")
        if any(request.ok and request.text not in stored for request in seen.sent("database")):
            errors.append("the database has lost its data")
        counts = [f"{name} {len(seen.failed(name))} of {len(seen.sent(name))}" for name in week.targets]
        week.cluster.log.writelines(f"{event.__name__}: {request}\n" for request in seen.requests if not request.ok)
        end = seen.requests[-1].sent
        yield event.__name__, is_met and not errors, "; ".join([f"{end - since:.0f} s", f"failed: {', '.join(counts)}", *figures, *errors])
        since = end


def add_arguments(parser: argparse.ArgumentParser) -> None:
    names = list(dict.fromkeys(event.__name__ for event, _ in EVENTS))
    parser.add_argument("--only", nargs="+", choices=names, default=names, help="some of the events")
    parser.add_argument("--deployments", type=int, choices=range(1, 101), default=10, metavar="N", help="the versions to deploy")
    parser.add_argument("--no-balancer", action="store_true", help="omit the host with marathon-lb")


def run(asked: argparse.Namespace) -> int:
    if not shutil.which("dnsmasq"):
        raise SystemExit("dnsmasq is missing: install the package dnsmasq-base")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    subnet, has_balancer = asked.subnet, not asked.no_balancer
    masters = 3 if "three_masters" in asked.only else 1
    agents = 3 if NEED_THIRD_AGENT.intersection(asked.only) else 2
    cluster = Cluster(asked.tool, asked.dir, subnet, asked.packages, masters, agents + has_balancer)
    rows, status = {}, 0
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.lab, "down")
        stack.callback(cluster.save_journals)
        week = Week(cluster, stack.enter_context(site_dns(cluster, subnet)), asked.deployments)
        week.install(2 if "add_agent" in asked.only else agents, has_balancer)
        events = [(event, judge) for event, judge in EVENTS if event.__name__ in asked.only]
        for number, (name, is_met, figures) in enumerate(results(week, events), 1):
            row = rows[f"{number}. `{name}`"] = figures if is_met else f"**MISSED**: {figures}"
            print(f"{name}: {row}", flush=True)
            status |= not is_met
    if asked.results:
        setup = {"release": cluster.inventory["cluster"]["release"], "unlike the defaults": describe(ETCD_TUNING)}
        set_result(asked.results, "An ordinary week", rows | setup)
    return status
