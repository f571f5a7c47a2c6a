#!/usr/bin/env python3
"""Runs a command with the URL of a development agent as its last argument.

    tests/install/with_agent.py COMMAND...
"""

import subprocess
import sys

from harness.agent import Agent
from harness.check import eventually, workspace

with workspace() as folder, open(f"{folder}/agent.log", "wb") as log:
    agent = Agent(["-dev"], log)
    eventually("a leader", lambda: agent.get("/v1/status/leader"))
    subprocess.run([*sys.argv[1:], f"http://127.0.0.1:{agent.port}"], check=True, timeout=120)
