"""A client for etcd's v2 keys API, with the address and certificates from Calico's environment variables."""

import json
import os
import re
import socket
import sys
import time
import urllib.parse

ROOT = "/calico/"


class Failed(Exception):
    """A failed operation, with a message for the user or the caller."""


class Refused(Failed):
    """An error in an answer of etcd."""


class Etcd:
    """The keys below /calico/, named without this prefix."""

    def __init__(self, authority="ETCD_AUTHORITY", scheme="ETCD_SCHEME"):
        # The defaults are for missing variables, not for empty ones.
        self.authority = os.environ.get(authority, "127.0.0.1:2379")
        self.scheme = os.environ.get(scheme, "http")
        if not re.fullmatch(r"[\w.-]+:\d+", self.authority):
            raise Failed(f"Invalid {authority}. Address must take the form <address>:<port>.")
        if self.scheme not in ("http", "https"):
            raise Failed(f"Invalid protocol scheme in {scheme}.")
        self.tls = None
        if self.scheme == "https":
            import ssl

            try:
                self.tls = context = ssl.create_default_context(cafile=os.environ.get("ETCD_CA_CERT_FILE"))
                # Calico's etcd library speaks nothing else.
                context.set_ciphers("DEFAULT@SECLEVEL=0")
                context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1
                context.load_cert_chain(os.environ.get("ETCD_CERT_FILE", ""), os.environ.get("ETCD_KEY_FILE"))
            except OSError as error:
                raise Failed(f"ETCD_CA_CERT_FILE, ETCD_CERT_FILE or ETCD_KEY_FILE: {error}") from error

    def request(self, method, path, form="", timeout=10):
        """Returns status, head and body of an answer. Importing urllib would take longer than most commands do."""
        host, port = self.authority.split(":")
        headers = f"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {len(form)}"
        plain = socket.create_connection((host.encode(), port), timeout)
        if self.scheme == "https" and not self.tls:
            raise OSError("no certificate")
        with self.tls.wrap_socket(plain, server_hostname=host) if self.scheme == "https" else plain as connection:
            connection.sendall(f"{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n{form}".encode())
            head, _, body = connection.makefile("rb").read().decode().partition("\r\n\r\n")
        return int(head[9:12]), head, body

    def ask(self, method, key, query="", value=None, timeout=10):
        """Returns status, index and body of an answer; 404 is a missing key, 403 a folder, 412 an unmet condition."""
        path = f"/v2/keys{ROOT}{urllib.parse.quote(key)}{query}"
        form = "" if value is None else urllib.parse.urlencode({"value": value})
        try:
            status, head, body = self.request(method, path, form, timeout)
            if status >= 300 and status not in (403, 404, 412):
                raise Refused(f"etcd refused {key}: {body}")
            index = re.search(r"X-Etcd-Index: (\d+)", head)
            return status, int(index[1]) if index else 0, json.loads(body) if status < 300 else {}
        except (OSError, ValueError) as error:
            # The wording of Calico's own programs.
            raise Failed(f"etcd at {self.authority}: No more machines in the cluster ({error})") from error

    def tree(self):
        """Returns a consistent snapshot of all keys with their values, and its index in etcd."""
        _, index, body = self.ask("GET", "", "?recursive=true")
        values, nodes = {}, [body.get("node", {})]
        while nodes:
            node = nodes.pop()
            if "value" in node:
                values[node["key"].removeprefix(ROOT)] = node["value"]
            nodes += node.get("nodes", [])
        return values, index

    def wait(self, index, seconds):
        """Waits until a key changes after this index, for at most the given time."""
        try:
            self.ask("GET", "", f"?recursive=true&wait=true&waitIndex={index + 1}", timeout=seconds)
        except Failed as failure:
            # etcd refuses an index that is too old, which also means that keys have changed.
            if not isinstance(failure, Refused) and not isinstance(failure.__cause__, TimeoutError):
                raise

    def follow(self, keep):
        """Calls `keep` with all keys after each change and after some seconds without one, forever."""
        while True:
            try:
                tree, index = self.tree()
                keep(tree)
                self.wait(index, seconds=10)
            except (Failed, OSError, ValueError, KeyError) as failure:
                # Without etcd, or with invalid data in it, the current configuration stays in force.
                print(failure, file=sys.stderr, flush=True)
                time.sleep(1)

    def read(self, key):
        """Returns a key's value, if any, and the condition for `put` that it is still the same."""
        node = self.ask("GET", key, "?quorum=true")[2].get("node")
        return (json.loads(node["value"]), f"?prevIndex={node['modifiedIndex']}") if node else (None, "?prevExist=false")

    def put(self, key, value, condition=""):
        """Writes a key, and returns whether the condition was met."""
        return self.ask("PUT", key, condition, json.dumps(value))[0] < 400

    def create(self, key, value):
        """Creates a key; an existing one is left unchanged."""
        self.put(key, value, "?prevExist=false")

    def remove(self, key):
        """Removes a key with everything below it, and returns whether it existed."""
        return self.ask("DELETE", key, "?recursive=true")[0] != 404


def below(tree, folder):
    """Returns the parsed values of all keys below a folder, by their names relative to it."""
    return {key.removeprefix(folder): json.loads(tree[key]) for key in sorted(tree) if key.startswith(folder)}
