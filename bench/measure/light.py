"""Hosts that only answer: one sshd, in a network namespace of its own, stands for thousands of them.

All are as the inventory wants them, so a plan is empty, and what a run costs is the tool's own. `measure` runs this file in the
namespace, whose loopback device counts the bytes.
"""

import json
import os
import pathlib
import resource
import subprocess
import sys
import time
import tomllib

from shell import ROOT, call, cost

MASTERS = 5
# The input begins with the command. `read` takes the next line, the mark of the answer. The rest is read as a host does it.
ANSWER = """set -- $SSH_CONNECTION
length=${{SSH_ORIGINAL_COMMAND#*head -c }}
head -c "$((${{length%%)*}} + 6))" >/dev/null
printf '\\036calico-mesos-install\\036'
read -r mark
cat >/dev/null
printf 'begin\\t%s\\nclock\\t%s\\n' "$mark" "$(date +%s)"
cat "{folder}/answers/$3"
printf 'end\\t%s\\t%s\\n' "$mark" "$(date +%s)"
"""


def inventory(count, more=""):
    """An inventory with all roles of both containerizers, whose packages the hosts have themselves."""
    roles = [tomllib.loads(path.read_text()) for path in (ROOT / "roles").glob("*.toml")]
    packages = {name for role in roles for key in ("packages", "optional_packages") for name in role.get(key, [])}
    # Each table is a network of its own, a /24.
    hosts = [("master", 0, MASTERS), *(("agent", before, min(250, count - before)) for before in range(MASTERS, count, 250))]
    tables = [f'[[hosts]]\nname = "{role}-{{{before + 1}..{before + number}}}"\naddress = "10.64.{network}.{{1..{number}}}"\n'
              f'roles = ["{role}"]\n' for network, (role, before, number) in enumerate(hosts)]
    return (f'[cluster]\nname = "light"\nrelease = "lab"\ncontainerizers = ["mesos", "docker"]\n'
            f'[packages]\nprovided = {json.dumps(sorted(packages))}\n{more}' + "".join(tables))


def start_sshd(folder):
    """An sshd with Debian's limits that answers for every address."""
    for name in ("host", "client"):
        if not (folder / name).exists():
            call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name)
    (folder / "answer").write_text(ANSWER.format(folder=folder))
    (folder / "known_hosts").write_text("* " + " ".join((folder / "host.pub").read_text().split()[:2]) + "\n")
    (folder / "sshd_config").write_text(f"""Port 22\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/client.pub\nStrictModes no
PermitRootLogin yes\nUsePAM no\nUseDNS no\nPidFile none\nSetEnv HOME={folder}\nForceCommand sh {folder}/answer\n""")
    os.makedirs("/run/sshd", exist_ok=True)
    sshd = subprocess.Popen(["/usr/sbin/sshd", "-D", "-e", "-f", folder / "sshd_config"], stderr=subprocess.DEVNULL)
    while "0016 00000000:0000 0A" not in pathlib.Path("/proc/net/tcp").read_text():
        time.sleep(0.05)
    return sshd


def inside(tool, scale, folder, count):
    """The figures of one plan, as JSON."""
    folder = pathlib.Path(folder)
    (folder / "answers").mkdir(parents=True, exist_ok=True)
    call("ip", "link", "set", "lo", "up")
    call("ip", "route", "add", "local", "10.64.0.0/16", "dev", "lo")
    sshd = start_sshd(folder)
    try:
        ssh = f'[ssh]\nuser = "root"\nidentity_file = "{folder}/client"\nknown_hosts = "{folder}/known_hosts"\n'
        (folder / "inventory.toml").write_text(inventory(count, ssh))
        call(scale, "answers", folder / "inventory.toml", folder / "answers")
        passed = lambda: int(pathlib.Path("/proc/net/dev").read_text().partition("lo:")[2].split()[0])
        before = passed()
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        # The exit status is 0 only if all hosts have answered and have nothing to do.
        figures = cost(tool, "plan", folder / "inventory.toml", "--detailed-exitcode", "--json", cwd=folder)
        return figures | {"hosts": count, "bytes": passed() - before}
    finally:
        sshd.terminate()
        sshd.wait()


def measure(tool, scale, folder, count):
    """What a plan for `count` hosts costs on which nothing is to do."""
    return json.loads(call("unshare", "--net", sys.executable, __file__, tool, scale, folder, count))


if __name__ == "__main__":
    *paths, number = sys.argv[1:]
    print(json.dumps(inside(*paths, int(number))))
