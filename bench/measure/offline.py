"""What thousands of hosts cost without a connection to any."""

import json
import os
import re
import statistics
import tempfile

import light
from shell import call, cost

# Notes the time at which the page is laid out, in its title.
STOPWATCH = "<script>document.body.offsetHeight; document.title = performance.now()</script></body>"


def stages(tool, scale, folder, count):
    """Time and peak memory of `validate`, and of the stages of `plan`."""
    inventory = folder / "many.toml"
    inventory.write_text(light.inventory(count))
    runs = {"validate": cost(tool, "validate", inventory)}
    few = folder / "few.toml"
    few.write_text(light.inventory(100))
    for line in [*call(scale, "stages", inventory).splitlines(), call(scale, "tasks", few).strip()]:
        what, took, memory = line.split("\t")
        runs[what] = {"seconds": float(took), "memory": int(memory)}
    return {"hosts": count, "runs": runs}


def page(tool, journal, folder, count):
    """The size of the report page, and the time in which Chromium opens it, for a journal whose only host is repeated."""
    begin, *lines = journal.read_text().splitlines()
    begin = json.loads(begin)
    [host] = begin["hosts"]
    names = [f"agent-{number}" for number in range(count)]
    begin["hosts"] = [host | {"name": name} for name in names]
    copies = (line.replace(host["name"], name) for line in lines for name in (names if host["name"] in line else names[:1]))
    many, html = folder / "many.jsonl", folder / "many.html"
    many.write_text("\n".join([json.dumps(begin), *copies, ""]))
    call(tool, "report", many, "--html", html)
    html.write_text(html.read_text().replace("default-src 'none'", "default-src 'unsafe-inline'").replace("</body>", STOPWATCH))
    with tempfile.TemporaryDirectory() as profile:
        chromium = ["chromium", "--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-sync",
                    "--disable-component-update", *["--no-sandbox"] * (os.geteuid() == 0), f"--user-data-dir={profile}", "--dump-dom"]
        took = [float(re.search("<title>(.*)</title>", call(*chromium, html.as_uri()))[1]) / 1000 for _ in range(3)]
    return {"hosts": count, "bytes": html.stat().st_size, "seconds": statistics.median(took)}
