"""The cluster of the week: its applications, and what its clients and masters report."""

import dataclasses
import json
import os
import subprocess
import time
from typing import Any

from lab import ROOT, Violation, failures
from tuned import TunedLab

RECORDS = "/var/tmp/week"
# The seconds after which a client counts a request as failed.
DEADLINE = 5
GREEN_SECONDS = 120
CLIENTS = 4
WEB_SERVICES = ["web", "docker-web"]
BY_NAME = [*WEB_SERVICES, "database"]
# The image is empty, and gets Python from its host.
IMAGE = "localhost/week:1"
MOUNTS = [f"{path}:{path}:ro" for path in ("/bin", "/etc/alternatives", "/lib", "/lib64", "/usr")] + [f"{RECORDS}:{RECORDS}"]
POLICY = {
    "netgroups": {"services": {"inbound": ["allow tcp to ports 8000"]}, "clients": {}},
    "networks": {"docker-services": {"inbound": ["allow tcp to ports 8000"]}, "docker-clients": {}},
}
App = dict[str, Any]


def python_app(name: str, program: str, **env: str) -> App:
    env["PROGRAM"] = (ROOT / "bench/tasks" / program).read_text()
    return {"id": f"/{name}", "cmd": 'exec python3 -I -S -c "$PROGRAM"', "env": env, "instances": 2, "cpus": 0.2, "mem": 128}


def in_docker(app: App, network: str) -> App:
    parameters = [{"key": "net", "value": network}, *({"key": "volume", "value": mount} for mount in MOUNTS)]
    container = {"type": "DOCKER", "docker": {"image": IMAGE, "parameters": parameters}}
    return app | {"id": app["id"].replace("/", "/docker-"), "container": container}


def web_services(version: str, instances: int = 2, linger: int = 2) -> list[App]:
    """One in each containerizer. The load balancer serves the first."""
    check = {"protocol": "COMMAND", "command": {"value": "curl -sf -m 4 http://127.0.0.1:8000/"}}
    web = python_app("web", "web.py", VERSION=version, LINGER=str(linger)) | {
        "instances": instances,
        "healthChecks": [check | {"intervalSeconds": 5, "timeoutSeconds": 4, "gracePeriodSeconds": 30}],
    }
    balanced = {
        "ipAddress": {"groups": ["services"], "discovery": {"ports": [{"number": 8000, "name": "http", "protocol": "tcp"}]}},
        "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "web.site.test"},
    }
    return [web | balanced, in_docker(web, "docker-services")]


def database() -> App:
    """It serves the time at which its volume was first used, so a lost volume changes its response."""
    app = python_app("db", "web.py", LINGER="0")
    return app | {
        "cmd": f"[ -s data/created ] || date +%s >data/created; export VERSION=$(cat data/created); {app['cmd']}",
        "instances": 1,
        "ipAddress": {"groups": ["services"]},
        "container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]},
    }


def plain_service(version: str) -> App:
    """Like most images, it exits at once on SIGTERM. It has one instance, and the load balancer serves it."""
    web = web_services(version, instances=1, linger=0)[0]
    labels = web["labels"] | {"HAPROXY_0_VHOST": "plain.site.test"}
    return in_docker(web | {"id": "/plain", "ipAddress": {"discovery": web["ipAddress"]["discovery"]}, "labels": labels}, "docker-services")


def docker_database() -> App:
    app = in_docker(database(), "docker-services")
    del app["ipAddress"]
    app["container"]["volumes"] = [*database()["container"]["volumes"], {"containerPath": "/data", "hostPath": "data", "mode": "RW"}]
    return app


def clients(balancer: str) -> list[App]:
    client = python_app("client", "client.py", RECORDS=RECORDS, DEADLINE=str(DEADLINE), BALANCER=balancer)
    client["constraints"] = [["hostname", "UNIQUE"]]
    return [client | {"ipAddress": {"groups": ["clients"]}}, in_docker(client, "docker-clients")]


@dataclasses.dataclass(frozen=True, order=True)
class Request:
    sent: float
    client: str
    target: str
    ok: bool
    # The response or the error.
    text: str
    seconds: float


class Cluster(TunedLab):
    def prepare_agents(self) -> None:
        for agent in self.hosts("agent"):
            self.on(agent, f"mkdir -p -m 1777 {RECORDS}; docker inspect {IMAGE} || tar -cT /dev/null | docker import - {IMAGE}")

    def launch(self, apps: list[App], *options: str, expected: int = 0) -> None:
        file = self.folder / "apps.json"
        file.write_text(json.dumps(apps))
        status, said = self.run("apps launch", "--file", str(file), *options)
        if status != expected:
            raise Violation(f"`{' '.join(['apps launch', *options])}` exited with {status} instead of {expected}: {failures(said)}")

    def requests(self, since: float) -> list[Request]:
        """Includes the records on former agents. A line that is being written has no closing bracket yet."""
        script = f"awk -F '[[,]' '$2 >= {since} && /]$/' {RECORDS}/*"
        lines = (line for host in self.address if host.startswith("agent") for line in self.on(host, script)[1].splitlines())
        return sorted(Request(*json.loads(line)) for line in lines)

    def await_served(self, version: str, targets: list[str]) -> None:
        """Waits until all clients reach the targets without a failure, and get this version of the web services."""
        end = time.time() + 120
        while True:
            since = time.time()
            time.sleep(3)
            requests = [request for request in self.requests(since) if request.target in targets]
            wrong = [request for request in requests if not request.ok or request.target != "database" and request.text != version]
            served = {(request.client, request.target) for request in requests}
            if not wrong and len(served) == CLIENTS * len(targets):
                return
            if time.time() > end:
                raise Violation(f"version {version} is not served to all {CLIENTS} clients: {wrong[:3] or sorted(served)}")

    def await_green(self) -> None:
        """Waits until both monitoring commands pass, without an `apply`."""
        end = time.time() + GREEN_SECONDS
        for command in ("verify", "status"):
            while (result := self.run(command, "--strict"))[0] != 0 and time.time() < end:
                time.sleep(3)
            if result[0] != 0 or time.time() > end:
                raise Violation(f"`{command} --strict` has not passed within {GREEN_SECONDS} s: {failures(result[1])}")

    def cpu_seconds(self, host: str, unit: str) -> float:
        """The CPU time of a unit's main process and its finished children."""
        stat = self.on(host, f"cat /proc/$(systemctl show -p MainPID {unit} | cut -d = -f 2)/stat")[1]
        return sum(map(int, stat.rpartition(")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")

    def state(self) -> dict[str, Any]:
        """The state of the leading master; empty if there is none."""
        for master in self.hosts("master"):
            curl = ["curl", "-sf", "--noproxy", "*", "-m", "5", f"http://{self.address[master]}:5050/state"]
            done = subprocess.run(["nsenter", f"--net=/run/netns/{self.id}-{master}", *curl], capture_output=True)
            if done.returncode == 0 and "elected_time" in (state := json.loads(done.stdout)):
                return state
        return {}

    def agents_of(self, app: str) -> list[str]:
        state = self.state()
        names = {agent["id"]: agent["hostname"] for agent in state.get("slaves", [])}
        tasks = (task for framework in state.get("frameworks", []) for task in framework["tasks"])
        return [names[task["slave_id"]] for task in tasks if task["name"] == app]

    def task_starts(self) -> set[tuple[str, str | None]]:
        """A task with a volume keeps its ID at a restart, so each ID comes with the time at which Marathon launched the task."""
        said = self.must("apps list")
        events = (json.loads(line) for line in said.splitlines() if line.startswith("{"))
        return {(task["id"], task["since"]) for event in events if event["type"] == "app" for task in event["tasks"]}

    def await_masters(self, command: str = "status") -> None:
        """Waits until Marathon has registered with a leading master, and the command passes."""
        end = time.time() + 300
        while not any(framework["active"] for framework in self.state().get("frameworks", [])) or self.run(command)[0] != 0:
            if time.time() > end:
                raise Violation("the masters have not recovered within five minutes")
            time.sleep(3)

    def balancer_restarts(self, since: float) -> list[tuple[float, float]]:
        """For each restart, the times at which systemd began to stop the load balancer, and had started it again."""
        [host] = self.hosts("marathon-lb")
        journal = self.on(host, f"journalctl -q -o short-unix --since @{since:.0f} _PID=1 UNIT=marathon-lb.service")[1].splitlines()
        stops, starts = ([float(line.split()[0]) for line in journal if f": {verb} " in line] for verb in ("Stopping", "Started"))
        return [(stop, min((start for start in starts if start > stop), default=stop)) for stop in stops]
