# Written by calico-mesos-install: change the inventory, not this file.
"""The rule: a task starts only on the volumes on which its replica last ran, or on new ones if the application has gained a replica.

Marathon 1.1 knows no replicas. It keeps a task's ID together with its volumes, and fills a missing instance with any stopped task whose
volumes are offered, or else with a new one (`inferForResidents` in TaskOpFactoryImpl.scala). So a `History` records which of an
application's tasks are its replicas. This module has no input or output. Runs with Python 3.6 and later.
"""

import uuid
from typing import Any, Dict, List, NamedTuple, Optional, Tuple

Json = Dict[str, Any]

START = "start"
# The launch is to fail after a minute, since Marathon has no better task to launch.
WAIT = "wait"
# The launch is to fail at once, so that Marathon tries another task.
DENY = "deny"

# The states of a replica that is not launched. That of a launched one is the time of its launch.
STOPPED = "stopped"
FAILED_SINCE_SCALING = "failed"

# Marathon can choose the same wrong volume forever, and does so if it shares an agent with the right one.
MOST_DENIALS = 3


class Task(NamedTuple):
    host: str
    volumes: List[str]
    # The time of the launch, or None if the task only holds its volumes.
    launch: Optional[str]
    has_started: bool
    is_lost: bool

    @property
    def is_running(self) -> bool:
        return self.has_started and not self.is_lost


class App(NamedTuple):
    """An application as Marathon lists it."""

    instances: int
    # Only those with volumes, by ID.
    tasks: Dict[str, Task]
    is_deploying: bool
    waits_for_lost_data: bool
    # The tasks that may have failed by themselves since the last change of the application.
    failed: List[str]


class Refusal(Exception):
    """The operator's request does not fit the application's state."""


def age(task: str) -> int:
    """Sorts the oldest task first. An ID ends in a time-based UUID."""
    return uuid.UUID(task[-36:]).time


def without(names: List[str], name: str) -> List[str]:
    return [other for other in names if other != name]


class History:
    """What is known about the volumes of one application. A task that it does not mention has never run, and is a spare."""

    def __init__(self, stored: Json) -> None:
        # The last count above 0: an application that is stopped keeps its replicas.
        self.instances: int = stored.get("instances", 0)
        self.replicas: Dict[str, str] = stored.get("replicas", {})
        # The replicas that were scaled away, the latest first. They return in this order.
        self.former: List[str] = stored.get("former", [])
        # Those of `former` whose order is unknown.
        self.unsure: List[str] = stored.get("unsure", [])
        # The hosts and volumes of tasks that have data, and were taken out of Marathon.
        self.dropped: Dict[str, Json] = stored.get("dropped", {})
        # The tasks that are to be taken out of Marathon, and then forgotten.
        self.released: List[str] = stored.get("released", [])
        # The tasks whose last launch was told to wait.
        self.waiting: List[str] = stored.get("waiting", [])
        self.denials: Dict[str, int] = stored.get("denials", {})
        # Mesos 1.0 and later never query the gate, so there an unknown task can have data.
        self.is_queried: bool = stored.get("is_queried", False)
        # The application whose data an unfinished `apps move` is copying into this one.
        self.moved_from: Optional[str] = stored.get("moved_from")

    @classmethod
    def inherited(cls, app: App) -> "History":
        """Begins the history of an application whose stopped tasks may have run at any time."""
        started = {name: task.launch for name, task in app.tasks.items() if task.has_started}
        stopped = sorted(app.tasks.keys() - started.keys(), key=age)
        return cls({"instances": len(app.tasks), "replicas": started, "former": stopped, "unsure": list(stopped)})

    def stored(self) -> Json:
        return {key: value for key, value in vars(self).items() if value}

    def observe(self, app: App) -> None:
        """Learns from the application's state."""
        if app.instances:
            self.instances, self.moved_from = app.instances, None
        for name in [*self.replicas, *self.former]:
            if name not in app.tasks and name not in self.dropped:
                self._forget(name)
        self.released = [name for name in self.released if name in app.tasks]
        self.waiting = [name for name in self.waiting if name in app.tasks and not app.tasks[name].is_running]
        for name, task in app.tasks.items():
            if self._is_leaving(name):
                continue
            if task.is_running and not (name in self.unsure and app.is_deploying):
                self._enter(name, task.launch)
            elif task.is_lost and name in self.replicas and not app.waits_for_lost_data:
                self._retire([name])
        if self._is_shrinking():
            for name in app.failed:
                if name in self.replicas and not self._is_launched(app, name):
                    self.replicas[name] = FAILED_SINCE_SCALING
            stopped = self._stopped_replicas(app)
            # Until the deployment has killed enough tasks, a running one may be next. After an election, it can kill too many.
            if len(self._running(app)) != self.instances or app.is_deploying and not all(self._is_killed(app, it) for it in stopped):
                return
            self._retire(stopped)
        for name in self.replicas:
            if not self._is_launched(app, name):
                self.replicas[name] = STOPPED
        if self.is_queried:
            self._release_spares(app)

    def decide(self, app: App, name: str, is_empty: bool, is_draining: bool) -> str:
        """Decides on the launch of a listed task. `is_empty` is about one of its volumes. A drain scales down only briefly."""
        self.is_queried = True
        if is_empty and name in self.unsure and len(app.tasks[name].volumes) == 1:
            self._forget(name)
        elif not is_empty and self._is_spare(name) and name not in [*self.waiting, *self.released]:
            # It has run without the gate, as under an earlier version.
            self.former.append(name)
        self.waiting = without(self.waiting, name)
        self.observe(app)
        if self._is_leaving(name) or self._is_shrinking() and not self._shrink(app, name):
            return DENY
        entitled, undecided = self.claims(app)
        if name in entitled or self._is_spare(name) and not undecided and len(entitled) < self.instances:
            self._enter(name, app.tasks[name].launch)
            self.denials = {}
            return START
        # A task that waits counts as an instance in Marathon, so it must not take the place of one that could run.
        launched = [other for other, task in app.tasks.items() if task.launch and not task.is_lost and other not in entitled]
        if name in undecided or len(without(launched, name)) < self._count_blocked(app):
            self.waiting.append(name)
            return WAIT
        if self._is_spare(name):
            self.released.append(name)
        elif not is_draining and any(other in app.tasks and not app.tasks[other].launch for other in entitled):
            self.denials[name] = self.denials.get(name, 0) + 1
            if self.denials[name] >= MOST_DENIALS:
                self.drop(app, name)
        return DENY

    def claims(self, app: App) -> Tuple[List[str], List[str]]:
        """Returns the tasks that may start, and those among which the operator must choose."""
        room = max(0, self.instances - len(self.replicas))
        former = [name for name in self.former if app.waits_for_lost_data or name in self.dropped or not app.tasks[name].is_lost]
        if 0 < room < len(former) and former[room - 1] in self.unsure and former[room] in self.unsure:
            certain = [name for name in former[:room] if name not in self.unsure]
            return [*self.replicas, *certain], [name for name in former if name in self.unsure]
        return [*self.replicas, *former[:room]], []

    def to_wipe(self, app: App) -> List[str]:
        """Returns the tasks to take out of Marathon now."""

        def is_safe(name: str, task: Task) -> bool:
            # A restart would wait forever for a task that is wiped during its launch, since no failure follows (TaskReplaceActor.scala).
            is_launching = task.launch and not task.has_started and not task.is_lost
            return not is_launching or name in self.waiting and not app.is_deploying

        return [name for name, task in app.tasks.items() if self._is_leaving(name) and is_safe(name, task)]

    def drop(self, app: App, name: str) -> None:
        """Takes a task out of Marathon. Its data stays listed, and a replica keeps its claim."""
        if name in self.dropped:
            return
        task, is_entitled = self._require_stopped(app, name), name in self.claims(app)[0]
        self.await_dropped(name, task.host, task.volumes)
        if not is_entitled:
            del self.replicas[name]

    def await_dropped(self, name: str, host: str, volumes: List[str]) -> None:
        """Makes the application wait for the data of a task that Marathon no longer has."""
        self._enter(name, None)
        self.dropped[name] = {"host": host, "volumes": volumes}

    def release(self, app: App, name: str) -> None:
        """Forgets a task's data."""
        if name in app.tasks and name not in self.released:
            self._require_stopped(app, name)
            self.released.append(name)
        self._forget(name)

    def adopt(self, app: App, name: str, source: str) -> None:
        """Makes a task a replica, with the data of `source`. That is either the task itself, or a dropped one that is then forgotten."""
        if name not in self.dropped and (name not in app.tasks or name in self.released):
            raise Refusal(f"Marathon no longer lists the task {name}")
        if name not in self.replicas:
            if source not in self.replicas and len(self.replicas) >= self.instances:
                raise Refusal("the application has all its replicas")
            self._enter(name, None)
        if source != name:
            self.release(app, source)

    def describe(self, app: App) -> Json:
        """Returns the standing of each task, the oldest first, for the tool."""
        entitled, undecided = self.claims(app)
        standings = dict.fromkeys([*self.former, *self.dropped], "orphaned")
        standings.update(dict.fromkeys(undecided, "undecided"))
        standings.update(dict.fromkeys(entitled, "replica"))
        places = {name: {"host": task.host, "volumes": task.volumes} for name, task in app.tasks.items()}
        places.update(self.dropped)
        tasks = [
            {
                **places[name],
                "task": name,
                "standing": standings.get(name, "spare"),
                "is_dropped": name in self.dropped,
                "is_waiting": name in self.waiting and not self._is_leaving(name),
            }
            for name in sorted(places, key=age)
        ]
        return {"instances": self.instances, "tasks": tasks, "moved_from": self.moved_from}

    def _shrink(self, app: App, launched: str) -> bool:
        """Decides which replicas a scale-down has left, since Marathon launches a task. Returns False if that one must not start yet."""
        running, stopped = self._running(app), self._stopped_replicas(app)
        killed = [name for name in stopped if self._is_killed(app, name)]
        if len(self.replicas) - len(killed) >= self.instances:
            self._retire(killed)
            contested = [name for name in stopped if name not in killed]
        else:
            contested = killed
        room = self.instances - (len(self.replicas) - len(contested))
        if room >= len(contested):
            return True
        # A running task may yet be killed, which would leave room for another.
        may_be_killed = len(running) > self.instances or running and app.is_deploying
        # Unless all had stopped before, one may have served after the others.
        if room > 0 and any(self.replicas[name] != STOPPED for name in contested):
            contested = running + contested if may_be_killed else contested
            self.unsure += contested
            room = 0
        elif may_be_killed:
            return launched not in contested or room > 0
        self._retire(contested[room:])
        return True

    def _stopped_replicas(self, app: App) -> List[str]:
        """Returns those that are not running: the oldest first, and the killed ones last."""
        return sorted(self.replicas.keys() - set(self._running(app)), key=lambda name: (self._is_killed(app, name), age(name)))

    def _is_killed(self, app: App, replica: str) -> bool:
        """Returns whether a replica has stopped since the scale-down without a known failure. Marathon does not report what it kills."""
        return self.replicas[replica] not in (STOPPED, FAILED_SINCE_SCALING) and not self._is_launched(app, replica)

    def _running(self, app: App) -> List[str]:
        return [name for name in self.replicas if name in app.tasks and app.tasks[name].is_running]

    def _release_spares(self, app: App) -> None:
        is_needed = len(self.claims(app)[0]) < self.instances or self._count_blocked(app) > 0
        for name, task in app.tasks.items():
            if self._is_spare(name) and name not in self.released and (task.is_lost or not is_needed):
                self.released.append(name)

    def _count_blocked(self, app: App) -> int:
        """Returns the number of instances that cannot run without the operator, or the return of an agent."""
        entitled, undecided = self.claims(app)
        away = [name for name in entitled if name in self.dropped or app.tasks[name].is_lost]
        return len(away) + (self.instances - len(entitled) if undecided else 0)

    def _is_shrinking(self) -> bool:
        """Returns whether the application was scaled down, and it is not yet known which replicas remain."""
        return len(self.replicas) > self.instances

    def _is_launched(self, app: App, replica: str) -> bool:
        """Returns whether a replica's last permitted launch is still in effect."""
        return replica in app.tasks and app.tasks[replica].launch == self.replicas[replica]

    def _is_leaving(self, name: str) -> bool:
        return name in self.dropped or name in self.released

    def _is_spare(self, name: str) -> bool:
        return name not in self.replicas and name not in self.former and name not in self.dropped

    def _require_stopped(self, app: App, name: str) -> Task:
        if name not in app.tasks:
            raise Refusal(f"Marathon no longer lists the task {name}")
        if app.tasks[name].is_running:
            raise Refusal(f"the task {name} is running again")
        return app.tasks[name]

    def _enter(self, name: str, launch: Optional[str]) -> None:
        self.former, self.unsure = without(self.former, name), without(self.unsure, name)
        self.replicas[name] = launch or STOPPED

    def _retire(self, names: List[str]) -> None:
        for name in names:
            del self.replicas[name]
        self.former = names + self.former

    def _forget(self, name: str) -> None:
        self.former, self.unsure = without(self.former, name), without(self.unsure, name)
        self.replicas.pop(name, None)
        self.dropped.pop(name, None)
        self.denials.pop(name, None)
