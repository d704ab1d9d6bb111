"""Usage: connect.py UID PROTOCOL,ADDRESS,PORT... Prints the arguments that this user reaches."""

import os
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

DNS_QUERY = b"\0\1\1\0\0\1\0\0\0\0\0\0\6leader\5mesos\0\0\1\0\1"


def reaches(target):
    protocol, address, port = target.split(",")
    kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
    family, *_, place = socket.getaddrinfo(address, port, type=kind)[0]
    with socket.socket(family, kind) as connection:
        connection.settimeout(3)
        try:
            connection.connect(place)
            if protocol == "udp":
                connection.send(DNS_QUERY)
                connection.recv(512)
        except socket.timeout:
            # Other UDP services ignore the query, whereas a firewall would have rejected it.
            return protocol == "udp" and port != "53"
        except OSError:
            return False
    return True


os.setuid(int(sys.argv[1]))
targets = sys.argv[2:]
with ThreadPoolExecutor(len(targets)) as pool:
    for index, is_reached in enumerate(pool.map(reaches, targets)):
        if is_reached:
            print(targets[index])
