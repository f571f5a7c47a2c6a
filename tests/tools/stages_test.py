"""CI's report must not lose a failure, and .ci/long selects the stages that it is asked for."""

import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class StagesTest(unittest.TestCase):
    def test_exit_status_and_last_line(self):
        for script, status, last_line in [
            ("stage a true; stage b echo '5 passed, 0 failed'", 0, "6 passed, 0 failed"),
            ("stage a false & stage b true; wait", 1, "1 passed, 1 failed"),
            ("stage a echo '5 passed, 2 failed'", 1, "5 passed, 2 failed"),
            ("stage a sh -c 'echo 5 passed, 0 failed; exit 3'", 1, "5 passed, 1 failed"),
            ("stage a true; stage b echo '0 passed, 0 failed'", 1, "1 passed, 1 failed"),
            ("required a false; stage b true", 1, "0 passed, 1 failed"),
        ]:
            with self.subTest(script):
                command = ["bash", "-uc", f"source .ci/stages.sh; {script}; report"]
                run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
                self.assertEqual((run.returncode, run.stdout.splitlines()[-1]), (status, last_line))


def listed(*names):
    output = subprocess.check_output([ROOT / ".ci/long", "--list", *names], text=True, stderr=subprocess.DEVNULL)
    return [line.split(None, 2) for line in output.splitlines()]


class LongStagesTest(unittest.TestCase):
    def test_each_stage_has_two_lines(self):
        table = (ROOT / ".ci/long").read_text().split('table="')[1].split('"')[0]
        self.assertRegex(table, r"\A(\n\[\w+\]\n(\S+ +[A-Z0-9].*\n  \S+ +\S.*\n)+)+\Z")

    def test_names_are_unambiguous(self):
        groups, stages, _ = zip(*listed(), strict=True)
        self.assertCountEqual([*set(groups), *stages], {*groups, *stages})

    def test_a_group_selects_each_of_its_stages_once(self):
        self.assertEqual([row[1] for row in listed("fuzz", "sanitizers")], ["fuzz", "asan-ubsan", "tsan", "tsan-daemon"])

    def test_an_unknown_name_is_refused(self):
        self.assertRaises(subprocess.CalledProcessError, listed, "mesh", "absent")
