"""The events of the week: an operator's routine work."""

import json
import re
import signal
import subprocess
import time

from lab import Violation
from week.cluster import BY_NAME, POLICY, RECORDS, WEB_SERVICES, Cluster, clients, database, docker_database, plain_service, web_services

# The seconds for which a state is kept, so that clients meet it.
DWELL = 10
# The collision with the old executor happens in most restarts, but not in all.
DATABASE_RESTARTS = 3
BALANCER_OUTAGE = "requests through this load balancer fail"


class Week:
    """Starts with one master. The lab's other hosts are spare ones."""

    def __init__(self, cluster: Cluster, dns_servers: list[subprocess.Popen[bytes]], deployments: int) -> None:
        self.cluster, self.dns_servers, self.deployments = cluster, dns_servers, deployments
        self.spare = {host["name"]: host for host in cluster.inventory["hosts"]}
        cluster.inventory |= POLICY | {"hosts": []}
        self.version = "1"
        # The agents whose drain a plan has announced during the current event.
        self.drained: set[str] = set()
        self.is_balancer_restart_announced = False
        self.targets = list(BY_NAME)
        # What the current event has measured itself.
        self.figures: list[str] = []

    def install(self, agents: int, has_balancer: bool) -> None:
        balancer = ""
        self._add("master-1", *(f"agent-{number + 1}" for number in range(agents)))
        if has_balancer:
            name, host = list(self.spare.items())[-1]
            host["roles"], balancer = ["marathon-lb", "calico-node"], host["address"]
            self._add(name)
            self.targets.append("balancer")
        self._change("apply")
        self.cluster.prepare_agents()
        self.cluster.launch([database(), *web_services(self.version), *clients(balancer)])
        self.cluster.await_served(self.version, self.targets)

    def _add(self, *hosts: str) -> None:
        self.cluster.inventory["hosts"] += map(self.spare.pop, hosts)

    def _change(self, command: str, *options: str) -> None:
        events = [json.loads(line) for line in self.cluster.must(command, "--yes", *options).splitlines() if line.startswith("{")]
        if not events[-1]["changes"]:
            raise Violation(f"`{command}` changed nothing")
        plans = [event for event in events if event["type"] == "plan"]
        self.is_balancer_restart_announced |= any(BALANCER_OUTAGE in step["reason"] for plan in plans for step in plan["steps"])
        self.drained |= {plan["host"] for plan in plans if any(step["action"] == "drain" for step in plan["steps"])}

    def _apply_without_restarts(self) -> None:
        before = self.cluster.task_starts()
        self._change("apply")
        if restarted := before - self.cluster.task_starts():
            raise Violation(f"these tasks were restarted: {sorted(restarted)}")
        self.figures.append(f"0 of {len(before)} tasks restarted")

    def _deploy(self, linger: int = 2) -> None:
        self.version = str(int(self.version) + 1)
        self.cluster.launch(web_services(self.version, linger=linger))

    def _deploy_and_go_back(self, broken: str) -> None:
        self.cluster.launch(web_services(broken), "--timeout", f"{2 * DWELL}s", expected=1)
        self.cluster.launch(web_services(self.version), "--force")
        self.cluster.launch(web_services(broken), "--timeout", f"{4 * DWELL}s", "--rollback-on-failure", expected=1)

    def _set_gc_delay(self, delay: str) -> None:
        self.cluster.inventory["vars"].setdefault("mesos_agent_flags", {})["gc_delay"] = delay
        self._change("apply")

    def _on_agents(self, script: str) -> None:
        for agent in self.cluster.hosts("agent"):
            self.cluster.on(agent, script)

    def _on_master(self, script: str) -> None:
        if not self.cluster.on("master-1", script)[0]:
            raise Violation(f"`{script}` failed on master-1")
        self.cluster.await_masters()

    def strict(self) -> None:
        self.cluster.must("status", "--strict")
        self.cluster.must("verify", "--strict")

    def deploy(self) -> None:
        for _ in range(self.deployments):
            self._deploy()

    def deploy_without_delay(self) -> None:
        """The second deployment replaces tasks that exit at once."""
        self._deploy(linger=0)
        self._deploy()

    def deploy_docker_image(self) -> None:
        self.cluster.launch([plain_service("0")])
        try:
            self._on_agents(f"touch {RECORDS}/.plain")
            for version in range(self.deployments):
                self.cluster.launch([plain_service(str(version + 1))])
        finally:
            self._on_agents(f"rm -f {RECORDS}/.plain")
        self.cluster.must("apps remove", "/docker-plain")

    def restart_database(self) -> None:
        """`status` must pass at once, since a failure is reported for only two minutes."""
        self.cluster.launch([docker_database()])
        for _ in range(DATABASE_RESTARTS):
            self.cluster.must("apps restart", "/docker-db")
            self.cluster.must("status", "--strict")
        self.cluster.must("apps remove", "/docker-db")

    def deploy_after_agent_restart(self) -> None:
        """The restarted agents do not release the addresses of the old tasks."""
        self._set_gc_delay("3days")
        self._deploy()

    def idle(self) -> None:
        """Measures two rounds of the service that releases leaked addresses."""
        seconds, agent = 60, self.cluster.hosts("agent")[0]
        before = self.cluster.cpu_seconds(agent, "address-cleanup")
        time.sleep(seconds)
        percent = 100 * (self.cluster.cpu_seconds(agent, "address-cleanup") - before) / seconds
        self.figures.append(f"address-cleanup used {percent:.2f}% of a CPU")
        if percent >= 1:
            raise Violation("address-cleanup uses too much CPU time")

    def restart(self) -> None:
        self.cluster.must("apps restart", *(f"/{name}" for name in WEB_SERVICES))

    def scale(self) -> None:
        for instances in (4, 2):
            self.cluster.launch(web_services(self.version, instances))

    def back_up(self) -> None:
        file = self.cluster.folder / "week.backup"
        file.unlink(missing_ok=True)
        self.cluster.must("backup", "--out", str(file))

    def crash(self) -> None:
        self._deploy_and_go_back("crashes")

    def never_listen(self) -> None:
        self._deploy_and_go_back("never-listens")

    def respond_500(self) -> None:
        self._deploy_and_go_back("responds-500")

    def missing_name(self) -> None:
        """The clients look one up every second."""
        time.sleep(DWELL)

    def silent_dns(self) -> None:
        self.dns_servers[0].send_signal(signal.SIGSTOP)
        time.sleep(DWELL)
        self.dns_servers[0].send_signal(signal.SIGCONT)

    def add_agent(self) -> None:
        self._add("agent-3")
        self._change("apply")
        self.cluster.prepare_agents()

    def reboot_agents(self) -> None:
        self._change("reboot", "--limit", "@agent")

    def agent_flag(self) -> None:
        self._set_gc_delay("6days")

    def renew_certificates(self) -> None:
        self.cluster.inventory["tls"] = self.cluster.tls | {"validity": "8000d", "renew_before": "3700d"}
        self._apply_without_restarts()

    def remove_agent(self) -> None:
        """Removes an agent other than the database's: of those with a client, the one with the most web tasks."""
        cluster = self.cluster
        name = max(sorted({*cluster.agents_of("client")} - {*cluster.agents_of("db")}), key=cluster.agents_of("web").count)
        [host] = [host for host in cluster.inventory["hosts"] if host["name"] == name]
        host["roles"] = []
        self._change("apply")
        cluster.inventory["hosts"].remove(host)
        self._change("apply")

    def reboot_master(self) -> None:
        self._change("reboot", "--limit", "master-1")

    def master_flag(self) -> None:
        self.cluster.inventory["vars"]["mesos_master_flags"] = {"offer_timeout": "10mins"}
        self._change("apply")

    def restart_marathon(self) -> None:
        self._on_master("systemctl restart marathon")

    def stop_zookeeper(self) -> None:
        self._on_master("systemctl stop zookeeper && sleep 30 && systemctl start zookeeper")

    def power_off_master(self) -> None:
        """The deployment shows whether names and the load balancer follow changes again."""
        self.cluster.lab("power-off", "master-1", check=True)
        time.sleep(120)
        self.cluster.lab("up", check=True)
        self.cluster.favour_agents()
        self.cluster.await_masters()
        self._deploy()

    def three_masters(self) -> None:
        self._add("master-2", "master-3")
        self._apply_without_restarts()
        self._start_docker_task_without("master-1")

    def _start_docker_task_without(self, master: str) -> None:
        self.cluster.lab("power-off", master, check=True)
        try:
            self.cluster.await_masters("apps list")
            self.cluster.launch([plain_service("0")])
            self.cluster.must("apps remove", "/docker-plain")
        finally:
            self.cluster.lab("up", check=True)
        self.figures.append(f"a Docker task started while {master} was off")

    def new_secret(self) -> None:
        file = self.cluster.secrets
        file.write_text(re.sub(r"(?m)^(mesos_agent|marathon)_secret\b.*\n", "", file.read_text()))
        self._change("apply")
