#!/usr/bin/python3 -IS
# Written by calico-mesos-install: change the inventory, not this file.
# when: {{ cluster.packages is having(package="mesos", below="1.0") and "mesos" not in cluster.provided }}
"""Copies the output of `docker inspect`, hiding the PIDs of containers other than executors. `mesos-docker` explains why."""

import json
import sys

containers = json.load(sys.stdin.buffer)
for container in containers:
    variables = (container.get("Config") or {}).get("Env") or []
    is_executor = any(variable.startswith("MESOS_EXECUTOR_ID=") for variable in variables)
    # Mesos also inspects images, which have no state.
    if "State" in container and not is_executor:
        container["State"]["Pid"] = 0
sys.stdout.buffer.write(json.dumps(containers, indent=4, ensure_ascii=False).encode() + b"\n")
