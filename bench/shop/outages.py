"""Takes hosts away for overlapping times."""

import contextlib
import random
import threading
from collections.abc import Iterator

from shop.cluster import Shop
from shop.observer import Observer


class Outages:
    def __init__(self, shop: Shop, observer: Observer) -> None:
        self.shop, self.observer = shop, observer
        # The lab runs one command at a time.
        self.lab = threading.Condition()
        self.choice = threading.Lock()
        self.taken: list[str] = []
        self.cut: set[str] = set()
        self.off: set[str] = set()

    def take(self, chance: random.Random, hosts: list[str]) -> str | None:
        """Draws a host that has had no outage in this sequence."""
        with self.choice:
            host = next((host for host in chance.sample(hosts, len(hosts)) if host not in self.taken), None)
            self.taken += [host] if host else []
            return host

    @contextlib.contextmanager
    def disconnected(self, host: str) -> Iterator[None]:
        with self.lab:
            self.lab.wait_for(lambda: host not in self.off)
            self.shop.lab("cut", host, check=True)
            self.cut.add(host)
        self.observer.note(f"{host} is disconnected")
        try:
            yield
        finally:
            with self.lab:
                self.cut.remove(host)
                self.lab.notify_all()
                self.shop.lab("mend", host, check=True)
            self.observer.note(f"{host} is reconnected")

    @contextlib.contextmanager
    def powered_off(self, hosts: list[str]) -> Iterator[None]:
        """`lab up` boots all hosts, so power returns only when all other power losses are over."""
        with self.lab:
            # A blackout follows the other outages of its hosts.
            self.lab.wait_for(lambda: not set(hosts) & (self.cut | self.off))
            self.shop.hardware.cut_power(hosts)
            self.off |= set(hosts)
        self.observer.note(f"{', '.join(hosts)} lost power")
        try:
            yield
        finally:
            with self.lab:
                self.off -= set(hosts)
                self.lab.notify_all()
                self.lab.wait_for(lambda: not self.off)
                self.observer.note(f"power returns to {', '.join(hosts)}")
                self.shop.lab("up", check=True)
            self.shop.favour_agents()
