#!/usr/bin/python3
# Written by calico-mesos-install: change the inventory, not this file.
"""Passes root's connections to a port of 127.0.0.1 on to a member of etcd, over TLS if the members use it.

The members are tried in the given order. One that stops answering or knows no leader is left, and its connections are
closed, so that programs that wait for a change ask another one. Clients see the relay as the only member.
Runs with Python 3.6 and later.
"""

import argparse
import asyncio
import json
import os
import re
import socket
import ssl
import struct
import sys
from typing import Dict, List, Optional, Set, Tuple
from urllib.parse import urlsplit

Streams = Tuple[asyncio.StreamReader, asyncio.StreamWriter]

# In seconds: the time limit of a connection or a probe, and the pause between probes.
TIMEOUT = 3
INTERVAL = 5
# Docker would connect to the listed members from then on, without a certificate. Clients wait for each answer, so a request
# begins a read.
LIST_MEMBERS = b"GET /v2/members "
FAILURES = (OSError, ValueError, EOFError, asyncio.TimeoutError, asyncio.LimitOverrunError)

# From sock_diag(7).
NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NLM_F_REQUEST = 1
TCP_ESTABLISHED = 1


def is_root(client: Tuple[str, int], server: Tuple[str, int]) -> bool:
    """Whether the other end of a connection is an open socket of root on this host."""
    ends = struct.pack("!HH16s16s", client[1], server[1], socket.inet_aton(client[0]), socket.inet_aton(server[0]))
    request = struct.pack("=BBxxI", socket.AF_INET, socket.IPPROTO_TCP, 1 << TCP_ESTABLISHED)
    request += ends + struct.pack("=Iii", 0, -1, -1)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHHII", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0) + request)
        answer = kernel.recv(4096)
    if struct.unpack_from("=H", answer, 4)[0] != SOCK_DIAG_BY_FAMILY:
        return False
    state, user, inode = struct.unpack_from("=xB62xII", answer, 16)
    # The kernel reports user 0 for a socket that its owner has closed.
    return bool(state == TCP_ESTABLISHED and inode != 0 and user == 0)


def response(status: str, value: object) -> bytes:
    body = json.dumps(value) + "\n"
    head = f"HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\nConnection: close"
    return f"{head}\r\n\r\n{body}".encode()


async def copy(source: Streams, target: asyncio.StreamWriter) -> None:
    """Copies until the source ends, and then closes the target, which ends the other direction as well."""
    reader, writer = source
    try:
        while True:
            data = await reader.read(65536)
            if not data:
                break
            if data.startswith(LIST_MEMBERS):
                url = "http://{}:{}".format(*writer.get_extra_info("sockname"))
                writer.write(response("200 OK", {"members": [{"id": "0", "name": "relay", "peerURLs": [], "clientURLs": [url]}]}))
                break
            target.write(data)
            await target.drain()
    except OSError:
        pass
    finally:
        target.close()


async def refuse(client: Streams, status: str, message: str) -> None:
    """Answers with an error in etcd's form, which its clients show."""
    reader, writer = client
    try:
        # Closing a connection with an unread request would discard the answer.
        await asyncio.wait_for(reader.read(65536), 1)
        writer.write(response(status, {"message": message}))
    except FAILURES:
        pass


async def ask_for_leader(streams: Streams) -> bool:
    """Whether the member knows a leader. Reads the whole response, so that the connection can be used again."""
    reader, writer = streams
    writer.write(b"GET /v2/members/leader HTTP/1.1\r\nHost: localhost\r\n\r\n")
    head = await reader.readuntil(b"\r\n\r\n")
    length = re.search(rb"(?im)^content-length: *(\d+)", head)
    if length:
        await reader.readexactly(int(length.group(1)))
    else:
        await reader.readuntil(b"\r\n0\r\n\r\n")
    return head.startswith(b"HTTP/1.1 200 ")


class Relay:
    """The members, of which the first is in use, and the connections to them."""

    def __init__(self, members: List[str], tls: Optional[ssl.SSLContext]) -> None:
        self.members = members
        self.tls = tls
        self.open: Set[Tuple[str, asyncio.StreamWriter]] = set()
        # By member, the connection of its last probe. A TLS handshake for each would be most of the relay's work.
        self.probes: Dict[str, Streams] = {}

    async def connect(self, member: str) -> Streams:
        url = urlsplit(member)
        return await asyncio.wait_for(asyncio.open_connection(url.hostname, url.port, ssl=self.tls), TIMEOUT)

    def use(self, member: str) -> None:
        if member == self.members[0]:
            return
        print(f"leaving {self.members[0]} for {member}", file=sys.stderr)
        at = self.members.index(member)
        self.members = self.members[at:] + self.members[:at]
        for other, writer in list(self.open):
            if other != member:
                writer.transport.abort()

    async def knows_leader(self, member: str) -> bool:
        streams = self.probes.pop(member, None)
        try:
            if streams is None or streams[0].at_eof() or streams[0].exception():
                if streams:
                    streams[1].close()
                streams = await self.connect(member)
            if await asyncio.wait_for(ask_for_leader(streams), TIMEOUT):
                self.probes[member] = streams
                return True
        except FAILURES:
            pass
        if streams:
            streams[1].transport.abort()
        return False

    async def watch(self) -> None:
        """Finds a member that is silent or cut off from the others, which an open connection does not show."""
        while True:
            await asyncio.sleep(INTERVAL)
            for member in self.members if len(self.members) > 1 else []:
                if await self.knows_leader(member):
                    self.use(member)
                    break

    async def pass_on(self, client: Streams) -> None:
        problems = []
        for member in self.members:
            try:
                reader, writer = await self.connect(member)
            except FAILURES as error:
                problems.append(f"{member}: {str(error) or 'no answer'}")
                continue
            self.use(member)
            self.open.add((member, writer))
            await asyncio.gather(copy(client, writer), copy((reader, writer), client[1]))
            self.open.remove((member, writer))
            return
        await refuse(client, "503 Service Unavailable", "no member of etcd can be reached: " + "; ".join(problems))

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            client = writer.get_extra_info("peername")
            if client and is_root(client, writer.get_extra_info("sockname")):
                await self.pass_on((reader, writer))
            else:
                await refuse((reader, writer), "403 Forbidden", "only root may use the relay to etcd")
        finally:
            writer.close()


def notify_systemd() -> None:
    """Reports that the relay listens, as sd_notify(3) does."""
    address = os.environ.get("NOTIFY_SOCKET")
    if address:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.sendto(b"READY=1", "\0" + address[1:] if address.startswith("@") else address)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, required=True)
    parser.add_argument("--ca", help="the authority of the members' certificates")
    parser.add_argument("--cert", help="this host's certificate")
    parser.add_argument("--key", help="its key")
    parser.add_argument("members", nargs="+", metavar="URL")
    arguments = parser.parse_args()
    tls = None
    if arguments.ca:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if sys.version_info < (3, 10):
            tls.options |= ssl.OP_NO_TLSv1 | ssl.OP_NO_TLSv1_1
        tls.load_verify_locations(arguments.ca)
        if arguments.cert:
            tls.load_cert_chain(arguments.cert, arguments.key)
    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    relay = Relay(arguments.members, tls)
    loop.run_until_complete(asyncio.start_server(relay.serve, "127.0.0.1", arguments.port))
    notify_systemd()
    loop.run_until_complete(relay.watch())


if __name__ == "__main__":
    main()
