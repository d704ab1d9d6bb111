"""A campaign of faults: runs that change a cluster are hit at random moments, and one `apply` must repair each.

A run is a change of the cluster with one fault. After it, `apply` ends with 0, `verify` passes with an empty plan, all keys
and znodes are there, the task still has its connection, and no temporary files and scripts are left. Meanwhile all members of the
ensembles are asked every 200 ms.
"""

import collections
import contextlib
import ipaddress
import json
import math
import os
import queue
import random
import re
import shutil
import signal
import subprocess
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

from lab import LIMIT, ROOT, Connections, Lab, Violation, ask, free_subnets, set_result

STATE, CACHE = "/var/lib/calico-mesos-install", "/var/cache/calico-mesos-install"
# Files that the tool writes.
MANAGED = ["/etc/mesos/zk", "/etc/default/mesos", "/etc/zookeeper/zoo.cfg", "/etc/etcd/etcd.conf", "/etc/mesos-slave/isolation"]
# Heartbeats are most of what an idle etcd costs.
LEAN = {"etcd_heartbeat_interval": 300, "etcd_election_timeout": 3000}
# A znode by the Python client that the stand-in for Mesos contains; then the znodes of every server, one server a line.
ZNODE = """import sys; sys.path.insert(0, "/usr/libexec/mesos")
from kazoo.client import KazooClient
for server in sys.argv[2:]:
    client = KazooClient(hosts=server); client.start(60)
    client.ensure_path("/faults/" + sys.argv[1])
    client.sync("/faults"); print(*client.get_children("/faults")); client.stop()"""
# Programs of a host take the time from here, except systemd and those in Go.
CLOCK = "/usr/local/lib/lab-clock"
CLOCK_SOURCE = """#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>
static const volatile long *step;
__attribute__((constructor)) static void begin(void) {
    int file = strncmp(program_invocation_short_name, "systemd", 7) ? open("%s", O_RDONLY | O_CLOEXEC) : -1;
    void *page = file < 0 ? MAP_FAILED : mmap(0, sizeof *step, PROT_READ, MAP_SHARED, file, 0);
    if (page != MAP_FAILED) step = page;
    if (file >= 0) close(file);
}
int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (!result && step && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += *step;
    return result;
}
int gettimeofday(struct timeval *restrict now, void *restrict zone) {
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    now->tv_sec = exact.tv_sec, now->tv_usec = exact.tv_nsec / 1000;
    return 0;
}
time_t time(time_t *result) {
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    if (result) *result = exact.tv_sec;
    return exact.tv_sec;
}
""" % CLOCK


class Cluster(Lab):
    """A cluster that is changed again and again. Its largest number of masters is 1, 3 or 5; a single master is also the agent."""

    def __init__(self, tool, folder, repos, subnet, masters, fewest=1, lean=False):
        super().__init__(tool, folder, subnet, masters, int(masters > 1))
        self.agent = "agent-1" if masters > 1 else "master-1"
        self.repos, self.masters, self.connections = repos, masters, Connections(str(ipaddress.ip_network(subnet)[1]))
        self.fewest, self.lean = fewest, lean
        self.size, self.repo, self.vars, self.keys = min(3, masters), 0, dict(LEAN if lean else {}), []
        source = folder / "clock.c"
        source.write_text(CLOCK_SOURCE)
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", folder / "clock.so", source], check=True)
        for host in self.address:
            self.separate_var(host)
            copy = [tool, "lab", "ssh", "--dir", folder / "lab", host, "--",
                    f"cat >{CLOCK}.so && head -c 8 /dev/zero >{CLOCK} && echo {CLOCK}.so >/etc/ld.so.preload"]
            subprocess.run(copy, stdin=open(folder / "clock.so", "rb"), check=True)

    def members(self):
        return [f"master-{number}" for number in range(1, self.size + 1)]

    def hosts(self):
        return [*self.members(), *({self.agent} - set(self.members()))]

    def roles(self, host):
        master = ["zookeeper", "etcd", "mesos-master", "state-copy"] if self.lean and host != "master-1" else ["master"]
        return master * (host in self.members()) + ["agent"] * (host == self.agent)

    def begin(self, command, *arguments):
        self.write({
            "cluster": {"name": "faults", "release": "lab", "containerizers": ["mesos"]},
            "packages": {"repo": str(self.repos[self.repo].resolve())},
            "vars": self.vars,
        } | self.admitting("zookeeper_client_port", "etcd_client_port"), self.roles)
        return super().begin(command, *arguments)

    def etcd(self, host, path, data=None):
        data = data and urllib.parse.urlencode(data).encode()
        url = f"https://{self.address[host]}:2379/{path}"
        request = urllib.request.Request(url, data, method="PUT" if data else "GET")
        with urllib.request.urlopen(request, timeout=20, context=self.etcd_login()) as answer:
            return json.load(answer)

    def begin_again(self):
        """Installs the cluster from scratch."""
        for host in self.address:
            self.on(host, "systemctl stop etcd zookeeper; rm -rf /var/lib/etcd/* /var/lib/zookeeper/* " + " ".join(MANAGED))
        self.keys.clear()
        self.run("reset", "--yes", "--purge-data")
        self.must("apply", "--yes", "--skip-check", "quorum")
        self.remember("first")
        self.launch()

    def launch(self):
        """Has Marathon run a task, and waits for its connection."""
        app = {"cmd": self.connections.command, "cpus": 0.1, "mem": 16}
        url = f"http://{self.address['master-1']}:8080/v2/apps/connected"
        request, end, why = urllib.request.Request(url, json.dumps(app).encode(), self.marathon_login(), method="PUT"), time.time() + 120, ""
        while not self.connections.alive():
            if time.time() > end:
                raise Violation(f"Marathon runs no task{why}")
            try:
                urllib.request.urlopen(request, timeout=20).close()
            except OSError as error:
                # It answers 503 while it reconnects to a restarted ZooKeeper.
                why = f": {error}"
            time.sleep(1)

    def remember(self, key):
        """Writes a key and a znode that all later members must have. Fails if earlier ones are lost."""
        try:
            self.etcd("master-1", f"v2/keys/faults/{key}", {"value": key})
            self.keys.append(key)
            servers = " ".join(f"{self.address[host]}:2181" for host in self.members())
            done, said = self.on(self.agent, f"python3 -c '{ZNODE}' {key} {servers}")
            if not done:
                raise Violation("ZooKeeper does not answer")
            for host, nodes in zip(self.members(), said.splitlines(), strict=True):
                keys = self.etcd(host, "v2/keys/faults?quorum=true")["node"].get("nodes", [])
                for store, there in (("etcd", [node["value"] for node in keys]), ("ZooKeeper", nodes.split())):
                    if lost := set(self.keys) - set(there):
                        raise Violation(f"{store} on {host} has lost {sorted(lost)}")
                if len(self.etcd(host, "v2/members")["members"]) != self.size:
                    raise Violation(f"etcd on {host} has not {self.size} members")
        except OSError as error:
            raise Violation(f"etcd does not answer: {error}") from None

    def check(self):
        """The promises for a cluster at rest."""
        # Its check `no-drift` fails unless the next plan is empty.
        self.must("verify")
        for host in self.hosts():
            left = (f"find /etc /usr/local /var -xdev '(' -name '.calico-mesos-install.*' -o -path '{CACHE}/*.part' ')'; "
                    f"ls {STATE}/pending; ! pgrep --older 120 -f '[a]sk_all' || echo 'scripts that ask questions'")
            _, said = self.on(host, left)
            if said:
                raise Violation(f"left on {host}: {said}")


class Watch(threading.Thread):
    """Asks the members of both ensembles every 200 ms whether they live, and who leads."""

    def __init__(self, cluster, before):
        super().__init__(daemon=True)
        self.before, self.after = set(before), set(cluster.members())
        self.addresses = {host: cluster.address[host] for host in self.before | self.after}
        self.samples, self.over = [], threading.Event()

    def run(self):
        listed = 0
        while not self.over.wait(0.2):
            lives = {"zookeeper": set(), "etcd": set()}
            leaders = set()
            for host, address in self.addresses.items():
                mode = ask(address, 2181, b"srvr")
                # A busy server is no dead one.
                if mode is not False:
                    lives["zookeeper"].add(host)
                if mode and (b"Mode: leader" in mode or b"Mode: standalone" in mode):
                    leaders.add(host)
                    if size := re.search(rb"zk_quorum_size\s+(\d+)", ask(address, 2181, b"mntr") or b""):
                        listed = int(size[1])
                if ask(address, 2379, b"") is not False:
                    lives["etcd"].add(host)
            self.samples.append((lives, leaders, {"zookeeper": listed, "etcd": 0}))

    def end(self, taken):
        """Fails if two led, or a majority was missing that no fault had taken. `taken` are the members that the fault stopped.

        A new member counts from its first answer, and a leaving one until its last. A stopped ZooKeeper server also counts as
        long as it is in the list of the latest leader. A single member cannot be spared.
        """
        self.over.set()
        self.join()
        staying = self.before & self.after
        for unit in ("zookeeper", "etcd"):
            count, joined = 0, set()
            for lives, leaders, listed in self.samples:
                joined |= lives[unit] & self.after
                members = staying | joined | lives[unit]
                size = max(len(members), listed[unit])
                lacks = len(staying) > 1 and 2 * len(lives[unit] | taken & members) <= size
                count = count + 1 if lacks or len(leaders) > 1 else 0
                if count == 3:
                    raise Violation(f"{unit}: of {size} members live {sorted(lives[unit])}, and {sorted(leaders)} lead")


# The faults. Each gets the cluster, the running process, a host and the source of random numbers; it returns what ends it.


def kill_installer(cluster, process, host, chance):
    process.kill()


def interrupt_installer(cluster, process, host, chance):
    process.send_signal(signal.SIGINT)


def kill_sshd(cluster, process, host, chance):
    cluster.on(host, "systemctl kill -s KILL 'session-*.scope' ssh.service; systemctl restart ssh.service")


def kill_shells(cluster, process, host, chance):
    cluster.on(host, "pkill -KILL -f '/[c]alico-mesos-install'")


def kill_dnf(cluster, process, host, chance):
    cluster.on(host, f"for i in $(seq 40); do pgrep -f '/[d]nf ' >/dev/null && sleep {chance.random() * 3:.2f} && "
                     "pkill -KILL -f '/[d]nf ' && break; sleep 0.1; done")


def cut(cluster, process, host, chance):
    cluster.lab("cut", host)
    time.sleep(chance.choice([1, 5, 20]))
    cluster.lab("mend", host)


def cut_one_way(cluster, process, host, chance):
    """Nothing that the host sends arrives."""
    subnet = cluster.address[host].rpartition(".")[0]
    halves = [f"{subnet}.0/25", f"{subnet}.128/25"]
    change, back = ("; ".join(f"ip route {verb} blackhole {half}" for half in halves) for verb in ("add", "del"))
    cluster.on(host, f"{change}; sleep {chance.choice([1, 5, 20])}; {back}")


def reboot(cluster, process, host, chance):
    cluster.lab("reboot", host)


def full_disk(cluster, process, host, chance):
    """/var has no space left: neither for the tool, nor for rpm, nor for the data of services."""
    size = "$(($(df -k --output=used /var | tail -n 1) + 65536))k"
    cluster.on(host, f"until mount -o remount,size={size} /var; do :; done; cat /dev/zero >/var/ballast")
    return lambda: cluster.on(host, "mount -o remount,size=16g /var; rm /var/ballast")


def read_only_etc(cluster, process, host, chance):
    cluster.on(host, "mount --bind /etc /etc && mount -o remount,bind,ro /etc")
    return lambda: cluster.on(host, "umount -l /etc")


def lock_rpm(cluster, process, host, chance):
    script = ('import fcntl,os,time; p=[d+"/.rpm.lock" for d in ("/usr/lib/sysimage/rpm","/var/lib/rpm") if os.path.isdir(d)][0]; '
              f'f=open(p,"a"); fcntl.lockf(f,fcntl.LOCK_EX); time.sleep({chance.choice([2, 10])})')
    cluster.on(host, f"systemd-run -q python3 -c '{script}'")


def step_clock(cluster, process, host, chance):
    """The clock is wrong for the rest of the run."""
    def step(seconds):
        value = "".join(f"\\{byte:03o}" for byte in seconds.to_bytes(8, "little", signed=True))
        # The file stays the same, since programs have mapped it.
        cluster.on(host, f"printf '{value}' | dd of={CLOCK} conv=notrunc status=none")
    step(chance.choice([-1, 1]) * chance.choice([3, 100, 5000, 100_000, 40_000_000]))
    return lambda: step(0)


def replace_files(cluster, process, host, chance):
    """Files that the tool writes become folders and links."""
    for path in chance.sample(MANAGED, 2):
        new = chance.choice([f"mkdir {path}", f"mkdir {path} && touch {path}/x", f"ln -s /dev/null {path}", f"ln -s /nowhere {path}"])
        cluster.on(host, f"! [ -e {path} ] || {{ rm -rf {path}; {new}; }}")


def two_installers(cluster, process, host, chance):
    other = cluster.begin("apply", "--yes")
    other.communicate(timeout=LIMIT)


def empty_disk(cluster, process, host, chance):
    """A member loses its data while the others have theirs."""
    others = [other for other in cluster.members() if other != host]
    listen = all(ask(cluster.address[other], port, b"") is not False for other in others for port in (2181, 2379))
    # A new member listens before it has the data, and no tool can repair the loss of the only copy.
    has_copy = "grep -rqa /faults/first /var/lib/zookeeper && grep -rqa /faults/first /var/lib/etcd"
    if listen and any(cluster.on(other, has_copy)[0] for other in others):
        cluster.on(host, "systemctl stop etcd zookeeper; rm -rf /var/lib/etcd/* /var/lib/zookeeper/* /var/lib/mesos/*; systemctl start --no-block etcd zookeeper")


FAULTS = [kill_installer, interrupt_installer, kill_sshd, kill_shells, kill_dnf, cut, cut_one_way, reboot, full_disk,
          read_only_etc, lock_rpm, step_clock, replace_files, two_installers, empty_disk]
# Faults that stop members themselves, or that stop them for the watch.
TAKING = {cut, cut_one_way, reboot, full_disk, replace_files, empty_disk}
# Faults that need a change of packages.
OF_PACKAGES = {kill_dnf, lock_rpm}


# The changes. Each prepares the cluster and returns the command that makes the change.


def install(cluster, chance):
    cluster.must("reset", "--yes", "--purge-data")
    cluster.keys.clear()
    return ["apply"]


def change(cluster, chance):
    values = {"zookeeper_snapshots_kept": (3, 99), "etcd_snapshot_count": (9000, 99999), "mesos_open_files": (8000, 9999)}
    cluster.vars |= {name: chance.randrange(*values[name]) for name in chance.sample(sorted(values), chance.choice([1, 1, 3]))}
    return ["apply"]


def resize(cluster, chance):
    cluster.size = chance.choice([size for size in (cluster.size - 2, cluster.size + 2) if cluster.fewest <= size <= cluster.masters])
    return ["apply", "--skip-check", "quorum"]


def upgrade(cluster, chance):
    cluster.repo = 1 - cluster.repo
    return ["apply", "--skip-check", "downgrade"]


def roll_back(cluster, chance):
    change(cluster, chance)
    cluster.must("apply", "--yes")
    return ["rollback"]


CHANGES = [install, change, resize, upgrade, roll_back]
# How often each is made. Most steps are in the expensive ones.
OFTEN = {install: 1, change: 5, resize: 3, upgrade: 1, roll_back: 1}
WITH_PACKAGES = {install, upgrade}


def fault_at_random(cluster, chance, change, fault, unit):
    """Makes the change with the fault at a random step, of `unit` if that is given, and one `apply` that repairs the cluster."""
    before = cluster.members()
    tasks = cluster.connections.alive()
    command, *options = change(cluster, chance)
    # A server that others cannot do without yet is none to lose.
    among = [host for host in before if host in cluster.members()] if fault is empty_disk else cluster.hosts()
    host = chance.choice(among)
    watch = Watch(cluster, before)
    if change is not install:
        watch.start()
    process = cluster.begin(command, "--yes", *options)
    limit, end = threading.Timer(LIMIT, process.kill), time.time() + LIMIT
    limit.start()
    share, delay = chance.random(), chance.random() * 0.5
    planned = begun = later = 0
    back, hit, output = None, 0, []

    def counts(step):
        return unit is None or step.get("unit") == unit

    for line in process.stdout:
        output.append(line)
        event = json.loads(line)
        if event["type"] == "plan":
            planned += sum(map(counts, event["steps"]))
        # Each plan of a run is hit equally often.
        later += "continues with another plan" in (event.get("remedy") or "")
        if event.get("phase") == "confirm" and later and not hit:
            share, planned, begun, later = (share * (1 + later) - 1) / later, 0, 0, 0
        is_target = event["type"] == "step-started" and counts(event)
        begun += is_target
        if not hit and is_target and begun >= share * planned * (1 + later):
            hit = begun
            time.sleep(delay)
            # What the tool says meanwhile stays in the pipe, which is large enough.
            back = fault(cluster, process, host, chance)
    process.wait()
    limit.cancel()
    said = "".join(output) + (cluster.folder / "stderr").read_text()
    cluster.log.write(f"=== {command} with {fault.__name__} on {host} at step {hit}: {process.returncode}\n{said}\n")
    if back:
        back()
    if time.time() > end:
        raise Violation(f"`{command}` hangs")
    if "panicked" in said:
        raise Violation(f"`{command}` panicked: {said[-1000:]}")
    for rebooted in cluster.address if fault is reboot else []:
        cluster.on(rebooted, "systemctl is-system-running --wait")
    try:
        cluster.must("apply", "--yes", *options)
    finally:
        watch.over.set()
    if watch.ident:
        watch.end({host} if fault in TAKING else set())
    ends_tasks = change is install or fault in (reboot, empty_disk) and host == cluster.agent
    return f"{fault.__name__} on {host} at step {hit or '-'} of {planned}, status {process.returncode}", {} if ends_tasks else tasks


def one_run(cluster, seed, only, unit):
    """A run: a change, its fault, and the repair. Returns what is known of it."""
    chance = random.Random(seed)
    changes = [change for change in CHANGES if change is not resize or cluster.masters > cluster.fewest]
    changes = [known for known in changes if known.__name__ in only] or changes
    [change] = chance.choices(changes, [OFTEN[known] for known in changes])
    faults = [fault for fault in FAULTS if fault not in OF_PACKAGES or change in WITH_PACKAGES]
    if cluster.size == 1 and change is not resize:
        faults.remove(empty_disk)
    fault = chance.choice([known for known in faults if known.__name__ in only] or faults)
    begin, violation, what = time.time(), None, fault.__name__
    cluster.log.write(f"##### seed {seed}: {change.__name__}, {fault.__name__}\n")
    try:
        what, tasks = fault_at_random(cluster, chance, change, fault, unit)
        cluster.check()
        cluster.remember(f"seed-{seed}")
        if lost := tasks.keys() - cluster.connections.alive().keys():
            raise Violation(f"a task has lost its connection: {', '.join(lost)}")
        cluster.launch()
    except Violation as broken:
        violation = str(broken)
        for host in cluster.hosts():
            (cluster.folder / f"{seed}-{host}.journal").write_text(cluster.on(host, "journalctl -n 5000")[1])
    took = round(time.time() - begin)
    print(f"seed {seed}: {change.__name__} of {cluster.size} masters, {what}; {took} s"
          + (f"\n  VIOLATION: {violation}" if violation else ""), flush=True)
    return {"seed": seed, "masters": cluster.masters, "change": change.__name__, "fault": fault.__name__, "seconds": took, "violation": violation}


def campaign(cluster, seeds, only, unit, load, done):
    """Takes seeds from a queue until it is empty."""
    cluster.begin_again()
    while True:
        # On a busy machine services miss their time limits, which is no fault of the tool.
        while os.getloadavg()[0] > load:
            time.sleep(5)
        try:
            run = one_run(cluster, seeds.get_nowait(), only, unit)
        except queue.Empty:
            return
        done(run)
        if run["violation"]:
            cluster.begin_again()


def newer_packages(tool, folder, first):
    """A copy of a repository with newer builds of some packages."""
    second, data = folder / "dist-new", folder / "data"
    if not second.exists():
        shutil.copytree(first, second, symlinks=True)
    release = (ROOT / "specs/releases/lab.toml").read_text()
    header = r'(\[packages\.(?:zookeeper|marathon|mesos-dns)\]\nversion = .*\n)(?:revision = .*\n)?'
    release, count = re.subn(header, r'\1revision = "99"\n', release)
    assert count == 3, "the release lab has another layout"
    (data / "specs/releases").mkdir(parents=True, exist_ok=True)
    (data / "specs/releases/lab.toml").write_text(release)
    build = [tool, "build", "--release", "lab", "--out", second, "--data", data]
    subprocess.run(build, check=True, capture_output=True)
    return second


def add_arguments(parser):
    parser.add_argument("--runs", type=int, default=20, help="the number of runs")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the seed of the first run; each next one has the next seed")
    parser.add_argument("--only", default="", help="the names of changes and faults to choose from, for example `install,reboot`")
    parser.add_argument("--masters", default="5,1,1,1,1", help="for each cluster, its largest number of masters: 1, 3 or 5")
    parser.add_argument("--fewest", type=int, choices=[1, 3], default=1, help="the smallest number of masters after a `resize`")
    parser.add_argument("--lean", action="store_true", help="for few processors: no Marathon or Mesos-DNS on further masters, fewer heartbeats of etcd")
    parser.add_argument("--unit", help="aim the faults at the steps of this unit, for example `zookeeper.service`")
    parser.add_argument("--load", type=float, default=math.inf, help="begin runs only while the machine's load is below this number")
    parser.add_argument("--resume", action="store_true", help="continue an earlier campaign: make only the runs that it lacks, and those with violations")


def run(asked):
    only, wanted, journal = asked.only.split(","), range(asked.seed, asked.seed + asked.runs), asked.dir / "runs.jsonl"
    if not asked.resume:
        journal.unlink(missing_ok=True)
    earlier = map(json.loads, journal.read_text().splitlines()) if journal.exists() else []
    runs = {run["seed"]: run for run in earlier if not run["violation"]}
    seeds = queue.SimpleQueue()
    for seed in wanted:
        if seed not in runs:
            seeds.put(seed)
    repos = [asked.packages]
    if "upgrade" in only or not any(change.__name__ in only for change in CHANGES):
        repos.append(newer_packages(asked.tool, asked.dir, repos[0]))
    masters = [int(count) for count in asked.masters.split(",")]
    subnets = [asked.subnet, *(subnet for subnet in free_subnets(len(masters)) if subnet != asked.subnet)]

    def done(run):
        runs[run["seed"]] = run
        with open(journal, "a") as file:
            file.write(json.dumps(run) + "\n")

    def stop(*_):
        """Lets the runs that have begun end, and begins no others."""
        with contextlib.suppress(queue.Empty):
            while True:
                seeds.get_nowait()

    def of_cluster(number, count):
        cluster = Cluster(asked.tool, asked.dir / f"cluster-{number + 1}", repos, subnets[number], count, asked.fewest, asked.lean)
        try:
            campaign(cluster, seeds, only, asked.unit, asked.load, done)
        finally:
            cluster.lab("down")

    signal.signal(signal.SIGTERM, stop)
    begin = time.time()
    threads = [threading.Thread(target=of_cluster, args=of) for of in enumerate(masters)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    runs = [runs[seed] for seed in wanted if seed in runs]
    bad = [run["seed"] for run in runs if run["violation"]]
    print(f"{len(runs)} runs, {len(bad)} violations, {time.time() - begin:.0f} s")
    if asked.results and runs:
        kinds = collections.Counter(run["fault"] for run in runs)
        set_result(asked.results, "Faults", {
            "runs": len(runs), "seeds with violations": ", ".join(map(str, bad)) or "none",
            "faults": ", ".join(f"{kind} {count}" for kind, count in kinds.most_common()),
            "minutes": f"{(time.time() - begin) / 60:.0f}"})
    return 1 if bad or len(runs) < len(wanted) else 0
