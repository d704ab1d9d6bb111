"""Tests templates/volume-gate/gate.py, whose path is the first argument, against a stub of Marathon on loopback."""

import argparse
import http.server
import json
import runpy
import sys
import tempfile
import threading
import types
import unittest
import unittest.mock
from pathlib import Path

gate = types.SimpleNamespace(**runpy.run_path(sys.argv.pop()))
LOST = {"state": "TASK_LOST", "localVolumes": [{"persistenceId": "shop_db#data#1"}]}


class Marathon(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append((self.path, self.headers["Authorization"]))
        self.send_response(self.server.status)
        self.end_headers()
        self.wfile.write(json.dumps({"app": self.server.app}).encode())


class Gate(unittest.TestCase):
    def setUp(self):
        self.marathon = http.server.HTTPServer(("127.0.0.1", 0), Marathon)
        self.marathon.requests = []
        threading.Thread(target=self.marathon.serve_forever, daemon=True).start()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        files = {"http_address": "127.0.0.1", "http_port": self.marathon.server_port, "credentials": "8080 marathon:password"}
        for name, text in files.items():
            (self.directory / name).write_text(f"{text}\n")

    def decide(self, status=200, **app):
        self.marathon.status, self.marathon.app = status, {"tasks": [], **app}
        settings = argparse.Namespace(options=self.directory, recoveries=self.directory, credentials=self.directory / "credentials")
        return gate.decide(settings, "shop_db")

    def test_only_a_lost_task_with_a_volume_makes_its_application_wait(self):
        self.assertEqual(self.decide(tasks=[LOST]), "wait")
        self.assertEqual(self.marathon.requests, [("/v2/apps/shop/db?embed=app.tasks", "Basic bWFyYXRob246cGFzc3dvcmQ=")])
        self.assertEqual(self.decide(tasks=[LOST], residency={"taskLostBehavior": "WAIT_FOREVER"}), "wait")
        self.assertEqual(self.decide(tasks=[LOST], residency={"taskLostBehavior": "RELAUNCH_AFTER_TIMEOUT"}), "start")
        self.assertEqual(self.decide(tasks=[{**LOST, "state": "TASK_RUNNING"}, {"state": "TASK_LOST"}]), "start")
        self.assertEqual(self.decide(404), "start")

    def test_an_application_waits_while_it_is_recovered(self):
        (self.directory / "shop_db.json").touch()
        self.assertEqual(self.decide(), "wait")

    def test_there_is_no_decision_without_a_leader(self):
        self.assertRaises(OSError, self.decide, 503)

    def test_another_user_on_marathons_port_gets_no_password(self):
        with unittest.mock.patch("subprocess.check_output", return_value=b"LISTEN 0 5 127.0.0.1:8080 *:* uid:65533 ino:1"):
            self.assertRaises(OSError, self.decide)
        self.assertEqual(self.marathon.requests, [])


unittest.main()
