"""The common parts of all daemons: log, identity, and termination by signals."""

import logging
import os
import signal
import socket
import sys
import threading

from standin import VERSION, web


class Mistake(Exception):
    """A mistake that the operator must correct. The program prints it and exits with status 1."""


def run(name, flags, work):
    """Runs a daemon of Mesos. `work` starts it and returns its ZooKeeper session."""
    try:
        flags.load(sys.argv[1:], os.environ)
        if "true" in (flags["help"], flags["version"]):
            print(f"mesos {VERSION} (stand-in)")
            return 0
        log_to(name, VERSION, flags["log_dir"], flags["logging_level"])
        web.Tls.load(os.environ)
    except (Mistake, OSError) as mistake:
        print(mistake, file=sys.stderr)
        return 1
    return serve(lambda: work(flags))


def serve(work):
    """Runs a daemon, started by `work`, until it receives a termination signal."""
    ended = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: ended.set())
    # A daemon with a dead thread would still look healthy, so it exits, and systemd restarts it.
    threading.excepthook = lambda failed: give_up(f"{failed.thread.name}: {failed.exc_value!r}")
    try:
        session = work()
    except (Mistake, OSError) as mistake:
        give_up(str(mistake))
    while not ended.wait(0.5):  # a signal that reaches another thread does not end a wait
        pass
    threading.Timer(5, os._exit, [0]).start()  # the client waits for ever if its session ends now
    session.client.stop()  # so that another one leads at once
    os._exit(0)  # other threads may still be answering requests


def give_up(why):
    """Ends the process with status 1, from any thread."""
    logging.error(why)
    os._exit(1)


def log_to(name, version, folder="", level="INFO"):
    """Logs to standard error, and to `<folder>/<name>.INFO`."""
    handlers = [logging.StreamHandler(), *([logging.FileHandler(f"{folder}/{name}.INFO")] if folder else [])]
    style = "%(levelname).1s%(asctime)s.%(msecs)03d %(message)s"
    logging.basicConfig(level=level, format=style, datefmt="%m%d %H:%M:%S", handlers=handlers)
    # The client logs every connection attempt; the election reports the relevant events.
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    logging.info("This is a stand-in for %s %s", name, version)


class Identity:
    """A daemon's address and its name for other processes."""

    def __init__(self, flags, name, port):
        bound = flags["ip"] or socket.gethostbyname(socket.gethostname())
        self.address = (bound, int(flags["port"] or port))
        self.ip = os.environ.get("LIBPROCESS_ADVERTISE_IP", bound)
        self.hostname = flags["hostname"] or (socket.getnameinfo(self.address, 0)[0] if flags["hostname_lookup"] in ("true", "1") else self.ip)
        # The address format of Mesos' processes.
        self.pid = f"{name}@{self.ip}:{self.address[1]}"
        logging.info("This is %s", self.pid)
