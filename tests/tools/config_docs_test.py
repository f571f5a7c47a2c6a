"""The configuration reference is current, complete and agrees with the key table."""

import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))

from config_reference import read, render

DESCRIPTIONS = read("lib/agent/config/descriptions.txt")
PAGE = read("docs/reference/configuration.md")


class ConfigurationReference(unittest.TestCase):
    def test_is_current(self):
        self.assertEqual(PAGE, render(DESCRIPTIONS), "run tools/gen_reference.py")

    def test_keys_without_effect_are_documented(self):
        table = read("lib/agent/config/keys.cc")
        keys = re.findall(r'(?:later|enterprise|moot<.*>)\("(.*?)"', table) + re.findall(r'"(.*)", kLater', table)
        section = PAGE.split("## Keys without effect")[1]
        self.assertIn("raft_trailing_logs", keys)
        self.assertEqual([key for key in keys if f"`{key}`" not in section], [])

    def test_columns_come_from_the_code(self):
        self.assertIn('| `log_level` | string | `"INFO"` | yes | `-log-level` |', PAGE)
        self.assertIn('| `gossip_lan.probe_interval` | duration | `"1s"` | no |', PAGE)
        self.assertIn('| `gossip_wan.probe_interval` | duration | `"5s"` | no |', PAGE)

    def test_only_keys_of_all_tls_stanzas_are_merged(self):
        self.assertIn("| `tls.*.ca_file` | string |", PAGE)
        self.assertNotIn("`tls.https.ca_file`", PAGE)
        self.assertIn("| `tls.internal_rpc.verify_outgoing` | bool |", PAGE)

    def test_missing_description_fails(self):
        with self.assertRaisesRegex(ValueError, "lacks `pid_file`"):
            render(re.sub(r"\npid_file .*", "", DESCRIPTIONS))

    def test_description_of_unknown_key_fails(self):
        with self.assertRaisesRegex(ValueError, "no such key.*pid_path"):
            render(DESCRIPTIONS.replace("pid_file", "pid_path"))
