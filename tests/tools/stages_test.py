"""CI's report must not lose a failure."""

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
