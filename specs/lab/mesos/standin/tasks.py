"""The tasks of an agent: launched, monitored, terminated, and recovered after a restart.

Every task is a systemd unit. It waits for the file `go` in its folder below meta/ until its network is ready.
The transient units of systemd 219 have few settings, so a script sets up the task's output, user and environment.
"""

import contextlib
import functools
import glob
import json
import logging
import os
import pwd
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
import uuid

from standin import health, logger, storage
from standin.network import Failure, Network

DOCKERS_SANDBOX = "/mnt/mesos/sandbox"
DOCKERS_ADDRESSES = "{{.State.Running}}{{range .NetworkSettings.Networks}} {{.IPAddress}}{{end}}"
RESOURCES = ("cpus", "mem", "disk")
EXECUTOR = """exec >>{stdout} 2>>{stderr}
echo $$ >{folder}/pids/forked.pid
until [ -e {folder}/go ]; do sleep 0.05; done
cd {sandbox} && exec {command}
"""
# The properties of a unit. ExecMainCode is 1 for a process that exited, and another number after a signal.
UNIT = "SubState,MainPID,ExecMainStatus,ExecMainCode"
# EXECUTOR_SIGNAL_ESCALATION_TIMEOUT in src/slave/constants.cpp of 0.28.2: no flag changes the time between SIGTERM and SIGKILL.
ESCALATION_SECONDS = 3
SLICE = "mesos_executors.slice"
# The real agent moves executors into the slice only in the hierarchy `name=systemd`. On such a host systemd does not see them there.
IS_HYBRID = os.path.exists("/sys/fs/cgroup/unified/cgroup.procs")


def ports_of(text):
    """Returns the ports in "[31000-31005, 32000-32000]"."""
    ranges = re.findall(r"(\d+)-(\d+)", text)
    return {port for first, last in ranges for port in range(int(first), int(last) + 1)}


def as_ranges(ports):
    """Returns ports in the same format, with a range for each."""
    return "[" + ", ".join(f"{port}-{port}" for port in sorted(ports)) + "]"


def read_json(path):
    with open(path, encoding="utf-8") as file:
        return json.load(file)


def write_json(path, value):
    """Replaces a file atomically."""
    with open(path + ".new", "w", encoding="utf-8") as file:
        json.dump(value, file)
    os.replace(path + ".new", path)


def run(*words):
    how = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True, "errors": "replace"}
    return subprocess.run(words, check=False, **how)


@functools.lru_cache(maxsize=None)
def shutdown_timeout() -> list:
    """Returns the option that keeps a task from delaying the host's shutdown, if systemd has it."""
    has_it = int(run("systemctl", "--version").stdout.split()[1]) >= 239
    return [f"--property=TimeoutStopSec={ESCALATION_SECONDS}"] if has_it else []


def stop_unit(unit: str) -> None:
    """Sends SIGTERM to a task's processes, and SIGKILL to those that outlast it."""
    if run("timeout", str(ESCALATION_SECONDS), "systemctl", "stop", unit).returncode != 0:
        run("systemctl", "kill", "--signal=KILL", unit)
        run("systemctl", "stop", unit)


def as_user(name: str) -> list:
    """Returns the beginning of a command that runs as a user."""
    user = pwd.getpwnam(name)
    groups = ",".join(map(str, os.getgrouplist(name, user.pw_gid)))
    return ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", f"--groups={groups}", "--"]


def docker(flags):
    """Returns the beginning of every command for Docker."""
    return [flags["docker"], "-H", f"unix://{flags['docker_socket'] or '/var/run/docker.sock'}"]


def docker_line(flags, record):
    """Returns the `docker run` command for a task."""
    app, image = record["app"], record["app"]["container"]["docker"]
    parameters, network = image.get("parameters") or [], image.get("network") or "HOST"
    line = [*docker(flags), "run", "-v", f"{record['sandbox']}:{DOCKERS_SANDBOX}"]
    line += ["--cpu-shares", str(max(2, round(1024 * app["cpus"]))), "--memory", f"{max(4, round(app['mem']))}m"]
    for key, value in (record["environment"] | {"MESOS_SANDBOX": DOCKERS_SANDBOX}).items():
        line += ["-e", f"{key}={value}"]
    for volume in (one for one in app["container"].get("volumes", []) if "hostPath" in one):
        line += ["-v", f"{os.path.join(record['sandbox'], volume['hostPath'])}:{volume['containerPath']}:{volume['mode'].lower()}"]
    # Also if a parameter names another network, which Docker refuses.
    line += ["--net", network.lower(), *(f"--{parameter['key']}={parameter['value']}" for parameter in parameters)]
    for mapping, port in zip(image.get("portMappings") or [] if network == "BRIDGE" else [], record["ports"]):
        line += ["-p", f"{port}:{mapping.get('containerPort') or port}/{mapping.get('protocol', 'tcp')}"]
    line += ["--entrypoint", "/bin/sh"] if app["cmd"] else []
    return [*line, "--name", record["docker"], image["image"], *(["-c", app["cmd"]] if app["cmd"] else app["args"] or [])]


class Task:
    """A task with its app and its current state."""

    def __init__(self, folder, record):
        self.folder, self.record, self.app = folder, record, record["app"]
        self.id, self.unit = record["id"], f"mesos-{record['container']}.service"
        self.launching, self.killing, self.pid, self.failures, self.is_unhealthy = False, False, None, 0, False
        self.next_check, self.stopping, self.health_file = 0.0, None, f"{folder}/health.json"
        self.healthy, self.reports_address = read_json(self.health_file) if os.path.exists(self.health_file) else (None, True)
        address = self.app["ipAddress"] or {}
        labels = [{"key": key, "value": value} for key, value in address.get("labels", {}).items()]
        # The arguments that identify the task to the plugin.
        self.network = (record["container"], address.get("groups", []), labels)

    @property
    def state(self):
        return self.record["statuses"][-1]["state"]

    def note(self, state=None, message="", **noted):
        """Stores the state of the task."""
        if state:
            status = {"state": state, "timestamp": time.time(), "message": message}
            status |= {"healthy": False} if state == "TASK_KILLED" and self.is_unhealthy else {}
            self.record["statuses"].append(status)
            storage.append_update(f"{self.folder}/tasks/{self.id}/task.updates", status)
        self.record |= noted
        write_json(f"{self.folder}/checkpoint.json", self.record)

    def describe(self, host_address):
        """Returns the task as in a master's /state. A task in the host's network has the host's address."""
        statuses, app, record = [dict(status) for status in self.record["statuses"]], self.app, self.record
        if self.state == "TASK_RUNNING":
            own = record["addresses"] if self.reports_address else []
            addresses = [{"ip_address": one} for one in own or [host_address]]
            statuses[-1] |= {} if self.healthy is None else {"healthy": self.healthy}
            statuses[-1]["container_status"] = {"network_infos": [{"ip_addresses": addresses}]}
        told = {key: record[key] for key in ("id", "slave_id", "framework_id")} | {"state": self.state}
        told |= {"name": ".".join(reversed(app["id"].split("/")[1:])), "statuses": statuses}
        told |= {"resources": {key: app[key] for key in RESOURCES} | {"ports": as_ranges(record["ports"])}}
        # The version of the app, by which Marathon recognises outdated tasks.
        return told | {"discovery": {"name": told["name"], "version": app["version"]}}


class Tasks(dict):
    """The tasks of an agent by id. `changed` is called when the master needs a new report."""

    def __init__(self, flags, commands, identity, changed):
        super().__init__()
        self.flags, self.identity, self.changed, self.ended = flags, identity, changed, []
        self.network = Network(commands, "com_mesosphere_mesos_NetworkHook" in flags.names("hooks"), identity.hostname)
        self.has_address_hook, self.lock = "calico_mesos_install_TaskAddressHook" in flags.names("hooks"), threading.RLock()

    def recover(self, agent):
        """Adopts the running tasks of this agent, and terminates those of former agents on this host."""
        for folder in map(os.path.dirname, glob.glob(f"{self.flags['work_dir']}/meta/slaves/*/frameworks/*/executors/*/runs/*/checkpoint.json")):
            try:
                task = Task(folder, read_json(f"{folder}/checkpoint.json"))
            except (OSError, ValueError, KeyError) as damage:
                logging.warning("What was noted of a task in %s is damaged: %r", folder, damage)
                stop_unit(f"mesos-{os.path.basename(folder)}.service")
                shutil.rmtree(folder, ignore_errors=True)
                continue
            if os.path.exists(f"{folder}/executor.sentinel"):
                self.clear(task)
            elif task.record["slave_id"] == agent:
                self[task.id] = task
                if task.record["docker"] and task.state == "TASK_RUNNING" and self.has_unreadable_groups(task):
                    task.note("TASK_FAILED", "Failed to determine cgroup for the 'cpu' subsystem: Unexpected format")
            # Like the real agent, it does not find the running containers of another id.
            elif not task.record["docker"] or not run(*docker(self.flags), "ps", "-qf", f"name={task.record['docker']}").stdout:
                self.clear(task)
        threading.Thread(target=self.watch, daemon=True, name="tasks").start()
        watching = (lambda: list(self.values()), docker(self.flags), self.report_health)
        threading.Thread(target=health.watch, args=watching, daemon=True, name="health").start()

    def report_health(self, task: Task, healthy: bool) -> None:
        """Executors send a change of health without an address. Only a hook that knows the task adds it."""
        if healthy != task.healthy:
            is_recorded = self.has_address_hook and task.record.get("recorded_by_hook", False)
            task.reports_address, task.healthy = is_recorded or task.record["container"] in self.network.known, healthy
            write_json(task.health_file, [task.healthy, task.reports_address])
            self.changed()

    def has_unreadable_groups(self, task):
        """Returns whether Docker names a process that is in a control group of version 2, which Mesos 0.28 cannot parse."""
        found = re.search(r'"Pid": ([1-9]\d*)', run(*docker(self.flags), "inspect", task.record["docker"]).stdout)
        return bool(found) and run("grep", "-q", "^0::", f"/proc/{found[1]}/cgroup").returncode == 0

    def launch(self, name, app, ports, framework, agent):
        """Starts launching a task of an app. Returns the reason if that is impossible, otherwise None."""
        container, number, work_dir = app["container"] or {}, str(uuid.uuid4()), self.flags["work_dir"]
        needed = "docker" if container.get("type") == "DOCKER" else "mesos"
        if needed not in self.flags.names("containerizers"):
            return f"None of the enabled containerizers could create a container: it needs the containerizer {needed}"
        if needed == "mesos" and container.get("docker"):
            return "This stand-in has no image store: the containerizer mesos runs commands only"
        place = f"slaves/{agent}/frameworks/{framework}/executors/{name}/runs/{number}"
        own = {f"PORT{index}": str(port) for index, port in enumerate(ports)} | {"PORT": str(*ports[:1]), "HOST": self.identity.hostname}
        env = {key: str(value) for key, value in app["env"].items()} | {app.get("envPrefix", "") + key: own[key] for key in own}
        env |= {"MESOS_TASK_ID": name, "MARATHON_APP_ID": app["id"], "MESOS_SANDBOX": f"{work_dir}/{place}"}
        record = {"id": name, "app": app, "ports": ports, "framework_id": framework, "slave_id": agent}
        record |= {"environment": env, "sandbox": f"{work_dir}/{place}", "container": number, "addresses": []}
        record["docker"] = f"mesos-{agent}.{number}" if needed == "docker" else None
        # If the module is inactive, tasks get the host's network without a warning, like in the real agent.
        record["own_network"] = bool(app["ipAddress"] is not None and needed == "mesos" and self.network.commands)
        networks = {one["value"] for one in (container.get("docker") or {}).get("parameters") or [] if one["key"] in ("net", "network")}
        record["recorded_by_hook"] = self.has_address_hook and (needed == "mesos" or bool(networks - {"bridge", "default"}))
        record["statuses"] = [{"state": "TASK_STAGING", "timestamp": time.time(), "message": ""}]
        task = Task(f"{work_dir}/meta/{place}", record)
        for folder in (record["sandbox"], f"{task.folder}/tasks/{name}"):
            os.makedirs(folder)
        write_json(f"{task.folder}/tasks/{name}/task.info", app)
        sources = [self.volume(app["role"], volume["persistenceId"]) for volume in app.get("localVolumes", [])]
        task.note()
        task.launching = True
        with self.lock:
            self[name] = task
        logging.info("Launching task %s in container %s", name, number)
        threading.Thread(target=self.begin, args=(task, sources), daemon=True, name=name).start()
        return None

    def sandboxes(self) -> set:
        """Returns the sandboxes of the current tasks."""
        with self.lock:
            return {task.record["sandbox"] for task in self.values()}

    def volume(self, role: str, name: str) -> str:
        """Returns the folder of a persistent volume, which it makes and checkpoints at first."""
        folder = f"{self.flags['work_dir']}/volumes/roles/{role}/{name}"
        os.makedirs(folder, exist_ok=True)
        self.checkpoint(self.volumes() | {name: role})
        return folder

    def volumes(self) -> dict:
        """Returns the role of each persistent volume, by its id."""
        file = f"{self.flags['work_dir']}/meta/resources/resources.info"
        return read_json(file) if os.path.exists(file) and os.path.getsize(file) else {}

    def checkpoint(self, volumes: dict) -> None:
        """Records the persistent volumes. Like the real agent, it leaves the folders of those that are destroyed."""
        os.makedirs(f"{self.flags['work_dir']}/meta/resources", exist_ok=True)
        write_json(f"{self.flags['work_dir']}/meta/resources/resources.info", volumes)

    def attach(self, task: Task, source: str, path: str) -> None:
        """Gives a persistent volume to the task's user, and puts it into the sandbox."""
        user, target = pwd.getpwnam(task.app.get("user") or "root"), f"{task.record['sandbox']}/{path}"
        if subprocess.call(["chown", "-R", f"{user.pw_uid}:{user.pw_gid}", source]) != 0:
            raise Failure(f"Failed to change the ownership of the persistent volume at '{source}'")
        if task.record["docker"]:
            os.mkdir(target)
            run("mount", "--bind", source, target)
        else:
            os.symlink(source, target)

    def begin(self, task, sources):
        """Starts the unit of a task, whose volumes are in the folders `sources`."""
        own = task.record["own_network"]
        try:
            for source, volume in zip(sources, task.app.get("localVolumes", [])):
                self.attach(task, source, volume["containerPath"])
            if own:
                task.note(addresses=self.network.allocate(*task.network))
            os.makedirs(f"{task.folder}/pids")
            with open(f"{task.folder}/executor", "w", encoding="utf-8") as script:
                script.write(self.executor(task))
            started = run(*self.unit_line(task))
            if started.returncode != 0:
                raise Failure(started.stderr.strip())
            pid = self.wait_for_executor(task)
            if pid is None:
                task.launching = False
                return
            if IS_HYBRID:
                with open(f"/sys/fs/cgroup/systemd/{SLICE}/cgroup.procs", "w", encoding="utf-8") as processes:
                    processes.write(str(pid))
            if own:
                self.network.isolate(*task.network, pid, task.record["addresses"])
                self.register(task, pid)
            with open(f"{task.folder}/go", "w", encoding="utf-8"):
                pass
        except Exception as failure:  # An invalid definition must fail its own task only, not the agent.
            has_exited = str(failure) == "Executor terminated"
            task.note("TASK_FAILED", str(failure) if has_exited else f"Failed to launch container: {failure}")
        task.launching = False

    def wait_for_executor(self, task: Task) -> "int | None":
        """Returns the executor's PID, which it writes once it is in the task's network namespace, or None if the task is killed first."""
        deadline, next_look = time.monotonic() + self.flags.seconds("executor_registration_timeout"), time.monotonic() + 1
        while time.monotonic() < deadline:
            with contextlib.suppress(FileNotFoundError, ValueError):
                return read_json(f"{task.folder}/pids/forked.pid")
            if task.killing:
                return None
            if time.monotonic() > next_look:
                if run("systemctl", "is-failed", "-q", task.unit).returncode == 0:
                    raise Failure("Executor terminated")
                next_look = time.monotonic() + 1
            time.sleep(0.02)
        raise Failure("Executor terminated before it registered")

    def register(self, task: Task, pid: int) -> None:
        """Connects from the task's network to the agent, as an executor must before it gets its task."""
        deadline = time.monotonic() + self.flags.seconds("executor_registration_timeout")
        agent = os.environ.get("LIBPROCESS_ADVERTISE_IP", self.identity.ip)
        connect = ("timeout", "1", "bash", "-c", f": </dev/tcp/{agent}/{self.identity.address[1]}")
        while run("nsenter", f"--net=/proc/{pid}/ns/net", *connect).returncode != 0:
            if task.killing or time.monotonic() > deadline:
                raise Failure("Executor terminated before it registered")
            time.sleep(0.1)

    def executor(self, task: Task) -> str:
        """Returns the script that runs a task."""
        app, sandbox = task.app, task.record["sandbox"]
        if task.record["docker"]:
            words = docker_line(self.flags, task.record)
        else:
            words = as_user(app["user"]) if app.get("user") else []
            words += ["env", *(f"{key}={value}" for key, value in task.record["environment"].items())]
            words += ["/bin/sh", "-c", app["cmd"]] if app["cmd"] else app["args"]
        paths = {"folder": task.folder, "sandbox": sandbox}
        for stream in ("stdout", "stderr"):
            paths[stream] = logger.destination(bool(self.flags["container_logger"]), task.folder, sandbox, stream)
        return EXECUTOR.format(command=shlex.join(words), **{name: shlex.quote(path) for name, path in paths.items()})

    def unit_line(self, task):
        """Returns the `systemd-run` command for a task."""
        record, sandbox = task.record, task.record["sandbox"]
        line = ["systemd-run", f"--unit={task.unit}", "--remain-after-exit", *shutdown_timeout()]
        line += [f"--property=Wants={SLICE}", f"--property=After={SLICE}"] if IS_HYBRID else [f"--slice={SLICE}"]
        line += ["--property=CPUAccounting=yes", "--property=MemoryAccounting=yes", f"--description={task.id}"]
        line += [f"--setenv=MESOS_DIRECTORY={sandbox}", f"--setenv=MESOS_EXECUTOR_ID={task.id}"]
        # Docker's client looks for its logins in HOME.
        line += [f"--setenv=HOME={sandbox}" if record["docker"] else f"--setenv=MESOS_TASK_ID={task.id}"]
        line += ["unshare", "--net"] if record["own_network"] else []
        # The dollar signs are doubled, or systemd would expand variables.
        launcher = f"{self.flags['launcher_dir']}/mesos-{'docker-executor' if record['docker'] else 'containerizer'}"
        return [*line, launcher, "launch", f"{task.folder}/executor".replace("$", "$$")]

    def watch(self):
        """Monitors the tasks; systemd is not asked about those whose processes are known to run. Never returns."""
        while True:
            time.sleep(0.4)
            with self.lock:
                there = [task for task in self.values() if not task.launching and (task.killing or not os.path.exists(f"/proc/{task.pid}"))]
            before = [task.state for task in there]
            shown = run("systemctl", "show", "-p", UNIT, *(task.unit for task in there)).stdout if there else ""
            units = [dict(line.partition("=")[::2] for line in one.splitlines()) for one in shown.split("\n\n")]
            if len(units) == len(there):
                for task, unit in zip(there, units):
                    self.follow(task, unit)
            if before != [task.state for task in there]:
                self.changed()

    def follow(self, task, unit):
        """Updates the state of a task, and cleans up after a terminated one."""
        if task.state == "TASK_FAILED":
            pass
        elif task.killing:
            if task.record["docker"] and task.state == "TASK_RUNNING":
                task.stopping = task.stopping or subprocess.Popen(self.stop_line(task), stdout=subprocess.DEVNULL)
                if task.stopping.poll() is None:
                    return
            task.note("TASK_KILLED", "Command terminated with signal Terminated")
        elif not os.path.exists(f"{task.folder}/go"):
            task.note("TASK_FAILED", "The agent ended while it was launched")
        elif unit["SubState"] == "running":
            addresses = task.record["addresses"]
            if task.state == "TASK_STAGING" and task.record["docker"]:
                # Docker knows whether the container is running, and its addresses.
                shown = run(*docker(self.flags), "inspect", "-f", DOCKERS_ADDRESSES, task.record["docker"]).stdout
                addresses = shown.split()[1:] if shown.startswith("true") else None
            if task.state == "TASK_STAGING" and addresses is not None:
                task.note("TASK_RUNNING", addresses=addresses)
            task.pid = unit["MainPID"] if task.state == "TASK_RUNNING" else None
            return
        elif unit["SubState"] == "exited":
            task.note("TASK_FINISHED", "Command exited with status 0")
        elif unit["ExecMainCode"] == "0":
            task.note("TASK_FAILED", "Abnormal executor termination")
        else:
            # Like the real executors, it reports nothing of the task's output.
            who, status = "Docker container run error: Container exited on error:" if task.record["docker"] else "Command", int(unit["ExecMainStatus"])
            how = f"exited with status {status}" if unit["ExecMainCode"] == "1" else f"terminated with signal {signal.strsignal(status)}"
            task.note("TASK_FAILED", f"{who} {how}")
        self.clear(task)
        with self.lock:
            del self[task.id]
            self.ended = [*self.ended, task.describe(self.identity.ip)][-50:]
        logging.info("Task %s is over: %s", task.id, task.record["statuses"][-1])

    def stop_line(self, task: Task) -> list:
        """Returns the `docker stop` command for a task."""
        return [*docker(self.flags), "stop", "-t", str(int(self.flags.seconds("docker_stop_timeout"))), task.record["docker"]]

    def clear(self, task):
        """Removes the remains of a task, except its sandbox."""
        if name := task.record["docker"]:
            run(*self.stop_line(task))
            run(*docker(self.flags), "rm", "-f", "-v", name)
        stop_unit(task.unit)
        run("systemctl", "reset-failed", task.unit)
        # The real agent does this only for containers that it has launched or recovered.
        if self.get(task.id) is task:
            for volume in task.app.get("localVolumes", []) if name else []:
                run("umount", "--no-canonicalize", f"{task.record['sandbox']}/{volume['containerPath']}")
            run("touch", "-c", task.record["sandbox"])
        if task.record["own_network"] and self.network.commands:
            try:
                self.network.clear(task.record["container"])
            except Failure as failure:
                logging.warning("Clearing up after %s: %s", task.id, failure)
                if self.get(task.id) is task:
                    return run("touch", f"{task.folder}/executor.sentinel")
        # The status updates stay, as in the real agent.
        run("touch", f"{task.folder}/executor.sentinel")
        run("rm", "-f", f"{task.folder}/checkpoint.json", f"{task.folder}/executor")

    def report(self):
        """Returns the report for the master: current and terminated tasks, and the resources in use."""
        with self.lock:
            tasks = [task.describe(self.identity.ip) for task in self.values()]
            used = {key: sum(task.app[key] for task in self.values()) for key in RESOURCES}
            used["ports"] = as_ranges(port for task in self.values() for port in task.record["ports"])
            return {"tasks": tasks, "ended": self.ended, "used_resources": used}
