"""The commands that contact no host."""

import functools
import http.server
import os
import tempfile
import threading

from timed.timer import Plain, Timer

RELEASE = """description = "A package of random files"
compatibility = "unchecked"
source_date_epoch = 1464739200
[packages.files]
version = "1"
[packages.files.sources.files]
kind = "download"
url = "{url}"
"""
SPEC = """[% set license = "MIT" %][% include "preamble.tera" -%]
Summary: Random files
BuildArch: noarch
Source0: {{ package.sources[0] }}
%description
Random files.
%prep
%setup -q -n files
%build
%install
install -D -m 0644 -t %{buildroot}/usr/share/files *
%files
/usr/share/files
[% include "changelog.tera" -%]
"""


def inventory(agents: int) -> str:
    """As after `init --import`, each agent has a reverse name."""
    numbers = f"{{1..{agents}}}"
    return ('[cluster]\nname = "many"\nrelease = "0.28"\ncontainerizers = ["mesos", "docker"]\n'
            '[[hosts]]\nname = "master-{1..3}"\naddress = "10.199.0.{1..3}"\nroles = ["master"]\n'
            f'[[hosts]]\nname = "agent-{numbers}"\naddress = "10.200.0.{numbers}"\nroles = ["agent"]\n'
            f'vars = {{ host_reverse_name = "old-{numbers}.example.org" }}\n')


def netgroups(count: int) -> str:
    def rules(group: int) -> list[str]:
        return [f"allow tcp from netgroup g{(group + step) % count} to ports {8000 + step}" for step in (1, 2, 7)]
    return "".join(f"[netgroups.g{group}]\ninbound = {rules(group)}\noutbound = ['allow']\n" for group in range(count))


def inventories(timer: Timer) -> None:
    (timer.work / "inventory.toml").write_text(inventory(timer.size.inventory_agents))
    (timer.work / "policy.toml").write_text(inventory(2) + netgroups(timer.size.groups))
    timer.time("`init`", f"tool init --agents {timer.size.inventory_agents}", rounds=3)
    timer.time("`validate`", "tool validate inventory.toml", rounds=3)
    # A disk would take minutes to write and delete so many files.
    with tempfile.TemporaryDirectory(dir="/dev/shm") as out:
        timer.time("`render`", f"tool render inventory.toml --out {out}/a", Plain("`cp -r` of its output", f"cp -r {out}/a {out}/b"))
    timer.time("`explain`", "tool explain inventory.toml --host agent-1", rounds=3)
    timer.time("`policy`", "tool policy policy.toml", rounds=3)
    timer.time("`policy --from --to`", "tool policy policy.toml --from g2 --to g1 --port 8001", rounds=3)
    timer.time("`apps render`", "tool apps render inventory.toml", rounds=3)
    timer.time("`docs`, `schema`, `completions` and `man` together", "tool docs; tool schema; tool completions bash; tool man --out man")


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass


def packages(timer: Timer) -> None:
    timer.run("rm -rf ./*; mkdir -p files data/specs/releases")
    for number in range(timer.size.source_files):
        (timer.work / f"files/{number}").write_bytes(os.urandom(50_000).hex().encode())
    timer.run("tar -c files | gzip -1 >files.tar.gz")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(QuietHandler, directory=timer.work)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/files.tar.gz"
        (timer.work / "data/specs/releases/files.toml").write_text(RELEASE.format(url=url))
        (timer.work / "data/specs/files.spec.tera").write_text(SPEC)
        options = "--data data --release files --cache cache"
        download = Plain("`curl`, `sha256sum`", f"curl -sSf --noproxy '*' -o plain.tar.gz {url} && sha256sum plain.tar.gz")
        timer.time("`sources lock`", f"tool sources lock {options}", download)
        timer.run("rm -r cache")
        timer.time("`sources fetch`", f"tool sources fetch {options}", download)
        server.shutdown()
    timer.time("`sources verify`", f"tool sources verify {options}", Plain("`sha256sum`", "sha256sum plain.tar.gz"), rounds=3)
    timer.time("`sources list`", f"tool sources list {options}", rounds=3)
    rebuild = 'rpmbuild --define "_topdir $PWD/rpm" --rebuild "$(find dist -name "*.src.rpm")" && createrepo_c rpm/RPMS'
    timer.time("`build`", f"tool build {options}", Plain("`rpmbuild --rebuild`, `createrepo_c`", rebuild))
    timer.time("`build`, nothing to do", f"tool build {options}", rounds=3)
