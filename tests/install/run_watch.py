#!/usr/bin/env python3
"""Runs client/watch.cc beside an agent on the default port, in a network of its own. Needs root.

    tests/install/run_watch.py COMMAND...
"""

import sys

from harness.agent import Agent
from harness.cluster import run
from harness.process import Piped


def scenario():
    with open("agent.log", "wb") as log:
        agent = Agent(["-dev"], log, http=8500)
    program = Piped("the program", sys.argv[1:])
    agent.put("/v1/agent/service/register", {"Name": "web", "Address": "127.0.0.9", "Port": 8080})
    program.await_line("127.0.0.9:8080")


run(scenario)
