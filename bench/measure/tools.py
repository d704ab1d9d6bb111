"""The compared tools. Each one's `run` gives hosts the same package, files and services, with its own files in `bench/work`."""

import json
import os
import pathlib
import subprocess
import sys
import time
from typing import Any

from hosts import TUNED
from shell import ROOT, Failed, busy, call

WORK = ROOT / "bench/work"
UNIT = WORK / "calico-mesos-install/templates/bench/unit"


def profile(command: list[str | pathlib.Path]) -> tuple[dict[str, float], dict[str, Any]]:
    """Runs an `apply`. Returns the seconds of each phase with the processor time of the tool and of the whole machine, and the summary."""
    marks, before, lines = [("start", time.monotonic())], busy(), []
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    for line in process.stdout:
        lines.append(line)
        if '"type":"phase"' in line:
            marks.append((json.loads(line)["phase"], time.monotonic()))
    _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise Failed(f"`apply` failed:\n{''.join(lines)[-4000:]}")
    marks.append(("end", time.monotonic()))
    phases = {}
    # A run with several plans repeats its phases.
    for (phase, begin), (_, end) in zip(marks, marks[1:]):
        phases[phase] = phases.get(phase, 0) + end - begin
    costs = {"all": marks[-1][1] - marks[0][1], "tool": usage.ru_utime + usage.ru_stime, "machine": busy() - before}
    return phases | costs, json.loads(lines[-1])


class Ours:
    name = "calico-mesos-install"

    def __init__(self, program, folder, rpm):
        self.program, self.inventory, self.repository = program, folder / "inventory.toml", rpm.parents[3]

    def run(self, hosts, value=0, note=0, mirrors=(), packages=""):
        """One `apply`; its profile."""
        text = (f'[cluster]\nname = "bench"\nrelease = "lab"\ncontainerizers = ["mesos"]\n'
                f'[packages]\nrepo = "{self.repository}"\n{packages}\n'
                f'[ssh]\nuser = "root"\nidentity_file = "{hosts[0].key}"\nknown_hosts = "{hosts[0].known_hosts}"\n'
                f'[rollout]\nagents_at_once = "100%"\n'
                f'[vars]\nbench_value = {value}\nbench_note = {note}\nname_resolution = "dns"\n')
        for host in hosts:
            roles = ["package-mirror"] if host in mirrors else ["bench", "bench-notes"]
            text += (f'[[hosts]]\nname = "{host.name}"\naddress = "{host.address}"\nroles = {json.dumps(roles)}\n'
                     f'ssh = {{ address = "{host.door}", port = {host.port} }}\n')
        self.inventory.write_text(text)
        command = [self.program, "--roles", WORK / self.name, "apply", self.inventory, "--yes", "--json", "--skip-check", "names"]
        return profile(command)[0]


class Rival:
    """A tool from PyPI, in a virtual environment of the benchmark."""

    def __init__(self, folder, rpm):
        self.folder, self.venv, self.data = folder, folder / "venv", {"rpm": str(rpm), "unit": str(UNIT)}
        if not self.venv.exists():
            call(sys.executable, "-m", "venv", self.venv)
        call(self.venv / "bin/pip", "install", "--quiet", "--requirement", WORK / "requirements.txt")


class Pyinfra(Rival):
    name = "pyinfra"

    def run(self, hosts, value=0, note=0):
        data = self.data | {"value": value, "note": note, "ssh_user": "root", "ssh_key": str(hosts[0].key),
                            "ssh_known_hosts_file": str(hosts[0].known_hosts)}
        entries = [(host.name, data | {"ssh_hostname": host.door, "ssh_port": host.port}) for host in hosts]
        (self.folder / "inventory.py").write_text(f"hosts = {entries!r}\n")
        call(self.venv / "bin/pyinfra", "-y", "inventory.py", WORK / "pyinfra/deploy.py", cwd=self.folder)


class Ansible(Rival):
    name = "Ansible"

    def settings(self):
        return {"LC_ALL": "C.UTF-8", "ANSIBLE_CONFIG": str(WORK / "ansible/ansible.cfg")}

    def run(self, hosts, value=0, note=0):
        options = " ".join(TUNED + hosts[0].options)
        data = self.data | {"value": value, "note": note, "ansible_user": "root", "ansible_ssh_common_args": options}
        entries = {host.name: {"ansible_host": host.door, "ansible_port": host.port} for host in hosts}
        inventory = self.folder / "inventory.json"
        inventory.write_text(json.dumps({"all": {"hosts": entries, "vars": data}}))
        call(self.venv / "bin/ansible-playbook", "-i", inventory, WORK / "ansible/play.yml", env=os.environ | self.settings())


class Mitogen(Ansible):
    name = "Mitogen"

    def settings(self):
        plugins = next(self.venv.glob("lib/*/site-packages/ansible_mitogen/plugins/strategy"))
        return super().settings() | {"ANSIBLE_STRATEGY": "mitogen_free", "ANSIBLE_STRATEGY_PLUGINS": str(plugins)}


RIVALS = [Pyinfra, Mitogen, Ansible]
