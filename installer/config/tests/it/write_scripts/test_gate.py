"""Tests the installed volume-gate against the host's ZooKeeper, and a stub of Marathon on its port."""

import http.server
import json
import subprocess
import sys
import threading
import unittest
import unittest.mock
import urllib.error
import urllib.request
import uuid
from pathlib import Path

DIRECTORY = Path("/usr/local/libexec/calico-mesos-install")
STATE = Path("/var/lib/calico-mesos-install")
sys.path.insert(0, str(DIRECTORY))
from marathon_client import Marathon  # noqa: E402
from volume_store import Store, open_session  # noqa: E402
from zookeeper_client import ALL, ANYONE, number, read_address, text  # noqa: E402

ADDRESS = read_address("/etc/marathon/conf/zk")
ZNODE = ADDRESS.path + b"/volume-history"
VOLUME = {"containerPath": "data", "persistent": {"size": 1}}
DELETE = 2


def task(number, state=None):
    unique = uuid.UUID(fields=(number, 0, 0x1000, 0x80, 0, 0))
    listed = {"id": f"shop_db.{unique}", "host": "a1", "localVolumes": [{"persistenceId": f"shop_db#data#{unique}"}]}
    return listed | ({"state": state, "stagedAt": "1", "startedAt": None if state == "TASK_STAGING" else "1"} if state else {})


class Stub(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "null")
        self.server.requests.append((self.command, self.path.partition("?")[0], body))
        self.server.logins.add(self.headers["Authorization"])
        self.send_response(404 if "other" in self.path else self.server.status)
        self.end_headers()
        self.wfile.write(json.dumps({"app": self.server.app, "apps": [self.server.app]}).encode())

    do_POST = do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


stub = http.server.ThreadingHTTPServer(("10.0.0.1", 8080), Stub)
threading.Thread(target=stub.serve_forever, daemon=True).start()


def request(path, method="POST"):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return opener.open(urllib.request.Request(f"http://10.0.0.1:5054{path}", method=method)).read().decode()


def launch(listed, content):
    return request(f"/launch/shop_db/{listed['id'][-36:]}/{content}")


def command(verb, *tasks):
    return json.loads(subprocess.check_output([DIRECTORY / "volume-gate", verb, "/shop/db", *(it["id"] for it in tasks)]))


def standings():
    return [it["standing"] + " (dropped)" * it["is_dropped"] for it in json.loads(request("/volumes", "GET"))["/shop/db"]["tasks"]]


def list_app(instances, *tasks, **keys):
    stub.app = {"id": "/shop/db", "version": "1", "instances": instances, "tasks": tasks}
    stub.app |= {"container": {"type": "MESOS", "volumes": [VOLUME]}} | keys


class Gate(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with open_session(ADDRESS) as session:
            session.create(ADDRESS.path, b"", [(ALL, ANYONE)])

    def setUp(self):
        stub.requests, stub.logins, stub.status = [], set(), 200

    def tearDown(self):
        stub.status = 200
        list_app(0)
        standings()
        with open_session(ADDRESS) as session:
            session.call(DELETE, text(ZNODE) + number(-1))

    def test_a_replacement_waits_and_is_released_when_the_data_returns(self):
        list_app(1, task(1, "TASK_LOST"), task(2, "TASK_STAGING"))
        self.assertEqual(launch(task(2), "empty"), f"wait {task(2)['id']} mesos")
        list_app(1, task(1), task(2))
        self.assertEqual(standings(), ["replica", "spare"])
        self.assertIn(("POST", "/v2/tasks/delete", {"ids": [task(2)["id"]]}), stub.requests)
        self.assertEqual([launch(task(n), "used").split()[0] for n in (2, 1)], ["deny", "start"])
        self.assertEqual(len(stub.logins - {None}), 1)

    def test_an_application_can_opt_out_of_waiting(self):
        list_app(1, task(1, "TASK_LOST"), task(2, "TASK_STAGING"), residency={"taskLostBehavior": "RELAUNCH_AFTER_TIMEOUT"})
        self.assertEqual(launch(task(2), "empty").split()[0], "start")
        self.assertEqual(standings(), ["orphaned", "replica"])

    def test_volumes_from_before_the_history_wait_for_a_choice_unless_one_is_running(self):
        list_app(1, task(1), task(2, "TASK_STAGING"))
        self.assertEqual((launch(task(2), "used").split()[0], standings()), ("wait", ["undecided"] * 2))
        command("adopt", task(2), task(2))
        self.assertEqual((launch(task(2), "used").split()[0], standings()), ("start", ["orphaned", "replica"]))
        list_app(1, task(1), task(2, "TASK_RUNNING"))
        self.assertIn("is running", command("release", task(2))["refusal"])

    def test_a_crash_during_a_scale_down_does_not_change_which_replica_stays(self):
        list_app(2, task(1, "TASK_RUNNING"), task(2, "TASK_RUNNING"))
        standings()
        failure = {"taskId": task(2)["id"], "state": "TASK_FAILED", "message": "Command terminated", "timestamp": "2"}
        list_app(1, task(1), task(2), lastTaskFailure=failure)
        self.assertEqual([launch(task(n), "used").split()[0] for n in (1, 2)], ["deny", "start"])

    def test_a_gate_never_overwrites_what_another_has_stored(self):
        list_app(1)
        standings()
        list_app(1, task(1, "TASK_STAGING"), task(2, "TASK_STAGING"))
        others = []

        def decide(known):
            others.append(others or launch(task(2), "empty"))
            return known.history.decide(known.app, task(1)["id"], True, False)

        self.assertEqual(Store(Marathon(Path("/etc")), STATE).change("/shop/db", decide), "deny")
        self.assertEqual(others[0].split()[0], "start")

    def test_an_unfinished_recovery_of_format_1_is_continued(self):
        source, target = ({"task": task(n)["id"], "host": "a1", "volumes": [f"shop_db#data#{n}"]} for n in (1, 2))
        record = {"format": 1, "app": "/shop/db", "instances": 1, "sources": [source], "targets": [target], "released": [], "untouched": []}
        file = STATE / "recoveries/shop_db.json"
        file.parent.mkdir(parents=True)
        file.write_text(json.dumps(record))
        list_app(0, task(2))
        standings()
        self.assertIn(("PUT", "/v2/apps/shop/db", {"instances": 1}), stub.requests)
        list_app(1, task(2, "TASK_STAGING"))
        self.assertEqual((launch(task(2), "empty").split()[0], standings()), ("wait", ["replica (dropped)", "spare"]))
        self.assertFalse(file.exists())

    def test_a_history_of_format_1_is_read_and_a_later_one_rejected(self):
        def store(format):
            history = {"instances": 1, "replicas": {task(2)["id"]: "stopped"}, "former": [task(1)["id"]], "is_queried": True}
            with open_session(ADDRESS) as session:
                session.set_data(ZNODE, json.dumps({"format": format, "apps": {"/shop/db": history}}).encode(), -1)

        list_app(1, task(1), task(2))
        standings()
        store(2)
        self.assertRaises(urllib.error.HTTPError, standings)
        store(1)
        self.assertEqual(standings(), ["orphaned", "replica"])

    def test_the_volumes_of_other_frameworks_start(self):
        list_app(0)
        standings()
        self.assertEqual(request(f"/launch/other/{uuid.uuid1()}/used"), "start")

    def test_there_is_no_decision_without_a_leader(self):
        stub.status = 503
        self.assertRaises(urllib.error.HTTPError, launch, task(1), "used")

    def test_another_user_on_marathons_port_gets_no_password(self):
        with unittest.mock.patch("subprocess.check_output", return_value=b"LISTEN 0 5 10.0.0.1:8080 *:* uid:65533 ino:1"):
            self.assertRaises(OSError, Marathon(Path("/etc")).apps, None)
        self.assertEqual(stub.requests, [])


unittest.main()
