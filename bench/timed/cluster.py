"""The commands that work on a cluster, which has the settings of `lab up` and the stubs."""

import json
import tomllib

from timed.hosts import NEW_NOTE, add_notes, booted
from timed.timer import Plain, Row, Timer

SSH = Plain("`ssh true`", "each true")


def plain_installation(timer: Timer) -> tuple[float, float]:
    """The seconds to install the packages that the plan uploads, and to remove them."""
    files = {path.stem: path for path in timer.work.glob("dist/lab/*/*/*.rpm")}
    for event in map(json.loads, timer.output("ours plan $i --json").splitlines()):
        if event["type"] == "plan":
            rpms = (f"{files[step['package']]}\n" for step in event["steps"] if step["action"] == "upload")
            (timer.work / f"{event['host']}.rpms").write_text("".join(rpms))
    install = """install() { scp -q $options $(<"$1.rpms") "${address[$1]}:" && on "$1" 'dnf -y install *.rpm'; }; in_parallel install"""
    return timer.run(install).seconds, timer.run("""each 'dnf -y remove $(rpm -qp --qf "%{NAME} " *.rpm)'""").seconds


def inspect(timer: Timer) -> None:
    for name, command in [("`validate --hosts`", "validate --hosts"), ("`plan`", "plan"), ("`apply`, nothing to do", "apply --yes"),
                          ("`status`", "status"), ("`verify`", "verify")]:
        timer.time(name, f"ours {command} $i", SSH, rounds=3)
    timer.time("`policy --import`", "ours policy $i --import", Plain("`ssh true` to one host", "on agent-1 true"), rounds=3)
    timer.time("`logs`", "rm -rf logs; ours logs $i --out logs", Plain("`ssh journalctl`", "each 'journalctl --since -1h'"))
    timer.time("`report`", "ours report last --html run.html", rounds=3)


def marathon(timer: Timer, *requests: str) -> Plain:
    """Sends requests of the form `METHOD PATH [OPTION...]` from the first master."""
    secret = tomllib.loads((timer.work / "lab/secrets.toml").read_text())["marathon_secret"]
    ask = f'ask() {{ curl -sSfL -u marathon:{secret} -H Content-Type:application/json -X $1 "$HOSTNAME:8080/v2/$2" "${{@:3}}"; }}'
    wait = r"""while ask GET apps?embed=apps.deployments | grep '"deployments": *\[{'; do sleep 0.2; done"""
    (timer.work / "requests").write_text("\n".join([ask, *(f"ask {request}" for request in requests), wait]))
    return Plain("`ssh curl`, until the deployment ends", "on master-1 'bash -e' <requests")


def on_call(timer: Timer, app: dict[str, object]) -> None:
    one = Plain("`ssh true` to one host", "on agent-1 true")
    timer.time("`apps list` of one application", "ours apps list $i /ours/0", SSH, rounds=3)
    timer.time("`apps top`", "ours apps top $i", SSH, rounds=3)
    timer.time("`status --prometheus`", "ours status $i --prometheus cluster.prom", SSH, rounds=3)
    timer.time("`policy --blocked`", "ours policy $i --blocked", SSH)
    timer.time("`report --inventory`", "ours report --inventory $i", one, rounds=3)
    timer.time("`apps exec`", "ours apps exec $i /ours/0 -- true", one, rounds=3)
    timer.time("`apps run`", "ours apps run $i /ours/0 -- true", one)
    data = f"head -c {timer.size.megabytes}MB /dev/zero"
    plain = Plain("`ssh cat`", f"on agent-1 '{data}' | wc -c")
    timer.time_copy("`apps exec`, streaming", f"ours apps exec $i /ours/0 -- {data} | wc -c", plain)
    timer.time("`apps scale`", "ours apps scale $i /ours/0 6", marathon(timer, """PUT apps/plain/0 -d '{"instances": 6}'"""))
    (timer.work / "changed.json").write_text(json.dumps(app | {"id": "/ours/0", "mem": 33}))
    timer.run("ours apps launch $i --file changed.json")
    timer.time("`apps rollback`", "ours apps rollback $i /ours/0", marathon(timer, """PUT apps/plain/0 -d '{"mem": 33}'"""))


def applications(timer: Timer) -> None:
    """Ends without any application, after timing the commands that only look at the cluster."""
    app, numbers = {"cmd": "echo started; exec sleep 86400", "cpus": 0.01, "mem": 32, "instances": 5}, range(timer.size.apps)
    (timer.work / "apps.json").write_text(json.dumps([app | {"id": f"/ours/{number}"} for number in numbers]))
    launches = (f"PUT apps/plain/{number} -d '{json.dumps(app)}'" for number in numbers)
    timer.time("`apps launch`", "ours apps launch $i --file apps.json", marathon(timer, *launches))
    timer.time("`apps list`", "ours apps list $i", marathon(timer, "GET apps?embed=apps.tasks")._replace(name="`ssh curl`"), rounds=3)
    tail = Plain("`ssh tail`", "each 'tail /var/lib/mesos/slaves/*/*/*/*/ours_0.*/runs/latest/std* || :'")
    timer.time("`apps logs`", "ours apps logs $i /ours/0", tail, rounds=3)
    on_call(timer, app)
    timer.time("`apps restart`", "ours apps restart $i /ours/0", marathon(timer, "POST apps/plain/0/restart"))
    inspect(timer)
    timer.time("`apps remove`", "ours apps remove $i /ours", marathon(timer, *(f"DELETE apps/plain/{number}" for number in numbers)))


def changes(timer: Timer) -> None:
    timer.time("`verify --tasks`", "ours verify $i --tasks")
    timer.run(NEW_NOTE)
    timer.time("`apply`, ten files on each host", "ours apply $i --yes", SSH)
    timer.time("`rollback`", "ours rollback $i --yes", SSH)
    timer.run("sed -i 's/^bench_note = .*/bench_note = 0/' $i")
    reboot = """on agent-2 'touch /run/before && systemctl reboot' || :
        until on agent-2 '! test -e /run/before && systemctl is-system-running --wait'; do sleep 0.5; done"""
    timer.time("`reboot` of one agent", "ours reboot $i --yes --limit agent-2", Plain("`ssh reboot`, until it has booted", reboot))


def import_cluster(timer: Timer) -> None:
    """The import refuses masters with credentials, and reads etcd without a certificate."""
    timer.run(r"""sed -i '/^\[access\]/a secrets = false' $i; printf '[tls]\nmode = "off"\n' >>$i; ours apply $i --yes""")
    timer.run(r"""mkdir -p .ssh; printf 'IdentityFile %s\nUserKnownHostsFile %s\n' "$PWD"/lab/{id_ed25519,known_hosts} >.ssh/config""")
    timer.time("`init --import`", 'HOME=$PWD tool init --import "root@${address[master-1]}"', SSH, rounds=3)


def measure(timer: Timer) -> None:
    sizes = timer.size.masters, timer.size.agents
    timer.run("tool lab down --dir lab; rm -rf lab")
    timer.time("`lab up`", f"tool lab up --dir lab --subnet {timer.subnet} --masters {sizes[0]} --agents {sizes[1]}")
    timer.time("`lab down`", "tool lab down --dir lab")
    with booted(timer, *sizes):
        installation, removal = plain_installation(timer)
        import_cluster(timer)
    with booted(timer, *sizes):
        add_notes(timer)
        timer.keep("`apply`, first run", Row(timer.run("ours apply $i --yes"), "`scp`, `dnf install`", installation))
        applications(timer)
        changes(timer)
        timer.keep("`reset`", Row(timer.run("ours reset $i --yes"), "`ssh dnf remove`", removal))
