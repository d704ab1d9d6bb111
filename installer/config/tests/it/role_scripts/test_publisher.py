"""Tests the program of the role `state-copy`, whose path is the argument, with a clock that the tests advance.

The master's responses follow `Master::Http::state`, src/common/http.cpp and `RegistrarProcess::registry` of Mesos 0.28.2.
"""

import argparse
import contextlib
import gzip
import http.client
import http.server
import io
import json
import os
import pathlib
import socket
import socketserver
import sys
import tempfile
import threading
import types
import unittest
import unittest.mock

program = types.ModuleType("publisher")
exec(pathlib.Path(sys.argv.pop()).read_text(), program.__dict__)

PID = "master@127.0.0.1:5050"
SECRET_LABEL = {"key": "password", "value": "SECRET"}


def agent(name):
    return {"id": f"S-{name}", "hostname": name, "pid": "slave(1)@127.0.0.9:5051", "reregistered_time": 1, "attributes": {"a": "SECRET"}}


def registry(*names):
    listed = [{"info": {"hostname": name, "id": {"value": f"S-{name}"}, "port": 5051}} for name in names]
    return dict({"slaves": {"slaves": listed}} if names else {}, master={"info": {"pid": PID}})


def task(task_id, state="TASK_RUNNING", **status):
    network = {"ip_addresses": [{"ip_address": "192.168.0.7"}], "labels": [SECRET_LABEL]}
    labels = [SECRET_LABEL, {"key": "Docker.NetworkSettings.IPAddress", "value": "172.17.0.2"}]
    name, port = task_id.split(".")[0], {"number": 80, "protocol": "tcp", "name": "http", "labels": {"labels": [SECRET_LABEL]}}
    return {
        "id": task_id, "name": name, "slave_id": "S-a", "state": state, "resources": {"cpus": 1, "ports": "[31000-31000]"},
        "statuses": [dict(status, state=state, timestamp=5, labels=labels, container_status={"network_infos": [network]})],
        "labels": [SECRET_LABEL], "container": {"docker": {"parameters": [SECRET_LABEL]}},
        "discovery": {"name": name, "labels": {"labels": [SECRET_LABEL]}, "ports": {"ports": [port]}},
    }


class Master(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        server = self.server
        server.requests.append(self.path)
        values = {"/master/state.json": server.state, "/registrar(1)/registry": server.registry, "/metrics/snapshot": server.metrics}
        value = values[self.path.partition("?")[0]]
        self.send_response(value if isinstance(value, int) else 200)
        self.end_headers()
        if not isinstance(value, int):
            self.wfile.write(value if isinstance(value, bytes) else json.dumps(value).encode())


class Publishing(unittest.TestCase):
    def setUp(self):
        self.now = 10_000
        program.time = types.SimpleNamespace(time=lambda: self.now, monotonic=lambda: self.now)
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.lock, self.frozen = (pathlib.Path(directory.name, name) for name in ("replicated_log/LOCK", "frozen"))
        self.lock.parent.mkdir()
        self.lock.touch()
        os.utime(self.lock, (0, 0))
        self.master = self.serve(socketserver.TCPServer(("127.0.0.1", 0), Master))
        self.master.registry, self.master.metrics, self.master.requests = registry("a", "b"), 403, []
        self.options = argparse.Namespace(
            listen="127.0.0.1", port=0, frozen_file=str(self.frozen), master=f"127.0.0.1:{self.master.server_address[1]}",
            work_dir=directory.name, tls=False, follow_health=True, address="127.0.0.1", member=["127.0.0.1", "127.0.0.2"],
        )
        self.publisher = program.Publisher(self.options)
        self.options.port = program.serve(self.publisher)
        self.elect("a", "b")

    def serve(self, server):
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server

    def elect(self, *agents):
        self.now += 1
        self.tasks = [task("web.1")]
        marathon = {"name": "marathon", "hostname": "m", "tasks": self.tasks, "completed_tasks": [task("old.1")], "executors": ["SECRET"]}
        self.state = self.master.state = {
            "pid": PID, "leader": PID, "elected_time": self.now, "flags": {"zk": "zk://masters:SECRET@m/mesos"},
            "slaves": list(map(agent, agents)), "frameworks": [marathon], "orphan_tasks": [],
        }

    def get(self, path="/master/state.json", encoding="identity"):
        connection = http.client.HTTPConnection("127.0.0.1", self.options.port)
        connection.request("GET", path, headers={"Accept-Encoding": encoding})
        with connection.getresponse() as response:
            return response.status, response.read()

    def after(self, seconds):
        """The IDs of the published tasks, or the reason. Like Mesos-DNS, it ignores the status."""
        self.now += seconds
        self.publisher.refresh()
        self.publisher.report()
        body = self.get()[1].decode()
        try:
            return [task["id"] for framework in json.loads(body)["frameworks"] for task in framework["tasks"]]
        except ValueError:
            return body

    def follower(self):
        own = {"address": "127.0.0.2", "frozen_file": str(self.frozen.with_name("other"))}
        return program.Publisher(argparse.Namespace(**{**vars(self.options), **own}))

    def assert_withheld_for(self, seconds, reason):
        self.assertIn(reason, self.after(0))
        self.assertIn(reason, self.after(seconds - 1))
        self.assertEqual(self.after(1), ["web.1"])

    def test_the_copy_has_addresses_and_ports_but_no_credential(self):
        self.assertEqual(self.after(0), ["web.1"])
        copy = gzip.decompress(self.get(encoding="gzip")[1]).decode()
        self.assertNotIn("SECRET", copy)
        for part in (PID, "127.0.0.9:5051", "192.168.0.7", "172.17.0.2", "[31000-31000]", '{"name":"http","number":80,"protocol":"tcp"}'):
            self.assertIn(part, copy)

    def test_the_state_is_fetched_only_if_the_metrics_have_changed(self):
        self.master.metrics = {"master/valid_status_updates": 1, "master/slaves_active": 2, "master/uptime_secs": 0}
        for self.master.metrics["master/uptime_secs"] in range(120):
            self.assertEqual(self.after(0.5), ["web.1"])
        self.assertEqual(self.master.requests.count("/master/state.json"), 5)
        for number, name in enumerate(["master/valid_status_updates", "master/slaves_active"], 2):
            self.tasks[:] = [task(f"web.{number}")]
            self.master.metrics[name] += 1
            self.assertEqual(self.after(0.5), [f"web.{number}"])
        self.master.metrics = self.master.state = 503
        self.assertIn("status 503", self.after(0.5))

    def test_each_election_waits_for_agents_and_then_frameworks(self):
        for _ in range(2):
            self.elect("a")
            self.state["orphan_tasks"] = [task("db.1")]
            self.assertIn("the agent b", self.after(0))
            self.state["slaves"].append(dict(agent("b"), id="after-a-reboot"))
            self.assertIn("a framework", self.after(1))
            self.state["orphan_tasks"] = [task("db.1", "TASK_FINISHED")]
            self.assertEqual(self.after(1), ["web.1"])
            self.state["slaves"].pop()
            self.assertEqual(self.after(1), ["web.1"])

    def test_a_dead_agent_or_framework_times_out(self):
        self.elect("a")
        self.assert_withheld_for(45, "the agent b")
        self.elect("a", "b")
        self.state["orphan_tasks"] = [task("db.1")]
        self.assert_withheld_for(90, "a framework")

    def test_a_new_registry_is_not_trusted_although_it_lists_the_first_agent(self):
        self.after(0)
        self.elect("a")
        os.utime(self.lock, (self.now, self.now))
        self.master.registry = registry("a")
        self.assertIn("may not list", self.after(0))
        self.now += 19
        self.state["slaves"].append(agent("b"))
        self.assert_withheld_for(20, "may not list")
        self.elect("a", "b")
        self.assertEqual(self.after(0), ["web.1"])

    def test_an_empty_or_denied_registry_gets_the_full_timeout(self):
        for self.master.registry in (registry(), 403):
            self.elect("a")
            self.assert_withheld_for(20, "may not list")

    def test_timeouts_begin_when_the_registry_is_recovered(self):
        self.after(0)
        self.elect()
        self.master.registry = {}
        self.assertIn("not recovered", self.after(100))
        self.master.registry = registry("a")
        self.assert_withheld_for(45, "the agent a")

    def test_a_start_long_after_the_election_waits_for_nothing(self):
        self.elect("a")
        self.assertEqual(self.after(90), ["web.1"])

    def test_a_leader_is_ready_once_it_has_published(self):
        for agents, status in (("a", 503), ("ab", 200), ("a", 200)):
            self.elect(*agents)
            self.after(0)
            self.assertEqual(self.get("/health")[0], status)

    def test_a_follower_does_not_wait_for_the_leader_for_ever(self):
        del self.state["elected_time"]
        self.assertIn("no master is elected", self.after(0))
        self.assertEqual(self.get("/health")[0], 503)
        self.state["leader"] = "master@127.0.0.2:5050"
        self.assertIn("127.0.0.2", self.after(28))
        self.assertEqual(self.get("/health")[0], 503)
        self.after(1)
        self.assertEqual(self.get("/health")[0], 200)

    def test_a_bad_response_withdraws_the_copy(self):
        for response in (b"", json.dumps(self.state).encode()[:-9], b"[]", dict(self.state, frameworks=[7]), 403, 503):
            self.master.state = self.state
            self.assertEqual(self.after(1), ["web.1"])
            self.master.state = response
            self.assertIn("the master", self.after(1))

    def test_an_incomplete_request_delays_no_other_reader(self):
        with socket.create_connection(("127.0.0.1", self.options.port)) as slow:
            slow.sendall(b"GET /health HTTP/1.0\r\n")
            self.assertEqual(self.after(0), ["web.1"])
            slow.sendall(b"\r\n")
            self.assertIn(b"it is ready", slow.recv(999))

    def test_the_oldest_idle_connections_make_room_for_readers(self):
        with unittest.mock.patch.multiple(program, MAX_CONNECTIONS=8, READER_TIMEOUT=600), contextlib.ExitStack() as stack:
            idle = [stack.enter_context(socket.create_connection(("127.0.0.1", self.options.port), 30)) for _ in range(20)]
            self.assertEqual(self.after(0), ["web.1"])
            self.assertEqual([connection.recv(1) for connection in idle[:13]], [b""] * 13)
            idle[13].sendall(b"GET /health HTTP/1.0\r\n\r\n")
            self.assertIn(b"it is ready", idle[13].recv(999))

    def test_a_flapping_master_logs_little_and_then_its_last_status(self):
        with contextlib.redirect_stdout(io.StringIO()) as log:
            for response in [self.state, 503] * 15 + [403]:
                self.master.state = response
                self.after(1)
            self.assertEqual(len(log.getvalue().splitlines()), 20)
            self.after(60)
        self.assertIn("denies", log.getvalue().splitlines()[-1])

    def test_a_closed_registry_is_as_old_as_the_work_directory(self):
        def stat(path):
            if "replicated_log" in path:
                raise PermissionError
            return os.stat(path)

        with unittest.mock.patch.object(program, "os", types.SimpleNamespace(stat=stat, path=os.path)):
            for changed, is_new in ((0, False), (self.now, True)):
                os.utime(self.options.work_dir, (changed, changed))
                self.assertEqual(self.publisher.has_new_registry(self.now), is_new)

    def test_only_a_healthy_task_hides_others_of_its_name(self):
        self.tasks += [task("web.2", healthy=False), task("db.1"), task("web.3", "TASK_KILLING", healthy=True)]
        self.assertEqual(self.after(0), ["web.1", "web.2", "db.1"])
        self.tasks.append(task("web.4", healthy=True))
        self.assertEqual(self.after(0), ["db.1", "web.4"])
        self.options.follow_health = False
        self.assertEqual(self.after(0), ["web.1", "web.2", "db.1", "web.4"])

    def test_names_are_frozen_while_no_master_publishes(self):
        other = self.follower()
        other_file = pathlib.Path(other.options.frozen_file)
        self.after(500)
        self.master.state = {"pid": PID}
        self.after(130)
        other.report()
        self.assertEqual(self.frozen.read_text(), "130 no master is elected\n")
        self.assertTrue(other_file.exists())
        self.elect("a", "b")
        self.after(0)
        other.report()
        self.assertFalse(self.frozen.exists() or other_file.exists())
        self.assertTrue(other.is_ready)

    def test_a_request_by_name_leads_to_the_master_with_the_copy(self):
        other = self.follower()

        def responses(host):
            self.after(0)
            other.report()
            request = f"GET /master/state.json HTTP/1.1\r\nHost: {host}:5053\r\n\r\n"
            return [program.respond(one, request).decode().partition("\r\n\r\n")[2] for one in (self.publisher, other)]

        for response in responses("state-copy-3.invalid"):
            self.assertEqual(json.loads(response), {"leader": f"master@127.0.0.1:{self.options.port}"})
        # Mesos-DNS would take any JSON from an address for the whole state.
        self.assertRaises(ValueError, json.loads, responses("127.0.0.2")[1])
        self.master.state = {"pid": PID}
        for response in responses("state-copy-3.invalid"):
            self.assertRaises(ValueError, json.loads, response)

    def test_the_copy_names_the_masters(self):
        self.after(0)
        names = [(framework["name"], framework["hostname"]) for framework in json.loads(self.get()[1])["frameworks"][1:]]
        self.assertEqual(names, [("master", "127.0.0.1"), ("master0", "127.0.0.1"), ("master", "127.0.0.2"), ("master1", "127.0.0.2")])


unittest.main(buffer=True)
