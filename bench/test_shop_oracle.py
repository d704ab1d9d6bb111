"""Tests of the shop's oracle, which need no hosts: `python3 -m unittest discover -s bench`."""

import itertools
import unittest

from shop.oracle import Database, Load, Report


class OracleTest(unittest.TestCase):
    def setUp(self):
        """The tasks `a` and `b` are at rest, each on two volumes."""
        self.clock, self.database, self.disks = itertools.count(1), Database("db"), {}
        self.database.counts.append(2)
        self.rest("a", "b")

    def serve(self, task):
        """Starts a task on its volumes, and lets it acknowledge two rows."""
        volumes, writer = self.disks.setdefault(task, [{}, {}]), f"writer-{next(self.clock)}"
        self.database.observe(Report(next(self.clock), task, writer, 1, [dict(rows) for rows in volumes]))
        self.database.observe(Report(next(self.clock), task, writer, 2, None))
        for rows in volumes:
            rows[writer] = 2

    def rest(self, *tasks):
        since = next(self.clock)
        for task in tasks:
            self.serve(task)
        self.assertEqual(self.database.lack(len(tasks), list(tasks), since), "")
        self.database.rest(since)

    def copy(self, task):
        return [dict(rows) for rows in self.disks[task]]

    def scale(self, *tasks):
        self.database.counts.append(len(tasks))
        self.rest(*tasks)

    def assert_violation(self, text):
        [violation] = self.database.violations
        self.assertIn(text, violation)

    def test_restarts_copies_and_unacknowledged_rows_are_accepted(self):
        self.disks["a"][0]["unacknowledged"] = 1
        self.disks["c"] = self.copy("b")
        self.rest("a", "c")
        self.assertEqual(self.database.violations, [])

    def test_an_empty_start_is_a_violation(self):
        self.serve("c")
        self.assert_violation("on empty volumes")

    def test_one_missing_row_in_one_volume_is_a_violation(self):
        [writer] = self.disks["a"][1]
        self.disks["a"][1][writer] -= 1
        self.serve("a")
        self.assert_violation("with 2 and 1 acknowledged rows")

    def test_a_scaled_away_volume_is_stale(self):
        self.scale("a")
        self.serve("b")
        self.assert_violation("stale volumes of replica 2")

    def test_each_gained_replica_starts_empty_or_on_a_scaled_away_volume(self):
        self.scale("a")
        self.database.counts.append(3)
        self.serve("b")
        self.serve("c")
        self.assertEqual(self.database.violations, [])
        self.serve("d")
        self.assert_violation("on empty volumes")

    def test_a_gained_replica_does_not_excuse_a_missing_one(self):
        self.database.counts.append(3)
        self.rest("a", "c")
        self.assert_violation("none serves replica 2")

    def test_a_load_replaces_only_its_target(self):
        self.disks["b"] = self.copy("a")
        self.database.loads.append(Load("b", self.copy("a")[0]))
        self.rest("b", "a")
        self.assertEqual(self.database.violations, [])

    def test_the_restart_after_a_save_is_not_taken_for_the_load_of_that_file(self):
        saved = self.copy("a")
        self.database.loads.append(Load("a", dict(saved[0])))
        self.serve("a")
        self.disks["a"] = saved
        self.rest("a", "b")
        self.assertEqual(self.database.violations, [])

    def test_a_load_of_one_of_two_volumes_is_a_violation(self):
        saved = self.copy("a")
        self.serve("a")
        self.database.loads.append(Load("a", dict(saved[0])))
        self.disks["a"][0] = saved[0]
        self.serve("a")
        self.assert_violation("with 2 and 4 acknowledged rows")

    def test_a_waiver_lasts_until_the_next_rest(self):
        self.database.waivers.append("released")
        self.rest("c", "d")
        self.assertEqual(self.database.violations, [])
        self.serve("e")
        self.assert_violation("on empty volumes")

    def test_a_silent_task_only_delays_the_rest(self):
        self.assertIn("0 serving", self.database.lack(2, ["a", "b"], next(self.clock)))
        self.assertEqual(self.database.violations, [])
