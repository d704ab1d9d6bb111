"""The workloads on booted hosts."""

import collections
import dataclasses
import sys
import time

from hosts import TUNED, proxied, scp, ssh
from shell import Failed, seconds
from tools import Ours

FLOOR = "SSH"
FLOORS = {FLOOR: [], "SSH, tuned": TUNED}
FIRST, NOTHING, NOTE, VALUE = "first run", "nothing to do", "one variable, no restart", "one variable, three restarts"
TASKS, BY_HAND = "nothing to do, ten tasks an agent", "by hand"
SLOW, ADDED, ALONE = "the same, one host with 100 ms of latency", "one host added", "that host alone"
LATENCY, CUT = "nothing to do, 50 ms of latency", "first run, cut at 70 %"

UNITS = "bench-0 bench-1 bench-2"
FILES = "/etc/bench/* /etc/bench-notes/* /etc/systemd/system/bench-*"
# What a run leaves on a host. All tools must leave the same.
LISTING = f"stat -c '%n %a %U' {FILES} && cat {FILES} && rpm -q docker && systemctl is-active {UNITS} && systemctl is-enabled {UNITS}"
CLEAN = f"""systemctl disable -q --now {UNITS}; rpm -e docker; rm -rf /etc/bench /etc/bench-notes /etc/systemd/system/bench-* \
/var/lib/calico-mesos-install /var/cache/calico-mesos-install /root/docker.rpm; systemctl daemon-reload; \
sed -i /BEGIN-calico-mesos-install/d /etc/dnf/dnf.conf"""
RESTART = f"systemctl restart {UNITS}"


def compare(hosts, known, workload, name):
    """Fails unless the tool `name` left the same on the hosts as the first one in this workload; `known` has those listings."""
    # systemd refuses a sixth start within ten seconds.
    listings = ssh(hosts, f"{LISTING} && systemctl reset-failed {UNITS}")
    for listing, expected in zip(listings, known.setdefault(workload, listings)):
        if listing != expected:
            raise Failed(f"{workload}: {name} left\n{listing}\ninstead of\n{expected}")


class Comparison:
    """Durations by workload and tool. Tools and floor take turns, so that other load on the machine affects all of them."""

    def __init__(self, rpm):
        self.rpm, self.listings = rpm, {}
        self.seconds = collections.defaultdict(lambda: collections.defaultdict(list))
        self.profiles = collections.defaultdict(list)

    def measure(self, hosts, rounds, spare):
        """`rounds` has the tools of each round. `spare` is the host that is added."""
        for tools in rounds:
            self.install(FIRST, hosts)
            for tool in tools:
                ssh(hosts, CLEAN)
                self.time(FIRST, tool, hosts)
                # Short runs vary most.
                for _ in range(3 if isinstance(tool, Ours) else 1):
                    self.time(NOTHING, tool, hosts, floor="true")
                self.change(tool, hosts, spare)
        return {"hosts": len(hosts), "seconds": self.seconds, "profiles": self.profiles}

    def change(self, tool, hosts, spare):
        self.time(NOTE, tool, hosts, floor="true", note=1)
        self.time(VALUE, tool, hosts, floor=RESTART, note=1, value=1)
        with proxied(hosts[:1], delay=0.05) as (slow, _):
            self.time(SLOW, tool, slow + hosts[1:], floor=RESTART, note=1, value=2)
        for workload, others in ((ADDED, hosts), (ALONE, [])):
            self.install(workload, [spare])
            ssh([spare], CLEAN)
            self.time(workload, tool, [*others, spare], note=1, value=2)

    def time(self, workload, tool, hosts, floor=None, **values):
        """Times a run, and the script `floor` by plain SSH."""
        begun = time.monotonic()
        profile = tool.run(hosts, **values)
        took = time.monotonic() - begun
        print(f"{len(hosts)} hosts, {workload}, {tool.name}: {took:.2f} s", file=sys.stderr)
        self.seconds[workload][tool.name].append(took)
        if profile:
            self.profiles[workload].append(profile)
        compare(hosts, self.listings, workload, tool.name)
        for name, options in FLOORS.items() if floor else []:
            self.seconds[workload][name].append(seconds(ssh, hosts, floor, options))

    def install(self, workload, hosts):
        """Times the floor of an installation: scp, then dnf."""
        ssh(hosts, CLEAN)
        copy = seconds(scp, hosts, self.rpm, "/root/docker.rpm")
        self.seconds[workload][FLOOR].append(copy + seconds(ssh, hosts, "dnf -y install /root/docker.rpm", FLOORS[FLOOR]))


def wire(host, tools, rpm):
    """What passes between each tool and one host, by workload and tool."""
    figures, listings = collections.defaultdict(dict), {}

    def count(workload, name, work, **faults):
        with proxied([host], **faults) as (behind, [counted]):
            is_idle = workload == LATENCY and name == Ours.name
            if is_idle:
                # The proxy's port changes the inventory, and the first run with it notes that in the receipt.
                work(behind)
                counted.connections = counted.up = counted.down = 0
            took = seconds(work, behind)
        if is_idle:
            counted.turns = counted.turns[counted.turns.index(0, 1):]
        turns = counted.turns if is_idle else None
        figures[workload][name] = dataclasses.asdict(counted) | {"seconds": took, "turns": len(counted.turns), "sizes": turns}

    def until_done(tool, hosts):
        try:
            tool.run(hosts)
        except Failed:
            tool.run(hosts)

    count(LATENCY, FLOOR, lambda hosts: ssh(hosts, "true"), delay=0.025)
    for tool in tools:
        for workload, cut in ((FIRST, None), (CUT, int(0.7 * rpm.stat().st_size))):
            ssh([host], CLEAN)
            count(workload, tool.name, lambda hosts: until_done(tool, hosts), cut=cut)
            compare([host], listings, FIRST, tool.name)
        count(LATENCY, tool.name, tool.run, delay=0.025)
    return figures
