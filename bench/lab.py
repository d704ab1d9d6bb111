"""Booted hosts with an inventory, their subnets, and connections of tasks: the harness of both benchmark programs."""

import base64
import ipaddress
import json
import os
import pathlib
import platform
import random
import shlex
import shutil
import socket
import ssl
import subprocess
import sys
import threading
import tomllib

ROOT = pathlib.Path(__file__).resolve().parent.parent
# The time limit of a command. Only one that hangs reaches it.
LIMIT = 600
# Apart from the default of `lab up` and from the subnets of the tests.
SUBNETS = ipaddress.ip_network("172.24.0.0/17")


class Violation(Exception):
    """The tool broke a promise."""


def free_subnets(count):
    """Subnets to which this machine has no route. A killed program leaves its lab, so a fixed one may be taken."""
    routes = json.loads(subprocess.run(["ip", "-j", "-4", "route"], capture_output=True, check=True).stdout)
    taken = [ipaddress.ip_network(route["dst"]) for route in routes if route["dst"] != "default"]
    free = [str(subnet) for subnet in SUBNETS.subnets(new_prefix=24) if not any(map(subnet.overlaps, taken))]
    if len(free) < count:
        raise SystemExit(f"this machine has routes to {SUBNETS}: give a free network with --subnet")
    # Programs that start at the same time see the same routes.
    return random.sample(free, count)


def packages(tool, folder, first):
    """The repository of release `lab`, which is built unless it is given."""
    if not first:
        first = folder / "dist"
        subprocess.run([tool, "build", "--release", "lab", "--out", first], check=True, capture_output=True)
    return first


def release_of(repository: pathlib.Path) -> str:
    [release] = [path.name for path in repository.iterdir() if not path.name.startswith(".")]
    return release


class Lab:
    """A lab with its inventory, on which the tool runs."""

    def __init__(self, tool, folder, subnet, masters, agents, *options, reuse=False):
        self.tool, self.folder = tool, folder
        folder.mkdir(parents=True, exist_ok=True)
        self.secrets = folder / "secrets.toml"
        if reuse:
            self.lab("mend", check=True)
            self.lab("up", check=True)
        else:
            # What a killed campaign left behind.
            self.lab("down")
            shutil.rmtree(folder / "tls", ignore_errors=True)
            self.secrets.unlink(missing_ok=True)
            self.lab("up", "--subnet", subnet, "--masters", str(masters), "--agents", str(agents), *options, check=True)
        made = tomllib.loads((folder / "lab/inventory.toml").read_text())
        self.address = {host["name"]: host["address"] for host in made["hosts"]}
        self.access, self.tls = made["access"], made.get("tls", {})
        self.id = json.loads((folder / "lab/lab.json").read_text())["id"]
        self.log = open(folder / "log", "a", buffering=1)

    def lab(self, verb, *arguments, check=False):
        command = [self.tool, "lab", verb, "--dir", self.folder / "lab", *arguments]
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=check)

    def processes(self, host):
        """The systemd-nspawn of a host, and its child, the host's systemd; `None` while the host reboots."""
        nspawn, parents = None, {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
                if words[0].endswith(b"systemd-nspawn") and f"--machine={self.id}-{host}".encode() in words:
                    nspawn = pid
                elif words[0].endswith((b"/systemd", b"/init")):
                    parents[pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1]] = pid
            except OSError:
                continue
        return nspawn, parents.get(nspawn)

    def separate_var(self, host):
        """Moves a host's /var to a file system of its own, which can be filled. It is mounted outside of the host to survive reboots."""
        script = 'cd "$0" && mkdir var && mount -t tmpfs -o size=16g var var && cp -a root/var/. var && mount --bind var root/var'
        nspawn, _ = self.processes(host)
        subprocess.run(["nsenter", "--target", nspawn, "--mount", "--pid", "sh", "-c", script, self.folder.resolve() / "lab/hosts" / host], check=True)
        self.lab("reboot", host, check=True)

    def on(self, host, script):
        """The output of a shell script on a host, and whether it succeeded. It needs neither the host's network nor its sshd."""
        _, first = self.processes(host)
        enter = ["nsenter", "--target", str(first), "--mount", "--uts", "--ipc", "--net", "--pid", "--"]
        command = ["timeout", str(LIMIT), *enter, "sh", "-c", f"cd /; {script}"]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        self.log.write(f"{host}: {script[:200]!r}: {done.returncode} {(done.stdout + done.stderr)[-500:]!r}\n")
        return done.returncode == 0, done.stdout.strip()

    def write(self, tables, roles):
        """Writes the inventory. JSON's strings, numbers and lists are TOML's. A host without roles is stopped."""
        lab = self.folder / "lab"
        tables = {"ssh": {"user": "root", "connect_timeout": "30s", "identity_file": str(lab / "id_ed25519"), "known_hosts": str(lab / "known_hosts")}} | tables
        tables = {"access": self.access, "tls": self.tls} | tables
        text = "".join(f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in table.items())
                       for name, table in tables.items())
        for name, address in self.address.items():
            text += f"[[hosts]]\nname = {json.dumps(name)}\naddress = {json.dumps(address)}\nroles = {json.dumps(roles(name))}\n"
        (self.folder / "inventory.toml").write_text(text)

    def admitting(self, *ports: str) -> dict[str, dict[str, list[str]]]:
        """The table that lets this machine through the firewall to ports that operators do not reach."""
        return {"access.clients": dict.fromkeys(ports, self.access["from"])}

    def marathon_login(self) -> dict[str, str]:
        """The HTTP header with Marathon's password."""
        secret = tomllib.loads(self.secrets.read_text())["marathon_secret"]
        return {"Authorization": "Basic " + base64.b64encode(f"marathon:{secret}".encode()).decode()}

    def etcd_login(self) -> ssl.SSLContext:
        """The first master's certificate, which has access to all keys."""
        tls = self.folder / "tls"
        context = ssl.create_default_context(cafile=tls / "ca.pem")
        context.load_cert_chain(tls / "master-1.pem", tls / "master-1.key")
        return context

    def begin(self, command, *arguments):
        """Starts a command of the tool on the inventory."""
        line = [self.tool, *command.split(), self.folder / "inventory.toml", "--json", *arguments]
        errors = open(self.folder / "stderr", "w+")
        return subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, text=True)

    def run(self, command, *arguments):
        """Runs a command of the tool; its exit status and what it says."""
        process = self.begin(command, *arguments)
        try:
            output, _ = process.communicate(timeout=LIMIT)
        except subprocess.TimeoutExpired:
            process.kill()
            raise Violation(f"`{command}` hangs") from None
        said = output + (self.folder / "stderr").read_text()
        self.log.write(f"=== {command} {' '.join(arguments)}: {process.returncode}\n{said}\n")
        return process.returncode, said

    def must(self, command, *arguments):
        status, said = self.run(command, *arguments)
        if status != 0:
            raise Violation(f"`{command}` ended with {status}: {failures(said)}")
        return said


def failures(said):
    """The errors in the output of a command, in short."""
    found = []
    for line in said.splitlines():
        event = json.loads(line) if line.startswith("{") else {"type": "text", "error": line}
        if event["type"] == "plan" and event.get("steps"):
            found.append(f"{event['host']}: " + ", ".join(f"{step['action']} ({step['reason']})" for step in event["steps"]))
        elif event.get("error") or event.get("ok") is False and event.get("level") != "warned":
            found.append(" ".join(str(event[key]) for key in ("host", "name", "seen", "error") if event.get(key)))
    return "\n    ".join(found)[:3000]


def ask(address, port, line, tls: ssl.SSLContext | None = None):
    """The answer of a service; `None` if it gives none in time or hangs up, `False` if nothing listens."""
    try:
        with (socket.create_connection((address, port), timeout=1) as plain,
              tls.wrap_socket(plain, server_hostname=address) if tls else plain as connection):
            if not line:
                return b""
            connection.sendall(line)
            answer = b""
            while part := connection.recv(4096):
                answer += part
            return answer or None
    except (TimeoutError, ConnectionResetError, ssl.SSLError):
        return None
    except OSError:
        return False


class Connections(threading.Thread):
    """A server on the lab's bridge to which tasks stay connected. Each task says its id, and returns what it receives."""

    # The command of such a task.
    TASK = "exec bash -c 'exec 3<>/dev/tcp/{}/{} && echo \"$MESOS_TASK_ID $HOST\" >&3 && exec cat <&3 >&3'"

    def __init__(self, address):
        super().__init__(daemon=True)
        self.server = socket.create_server((address, 0))
        self.command = self.TASK.format(*self.server.getsockname())
        self.open = {}
        self.start()

    def run(self):
        while True:
            connection, _ = self.server.accept()
            connection.settimeout(20)
            threading.Thread(target=self.greet, args=(connection,), daemon=True).start()

    def greet(self, connection):
        try:
            task, host = connection.makefile().readline().split()
            self.open[task] = (host, connection)
        except (OSError, ValueError):
            connection.close()

    def alive(self):
        """The tasks that answer through their first connections, with their hosts."""
        def answers(connection):
            try:
                connection.sendall(b"?")
                return connection.recv(1) == b"?"
            except OSError:
                return False
        self.open = {task: known for task, known in list(self.open.items()) if answers(known[1])}
        return {task: host for task, (host, _) in self.open.items()}


def set_result(results, heading, result):
    """Replaces the table below a heading of a Markdown file with one that has a row for each entry of `result`."""
    set_table(results, heading, result_table(result))


def result_table(result: dict[str, object]) -> str:
    return "| | result |\n|---|---|\n" + "".join(f"| {key} | {value} |\n" for key, value in result.items())


def set_table(results: pathlib.Path, heading: str, table: str) -> None:
    """Replaces the table below a heading of a Markdown file, and the line with this program's command and this machine."""
    before, mark, rest = results.read_text().partition(f"## {heading}\n")
    section, following, others = rest.partition("\n## ")
    text = "".join(line for line in section.splitlines(keepends=True) if not line.startswith(("|", "Version "))).rstrip()
    command = shlex.join([f"bench/{pathlib.Path(sys.argv[0]).name}", *sys.argv[1:]])
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    mark = mark or f"\n## {heading}\n"
    results.write_text(f"{before}{mark}{text}\n\n{table}\nVersion {version}, measured by `{command}` on {machine()}.\n{following}{others}")


def machine():
    """This machine, for results."""
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") >> 30
    return f"{os.cpu_count()} cores, {memory} GiB, Linux {platform.release()}"
