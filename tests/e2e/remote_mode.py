#!/usr/bin/env python3
"""The cases of tests/remote_mode with both libraries, over TLS and with ACLs.

    tests/e2e/remote_mode.py [AGENT...]      default: this build's discoveryd; AGENT may be Consul or an earlier release
"""

import functools
import json
import os
import subprocess
import sys

from harness.agent import BUILD, DAEMON, Agent
from harness.check import eventually, expect, run_cases
from harness.network import free_ports

CONFIG = """-hcl=
disable_update_check = true
ports {{ https = {port} grpc_tls = -1 }}
tls {{ https {{ cert_file = "{folder}/dc1-server-consul-0.pem" key_file = "{folder}/dc1-server-consul-0-key.pem" }} }}
acl {{ enabled = true default_policy = "deny" tokens {{ initial_management = "root" agent = "root" }} }}
"""


def check(program, library, folder):
    for command in "tls ca create", "tls cert create -server":
        subprocess.run([DAEMON, *command.split()], cwd=folder, check=True, capture_output=True)
    [port] = free_ports(1)
    with open(f"{folder}/agent.log", "wb") as log:
        config = CONFIG.format(port=port, folder=folder)
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/data", config], log, program)
    token = {"X-Consul-Token": "root"}
    eventually("the node is registered", lambda: b"serfHealth" in agent.ask("GET", "/v1/health/state/any", None, token).body, 60)
    variables = {"CONSUL_HTTP_ADDR": f"https://127.0.0.1:{port}", "CONSUL_CACERT": f"{folder}/consul-agent-ca.pem",
                 "CONSUL_HTTP_TOKEN": "root"}
    selection = [] if library == "client" else ["~[client_only]"]
    done = subprocess.run([f"{BUILD}/tests/remote_mode_{library}", *selection], env={**os.environ, **variables}, timeout=600)
    expect("the exit status", done.returncode, 0)
    for way in ("global", "local", "openssl-first", "thread-exit", "in-watch", "in-completion") if library == "client" else ():
        secret = {"CONSUL_HTTP_TOKEN": "replaced"} if way == "thread-exit" else {}
        done = subprocess.run([f"{BUILD}/tests/exiting_service", way], env={**os.environ, **variables, **secret}, timeout=60)
        services = json.loads(agent.ask("GET", "/v1/agent/services", None, token).body)
        expect(f"the exit status and the services after {way}", (done.returncode, services.keys() & set("abcd")), (0, set()))
        if way.startswith("in-"):
            expect("its last writes", len(json.loads(agent.ask("GET", "/v1/kv/exit/?keys", None, token).body)), 4)
            agent.ask("DELETE", "/v1/kv/exit/?recurse", None, token)


if __name__ == "__main__":
    run_cases("remote-mode", {f"{library} with {program}": functools.partial(check, os.path.abspath(program), library)
                              for program in sys.argv[1:] or [DAEMON] for library in ("client", "discovery")})
