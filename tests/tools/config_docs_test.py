"""The manual names every configuration key that is accepted without effect."""

import fnmatch
import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


class KeysWithoutEffect(unittest.TestCase):
    def test_all_are_documented(self):
        table = (ROOT / "daemon/config/keys.cc").read_text()
        keys = re.findall(r'(?:later|enterprise|moot<.*>)\("(.*?)"', table) + re.findall(r'"(.*)", kLater', table)
        patterns = re.findall(r"`([a-z_.]+\*?)`", (ROOT / "docs/divergence.md").read_text())
        self.assertIn("raft_trailing_logs", keys)
        self.assertEqual([key for key in keys if not any(fnmatch.fnmatch(key, each) for each in patterns)], [])
