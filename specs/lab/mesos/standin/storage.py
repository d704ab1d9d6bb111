"""The agent's work directory: the registration checkpoint and the garbage collector."""

import json
import os
import pathlib
import shutil
import struct
import time
from collections.abc import Callable
from typing import Any, Optional

# A field number that `SlaveInfo` does not use. It carries the stub's own view of the agent, as JSON.
OWN_FIELD = 15
STATES = {"TASK_RUNNING": 1, "TASK_FINISHED": 2, "TASK_FAILED": 3, "TASK_KILLED": 4}


def field(number: int, content: bytes) -> bytes:
    """Encodes a length-delimited protobuf field."""
    length, prefix = len(content), b""
    while length > 0x7F:
        length, prefix = length >> 7, prefix + bytes([length & 0x7F | 0x80])
    return bytes([number << 3 | 2]) + prefix + bytes([length]) + content


def append_update(path: str, status: dict[str, Any]) -> None:
    """Appends a `StatusUpdateRecord` in the real agent's format."""
    timestamp = b"\x31" + struct.pack("<d", status["timestamp"])
    message = bytes([0x10, STATES[status["state"]]]) + field(4, status["message"].encode()) + timestamp
    record = field(2, field(4, message + (bytes([0x40, status["healthy"]]) if "healthy" in status else b"")))
    with open(path, "ab") as file:
        file.write(struct.pack("<I", len(record)) + record)


def write_slave_info(path: pathlib.Path, info: dict[str, Any]) -> None:
    """Writes the scalar resources in the real agent's format and, like it, without fsync."""
    message = field(1, info["hostname"].encode())
    for name, value in info["resources"].items():
        if not isinstance(value, str):
            message += field(3, field(1, name.encode()) + b"\x10\x00" + field(3, b"\x09" + struct.pack("<d", value)))
    message += field(OWN_FIELD, json.dumps(info).encode())
    path.with_suffix(".new").write_bytes(struct.pack("<I", len(message)) + message)
    path.with_suffix(".new").replace(path)


def read_slave_info(path: pathlib.Path) -> Any:
    """Returns None for a missing or empty file. Earlier stubs wrote only the JSON, and the first one indented it."""
    content = path.read_bytes() if path.exists() else b""
    if content.startswith(b'{\n  "'):
        return json.loads(content)
    return json.loads(content[content.index(b'{"hostname"') :]) if content else None


def collect_garbage(work_dir: str, delay: float, agent: Optional[str], in_use: Callable[[], set[str]]) -> None:
    """Deletes sandboxes `delay` seconds after their mtime, through any mount in them, as src/slave/gc.cpp does. Never returns."""
    agents = pathlib.Path(work_dir, "slaves")
    old = [path for path in agents.glob("*") if path.name != agent]
    for path in old:
        os.utime(path)
    while True:
        sandboxes = [path for path in agents.glob("*/frameworks/*/executors/*/runs/*") if not any(map(path.is_relative_to, old))]
        for path in [*old, *sandboxes]:
            if path.is_dir() and time.time() - path.stat().st_mtime > delay and str(path) not in in_use():
                shutil.rmtree(path, ignore_errors=True)
        time.sleep(min(delay / 4, 60))
