#!/usr/bin/env python3
"""Runs a program against a new discoveryd with ACLs, whose address and token it finds in the CONSUL_* variables.

    tests/platforms/with_agent.py PROGRAM [ARGUMENT...]
"""

import os
import subprocess
import sys

from harness.agent import Agent
from harness.check import eventually, expect, run_cases

CONFIG = '-hcl=acl { enabled = true default_policy = "deny" tokens { initial_management = "root" agent = "root" } }'


def check(folder):
    with open(f"{folder}/agent.log", "wb") as log:
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/data", CONFIG], log)
    token = {"X-Consul-Token": "root"}
    eventually("the node is registered", lambda: b"serfHealth" in agent.ask("GET", "/v1/health/state/any", None, token).body, 60)
    variables = {"CONSUL_HTTP_ADDR": f"http://127.0.0.1:{agent.port}", "CONSUL_HTTP_TOKEN": "root"}
    expect("the exit status", subprocess.run(sys.argv[1:], env={**os.environ, **variables}, timeout=600).returncode, 0)


if __name__ == "__main__":
    run_cases("platforms", {os.path.basename(sys.argv[1]): check})
