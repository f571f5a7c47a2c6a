#!/usr/bin/env python3
"""Every endpoint of the API against callers without a right, on an agent that allows nothing by default. The endpoints are
those of the table of routes, so that a new one is asked too. Nobody may see what there is, tell it from what there is
not, or change anything.

    tests/e2e/closed_doors.py

Exits with 1, and says which endpoint did otherwise, if one did.
"""

import contextlib
import json
import pathlib
import re
import socket
import sys

from harness.agent import ConfiguredAgent
from harness.check import PATIENCE, Failure, eventually, workspace
from harness.network import connect

ROOT = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11"
STRANGER = "0d4c4bd0-7d36-4f0e-8a4e-9b1a2f6f2e55"
METHODS = {"kGet": ("GET",), "kPut": ("PUT",), "kPost": ("POST",), "kGetPut": ("GET", "PUT"), "kGetPost": ("GET", "POST"),
           "kGetDelete": ("GET", "DELETE"), "kPutDelete": ("PUT", "DELETE"),
           "kGetPutDelete": ("GET", "PUT", "DELETE"), "kDelete": ("DELETE",),
           "kAllFour": ("GET", "PUT", "POST", "DELETE"), "kAny": ("GET", "PUT", "POST", "DELETE")}

# What the agent is asked about itself tells who knows an ID whether it is there, as Consul's does.
TELLS_ABSENT = ("/v1/agent/check/", "/v1/agent/service/")


def routes():
    sources = "".join(file.read_text(encoding="utf-8") for file in sorted(pathlib.Path("lib/frontend/http/v1").glob("*.cc")))
    found = re.findall(r'\{"(/v1/[^"]+)", (k\w+), \w', sources)
    if len(found) < 100:
        raise Failure(f"only {len(found)} endpoints in the table of routes")
    return [(path, METHODS[methods]) for path, methods in found]


def fill(ask):
    """Something of each kind, with "hidden" in its name."""
    for method, path, body in (
            ("PUT", "/v1/kv/hidden", "v"),
            ("PUT", "/v1/catalog/register", {"Node": "hidden", "Address": "10.0.0.1",
                                             "Service": {"ID": "hidden", "Service": "hidden", "Port": 1},
                                             "Check": {"CheckID": "hidden", "Name": "hidden", "Status": "passing"}}),
            ("PUT", "/v1/agent/service/register", {"Name": "hidden-own", "Check": {"TTL": "1h", "CheckID": "hidden-own"}}),
            ("PUT", "/v1/session/create", {"Name": "hidden", "Node": "hidden", "NodeChecks": []}),
            ("POST", "/v1/query", {"Name": "hidden", "Service": {"Service": "hidden"}}),
            ("PUT", "/v1/config", {"Kind": "service-defaults", "Name": "hidden", "Protocol": "http"}),
            ("PUT", "/v1/connect/intentions/exact?source=hidden&destination=hidden", {"Action": "allow"}),
            ("PUT", "/v1/event/fire/hidden", None),
            ("PUT", "/v1/acl/policy", {"Name": "hidden", "Rules": 'key "hidden" { policy = "read" }'}),
            ("PUT", "/v1/acl/role", {"Name": "hidden", "Policies": [{"Name": "hidden"}]})):
        status, text = ask(method, path, body)
        if status != 200:
            raise Failure(f"{method} {path} with every right: {status} {text}")


def state(ask):
    """All that could have been changed."""
    lists = ("/v1/kv/?recurse", "/v1/catalog/nodes", "/v1/catalog/services", "/v1/health/state/any", "/v1/session/list",
             "/v1/query", "/v1/config/service-defaults", "/v1/connect/intentions", "/v1/acl/policies", "/v1/acl/roles",
             "/v1/acl/tokens", "/v1/acl/auth-methods", "/v1/acl/binding-rules", "/v1/agent/services", "/v1/agent/checks",
             "/v1/connect/ca/configuration", "/v1/operator/autopilot/configuration", "/v1/peerings", "/v1/event/list")
    return {path: ask("GET", path) for path in lists}


def first_line_of_watch(agent, name, headers):
    """The stream never ends. Returns the status and the watch's first line, without the parts that always differ."""
    with contextlib.closing(connect("127.0.0.1", agent.port)) as connection:
        connection.request("GET", f"/v1/watch?path=/v1/health/service/{name}", headers=headers)
        response = connection.getresponse()
        if response.status != 200:
            return response.status, response.read().decode()
        response.readline()
        return 200, json.dumps({**json.loads(response.readline()), "version": "", "index": 0})


def check(agent, method, pattern, token):
    headers = {"X-Consul-Token": token} if token else {}
    who = "with an unknown token" if token else "without a token"
    answers = {}
    for name in ("hidden", "absent"):
        path = pattern + name if pattern.endswith("/") else pattern
        if pattern == "/v1/watch":
            status, text = first_line_of_watch(agent, name, headers)
        else:
            status, text = agent.request(method, path, {} if method in ("PUT", "POST") else None, headers)
        if status == 200 and "hidden" in text:
            raise Failure(f"{method} {path} {who} shows {text[:200]}")
        answers[name] = (status, text.replace(name, "NAME"))
    if answers["hidden"] != answers["absent"] and not pattern.startswith(TELLS_ABSENT):
        raise Failure(f"{method} {pattern} {who} tells what is there: {answers}")


def take_all(agent):
    """Asks over the servers' port for the whole state, as another server would, without a token."""
    snapshot, save_here = b"\x05", b"\x82\xa2Op\x00\xaaDatacenter\xa3dc1"
    with socket.create_connection(("127.0.0.1", agent.server_port), timeout=PATIENCE) as connection:
        connection.sendall(snapshot + save_here)
        answer = b""
        while piece := connection.recv(65536):
            answer += piece
    if b"Permission denied" not in answer or len(answer) > 1000:
        raise Failure(f"whoever reaches the servers' port gets {len(answer)} bytes of the state: {answer[:200]}")


def run():
    with workspace() as folder:
        agent = ConfiguredAgent(folder, {"acl": {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": ROOT}}})
        def ask(method, path, body=None):
            return agent.request(method, path, body, {"X-Consul-Token": ROOT})

        eventually("the first token counts", lambda: ask("GET", "/v1/acl/token/self")[0] == 200)
        fill(ask)
        before = state(ask)
        asked = 0
        for pattern, methods in routes():
            for method in methods:
                for token in ("", STRANGER):
                    check(agent, method, pattern, token)
                    asked += 1
        take_all(agent)
        after = state(ask)
        for path, there in before.items():
            if after[path] != there:
                raise Failure(f"{path} has changed: {json.dumps(there)} became {json.dumps(after[path])}")
        print(f"{asked} requests without a right: nothing shown, nothing changed")


if __name__ == "__main__":
    try:
        run()
    except Failure as failure:
        print(f"closed doors: {failure}")
        sys.exit(1)
