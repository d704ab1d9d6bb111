"""Runs the steps of `explain` as a plain script on all hosts at once. A first run is compared with this."""

import collections
import concurrent.futures
import re
import shlex
import subprocess
import threading

from lab import Lab, Violation

STEP = re.compile(r"^## \d+\. ([^\n]*)\n(.*?)(?=^## \d+\. |\Z)", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"^(```+)sh\n(.*?)\n\1$", re.MULTILINE | re.DOTALL)
NEEDS = re.compile(r"need `([^`]+)` to be healthy on (\d+) of")
HEALTHY = re.compile(r"Wait until `(.*)\.service` is healthy")
SECRET = re.compile(r"to `[^`/]+(/[^`]+)` in the output directory")
# In seconds, for all steps of a host.
TIMEOUT = 600


class Installation:
    """The hosts wait for each other where their pages say so. A needed role has a unit of the same name."""

    def __init__(self, lab: Lab, pages: dict[str, str]) -> None:
        """The lab's directory must have the output of `render` as `rendered`."""
        self.lab, self.pages = lab, pages
        self.healthy: collections.Counter[str] = collections.Counter()
        self.changed = threading.Condition()

    def run(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(self.pages)) as pool:
            list(pool.map(self.follow, self.pages))

    def follow(self, host: str) -> None:
        """Follows a page in one shell. The copies share its connection."""
        keys = self.lab.folder / "lab"
        options = ["-Fnone", f"-oIdentityFile={keys}/id_ed25519", f"-oUserKnownHostsFile={keys}/known_hosts", "-oUser=root",
                   f"-oHostName={self.lab.address[host]}", "-oControlMaster=auto", f"-oControlPath={keys}/%n"]
        command = ["timeout", str(TIMEOUT), "ssh", *options, host, "bash"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as shell:
            execute(shell, "true")
            for heading, text in STEP.findall(self.pages[host]):
                code = CODE.search(text)
                if needs := NEEDS.search(text):
                    self.wait_for(needs[1], int(needs[2]))
                elif code and heading.startswith("Copy the packages"):
                    for program, *words in map(shlex.split, code[2].splitlines()):
                        subprocess.run([program, "-q", *options, *words], cwd=self.lab.folder, stdin=subprocess.DEVNULL, check=True)
                elif code and (secret := SECRET.search(text)):
                    content = shlex.quote((self.lab.folder / f"rendered/{host}{secret[1]}").read_text())
                    execute(shell, f"printf %s {content} | install -D -m 0600 /dev/stdin {secret[1]}\n{code[2]}")
                elif code:
                    execute(shell, code[2])
                with self.changed:
                    self.healthy.update(HEALTHY.findall(heading))
                    self.changed.notify_all()

    def wait_for(self, role: str, hosts: int) -> None:
        with self.changed:
            if not self.changed.wait_for(lambda: self.healthy[role] >= hosts, TIMEOUT):
                raise Violation(f"{role} has not become healthy by hand")


def execute(shell: subprocess.Popen[str], commands: str) -> None:
    """Waits until a shell has run commands. `plan` judges the result afterwards."""
    assert shell.stdin and shell.stdout
    print(f"{{\n{commands}\n}} </dev/null; echo 'step done'", file=shell.stdin, flush=True)
    said = []
    for line in shell.stdout:
        if line.endswith("step done\n"):
            return
        said.append(line)
    raise Violation(f"the shell ended in:\n{commands}\n{''.join(said)}")
