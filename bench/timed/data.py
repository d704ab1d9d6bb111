"""The commands that copy data, which is random here."""

import json

from lab import Violation
from timed.hosts import booted
from timed.timer import Plain, Timer

DATA = "/var/lib/bench-data"
VOLUMES = "/var/lib/mesos/volumes"
TAR = "`tar` through `ssh`"


def fill(timer: Timer, host: str, directory: str) -> str:
    """Writes the file `old`, and returns its checksum."""
    return timer.output(f"on {host} 'cd {directory} && head -c {timer.size.megabytes}MB /dev/urandom | tee old | cksum'")


def check(timer: Timer, host: str, directory: str, checksum: str) -> None:
    if timer.output(f"on {host} 'cd {directory} && cksum <old'") != checksum:
        raise Violation(f"other data has come back to {directory} on {host}")


def backups(timer: Timer) -> None:
    """The host has one role, whose data takes the same path as that of etcd and ZooKeeper."""
    with booted(timer, masters=1, agents=0):
        timer.run("""sed -i 's/^roles = .*/roles = ["bench-data"]/' $i; ours apply $i --yes; each 'dnf -qy install tar'""")
        timer.for_each_size(back_up_and_restore)


def back_up_and_restore(timer: Timer) -> None:
    timer.run(f"on master-1 'mkdir -p {DATA} {DATA}-plain'")
    checksum = fill(timer, "master-1", DATA)
    timer.time_copy("`backup`", "ours backup $i --out cluster.backup", Plain(TAR, f"on master-1 'tar -cC {DATA} .' >plain.tar"))
    timer.run(f"on master-1 'rm -r {DATA}'; tar -xf cluster.backup bench-data@master-1.tar.gz; rm plain.tar")
    unpack = Plain("`tar -xz` through `ssh`", f"on master-1 'tar -xzC {DATA}-plain' <bench-data@master-1.tar.gz")
    timer.time_copy("`restore`", "ours restore $i cluster.backup --yes", unpack)
    check(timer, "master-1", DATA, checksum)


def launch(timer: Timer, instances: int, name: str = "/bulk", agent: str = "") -> list[dict[str, str]]:
    """Launches the application, and returns its tasks: the running ones first."""
    volume = {"containerPath": "data", "mode": "RW", "persistent": {"size": timer.size.megabytes}}
    app = {"id": name, "cmd": "exec sleep 86400", "cpus": 0.1, "mem": 32, "instances": instances,
           "constraints": [["hostname", "CLUSTER", agent] if agent else ["hostname", "UNIQUE"]],
           "container": {"type": "MESOS", "volumes": [volume]}}
    (timer.work / "bulk.json").write_text(json.dumps(app))
    events = map(json.loads, timer.output("ours apps launch $i --file bulk.json --json").splitlines())
    return sorted(next(event["tasks"] for event in events if event["type"] == "app"), key=lambda task: task["since"] is None)


def volumes(timer: Timer) -> None:
    with booted(timer, masters=1, agents=2):
        timer.run("ours apply $i --yes; each 'dnf -qy install tar'")
        timer.for_each_size(recover_save_and_load)


def recover_save_and_load(timer: Timer) -> None:
    """Recovers the orphaned volume of a second replica into the first, and then saves, loads and moves that."""
    launch(timer, 2)
    running, stopped = launch(timer, 1)
    source, target, volume = stopped["host"], running["host"], f"{VOLUMES}/roles/*/*"
    checksum = fill(timer, source, volume)
    pack, unpack = f"'tar -cC {volume} .'", f"on {target} 'tar -xC $(mktemp -dp {VOLUMES})'"
    recover = f"ours apps recover $i /bulk --yes --from {stopped['id']}"
    timer.time_copy("`apps recover`", recover, Plain(TAR, f"on {source} {pack} | {unpack}"))
    timer.time_copy("`apps save`", "ours apps save $i /bulk --yes --out saved.tar", Plain(TAR, f"on {target} {pack} >plain.tar"))
    timer.run(f"on {target} 'rm -r {volume}/old {VOLUMES}/tmp.*'")
    timer.time_copy("`apps load`", "ours apps load $i /bulk --yes saved.tar", Plain(TAR, f"{unpack} <plain.tar"))
    check(timer, target, volume, checksum)
    timer.run(f"on {target} 'rm -r {VOLUMES}/recovered {VOLUMES}/tmp.*'")
    launch(timer, 1, "/moved", source)
    plain = Plain(TAR, f"on {target} {pack} | on {source} 'tar -xC $(mktemp -dp {VOLUMES})'")
    timer.time_copy("`apps move`", "ours apps move $i /bulk /moved --yes", plain)
    check(timer, source, f"{VOLUMES}/roles/*/moved*", checksum)
    timer.run(f"ours apps remove $i /bulk /moved; each 'rm -rf {volume} {VOLUMES}/recovered {VOLUMES}/tmp.*'")
