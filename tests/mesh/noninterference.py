"""Two clusters that differ only in what a token may not read give it the same answers.

The requests come from the tables of HTTP routes, RPC methods and gRPC methods in the source, so a new endpoint joins by itself.
The second cluster is a copy of the first, with hidden records added.
"""

import contextlib
import functools
import json
import pathlib
import random
import re
import shutil
import signal
import socket
import struct
import sys
import uuid

import grpc
from harness.check import expect, step, until
from harness.mesh import START, Agent, Run
from harness.network import connect

sys.path.append("tests/e2e")
from closed_doors import routes
from rpc import pack, unpack

NAMES = ("seen", "hidden")
KINDS = (
    "service-defaults",
    "service-intentions",
    "service-resolver",
    "ingress-gateway",
    "terminating-gateway",
    "exported-services",
)
#: What differs between any two runs, and the flag that docs/reference/http-api.md documents.
NOISE = [
    r'(index|LastContact|ResultsFilteredByACLs|FilteredByACLs|version|LTime|Hash)\\?["\']: ?'
    r'(b?"(?:[^"\\]|\\.)*"|b?\'(?:[^\'\\]|\\.)*\'|\w+)',
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
    r"\d{4}-\d\d-\d\dT[\d:.]+Z",
    r"-----BEGIN.*?-----END",
    r"([0-9a-f]{2}:)+[0-9a-f]{2}\b",
]


@functools.cache
def literals(pattern, *folders):
    return sorted(
        {
            found
            for folder in folders
            for path in pathlib.Path(folder).rglob("*.[ch]*")
            for found in re.findall(pattern, path.read_text(encoding="utf-8"))
        }
    )


def add_records(agent, name):
    """One of each kind. Returns the IDs that the cluster has chosen."""
    node, check = {"Node": name, "Address": "10.0.0.1"}, {"CheckID": name, "Name": name, "Status": "passing"}
    agent.put(
        "/v1/catalog/register",
        {
            **node,
            "Service": {"Service": name, "Port": 1, "Tags": [name], "Meta": {"key": name}},
            "Check": {**check, "ServiceID": name},
            "NodeMeta": {"key": name},
        },
    )
    agent.put(
        "/v1/catalog/register",
        {
            **node,
            "Service": {
                "Service": f"{name}-proxy",
                "Kind": "connect-proxy",
                "Port": 2,
                "Proxy": {"DestinationServiceName": name, "Upstreams": [{"DestinationName": "seen", "LocalBindPort": 3}]},
            },
        },
    )
    agent.put("/v1/catalog/register", {**node, "Service": {"Service": f"{name}-gate", "Kind": "ingress-gateway", "Port": 4}})
    agent.put("/v1/agent/service/register", {"Name": name, "Meta": {"key": name}, "Check": {**check, "TTL": "1h"}})
    agent.put(f"/v1/kv-history/policy/{name}")
    agent.put(f"/v1/protection/{name}", {"Threshold": 1})
    agent.configure("service-defaults", name, Meta={"key": name})
    agent.configure("service-resolver", name, ConnectTimeout="3s")
    agent.configure("ingress-gateway", f"{name}-gate", Listeners=[{"Port": 5, "Services": [{"Name": name}]}])
    session = agent.put("/v1/session/create", {"Node": name, "NodeChecks": []})["ID"]
    for key in name, f"{name}/key":
        agent.put(f"/v1/kv/{key}?acquire={session}", name)
    return {
        "session": session,
        "query": agent.value("POST", "/v1/query", {"Name": name, "Service": {"Service": name}})["ID"],
        "intention": agent.value(
            "POST", "/v1/connect/intentions", {"SourceName": f"{name}-from", "DestinationName": name, "Action": "deny"}
        )["ID"],
    }


def add_hidden(agent, chance):
    ids = add_records(agent, "hidden")
    for path, body in (
        (
            "catalog/register",
            {
                "Node": "seen",
                "SkipNodeUpdate": True,
                "Service": {"Service": "hidden"},
                "Check": {"Name": "hidden", "ServiceID": "hidden", "Status": "critical"},
            },
        ),
        ("catalog/register", {"Node": "hidden", "SkipNodeUpdate": True, "Service": {"Service": "seen", "ID": "seen-2"}}),
        (
            "config",
            {"Kind": "ingress-gateway", "Name": "hidden-gate", "Listeners": [{"Port": 5, "Services": [{"Name": "seen"}]}]},
        ),
        ("config", {"Kind": "service-resolver", "Name": "hidden", "Redirect": {"Service": "seen"}}),
        ("event/fire/hidden", None),
        ("acl/policy", {"Name": "hidden"}),
        ("acl/role", {"Name": "hidden"}),
    ):
        if chance.random() < 0.7:
            agent.put("/v1/" + path, body)
    return ids


def token(agent, access):
    rules = "".join(
        f'{kind}_prefix "seen" {{ policy = "{access}" }}\n' for kind in ("key", "node", "service", "session", "query", "event")
    )
    agent.put("/v1/acl/policy", {"Name": access, "Rules": rules})
    return agent.put("/v1/acl/token", {"Policies": [{"Name": access}]})["SecretID"]


def arguments(name, ids):
    """Fields that make most endpoints ask about `name`."""
    return {
        "Datacenter": "dc1",
        "Node": name,
        "Name": name,
        "Key": name,
        "Prefix": name,
        "ServiceName": name,
        "ServiceID": name,
        "State": "any",
        "Kind": "service-defaults",
        "QueryIDOrName": name,
        "QueryID": ids["query"],
        "SessionID": ids["session"],
        "IntentionID": ids["intention"],
        "Target": name,
        "Match": {"Type": "destination", "Entries": [{"Name": name}]},
        "Check": {"SourceName": "seen", "DestinationName": name},
        "Ops": [{"KV": {"Verb": "get", "DirEnt": {"Key": name}}}],
    }


def http_requests(chance, ids):
    filters = ['Service == "hidden"', 'Node == "hidden"', 'Name == "hidden"', 'Meta.key matches "^h"', 'ServiceName == "hidden"']
    for pattern, methods in routes():
        tails = [""]
        if pattern.endswith("/"):
            tails += [*NAMES, *ids.values(), *(f"hidden/{more}" for more in ("execute", "explain", "history", "key"))]
        if pattern == "/v1/config/":
            tails += [kind + name for kind in KINDS for name in ("", "/seen", "/hidden", "/hidden-gate")]
        for method in methods:
            for tail in tails:
                name = chance.choice(NAMES)
                named = (
                    f"name={name}&source=seen&destination={name}&by={chance.choice(['source', 'destination'])}&kind=&enable=false"
                )
                extra = chance.choice(
                    ["recurse", "keys", "cached", "passing", "near=hidden", "node-meta=key:hidden", "tag=hidden"]
                )
                queries = ["", named, extra, "filter=" + chance.choice(filters).replace(" ", "+")] if method == "GET" else [named]
                bodies = (
                    [""]
                    if method == "GET"
                    else [
                        json.dumps({"Name": "hidden"}),
                        json.dumps({"Node": "hidden", "Address": "10.0.0.2"}),
                        json.dumps([{"KV": {"Verb": "get-tree", "Key": "h"}}]),
                    ]
                )
                yield from ((method, f"{pattern}{tail}?{query}", body) for query in queries for body in bodies)


def ask_http(connection, secret, method, path, body):
    connection.request(method, path, body, {"X-Consul-Token": secret})
    reply = connection.getresponse()
    streams = reply.status == 200 and reply.getheader("Content-Length") is None
    text = "" if streams else reply.read().decode(errors="replace")
    if streams:
        connection.close()
    # The flag may depend on hidden records, but not on the filter, and only callers with a token get it.
    varying = {
        "date",
        "content-length",
        "x-consul-index",
        "x-consul-lastcontact",
        "x-cache",
        "age",
        "x-discovery-denied-by",
        *(["x-consul-results-filtered-by-acls"] if secret not in ("", "anonymous") else []),
    }
    return f"{reply.status} {sorted(pair for pair in reply.getheaders() if pair[0].lower() not in varying)} {text}"


def comparable(value):
    """Decodes the replies that are encoded twice, and sorts lists, since prepared queries shuffle theirs."""
    if isinstance(value, str) and "KnownLeader" in value:
        data, items, at = value.encode(errors="surrogateescape"), [], 0
        while at < len(data):
            item, at = unpack(data, at)
            items.append(item)
        return items
    if isinstance(value, dict):
        return {
            key: sorted(item, key=lambda row: row["Node"]["Node"]) if key == "Nodes" and "Failovers" in value else item
            for key, item in value.items()
        }
    return value


def ask_rpc(agent, method, body):
    with socket.create_connection((agent.address, 8300), 10) as line:
        line.sendall(b"\x00" + pack({"ServiceMethod": method, "Seq": 1}) + pack(body))
        data = b""
        while piece := line.recv(65536):
            data += piece
            with contextlib.suppress(IndexError, struct.error):  # more is to come
                head, at = unpack(data)
                return head["Error"] or repr(comparable(unpack(data, at)[0]))
    return "no answer"


def ask_grpc(channel, secret, method, name):
    message = b"".join(bytes([number << 3 | 2, len(name)]) + name.encode() for number in (2, 3))
    try:
        return repr(next(channel.unary_stream(method)(message, metadata=[("x-consul-token", secret)], timeout=10), None))
    except grpc.RpcError as error:
        return f"{error.code()} {error.details()}"


def survey(agent, tokens, seed, ids):
    """The answers by request. Reads come first, since the others may change what is visible."""
    answers, requests = {}, list(http_requests(random.Random(seed), ids))
    connection = connect(agent.api, timeout=30)
    with contextlib.closing(connection), grpc.insecure_channel(f"{agent.api}:8502") as channel:
        for who, secret in tokens.items():
            for method, path, body in (request for request in requests if request[0] == "GET"):
                answers[who, method, path] = ask_http(connection, secret, method, path, body)
        for who, secret in tokens.items():
            for name in NAMES:
                for method in literals(r'"(/[a-z][\w.]+\.[A-Z]\w+/[A-Z]\w+)"', "lib"):
                    answers[who, "gRPC", method, name] = ask_grpc(channel, secret, method, name)
                for method in literals(r'"([A-Z]\w+\.[A-Z]\w+)"', "lib/cluster/rpc"):
                    answers[who, "RPC", method, name] = ask_rpc(agent, method, {**arguments(name, ids), "Token": secret})
        for who, secret in tokens.items():
            for method, path, body in (request for request in requests if request[0] != "GET"):
                answers[who, method, path, body] = ask_http(connection, secret, method, path, body)
    for request in answers:  # a documented exception
        if "protection" in request[2].lower():
            answers[request] = re.sub(r"(Instances|Passing)\W+\d+", "", answers[request])
    return [(request, re.sub("|".join(NOISE), "", answer, flags=re.I | re.S)) for request, answer in answers.items()]


def noninterference():
    def restart_from_copy():
        agent.stop(signal.SIGTERM)
        shutil.rmtree(data)
        shutil.copytree(copy, data)
        agent.start()
        agent.wait()
        until("the agent is in the catalog", lambda: len(agent.get("/v1/health/service/seen?passing")), 2, START)

    with step("a cluster has visible records", needed=True):
        agent = Agent(
            acl=True,
            node_name="seen-server",
            settings={
                "acl": {
                    "enabled": True,
                    "default_policy": "deny",
                    "conceal": True,
                    "tokens": {"initial_management": Agent.MASTER, "agent": Agent.MASTER},
                }
            },
            disable_coordinates=True,
            ui_config={"enabled": True},
        )
        add_records(agent, "seen")
        tokens = {"no token": "", "anonymous": "anonymous", "reader": token(agent, "read"), "writer": token(agent, "write")}
        data, copy = Run.folder / agent.name, Run.folder / "copy"
        agent.stop(signal.SIGTERM)
        shutil.copytree(data, copy)
    for seed in Run.seeds:
        with step(f"seed {seed}") as note:
            restart_from_copy()
            without = survey(agent, tokens, seed, {kind: str(uuid.uuid4()) for kind in ("session", "query", "intention")})
            restart_from_copy()
            ids = add_hidden(agent, random.Random(seed))
            until(
                "the hidden service is in the catalog",
                lambda: any(row["Node"] == "seen-server" for row in agent.get("/v1/catalog/service/hidden")),
            )
            leaks = [
                (request, absent, present)
                for (request, absent), (_, present) in zip(without, survey(agent, tokens, seed, ids), strict=True)
                if absent != present
            ]
            for request, absent, present in leaks:
                at = next(
                    (at for at, (one, two) in enumerate(zip(absent, present, strict=False)) if one != two),
                    min(len(absent), len(present)),
                )
                excerpt = slice(max(at - 50, 0), at + 90)
                print(f"# {request}: {absent[excerpt]!r} without, {present[excerpt]!r} with hidden records")
            note(f"{len(without)} requests")
            expect("requests that differ", len(leaks), 0)
            expect(
                "enough show visible records",
                sum('"seen"' in answer and answer.startswith("200") for _, answer in without) > 100,
                True,
            )
