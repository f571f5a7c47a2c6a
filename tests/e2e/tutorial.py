#!/usr/bin/env python3
"""Follows docs/tutorial.md in one shell, in an empty network namespace and with a temporary home directory. Needs root.

Each shell block runs unchanged and must succeed. A text block after it is its expected output. As the page tells its reader,
such a block is repeated until the output matches, unless it kills a process.
"""

import os
import pathlib
import re
import subprocess

from harness.agent import BUILD, ROOT
from harness.check import Failure, expect, until
from harness.cluster import run
from harness.process import Piped, environment

PAGE = pathlib.Path(ROOT, "docs/tutorial.md").read_text()
STEP = re.compile(r"(?:Save it as `(\S+)`:\n\n```cpp|^```sh)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.M | re.S)
BUILD_SECONDS = 1800  # the installation compiles whatever is missing


class Terminal:
    def __init__(self):
        self.output = pathlib.Path("output.log").resolve()
        self.shell = Piped("bash", ["bash", "-uo", "pipefail"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL,
                           env=environment(HOME=os.getcwd(), TMPDIR=os.getcwd()))
        self.enter("trap 'failed=1' ERR\n")

    def enter(self, commands):
        """Returns the standard output of the commands, all of which must succeed."""
        errors = self.output.with_name("errors.log")
        self.shell.process.stdin.write(f"failed=0; {{\n{commands}}} </dev/null >{self.output} 2>{errors}; echo $failed\n")
        if self.shell.arrived.get(timeout=BUILD_SECONDS if commands.startswith("cmake") else 120) != "0\n":
            raise Failure(f"{commands}failed: {errors.read_text()}")
        return self.output.read_text()

    def expect_output(self, commands, output):
        if commands.startswith("kill"):
            expect(commands, comparable(self.enter(commands)), comparable(output))
        else:
            until(commands, lambda: comparable(self.enter(commands)), comparable(output), within=60)


def comparable(output):
    """Any server may be the leader, and servers are listed in any order."""
    text, servers = re.subn(r"server-\d", "server", output)
    return sorted(text.splitlines()) if servers else text


def scenario():
    os.mkdir("build")
    os.symlink(BUILD, "build/quick")
    expect("every block is part of a step", "```" not in STEP.sub("", PAGE))
    terminal = Terminal()
    for file, text, output in STEP.findall(PAGE):
        print(file or text.splitlines()[0], flush=True)
        if file:
            terminal.enter(f"cat >{file} <<'END'\n{text}END\n")
        elif output:
            terminal.expect_output(text, output)
        else:
            terminal.enter(text)
    until("all background jobs have ended", lambda: terminal.enter("jobs -r\n"), "", within=60)


if __name__ == "__main__":
    run(scenario)
