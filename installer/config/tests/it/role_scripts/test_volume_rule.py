"""Searches for sequences of events in which a database runs on the wrong volume, or stays down.

The gate's rule runs against a model of Marathon 1.1.5 and its agents, which does each of its steps at a random time. The arguments are the
directory templates/volume-gate, and the number of seeds.
"""

import copy
import dataclasses
import json
import random
import sys
import unittest
import uuid

SEEDS = int(sys.argv.pop())
sys.path.insert(0, sys.argv.pop())
from volume_rule import DENY, START, WAIT, App, History, Refusal, Task  # noqa: E402

AGENTS = ["a", "b", "c"]


class Violation(Exception):
    pass


def task_id(number):
    return f"db.{uuid.UUID(fields=(number, 0, 0x1000, 0x80, 0, 0))}"


@dataclasses.dataclass
class Reservation:
    """A task as Marathon has it. Its state is `reserved`, `staging`, `running` or `lost`."""

    host: str
    state: str = "reserved"
    launch: str | None = None
    has_started: bool = False
    # The ID of the agent on which it was launched.
    agent: int = 0


@dataclasses.dataclass
class Stored:
    """What ZooKeeper holds, and a backup."""

    instances: int
    tasks: dict = dataclasses.field(default_factory=dict)
    history: str = "{}"
    # The tasks that the deployment has yet to kill, and those that have failed since it began.
    victims: set = dataclasses.field(default_factory=set)
    failed: list = dataclasses.field(default_factory=list)
    # A deployment that has killed tasks lasts until all instances run.
    is_deploying: bool = False
    # Whether any change of the count is unfinished.
    is_scaling: bool = False


class Expectation:
    """The data that the user expects to be served. Data is named after the task that has first written it."""

    def __init__(self, instances):
        self.instances, self.replicas = instances, set()
        # After a scale-down that has killed too few, this many of the stopped replicas remain, whichever they are.
        self.owed, self.candidates = 0, set()

    def scale(self, instances, running):
        """`running` has those that Marathon is not going to kill."""
        self.instances = instances or self.instances
        if len(self.replicas) + self.owed > self.instances:
            self.candidates = (self.candidates if self.owed else set()) | (self.replicas - running)
            self.replicas &= running
            self.owed = max(0, self.instances - len(self.replicas))

    def kill(self, data):
        if len(self.candidates - {data}) >= self.owed:
            self.candidates.discard(data)

    def allows(self, data):
        return data in self.replicas or self.owed and data in self.candidates or len(self.replicas) + self.owed < self.instances

    def start(self, data):
        if not self.allows(data):
            raise Violation(f"{data} runs in place of {self.replicas} and {self.owed} of {self.candidates}")
        if data not in self.replicas and data in self.candidates and self.owed:
            self.owed -= 1
        self.replicas.add(data)
        self.candidates.discard(data)


class Cluster:
    def __init__(self, seed, rule=History):
        self.chance, self.rule, self.log = random.Random(seed), rule, []
        self.zookeeper = Stored(self.chance.randint(1, 3))
        self.expected = Expectation(self.zookeeper.instances)
        self.is_up, self.agent_ids = dict.fromkeys(AGENTS, True), dict.fromkeys(AGENTS, 0)
        # By task: the data in its volumes. `processes` has the tasks that serve, and `held` those whose launcher waits.
        self.data, self.processes, self.held = {}, set(), set()
        self.clock, self.has_missed = 0, False
        # The instance count before the drain that is under way.
        self.drained = None
        # The tasks that a drain has stopped, and waits for.
        self.returning = set()
        self.backup, self.started_since_backup = None, set()
        # Like Marathon on one agent, half of the clusters always prefer the same stopped task.
        self.preference = self.chance.choice([None, None, min, max])

    @property
    def tasks(self):
        return self.zookeeper.tasks

    def such(self, *states):
        return [name for name, task in self.tasks.items() if task.state in states]

    def app(self):
        tasks = {name: Task(it.host, [name], it.launch, it.has_started, it.state == "lost") for name, it in self.tasks.items()}
        stored = self.zookeeper
        stored.is_deploying = bool(stored.victims) or stored.is_deploying and len(self.such("running")) < stored.instances
        stored.is_scaling &= bool(stored.victims) or len(self.such("running")) < stored.instances
        return App(stored.instances, tasks, stored.is_deploying, True, stored.failed)

    def gate(self, work=None):
        """One transaction of any gate."""
        history, app = self.rule(json.loads(self.zookeeper.history)), self.app()
        result = work(history, app) if work else history.observe(app)
        self.zookeeper.history = json.dumps(history.stored())
        for name in history.to_wipe(app):
            self.forget(name)
        return result

    def forget(self, name):
        del self.tasks[name]
        for names in (self.zookeeper.victims, self.processes, self.held):
            names.discard(name)

    def standings(self):
        return self.gate(lambda history, app: history.observe(app) or history.describe(app))["tasks"]

    def stop(self, name, failed=None):
        """Marathon learns that a task has stopped."""
        self.tasks[name] = Reservation(self.tasks[name].host)
        for names in (self.zookeeper.victims, self.processes, self.held):
            names.discard(name)
        if failed is not None:
            self.zookeeper.failed = failed

    def crashed(self, name, failed):
        # Marathon keeps one failure, so a gate must see the first of two.
        if self.zookeeper.failed:
            self.gate()
        if name in self.tasks:
            self.stop(name, failed)

    # The steps of Marathon and the agents. Each returns whether it had something to do.

    def launch(self, surplus=0):
        missing = self.zookeeper.instances + surplus - len(self.such("staging", "running"))
        stopped, agents = self.such("reserved"), [agent for agent in AGENTS if self.is_up[agent]]
        offered = [name for name in stopped if self.tasks[name].host in agents]
        self.clock += 1
        if missing > 0 and offered:
            name = self.preference(offered) if self.preference else self.chance.choice(offered)
            host = self.tasks[name].host
            self.tasks[name] = Reservation(host, "staging", str(self.clock), agent=self.agent_ids[host])
        elif missing > len(stopped) and agents:
            self.tasks[task_id(self.clock)] = Reservation(self.chance.choice(agents))
        else:
            return False
        return True

    def start(self):
        starting = [name for name in self.such("staging") if self.is_up[self.tasks[name].host] and name not in self.held]
        if not starting:
            return False
        name = self.chance.choice(starting)
        decision = self.gate(lambda history, app: history.decide(app, name, name not in self.data, bool(self.drained)))
        self.log.append(f"{decision} {name[3:11]}")
        if name not in self.tasks:
            pass
        elif decision == START:
            self.expected.start(self.data.setdefault(name, name))
            self.tasks[name].state, self.tasks[name].has_started = "running", True
            self.processes.add(name)
            self.started_since_backup.add(name)
            self.returning.discard(name)
        elif decision == WAIT:
            self.held.add(name)
        else:
            self.stop(name, failed=[])
        return True

    def report(self):
        """An agent reports the tasks that have died while it was away, or that still run."""
        for name, task in list(self.tasks.items()):
            if task.launch and self.is_up[task.host] and task.agent == self.agent_ids[task.host]:
                if task.state == "lost" and name in self.processes:
                    task.state = "running"
                    return True
                if task.state != "staging" and name not in self.processes:
                    self.crashed(name, [other for other, it in self.tasks.items() if it.host == task.host])
                    return True
            elif task.state in ("staging", "running") and task.agent != self.agent_ids[task.host]:
                task.state = "lost"
                return True
        return False

    def kill(self):
        for name in sorted(self.zookeeper.victims):
            task = self.tasks[name]
            if self.is_up[task.host] and task.state != "lost" and (name in self.processes or task.state == "staging"):
                if self.zookeeper.instances and name in self.processes:
                    self.expected.kill(self.data[name])
                self.stop(name)
                return True
        # Outside deployments, Marathon kills what is too much: first the tasks that are not running yet.
        launched = self.such("staging", "running")
        launched.sort(key=lambda name: (self.tasks[name].has_started, -int(self.tasks[name].launch)))
        if not self.zookeeper.victims and len(launched) > self.zookeeper.instances:
            self.zookeeper.victims.add(launched[0])
            if launched[0] in self.processes and self.zookeeper.instances and not self.drained:
                self.expected.replicas = {self.data[name] for name in launched[1:] if name in self.processes}
            return True
        return False

    def end_wait(self):
        if self.held:
            name = self.chance.choice(sorted(self.held))
            self.stop(name, failed=[name])

    def step(self):
        return any(step() for step in self.chance.sample([self.launch, self.start, self.report, self.kill], 4))

    # The events.

    def crash(self):
        if names := sorted(name for name in self.processes if self.is_up[self.tasks[name].host]):
            name = self.chance.choice(names)
            self.crashed(name, [name])

    def restart(self):
        """As `apps save` and `apps load` do, which Marathon ignores during a deployment."""
        if not self.zookeeper.victims and (names := sorted(name for name in self.processes if self.is_up[self.tasks[name].host])):
            self.gate()
            self.stop(self.chance.choice(names))
            self.gate()

    def launch_surplus(self):
        self.launch(surplus=1)

    def leave(self):
        agent = self.chance.choice(AGENTS)
        self.is_up[agent] = False
        self.held -= {name for name in self.held if self.tasks[name].host == agent}
        # Otherwise only its network is away.
        if self.chance.random() < 0.7:
            self.processes -= {name for name in self.processes if self.tasks[name].host == agent}

    def remove_agents(self):
        for task in self.tasks.values():
            if task.launch and not self.is_up[task.host]:
                task.state, self.zookeeper.failed = "lost", []

    def come_back(self, agent=None):
        agent = agent or self.chance.choice(AGENTS)
        if self.is_up[agent]:
            return
        self.is_up[agent] = True
        if any(self.tasks[name].host == agent for name in self.such("lost")) and self.chance.random() < 0.5:
            self.agent_ids[agent] += 1
            self.processes -= {name for name in self.processes if self.tasks[name].host == agent}

    def scale(self):
        if self.drained or self.returning or self.zookeeper.victims:
            return
        self.gate()
        # It kills the tasks that have started last (ScalingProposition.scala).
        launched = self.such("running", "lost", "staging")
        launched.sort(key=lambda name: -int(self.tasks[name].launch) * self.tasks[name].has_started)
        if self.processes and self.zookeeper.instances and not self.held and self.chance.random() < 0.5:
            instances, victims = self.zookeeper.instances - 1, [self.chance.choice(sorted(self.processes))]
        else:
            instances, victims = self.chance.choice([count for count in range(4) if count != self.zookeeper.instances]), []
        # Marathon does not report which tasks it kills, so the rule cannot follow a scale-down that is forced upon another deployment.
        if 0 < instances < self.zookeeper.instances and self.zookeeper.is_scaling:
            return
        self.zookeeper.is_scaling = True
        victims += [name for name in launched if name not in victims][: max(0, len(launched) - instances - len(victims))]
        self.log.append(f"to {instances}, killing {[name[3:11] for name in victims]}")
        self.zookeeper.instances, self.zookeeper.victims, self.zookeeper.failed = instances, set(victims), []
        self.zookeeper.is_deploying = bool(victims)
        self.expected.scale(instances, {self.data[name] for name in self.processes if name not in victims})

    def drain(self):
        """Begins or finishes a drain, which scales the application down by the tasks of one agent and up again."""
        self.gate()
        if self.drained and not self.zookeeper.victims:
            self.zookeeper.instances, self.drained = self.drained, None
        elif not self.drained and not self.zookeeper.is_deploying and not self.such("lost", "staging") and self.processes:
            agent = self.tasks[self.chance.choice(sorted(self.processes))].host
            if self.is_up[agent] and len(self.such("running")) <= self.zookeeper.instances:
                self.drained = self.zookeeper.instances
                self.zookeeper.victims = {name for name in self.such("running") if self.tasks[name].host == agent}
                self.returning |= self.zookeeper.victims
                self.zookeeper.instances, self.zookeeper.failed = self.zookeeper.instances - len(self.zookeeper.victims), []

    def back_up(self):
        if not self.drained and not self.zookeeper.victims:
            orphaned = {it["task"] for it in self.standings() if it["standing"] != "replica"}
            self.backup, self.started_since_backup = (copy.deepcopy(self.zookeeper), orphaned, dict(self.data)), set()

    def restore(self):
        """Unless `restore` refuses, since a volume is gone, or has data that the backup does not know."""
        if not self.backup or self.drained or not all(self.is_up.values()):
            return
        stored, orphaned, data = self.backup
        if stored.tasks.keys() == self.tasks.keys() and data == self.data and not orphaned & self.started_since_backup:
            served = {self.data[name] for name in self.processes}
            self.zookeeper, self.held = copy.deepcopy(stored), set()
            self.processes &= set(self.such("running"))
            # The replicas of the backup return, as after scaling up.
            self.expected = Expectation(json.loads(stored.history)["instances"])
            self.expected.replicas = {data[name] for name in data.keys() & stored.tasks.keys() - orphaned}
            if not served <= self.expected.replicas:
                raise Violation(f"{served} is replaced by {self.expected.replicas}")
            self.expected.scale(stored.instances, {self.data[name] for name in self.processes})

    def recover(self):
        """Does some of the steps of `apps recover`, as the one command that `status` prints."""
        standings = self.standings()
        lost = [it for it in standings if it["standing"] == "replica" and (it["is_dropped"] or it["task"] in self.such("lost"))]
        # The operator compares the directories, and chooses correctly.
        undecided = [it for it in standings if it["standing"] in ("undecided", "orphaned")]
        undecided = [it for it in undecided if self.expected.allows(self.data.get(it["task"]))]
        undecided.sort(key=lambda it: (it["task"] in self.processes, self.data.get(it["task"]) not in self.expected.replicas))
        if self.drained or not self.zookeeper.instances:
            return
        if any(it["standing"] == "undecided" for it in standings):
            self.gate(lambda history, app: history.adopt(app, undecided[0]["task"], undecided[0]["task"]))
            self.log.append("chose")
        elif lost and self.is_up[lost[0]["host"]] and lost[0]["task"] not in self.processes:
            self.zookeeper.victims, self.zookeeper.is_deploying = set(), False
            self.copy(lost[0], [it for it in standings if it["is_waiting"] and it["standing"] != "replica"])

    def copy(self, source, waiting):
        source_name = source["task"]
        if not source["is_dropped"]:
            self.gate(lambda history, app: history.drop(app, source_name))
        elif waiting and waiting[0]["standing"] == "orphaned":
            self.gate(lambda history, app: history.drop(app, waiting[0]["task"]))
        elif waiting and waiting[0]["standing"] == "spare" and self.is_up[waiting[0]["host"]]:
            target = waiting[0]["task"]
            if source_name in self.data:
                self.data[target] = self.data[source_name]
            if self.chance.random() < 0.7:
                self.gate(lambda history, app: history.adopt(app, target, source_name))

    def run(self):
        self.settle()
        events = [self.crash, self.crash, self.restart, self.launch_surplus, self.leave, self.remove_agents, self.come_back, self.come_back]
        events += [self.scale, self.scale, self.drain, self.back_up, self.restore, self.recover, self.end_wait]
        for event in self.chance.choices(events, k=25):
            self.log.append(event.__name__)
            event()
            self.observe_perhaps()
            for _ in range(self.chance.choice([0, 0, 1, 3, 20])):
                if self.step():
                    self.observe_perhaps()
        self.heal()

    def observe_perhaps(self):
        """A gate can miss a change, but not two in a row."""
        self.has_missed = not self.has_missed and self.chance.random() < 0.3
        if not self.has_missed:
            self.gate()

    def settle(self):
        """Lets a minute pass. Returns whether the application serves."""
        self.end_wait()
        for _ in range(100):
            self.gate()
            if not self.step():
                return len(self.processes) == self.zookeeper.instances
        raise Violation("Marathon keeps launching tasks")

    def heal(self):
        self.log.append("heal")
        for agent in AGENTS:
            self.come_back(agent)
        while self.report() or self.zookeeper.victims and self.kill():
            self.gate()
        # Marathon never finishes a deployment that waits for a lost task.
        self.zookeeper.victims = set()
        if self.drained:
            self.drain()
        for _ in range(40):
            if self.settle():
                break
            self.recover()
        else:
            raise Violation("the database stays down")
        self.settle()
        standings = self.standings()
        if self.zookeeper.instances and any(it["standing"] == "spare" for it in standings):
            raise Violation("a spare stays reserved")
        if unlisted := set(self.data.values()) - {self.data.get(it["task"]) for it in standings}:
            raise Violation(f"{unlisted} is no longer listed")


class WaitsOnlyWhileLost(History):
    """A rule that does not tell volumes apart."""

    def decide(self, app, name, is_empty, is_draining):
        return DENY if is_empty and any(task.is_lost for task in app.tasks.values()) else START


class Search(unittest.TestCase):
    def test_a_database_runs_only_on_its_own_data_and_returns(self):
        for seed in range(SEEDS):
            cluster = Cluster(seed)
            try:
                cluster.run()
            except (Violation, Refusal) as violation:
                self.fail(f"seed {seed}: {violation}\n{', '.join(cluster.log)}\n{cluster.zookeeper}")

    def test_the_survivor_returns_if_a_new_leader_repeats_a_scale_down_and_kills_it_too(self):
        for victim in (0, 1):
            cluster = Cluster(0)
            cluster.zookeeper.instances, cluster.expected = 2, Expectation(2)
            cluster.settle()
            survivors = sorted(cluster.processes)
            cluster.zookeeper.instances, cluster.zookeeper.victims = 1, set(survivors)
            for name in (survivors.pop(victim), *survivors):
                cluster.gate()
                cluster.stop(name)
            self.assertTrue(cluster.settle())
            self.assertEqual(sorted(cluster.processes), survivors)

    def test_the_search_finds_the_faults_of_a_simpler_rule(self):
        with self.assertRaisesRegex(Violation, "runs in place of"):
            for seed in range(20):
                Cluster(seed, WaitsOnlyWhileLost).run()


unittest.main()
