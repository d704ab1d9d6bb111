# Written by calico-mesos-install: change the inventory, not this file.
"""The few ZooKeeper requests that the tool's programs need (zookeeper.jute). Runs with Python 3.6 and later.

Only ZooKeeper hosts have a client.
"""

import io
import socket
import struct
from typing import Callable, List, NamedTuple, Set, Tuple, TypeVar

# In seconds.
TIMEOUT = 10

# `OpCode` in ZooDefs.java, and `Code` in KeeperException.java.
CREATE = 1
GET_DATA = 4
SET_DATA = 5
GET_ACL = 6
SET_ACL = 7
GET_CHILDREN = 8
AUTH = 100
CLOSE = -11
NO_NODE = -101
NO_AUTH = -102
BAD_VERSION = -103
NODE_EXISTS = -110
ANY_VERSION = -1

# `Perms` in ZooDefs.java.
READ = 1
ALL = 31

# A scheme and an ID.
Identity = Tuple[bytes, bytes]
Acl = List[Tuple[int, Identity]]
ANYONE = (b"world", b"anyone")
Result = TypeVar("Result")


class Address(NamedTuple):
    login: bytes
    servers: List[str]
    path: bytes


class Refused(Exception):
    """The server returned an error code that concerns the znode."""

    def __init__(self, code: int) -> None:
        super().__init__(f"ZooKeeper's error {code}")
        self.code = code


def number(value: int) -> bytes:
    return struct.pack(">i", value)


def text(value: bytes) -> bytes:
    return number(len(value)) + value


def encode_acl(acl: Acl) -> bytes:
    return number(len(acl)) + b"".join(number(rights) + text(scheme) + text(name) for rights, (scheme, name) in acl)


class Reader:
    """Reads the fields of a response."""

    def __init__(self, source: io.BufferedIOBase) -> None:
        self.source = source

    def take(self, length: int) -> bytes:
        taken = self.source.read(length) if 0 <= length < 2**26 else b""
        if len(taken) != length:
            raise ConnectionError("its answer is cut off, or not ZooKeeper's")
        return taken

    def number(self) -> int:
        return int.from_bytes(self.take(4), "big", signed=True)

    def text(self) -> bytes:
        return self.take(self.number())


class Session:
    """A connection to one server, authenticated with all these logins."""

    def __init__(self, connection: socket.socket, logins: Set[bytes]) -> None:
        self.connection = connection
        self.answers = Reader(connection.makefile("rb"))
        # The protocol's version, the last transaction seen, the timeout in milliseconds, and no earlier session.
        self.exchange(struct.pack(">iqiq", 0, 0, 30000, 0) + text(bytes(16)))
        for login in logins:
            self.call(AUTH, number(0) + text(b"digest") + text(login))

    def exchange(self, request: bytes) -> Reader:
        self.connection.sendall(text(request))
        return Reader(io.BytesIO(self.answers.text()))

    def call(self, operation: int, arguments: bytes = b"") -> Reader:
        request_id = -4 if operation == AUTH else 1
        answer = self.exchange(number(request_id) + number(operation) + arguments)
        _, _, code = struct.unpack(">iqi", answer.take(16))
        if code in (NO_NODE, NO_AUTH, BAD_VERSION, NODE_EXISTS):
            raise Refused(code)
        if code:
            raise ConnectionError(f"it answers with error {code}")
        return answer

    def children(self, path: bytes) -> List[bytes]:
        does_not_watch = b"\0"
        try:
            answer = self.call(GET_CHILDREN, text(path) + does_not_watch)
        except Refused:
            return []
        return [path + b"/" + answer.text() for _ in range(answer.number())]

    def get_acl(self, path: bytes) -> Acl:
        answer = self.call(GET_ACL, text(path))
        return [(answer.number(), (answer.text(), answer.text())) for _ in range(answer.number())]

    def set_acl(self, path: bytes, acl: Acl) -> None:
        self.call(SET_ACL, text(path) + encode_acl(acl) + number(ANY_VERSION))

    def create(self, path: bytes, data: bytes, acl: Acl) -> None:
        persistent = number(0)
        self.call(CREATE, text(path) + text(data) + encode_acl(acl) + persistent)

    def get_data(self, path: bytes) -> Tuple[bytes, int]:
        """Returns a znode's data and version."""
        does_not_watch = b"\0"
        answer = self.call(GET_DATA, text(path) + does_not_watch)
        data = answer.text()
        # In `Stat`, two transaction IDs and two times precede the version.
        answer.take(32)
        return data, answer.number()

    def set_data(self, path: bytes, data: bytes, version: int) -> None:
        self.call(SET_DATA, text(path) + text(data) + number(version))


def connect(server: str) -> socket.socket:
    host, _, port = server.rpartition(":")
    connection = socket.create_connection((host, int(port)), timeout=3)
    connection.settimeout(TIMEOUT)
    return connection


def on_any_server(address: Address, work: Callable[[str], Result]) -> Result:
    causes = []
    for server in address.servers:
        try:
            return work(server)
        except (OSError, Refused) as error:
            causes.append(f"{server} ({error})")
    raise ConnectionError(f"no server of ZooKeeper answers: {', '.join(causes)}")


def read_address(file: str) -> Address:
    with open(file, "rb") as source:
        scheme, _, rest = source.read().strip().partition(b"://")
    login, _, rest = rest.rpartition(b"@")
    servers, _, path = rest.partition(b"/")
    if scheme != b"zk" or not servers or not path.strip(b"/"):
        raise ValueError(f"{file} has no address of ZooKeeper with a path")
    return Address(login, servers.decode().split(","), b"/" + path.rstrip(b"/"))
