"""Boots hosts with the settings of `lab up`, and gives scripts access to them."""

import contextlib
import tomllib
from collections.abc import Iterator

from lab import ROOT
from timed.timer import Row, Timer

# `on HOST SCRIPT`, `each SCRIPT` for all hosts at once, and `ours COMMAND...` for the tool with the benchmark's roles.
FUNCTIONS = r"""
options='-F none -i lab/id_ed25519 -oUserKnownHostsFile=lab/known_hosts -oUser=root'
on() { ssh $options "${address[$1]}" "$2"; }
in_parallel() { for host in "${!address[@]}"; do "$1" "$host" "${2-}" & started+=($!); done; for id in "${started[@]}"; do wait $id; done; }
each() { in_parallel on "$1"; }
ours() { tool --roles "$roles" "$@"; }
"""


@contextlib.contextmanager
def booted(timer: Timer, masters: int, agents: int) -> Iterator[dict[str, Row]]:
    """Scripts get the inventory as `$i`. The result has the costs of booting and, at the end, of deleting the hosts."""
    timer.run("tool lab down --dir lab; rm -rf lab; tool build --release lab --out ../dist; ln -sfn ../dist dist")
    rows = {}
    try:
        rows["`lab up`"] = Row(timer.run(f"tool lab up --dir lab --subnet {timer.subnet} --masters {masters} --agents {agents}"))
        hosts = tomllib.loads((timer.work / "lab/inventory.toml").read_text())["hosts"]
        addresses = " ".join(f"[{host['name']}]={host['address']}" for host in hosts)
        timer.prelude = f"declare -A address=({addresses}); roles='{ROOT}/bench/work/calico-mesos-install' i=lab/inventory.toml{FUNCTIONS}"
        yield rows
    finally:
        rows["`lab down`"] = Row(timer.run("tool lab down --dir lab"))
