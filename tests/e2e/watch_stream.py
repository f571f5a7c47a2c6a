#!/usr/bin/env python3
"""GET /v1/watch as docs/reference/watch-stream.md describes it: edits, ACLs, resumption, refusals and slow readers."""

import base64
import http.client
import json
import pathlib
import urllib.parse

from harness.agent import Agent
from harness.check import PATIENCE, eventually, expect, run_cases
from harness.network import free_ports

ROOT_TOKEN = {"X-Consul-Token": "root"}
WITH_ACLS = '-hcl=acl { enabled = true default_policy = "deny" tokens { initial_management = "root" } }'


class Stream:
    def __init__(self, agent, *paths, headers=None):
        self.agent, self.headers, self.connection = agent, headers or {}, agent.connect()
        self.connection.timeout = 3 * PATIENCE
        self.connection.request("GET", "/v1/watch?" + urllib.parse.urlencode({"path": paths}, doseq=True), headers=self.headers)
        self.response = self.connection.getresponse()
        expect("the status of a new stream", self.response.status, 200)
        self.id = self.line()["stream"]
        self.rows = {}

    def line(self):
        """The next line that is no heartbeat; its edits are applied to `rows`."""
        while (text := self.response.readline()) == b"\n":
            pass
        line = json.loads(text)
        if line.get("whole"):
            self.rows[line["watch"]] = line["value"]
        elif "edits" in line:
            inserted = list(line["value"])
            for at, removed, count in reversed(line["edits"]):
                self.rows[line["watch"]][at:at + removed] = [inserted.pop() for _ in range(count)][::-1]
        return line

    def change(self, headers=None, **body):
        return self.agent.ask("POST", f"/v1/watch/{self.id}", body, headers or self.headers)

    def add(self, number, path, version=""):
        return json.loads(self.change(Add=[{"ID": number, "Path": path, "Version": version}]).body)


def start(folder, *arguments):
    with open(f"{folder}/agent.log", "wb") as log:
        agent = Agent(["-dev", "-log-level=warn", *arguments], log)
    eventually("a leader", lambda: agent.ask("PUT", "/v1/kv/ready", 1, ROOT_TOKEN).status == 200)
    return agent


def register(agent, node, status="passing"):
    agent.put("/v1/catalog/register", {"Node": node, "Address": "192.0.2.1", "Service": {"Service": "web"},
                                       "Check": {"Name": "up", "ServiceID": "web", "Status": status}})


def every_path_matches_its_read(folder):
    agent = start(folder)
    for node in "abc":
        register(agent, node)
        agent.put(f"/v1/kv/p/{node}", 1)
    session = json.loads(agent.ask("PUT", "/v1/session/create", {"Node": "a", "NodeChecks": []}).body)["ID"]
    paths = ["/v1/kv/p/a", "/v1/kv/p/?recurse", "/v1/kv/p/?keys", "/v1/health/service/web", "/v1/health/service/web?passing",
             "/v1/health/service/web?filter=Node.Node%20!%3D%20a&stale", "/v1/health/connect/web", "/v1/health/ingress/web",
             "/v1/health/node/b", "/v1/health/checks/web", "/v1/health/state/critical", "/v1/catalog/nodes",
             "/v1/catalog/services", "/v1/catalog/service/web", "/v1/catalog/connect/web", f"/v1/session/info/{session}",
             "/v1/session/list", "/v1/session/node/a"]
    stream = Stream(agent, *paths)
    for _ in range(2):
        wanted = {number: agent.get(path) for number, path in enumerate(paths, 1)}
        while stream.rows != wanted:
            stream.line()
        register(agent, "b", "critical")
        register(agent, "aa")
        agent.put("/v1/kv/p/a", 2)
        agent.ask("DELETE", "/v1/kv/p/b")
        agent.put(f"/v1/session/destroy/{session}")


def bad_requests_are_refused(folder):
    agent = start(folder, '-hcl=http_config { block_endpoints = ["/v1/kv/secret"] }')
    stream = Stream(agent)
    for path, status, text in [("/v1/agent/self", 400, "cannot be watched"), ("/v1/kv/", 400, "Missing key name"),
                               ("/v1/kv/a?index=3", 400, "index"), ("/v1/kv/a?stale&consistent", 400, "conflicting"),
                               ("/v1/health/service/web?passing=maybe", 400, "?passing"), ("/v1/kv/%zz", 400, "malformed"),
                               ("/v1/kv/a/../secret", 400, "malformed"), ("/v1/kv/%73ecret", 403, "blocked"),
                               ("/v1/kv/" + "x" * 9000, 400, "longer")]:
        [refusal] = stream.add(1, path)
        expect(path[:50], (refusal["ID"], refusal["Status"], text in refusal["Error"]), (1, status, True), seen=refusal)
    expect("a refused path when opening", agent.ask("GET", "/v1/watch?path=/v1/agent/self").status, 400)
    expect("an unknown stream", agent.ask("POST", "/v1/watch/none", {}).status, 404)
    expect("an unknown member", stream.change(Ad=[]).status, 400)
    expect("an accepted watch", stream.add(1, "/v1/kv/a"), [])
    expect("its first line", stream.line()["value"], [])
    expect("an ID in use", stream.change(Add=[{"ID": 1, "Path": "/v1/kv/b"}]).status, 400)
    expect("a removal", stream.change(Remove=[1]).status, 200)
    agent.put("/v1/kv/a", 1)
    stream.add(2, "/v1/health/service/web?filter=(")
    line = stream.line()
    expect("a bad filter ends its watch, and a removed watch is silent", (line["watch"], line["ended"]), (2, True))


def permissions_apply(folder):
    agent = start(folder, WITH_ACLS)

    def write(path, body=None, method="PUT"):
        reply = agent.ask(method, path, body, ROOT_TOKEN)
        expect(path, reply.status, 200, seen=reply.text)
        return json.loads(reply.body)

    def keys(stream):
        return [row["Key"] for row in stream.rows[1]]

    for key in "ab":
        write(f"/v1/kv/p/{key}", 1)
    policy = write("/v1/acl/policy", {"Name": "p", "Rules": 'key_prefix "p/" { policy = "read" }'})
    token = write("/v1/acl/token", {"Policies": [{"Name": "p"}]})
    stream = Stream(agent, "/v1/kv/p/?recurse", headers={"X-Consul-Token": token["SecretID"]})
    version = stream.line()["version"]
    expect("the permitted keys", keys(stream), ["p/a", "p/b"])

    anonymous = Stream(agent)
    anonymous.add(1, "/v1/kv/p/?recurse", version)
    expect("another caller cannot resume the watch", anonymous.line()["value"], [])
    anonymous.add(2, "/v1/kv/p/a")
    expect("a denied key", anonymous.line()["status"], 403)

    write(f"/v1/acl/policy/{policy['ID']}", {"Name": "p", "Rules": 'key "p/a" { policy = "read" }'})
    expect("a narrower policy is flagged", stream.line()["filtered"], True)
    expect("and hides its keys", keys(stream), ["p/a"])
    write(f"/v1/acl/token/{token['AccessorID']}", method="DELETE")
    write("/v1/kv/p/a", 2)
    line = stream.line()
    expect("a deleted token ends the watch", (line["status"], line["ended"], "value" in line), (403, True, False))

    agent.ask("PUT", "/v1/agent/token/default", {"Token": "root"}, ROOT_TOKEN)
    by_default = Stream(agent, "/v1/kv/p/a")
    expect("the default token applies", len(by_default.line()["value"]), 1)
    agent.ask("PUT", "/v1/agent/token/default", {"Token": ""}, ROOT_TOKEN)
    try:
        rest = by_default.response.read()
    except (OSError, http.client.IncompleteRead):
        rest = b""
    expect("a new default token breaks the stream off", rest.strip(), b"")


def watches_resume(folder):
    agent = start(folder)
    for key in range(20):
        agent.put(f"/v1/kv/p/{key}", key)
    first = Stream(agent, "/v1/kv/p/?recurse")
    version = first.line()["version"]
    first.connection.close()
    agent.put("/v1/kv/p/7", "changed")
    second = Stream(agent)
    second.rows = first.rows
    second.add(1, "/v1/kv/p/?recurse", version)
    line = second.line()
    expect("only the change is sent", [row["Key"] for row in line["value"]], ["p/7"])
    expect("the result", second.rows[1], agent.get("/v1/kv/p/?recurse"))
    third = Stream(agent)
    third.add(1, "/v1/kv/p/?recurse", line["version"])
    expect("a current version is confirmed", third.line()["edits"], [])
    third.add(2, "/v1/kv/p/?recurse", "unknown.1")
    expect("an unknown one gets everything", len(third.line()["value"]), 20)


def a_resumed_watch_includes_every_returned_write(folder):
    agent = start(folder)
    for key in range(20):
        agent.put(f"/v1/kv/p/{key}", key)
    stream = Stream(agent, "/v1/kv/p/?recurse")
    line = stream.line()
    for number in range(200):
        key = f"p/{number % 20}"
        stream.connection.close()
        stream, rows = Stream(agent), stream.rows
        stream.rows = rows
        for value in range(3):  # a running watch evaluates the later ones with a delay
            agent.put(f"/v1/kv/{key}", f"{number}.{value}")
        stream.add(1, "/v1/kv/p/?recurse", line["version"])
        line = stream.line()
        expect("the rows of the first line", [row["Key"] for row in line["value"]], [key])
        expect("the result", stream.rows[1], agent.get("/v1/kv/p/?recurse"))


def slow_readers_skip_versions(folder):
    agent = start(folder)

    def resident_mib():
        return int(pathlib.Path(f"/proc/{agent.process.pid}/statm").read_text().split()[1]) / 256

    def write(first, last):
        for number in range(first, last):
            agent.put("/v1/kv/p/large", str(number).ljust(400_000))

    stalled, other = Stream(agent, "/v1/kv/p/?recurse"), Stream(agent, "/v1/kv/other")
    other.line()
    write(0, 100)
    before = resident_mib()
    write(100, 400)  # 160 MB of lines, if they were queued
    expect("the agent's memory does not grow", resident_mib() - before < 40, seen=(before, resident_mib()))
    agent.put("/v1/kv/other", 1)
    expect("other streams are served", len(other.line()["value"]), 1)
    lines = 0
    while not stalled.line()["value"] or not base64.b64decode(stalled.rows[1][0]["Value"]).startswith(b'"399'):
        lines += 1
    expect("the slow reader reaches the latest value without the others", lines < 100, seen=lines)


def more_watches_than_streams_of_an_rpc_connection(folder):
    serf, = free_ports(1)
    with open(f"{folder}/agents.log", "wb") as log:
        server = Agent(["-server", "-bootstrap", "-node=server", f"-data-dir={folder}/server"], log, serf_lan=serf)
        client = Agent(["-node=client", f"-data-dir={folder}/client", f"-retry-join=127.0.0.1:{serf}"], log)
    eventually("the client knows its server", lambda: client.ask("PUT", "/v1/kv/ready", 1).status == 200)
    stream, count = Stream(client), 18_000
    for first in range(1, count, 1000):
        stream.change(Add=[{"ID": number, "Path": f"/v1/kv/k{number}"} for number in range(first, first + 1000)])
        expect("errors of watches", [line for line in (stream.line() for _ in range(1000)) if "error" in line][:1], [])
    expect("the status of another request", client.ask("PUT", "/v1/kv/other", 1).status, 200)
    server.put(f"/v1/kv/k{count}", 1)
    expect("the watch that changes", stream.line()["watch"], count)


if __name__ == "__main__":
    cases = (every_path_matches_its_read, bad_requests_are_refused, permissions_apply, watches_resume,
             a_resumed_watch_includes_every_returned_write, slow_readers_skip_versions,
             more_watches_than_streams_of_an_rpc_connection)
    run_cases("watch-stream", {case.__name__: case for case in cases})
