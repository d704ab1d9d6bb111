"""The compared tools, whose own files are in `bench/work`."""

import json
import os
import pathlib
import subprocess
import sys
import time
from typing import Any

from shell import ROOT, Failed, busy, call

WORK = ROOT / "bench/work"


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

    def run(self, hosts, value=0, note=0):
        """One `apply`; its profile."""
        text = (f'[cluster]\nname = "bench"\nrelease = "lab"\ncontainerizers = ["mesos"]\n'
                f'[packages]\nrepo = "{self.repository}"\n'
                f'[ssh]\nuser = "root"\nidentity_file = "{hosts[0].key}"\nknown_hosts = "{hosts[0].known_hosts}"\n'
                # Plain SSH, whose work this must equal, installs no firewall and generates no keys.
                f'[access]\nfirewall = "external"\n[tls]\nmode = "off"\n'
                f'[rollout]\nagents_at_once = "100%"\n'
                f'[vars]\nbench_value = {value}\nbench_note = {note}\nname_resolution = "dns"\n')
        for host in hosts:
            text += (f'[[hosts]]\nname = "{host.name}"\naddress = "{host.address}"\nroles = ["bench", "bench-notes"]\n'
                     f'ssh = {{ address = "{host.door}", port = {host.port} }}\n')
        self.inventory.write_text(text)
        command = [self.program, "--roles", WORK / self.name, "apply", self.inventory, "--yes", "--json", "--skip-check", "names"]
        return profile(command)[0]


class Pyinfra:
    """The rival, installed from PyPI into a virtual environment of the benchmark."""

    name = "pyinfra"

    def __init__(self, folder):
        self.folder, self.venv = folder, folder / "venv"
        if not self.venv.exists():
            call(sys.executable, "-m", "venv", self.venv)
        call(self.venv / "bin/pip", "install", "--quiet", "--requirement", WORK / "requirements.txt")
