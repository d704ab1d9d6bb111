"""Tests zookeeper-rights against a real server, with kazoo as the witness. Arguments: the program, and ADDRESS:PORT."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

PROGRAM, SERVER = sys.argv[1:]
READABLE = make_acl("world", "anyone", read=True)
OPERATOR = make_digest_acl("operator", "own", all=True)


def owned(password):
    return [READABLE, make_digest_acl("masters", password, all=True), OPERATOR]


class Rights(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        # Leave the host's own list of logins unchanged.
        source = Path(PROGRAM).read_text().replace("/var/lib/calico-mesos-install", folder.name)
        (self.folder / "program").write_text(source)
        (self.folder / "zookeeper_client.py").symlink_to(Path(PROGRAM).with_name("zookeeper_client.py"))

        self.witness = KazooClient(SERVER, auth_data=[("digest", "operator:own")])
        self.witness.start()
        self.addCleanup(self.witness.close)
        self.addCleanup(self.witness.stop)
        self.nodes = ["/above", "/above/path", "/above/path/a", "/above/path/a/é", "/above/path/b"]
        for node in [*self.nodes, "/above/beside"]:
            self.witness.create(node, b"data", owned("old"))
        self.addCleanup(self.witness.delete, "/above", recursive=True)

    def rights(self, password, *options, servers=SERVER, path="/above/path"):
        (self.folder / "address").write_text(f"zk://masters:{password}@{servers}{path}\n")
        command = [sys.executable, "-BEsS", str(self.folder / "program"), *options, str(self.folder / "address")]
        done = subprocess.run(command, env={**os.environ, "PATIENCE": "0"}, stderr=subprocess.PIPE, check=False)
        self.assertNotIn(f":{password}", done.stderr.decode())
        return done.returncode, done.stderr.decode()

    def assert_acls(self, wanted):
        for node in self.nodes:
            self.assertEqual(self.witness.get_acls(node)[0], wanted, node)
            self.assertEqual(self.witness.get(node)[1].version, 0, node)
        self.assertEqual(self.witness.get_acls("/above/beside")[0], owned("old"))

    def test_the_path_and_its_parents_go_to_the_new_login_and_back(self):
        for password in ["old", "new", "new", "old"]:
            self.assertEqual(self.rights(password, servers=f"127.0.0.1:1,{SERVER}"), (0, ""))
            self.assert_acls(owned(password))
        logins = self.folder / "passwords/zookeeper"
        self.assertEqual(logins.read_text(), "masters:old\nmasters:new\n")
        self.assertEqual(logins.stat().st_mode & 0o777, 0o600)

    def test_an_unknown_login_is_reported(self):
        self.rights("other")
        status, said = self.rights("new")
        self.assertEqual(status, 1)
        self.assertIn("/above/path in ZooKeeper belongs to a password that this host has never had", said)
        self.assert_acls(owned("old"))

    def test_a_path_is_opened(self):
        self.assertEqual(self.rights("old", "--is-open"), (1, ""))
        self.assertFalse((self.folder / "passwords").exists())
        self.assertEqual(self.rights("old", "--open"), (0, ""))
        self.assert_acls([READABLE, make_acl("world", "anyone", all=True), OPERATOR])
        self.assertEqual(self.rights("old", "--is-open"), (0, ""))

    def test_a_missing_path_is_not_created(self):
        for password in ["old", "new"]:
            self.assertEqual(self.rights(password, path="/missing"), (0, ""))
        self.assertIsNone(self.witness.exists("/missing"))

    def shown(self):
        command = [sys.executable, "-BEsS", str(self.folder / "program"), "--show", str(self.folder / "address")]
        return subprocess.check_output(command).decode().strip()

    def test_an_open_path_is_protected(self):
        nodes = ["/above/open", "/above/open/log_replicas"]
        self.witness.set_acls("/above", [make_acl("world", "anyone", all=True)])
        for node in nodes:
            self.witness.create(node, acl=[make_acl("world", "anyone", all=True), OPERATOR])
        self.rights("new", "--is-open", path=nodes[0])
        self.assertEqual(self.shown(), "/above/open writable by anyone")
        self.assertEqual(self.rights("new", "--protect", path=nodes[0]), (0, ""))
        self.assertEqual([self.witness.get_acls(node)[0] for node in nodes], [owned("new")] * 2)
        self.assertEqual(self.shown(), "/above/open protected")
        self.assertEqual(self.witness.get_acls("/above")[0], [make_acl("world", "anyone", all=True)])

    def test_a_missing_path_is_created_protected(self):
        status, said = self.rights("other", "--protect", path="/above/new")
        self.assertEqual((status, self.shown()), (1, ""))
        self.assertIn("denies creating /above/new", said)
        self.assertEqual(self.rights("old", "--protect", path="/above/new"), (0, ""))
        # ZooKeeper shows digests only to a client that may change the ACL.
        self.witness.add_auth("digest", "masters:old")
        self.assertEqual(self.witness.get_acls("/above/new")[0], owned("old")[:2])

    def test_no_answer_is_not_taken_for_a_refusal(self):
        for options, wanted in [([], 1), (["--is-open"], 2)]:
            status, said = self.rights("old", *options, servers="127.0.0.1:1")
            self.assertEqual(status, wanted)
            self.assertIn("no server of ZooKeeper answers: 127.0.0.1:1", said)


unittest.main(argv=["zookeeper_rights"])
