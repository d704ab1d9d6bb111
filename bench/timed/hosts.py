"""Boots hosts with the settings of `lab up`, and gives scripts access to them."""

import contextlib
import pathlib
import shlex
from collections.abc import Iterator

from lab import ROOT, Lab, release_of
from timed.timer import Timer

# `on HOST SCRIPT`, `each SCRIPT` for all hosts at once, and `ours COMMAND...` for the tool with the benchmark's roles.
FUNCTIONS = r"""
options='-F none -i lab/id_ed25519 -oUserKnownHostsFile=lab/known_hosts -oUser=root'
on() { ssh $options "${address[$1]}" "$2"; }
in_parallel() { for host in "${!address[@]}"; do "$1" "$host" "${2-}" & started+=($!); done; for id in "${started[@]}"; do wait $id; done; }
each() { in_parallel on "$1"; }
ours() { tool --roles "$roles" "$@"; }
"""
NEW_NOTE = 'sed -i "s/^bench_note = .*/bench_note = $SRANDOM/" $i'


@contextlib.contextmanager
def booted(timer: Timer, masters: int, agents: int, packages: pathlib.Path | None = None) -> Iterator[Lab]:
    """Scripts get the inventory as `$i`. Without `packages`, the hosts get the stubs."""
    if not packages:
        timer.run("tool build --release lab --out ../dist")
    repository = (packages or timer.directory / "dist").resolve()
    timer.run("tool lab down --dir lab; rm -rf lab")
    lab = Lab(timer.tool, timer.work, timer.subnet, masters, agents, "--release", release_of(repository))
    try:
        addresses = " ".join(f"[{name}]={address}" for name, address in lab.address.items())
        timer.prelude = f"declare -A address=({addresses}); roles='{ROOT}/bench/work/calico-mesos-install' i=lab/inventory.toml{FUNCTIONS}"
        timer.run(f"""ln -sfn {shlex.quote(str(repository))} dist; sed -i 's|^repo = .*|repo = "../dist"|' $i""")
        yield lab
    finally:
        lab.lab("down")


def add_notes(timer: Timer) -> None:
    """Gives each host ten files that no service reads. `NEW_NOTE` changes them."""
    timer.run("""sed -i 's/^roles = \\[/&"bench-notes", /' $i; printf '[vars]\\nbench_note = 0\\n' >>$i""")
