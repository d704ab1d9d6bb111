#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
# when: {{ not vars.mesos_agent_flags.docker_mesos_image }}
"""Runs `CLIENT -H SOCKET run …` without the task's variables in its arguments, which every user can read. Runs with Python 3.6.

Docker reads the values from a pipe. That format cannot hold every value, so it takes the others from its own environment.
"""

import fcntl
import os
import re
import signal
import sys
from typing import Dict, List, Tuple

Variables = Dict[bytes, bytes]

PATH = b"/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# The names that the loader, a shell, Go or the client itself acts on.
OF_CLIENT = re.compile(
    rb"PATH|HOME|TMPDIR|IFS|ENV|PS4|SHELLOPTS|BASH.*|LD_.*|GCONV_PATH|GLIBC_TUNABLES|GO(DEBUG|GC|MAXPROCS|TRACEBACK)|SSL_CERT_(DIR|FILE)"
    rb"|DOCKERBINARY|DOCKER_(API_VERSION|CERT_PATH|CLI_.*|CONFIG|CONTENT_TRUST.*|CONTEXT|DEFAULT_PLATFORM|HOST|TLS|TLS_VERIFY)"
)
# Docker reads the lines with Go's bufio.Scanner, which drops a final CR and stops at 64 KiB.
LINE = re.compile(r"(?!#)[!-<>-~]+=[^\r\n]*")
LONGEST_LINE = 65000
F_SETPIPE_SZ = 1031


def split(words: List[bytes]) -> Tuple[List[bytes], Variables, List[bytes]]:
    """Returns the other options, the variables, and the words from `--name` on, in the order of `Docker::run` of Mesos 0.28.2."""
    options: List[bytes] = []
    variables: Variables = {}
    while words and words[0].startswith(b"-") and words[0] != b"--name":
        count = 1 if b"=" in words[0] or words[0] == b"--privileged" else 2
        option, words = words[:count], words[count:]
        key, _, setting = b"=".join(option).partition(b"=")
        name, is_set, value = setting.partition(b"=")
        if key in (b"-e", b"--env") and name and is_set:
            variables[name] = value
        else:
            options += option
    return options, variables, words


def fits_file(line: bytes) -> bool:
    try:
        return len(line) <= LONGEST_LINE and bool(LINE.fullmatch(line.decode()))
    except UnicodeDecodeError:
        return False


def pipe_with(content: bytes) -> bytes:
    """Returns a path from which the next program can read the content."""
    reader, writer = os.pipe()
    fcntl.fcntl(writer, F_SETPIPE_SZ, len(content) + 1)
    with open(writer, "wb") as file:
        file.write(content)
    os.set_inheritable(reader, True)
    return b"/proc/self/fd/%d" % reader


def main() -> None:
    words = [os.fsencode(word) for word in sys.argv[1:]]
    options, variables, rest = split(words[4:])
    # The executor has passed the task's variables on to this process, except HOME.
    environment = {name: value for name, value in os.environb.items() if variables.get(name) != value}
    if b"PATH" in variables:
        environment[b"PATH"] = PATH
    lines = []
    for name, value in variables.items():
        # The client's own proxy settings override those in a file.
        if fits_file(name + b"=" + value) and not name.lower().endswith(b"_proxy"):
            lines.append(name + b"=" + value + b"\n")
        elif OF_CLIENT.fullmatch(name):
            sys.exit(f"the task's variable {name.decode(errors='replace')} must be one line of text, since Docker's client would act on it")
        else:
            environment[name] = value
            options += [b"-e", name]
    # Of several files, the last one takes precedence, as Mesos' own options would.
    options += [b"--env-file", pipe_with(b"".join(lines))]
    # Python ignores these, and the client would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execvpe(words[0], words[:4] + options + rest, environment)


if __name__ == "__main__":
    main()
