"""The network of tasks, created by the plugin that the isolator's module calls."""

import json
import subprocess


class Failure(Exception):
    """The reason why a task cannot be launched."""


class Network:
    """The plugin's protocol: one process for each call, with JSON on standard input and output."""

    def __init__(self, commands, hooked, hostname):
        # None if the module is inactive: tasks that request a network then get the host's.
        self.commands = commands
        # The hook adds the host's name. Without the hook, the plugin reports the name as missing.
        self.host = {"hostname": hostname} if hooked else {}
        # The addresses of containers. Like net-modules, this recovers nothing after a restart of the agent.
        self.known = {}

    def call(self, command, **args):
        """Calls the plugin and returns its answer."""
        kind = "ipam_command" if command in ("allocate", "release") else "isolator_command"
        program, call = self.commands[kind], json.dumps({"command": command, "args": args})
        try:
            ran = subprocess.run([program], input=call, stdout=subprocess.PIPE, text=True, check=False)
            told = json.loads(ran.stdout)
        except (OSError, ValueError) as error:
            raise Failure(f"{command}: {program} has not answered with JSON: {error}") from error
        if told.get("error"):
            raise Failure(told["error"])
        return told

    def allocate(self, container, groups, labels):
        """Allocates an address for a container."""
        own = {"netgroups": groups, "labels": labels, "num_ipv4": 1, "num_ipv6": 0}
        addresses = self.call("allocate", uid=container, **own, **self.host)["ipv4"]
        if not addresses:
            raise Failure("No IPv4 addresses received from IPAM.")
        self.known[container] = addresses
        return addresses

    def isolate(self, container, groups, labels, pid, addresses):
        """Connects the network namespace of a process."""
        own = {"netgroups": groups, "labels": labels, "ipv4_addrs": addresses, "ipv6_addrs": []}
        self.call("isolate", container_id=container, pid=pid, **own, **self.host)

    def clear(self, container):
        """Releases the addresses of a known container, and then removes its network."""
        if container in self.known:
            self.call("release", ips=self.known.pop(container))
            self.call("cleanup", container_id=container, **self.host)
