"""Runs a command in a task, and exits with its status. Runs with Python 3.6 and later.

The arguments are the work directory, the task's ID, the terminal as `ROWS COLUMNS NAME` or nothing, and the command.
"""

import contextlib
import ctypes
import fcntl
import os
import select
import signal
import stat
import struct
import sys
import termios
import time

# `os.execvpe` imports it, which is impossible in the task's file system.
import warnings  # noqa: F401
from typing import Dict, List, Optional, Tuple

from running import DOCKER, Task, all_pids, cgroups, children_by_parent, family, read, running_tasks

Environment = Dict[str, str]

# The variable by which the command's processes are found if the connection is lost.
MARKER = "CALICO_MESOS_INSTALL_EXEC"
# The statuses of `docker exec`.
NO_TASK, NOT_EXECUTABLE, NOT_FOUND = 125, 126, 127
GRACE_SECONDS = 3
CHUNK = 1 << 16


def join(namespace: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(namespace, 0) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def name_of(pid: int) -> bytes:
    return read(f"/proc/{pid}/comm").strip()


class Container:
    """A container of the Mesos containerizer. Its executor is the model, since a task may overwrite its own environment."""

    def __init__(self, task: Task) -> None:
        children = children_by_parent()
        executor = model = next((pid for pid in family(task.pid, children) if name_of(pid) == b"mesos-executor"), task.pid)
        # The executor's child enters an image, and only then becomes the task's user (src/launcher/executor.cpp of 0.28.2).
        if b"\0--rootfs=" in read(f"/proc/{executor}/cmdline"):
            model = next((pid for pid in children.get(executor, []) if not name_of(pid).startswith(b"mesos-")), 0)
        entries = os.fsdecode(read(f"/proc/{executor}/environ")).split("\0")
        self.environment = dict(entry.split("=", 1) for entry in entries if "=" in entry[1:])
        names = ("ns/pid", "ns/ipc", "ns/uts", "ns/net", "ns/mnt", "root", "cwd")
        self.files = {name: os.open(f"/proc/{model}/{name}", os.O_RDONLY) for name in names}
        self.cgroups = [directory for _, directory in cgroups(model)]
        status = dict(line.split(b":", 1) for line in read(f"/proc/{model}/status").splitlines())
        self.users, self.own_groups, self.groups = ([int(number) for number in status[key].split()] for key in (b"Uid", b"Gid", b"Groups"))

    def enter(self) -> None:
        """The process must already be in the PID namespace."""
        for directory in self.cgroups:
            # Its processes must die with the task, and count towards its limits.
            (directory / "cgroup.procs").write_text("0")
        for name in ("ipc", "uts", "net", "mnt"):
            join(self.files[f"ns/{name}"])
        os.fchdir(self.files["root"])
        os.chroot(".")
        os.fchdir(self.files["cwd"])
        # Programs open /dev/stdout again.
        for stream in (0, 1, 2):
            if stat.S_ISFIFO(os.fstat(stream).st_mode) or os.isatty(stream):
                os.fchown(stream, self.users[0], -1)
        os.setgroups(self.groups)
        os.setgid(self.own_groups[0])
        os.setuid(self.users[0])


def become(command: List[str], environment: Environment, container: Optional[Container], terminal: Optional[int]) -> None:
    """Runs in the child, and never returns."""
    status = NO_TASK
    try:
        os.setsid()
        if terminal is not None:
            fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)
            for stream in (0, 1, 2):
                os.dup2(terminal, stream)
        for ignored in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(ignored, signal.SIG_DFL)
        if container:
            container.enter()
        status = NOT_EXECUTABLE
        os.execvpe(command[0], command, environment)
    except OSError as error:
        what = "enter the task" if status == NO_TASK else f"run {command[0]}"
        os.write(2, os.fsencode(f"error: cannot {what}: {error.strerror}\n"))
        status = NOT_FOUND if status != NO_TASK and isinstance(error, FileNotFoundError) else status
    finally:
        os._exit(status)


def open_terminal(rows: str, columns: str) -> Tuple[int, int]:
    outside, inside = os.openpty()
    fcntl.ioctl(inside, termios.TIOCSWINSZ, struct.pack("4H", int(rows), int(columns), 0, 0))
    os.set_blocking(outside, False)
    return outside, inside


def pass_output(terminal: int) -> None:
    with contextlib.suppress(OSError):
        for output in iter(lambda: os.read(terminal, CHUNK), b""):
            sys.stdout.buffer.write(output)
            sys.stdout.buffer.flush()


def supervise(child: int, wakeup: int, terminal: Optional[int]) -> Optional[int]:
    """Returns the child's status, or None once the connection is lost."""
    typed = b""
    while True:
        pid, status = os.waitpid(child, os.WNOHANG)
        if terminal is not None:
            pass_output(terminal)
        if pid:
            return os.WEXITSTATUS(status) if os.WIFEXITED(status) else 128 + os.WTERMSIG(status)
        poll = select.poll()
        poll.register(1, 0)
        poll.register(wakeup, select.POLLIN)
        if terminal is not None:
            poll.register(0, 0 if typed else select.POLLIN)
            poll.register(terminal, select.POLLIN | (select.POLLOUT if typed else 0))
        ready = dict(poll.poll())
        if wakeup in ready:
            os.read(wakeup, CHUNK)
        received = os.read(0, CHUNK) if 0 in ready else None
        if 1 in ready or received == b"":
            return None
        typed += received or b""
        if terminal is not None and typed:
            with contextlib.suppress(BlockingIOError):
                typed = typed[os.write(terminal, typed) :]


def stop(child: int, marker: str) -> None:
    """Docker does not stop a command when its client exits."""
    entry, deadline = f"{MARKER}={marker}".encode(), time.monotonic() + GRACE_SECONDS

    def send(*signals: int) -> bool:
        pids = [pid for pid in all_pids() if entry in read(f"/proc/{pid}/environ").split(b"\0")]
        for pid, number in ((pid, number) for pid in pids for number in signals):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return bool(pids)

    send(signal.SIGTERM, signal.SIGHUP)
    while send() and time.monotonic() < deadline:
        time.sleep(0.1)
    send(signal.SIGKILL)
    os.kill(child, signal.SIGKILL)
    # Mesos cannot destroy a PID namespace that has an unreaped process.
    os.waitpid(child, 0)


def main() -> int:
    (work, task_id, described), command = sys.argv[1:4], sys.argv[4:]
    task = next((task for task in running_tasks(work, task_id) if task.pid), None)
    if not task:
        raise ProcessLookupError(f"{task_id} is not running on this agent")
    screen, marker = described.split(), os.urandom(8).hex()
    extra = {MARKER: marker, **({"TERM": screen[2]} if screen else {})}
    container = None if task.is_docker else Container(task)
    if container:
        environment = {**container.environment, **extra}
        join(container.files["ns/pid"])
    else:
        environment = dict(os.environ)
        options = ["-it" if screen else "-i", *(f"--env={key}={value}" for key, value in extra.items())]
        command = [*DOCKER, "exec", *options, task.container, *command]
    outside, inside = open_terminal(*screen[:2]) if screen else (None, None)
    wakeup, waker = os.pipe()
    os.set_blocking(waker, False)
    signal.set_wakeup_fd(waker)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    child = os.fork()
    if child == 0:
        become(command, environment, container, inside)
    status = supervise(child, wakeup, outside)
    if status is None:
        stop(child, marker)
    return NO_TASK if status is None else status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except OSError as failure:
        print(f"error: cannot enter the task: {failure}", file=sys.stderr)
        sys.exit(NO_TASK)
