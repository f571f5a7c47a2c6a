#!/usr/bin/env python3
"""Every endpoint, kind of DNS question and RPC method, at a client agent and at a server, against no token, an unknown one,
those that lack one right, and one with just the rights that rights.txt names. What the tables of routes and methods have
and that file has not is a failure. Then what refusals say, what hidden things give away, attacks that such agents have seen,
and where tokens come from.

    tests/e2e/rights.py

Exits with 1, and says what was otherwise, if something was.
"""

import concurrent.futures
import functools
import glob
import http.server
import json
import pathlib
import re
import select
import socket
import string
import struct
import subprocess
import sys
import tempfile
import threading
import uuid

from harness.agent import DAEMON
from harness.check import PATIENCE, eventually, expect
from harness.cluster import ADDRESSES, Server
from harness.network import connect, free_ports
from closed_doors import ROOT, STRANGER, routes
from rpc import pack, unpack


def rows():
    for line in pathlib.Path(__file__).with_suffix(".txt").read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            request, rights, body = (line.split(" | ") + [""])[:3]
            way, what = request.split(" ", 1)
            for one in what.split() if way == "RPC" else [what]:
                yield way, one, rights, body


def not_in_the_table():
    patterns = dict(routes())
    covered = {(way, max((p for p in patterns if what.startswith(p)), key=len, default=what)) for way, what, _, _ in rows()}
    wanted = {(method, pattern) for pattern, methods in patterns.items() for method in methods}
    # These endpoints look at the method themselves, and know no such one.
    wanted -= {(method, "/v1/agent/check/") for method in ("PUT", "POST", "DELETE")} | {("POST", "/v1/query/")}
    for source in glob.glob("lib/cluster/rpc/**/*.*", recursive=True):
        wanted |= {("RPC", name) for name in re.findall(r'"([A-Z]\w+\.[A-Z]\w+)"', pathlib.Path(source).read_text(encoding="utf-8"))}
    return sorted(wanted - covered)


def ask(agent, token, method, path, body="", headers=None):
    connection = connect(agent.address, agent.port)
    connection.request(method, path, body, {"X-Consul-Token": token, **(headers or {})})
    answer = connection.getresponse()
    text = b""
    if answer.status != 200 or not re.search("/(monitor|stream|live|v1/watch)", path):
        text = answer.read()
    while answer.status == 200 and re.search("/live|/v1/watch", path) and b'"watch"' not in text:
        text += answer.readline()
    connection.close()
    return answer.status, text.decode(errors="replace"), answer.headers


class Visit:
    """One agent, asked with many tokens."""

    def __init__(self, agent, port, request):
        self.agent, self.port = agent, port
        self.names = {"AGENT": f"hidden-{agent.number}", "NONE": STRANGER, "REQUEST": json.dumps(request)[1:-1]}

    def root(self, method, path, body=None):
        status, text, _ = ask(self.agent, ROOT, method, path, json.dumps(body) if body is not None else "")
        return json.loads(text) if status == 200 and text else None

    def fill(self):
        """Something of each kind, unless it is there."""
        put, names = functools.partial(self.root, "PUT"), self.names
        node, check = {"Node": "hidden", "Address": "10.0.0.1"}, {"CheckID": "hidden", "Name": "hidden", "Status": "passing"}
        put("/v1/catalog/register", {**node, "Service": {"Service": "hidden", "Port": 1, "Tags": ["tag"], "Connect": {"Native": True}},
                                     "Check": {**check, "ServiceID": "hidden"}})
        put("/v1/catalog/register", {**node, "Service": {"Service": "hidden-gate", "Kind": "ingress-gateway", "Port": 2}})
        put("/v1/agent/service/register", {"Name": "hidden", "Check": {**check, "TTL": "1h"}})
        put("/v1/kv-history/policy/hidden")
        put("/v1/protection/hidden", {"Threshold": 1})
        put("/v1/config", {"Kind": "service-defaults", "Name": "hidden", "Expose": {"Paths": [{"Path": "/hidden"}]}})
        put("/v1/config", {"Kind": "ingress-gateway", "Name": "hidden-gate", "Listeners": [{"Port": 3, "Services": [{"Name": "hidden"}]}]})
        put("/v1/config", {"Kind": "exported-services", "Name": "default", "Services": [{"Name": "hidden", "Consumers": [{"Peer": "p"}]}]})
        put("/v1/connect/intentions/exact?source=a&destination=hidden", {"Action": "allow"})
        put("/v1/config", {"Kind": "service-defaults", "Name": "hidden-far", "Destination": {"Addresses": ["far.example"], "Port": 4}})
        put("/v1/connect/intentions/exact?source=b&destination=hidden-far", {"Action": "allow"})
        for name, listed, method, path, body in (
                ("POLICY", "acl/policies", "PUT", "acl/policy", {"Name": "hidden"}), ("ROLE", "acl/roles", "PUT", "acl/role", {"Name": "hidden"}),
                ("TOKEN", "acl/tokens", "PUT", "acl/token", {"Description": "hidden"}),
                ("QUERY", "query", "POST", "query", {"Name": "hidden", "Service": {"Service": "hidden"}}),
                ("SESSION", "session/list", "PUT", "session/create", {"Name": "hidden", "Node": "hidden", "NodeChecks": [], "LockDelay": "1ms"}),
                ("INTENTION", "connect/intentions", "POST", "connect/intentions", {"Description": "old", "SourceName": "a", "DestinationName": "old", "Action": "deny"})):
            keys = [key for key in body if key.endswith("Name")] or ["Description"]
            there = [row for row in self.root("GET", "/v1/" + listed) if all(row[key] == body[key] for key in keys)]
            row = there[0] if there else self.root(method, "/v1/" + path, body)
            names[name] = row.get("ID") or row["AccessorID"]
        eventually("the key is locked", lambda: put(f"/v1/kv/hidden?acquire={names['SESSION']}", "v"))

    def place(self):
        """Coordinates take seconds to show, so there is one only where it is asked for."""
        self.root("PUT", "/v1/coordinate/update", {"Node": "hidden", "Coord": {"Vec": [0] * 8}})
        eventually("the node has a coordinate", lambda: self.root("GET", "/v1/coordinate/node/hidden"))

    @functools.cache
    def token(self, *rights):
        rules = ""
        for right in rights:
            resource, access, name = (right.split(":") + ["hidden"])[:3]
            if resource in ("acl", "keyring", "mesh", "operator", "peering"):
                rules += f'{resource} = "{access}"\n'
            elif resource == "intention":
                rules += f'service "{name}" {{ policy = "read" intentions = "{access}" }}\n'
            else:
                rules += f'{resource} "{name}" {{ policy = "{access}" }}\n'
        policy = self.root("PUT", "/v1/acl/policy", {"Name": f"p{self.agent.number}-" + re.sub(r"\W", "-", "-".join(rights)), "Rules": rules})
        return self.root("PUT", "/v1/acl/token", {"Policies": [{"ID": policy["ID"]}]})["SecretID"]

    def call(self, token, method, body):
        arguments = {"Datacenter": "dc1", "Token": token, **json.loads(body or "{}")}
        if method in ("ConfigEntry.Apply", "ConfigEntry.Delete"):
            arguments = pack("service-defaults") + pack(arguments)
        with socket.create_connection((self.agent.address, self.port), PATIENCE) as line:
            line.sendall(b"\x00" + pack({"ServiceMethod": method, "Seq": 1}) + pack(arguments))
            data = b""
            while piece := line.recv(65536):
                data += piece
                try:
                    head, at = unpack(data)
                    return 500 if head["Error"] else 200, head["Error"] or repr(unpack(data, at)[0])
                except (IndexError, struct.error):  # more is to come
                    continue
        return 0, "no answer"

    def look_up(self, token, question):
        self.root("PUT", "/v1/agent/token/dns", {"Token": token})
        found = subprocess.check_output(["dig", "+short", "+tcp", f"@{self.agent.address}", "-p", str(self.agent.dns), *question.split()], text=True)
        return 200 if found else 403, found

    def check(self, way, what, rights, body):
        """Yields what is wrong."""
        what, rights, body = (string.Template(text).substitute(self.names) for text in (what, rights, body))
        if re.search(r"coordinate/node|Coordinate\.(List)?Node", what):
            self.place()
        words = rights.split()
        needed = [word for word in words if ":" in word]
        lacking = [needed[:at] + [right.replace(":read", ":deny").replace(":write", ":read")] + needed[at + 1:] for at, right in enumerate(needed)]
        callers = [("no token", "", "open" in words)]
        if "open" not in words:
            callers += [("an unknown token", STRANGER, False), *((fewer, self.token(*fewer), False) for fewer in lacking),
                        (needed, self.token(*needed), bool(needed))]
        for who, token, may in callers:
            status, text = (self.call(token, what, body) if way == "RPC" else self.look_up(token, what) if way == "DNS"
                            else ask(self.agent, token, way, what, body)[:2])
            refused = status in (401, 403) or (status != 404 and re.search("Permission denied|(?<!exist: )ACL not found", text))
            if may:
                good = not refused and status == int(next(filter(str.isdigit, words), 200)) and ("~" not in words or "hidden" in text)
            else:
                good = refused or ("~" in words and "hidden" not in text)
            if not good:
                yield f"{way} {what} at {self.names['AGENT']} with {who}: {status} {text[:150]!r}"


def check_teaching(visit):
    agent, reader = visit.agent, visit.token("key:read")
    headers = ask(agent, reader, "PUT", "/v1/kv/hidden")[2]
    expect(f"a refusal names the rule: {headers}", headers["X-Discovery-Denied-By"] == f'key "hidden" {{ policy = "read" }} in the policy "p{agent.number}-key-read"')
    expect(f"and its cure: {headers}", headers["X-Discovery-Would-Allow"] == 'key "hidden" { policy = "write" }')
    headers = ask(agent, "", "DELETE", "/v1/kv/a/?recurse")[2]
    expect(f"strangers learn nothing of policies: {headers}", "X-Discovery-Denied-By" not in headers and headers["X-Discovery-Would-Allow"].startswith('key_prefix "a/"'))
    ask(agent, "", "GET", f"/v1/kv/other?token={reader}")
    log = pathlib.Path(agent.log)
    eventually("the log explains it", lambda: re.search("/v1/kv/other.*the default policy", log.read_text(encoding="utf-8")))
    expect("without the token", reader not in log.read_text(encoding="utf-8"))

    generous = visit.root("PUT", "/v1/acl/token", {"Policies": [{"Name": "global-management"}]})
    expect("no token deletes itself", "not permitted" in ask(agent, generous["SecretID"], "DELETE", "/v1/acl/token/" + generous["AccessorID"])[1])
    with subprocess.Popen([DAEMON, "acl", "learn", "-duration=2s", f"-accessor-id={generous['AccessorID']}", f"-http-addr={agent.address}:{agent.port}"],
                          env={"CONSUL_HTTP_TOKEN": ROOT}, stdout=subprocess.PIPE, text=True) as learning:
        while learning.poll() is None:
            for method, path in (("PUT", "kv/app/a"), ("GET", "kv/app/b"), ("GET", "kv/app/?recurse"), ("GET", "agent/self")):
                ask(agent, generous["SecretID"], method, "/v1/" + path)
        learnt = learning.stdout.read().splitlines()[1:]
    expect(f"what a token did is its policy: {learnt}", learnt == [f'agent "hidden-{agent.number}" {{ policy = "read" }}',
                                                                   'key_prefix "app/" { policy = "read" }', 'key "app/a" { policy = "write" }'])


def check_filtered(visit):
    """Lists say that they leave something out, but only to who has shown a token."""
    visit.fill()
    visit.root("PUT", "/v1/event/fire/hidden")
    eventually("the event is heard", lambda: visit.root("GET", "/v1/event/list"))
    token = visit.token("key:read:other")
    for path in ("agent/services", "agent/checks", "agent/members", "event/list", "catalog/nodes", "catalog/services", "catalog/node/hidden",
                 "catalog/node-services/hidden", "config/service-defaults", "query/hidden/execute", "internal/ui/nodes", "internal/ui/services",
                 "kv/?keys", "kv/?recurse", "session/list", "health/service/hidden", "connect/intentions"):
        said = [ask(visit.agent, who, "GET", "/v1/" + path)[2]["X-Consul-Results-Filtered-By-ACLs"] for who in (token, "", ROOT)]
        if said != ["true", None, None]:
            yield f"GET /v1/{path} at {visit.names['AGENT']} says that it is filtered: {said}"


# What is asked about the name "ghost", before and after there is something of each kind under it.
GHOSTS = [*(("GET", path, "") for path in """
    kv/ghost kv/ghost?recurse kv/ghost?keys kv/ghost?raw catalog/node/ghost catalog/node-services/ghost catalog/service/ghost
    catalog/connect/ghost catalog/gateway-services/ghost catalog/nodes catalog/services health/node/ghost health/checks/ghost
    health/service/ghost health/connect/ghost health/ingress/ghost health/state/any coordinate/node/ghost session/node/ghost session/list
    config/service-defaults/ghost config/service-defaults config/service-intentions/ghost discovery-chain/ghost query query/ghost/explain
    connect/intentions connect/intentions/exact?source=a&destination=ghost connect/intentions/match?by=destination&name=ghost
    connect/intentions/check?source=a&destination=ghost acl/policy/name/ghost acl/role/name/ghost acl/auth-method/ghost peering/ghost
    agent/service/ghost agent/health/service/id/ghost agent/health/service/name/ghost agent/services agent/checks agent/connect/ca/leaf/ghost
    agent/connect/status/ghost
    internal/ui/node/ghost internal/ui/service-topology/ghost?kind= internal/ui/gateway-services-nodes/ghost""".split()),
    *(("PUT", path, "") for path in "kv/ghost kv/ghost?cas=0 agent/service/deregister/ghost agent/service/maintenance/ghost?enable=true".split()),
    *(("DELETE", path, "") for path in """
    kv/ghost kv/ghost?recurse config/service-defaults/ghost connect/intentions/exact?source=a&destination=ghost""".split()),
    ("PUT", "agent/service/register", '{"Name": "ghost"}'), ("PUT", "agent/check/register", '{"Name": "c", "ServiceID": "ghost", "TTL": "1h"}'),
    ("PUT", "catalog/register", '{"Node": "ghost", "Address": "10.0.0.8"}'), ("PUT", "catalog/deregister", '{"Node": "ghost"}'),
    ("PUT", "session/create", '{"Node": "ghost"}'), ("POST", "query", '{"Name": "ghost", "Service": {"Service": "a"}}'),
    ("PUT", "coordinate/update", '{"Node": "ghost", "Coord": {"Vec": [0, 0, 0, 0, 0, 0, 0, 0]}}'),
    *(("DNS", f"ghost.{kind}.consul", "") for kind in ("node", "service", "connect", "virtual", "query"))]


def txn(kind, verb, **record):
    operation = {"Node": "host", kind: record} if kind == "Service" else {kind: {"Node": "host", "Status": "passing", **record}}
    return "PUT", "txn", json.dumps([{kind: {"Verb": verb, **operation}}])


def entity(verb, node="host", **members):
    return "PUT", f"catalog/{verb}", json.dumps({"Node": node, "SkipNodeUpdate": True, **members} if verb == "register" else {"Node": node, **members})


# And what only `acl.conceal` hides. "ghost-id" is an instance of "ghost" and its check, and "ghost-node" a check of a node:
# at the agent, and on the nodes "host" and "ghost" of the catalog. The query "ghost-stale" has a token that is gone.
CONCEALED = [*(("GET", path, "") for path in """
    session/info/$SESSION query/$QUERY query/$QUERY/explain query/$QUERY/execute query/ghost/execute query/ghost-stale/execute
    query/$TEMPLATE/execute query/$TEMPLATE/explain query/ghost-like-this/execute query/ghost-like-this/explain connect/intentions/$INTENTION
    agent/service/ghost-id agent/health/service/id/ghost-id agent/health/service/id/ghost-id?format=text
    agent/check/ghost-id/history agent/check/ghost-node/history""".split()),
    *(("PUT", path, "") for path in """
    session/renew/$SESSION session/destroy/$SESSION agent/service/deregister/ghost-id agent/service/maintenance/ghost-id?enable=true""".split()),
    *(("PUT", f"agent/check/{verb}/ghost-{which}", '{"Status": "passing"}')
      for verb in ("pass", "warn", "fail", "update", "deregister") for which in ("id", "node")),
    ("PUT", "agent/check/register", '{"Name": "c", "ServiceID": "ghost-id", "TTL": "1h"}'),
    ("PUT", "query/$QUERY", '{"Name": "other", "Service": {"Service": "other"}}'), ("DELETE", "query/$QUERY", ""),
    ("PUT", "connect/intentions/$INTENTION", '{"SourceName": "a", "DestinationName": "other", "Action": "deny"}'),
    ("DELETE", "connect/intentions/$INTENTION", ""),
    *(request for node in ("host", "ghost") for request in (
        entity("deregister", node, ServiceID="ghost-id"), entity("deregister", node, CheckID="ghost-id"),
        entity("register", node, Check={"CheckID": "c", "ServiceID": "ghost-id"}),
        entity("register", node, Check={"CheckID": "ghost-id", "ServiceID": "none"}))),
    entity("deregister", "ghost", CheckID="ghost-node"), entity("register", "ghost"),
    *(txn("Service", verb, ID="ghost-id", Service=name, ModifyIndex=1) for verb in ("get", "cas", "delete", "delete-cas") for name in ("other", "consul")),
    *(txn("Check", verb, CheckID="ghost-id", ServiceID="other", ServiceName="other", ModifyIndex=1) for verb in ("get", "cas", "delete", "delete-cas")),
    txn("Check", "set", CheckID="c", ServiceID="ghost-id", ServiceName="other"),
    ("RPC", "Txn.Apply", '{"Ops": [{"Session": {"Verb": "delete", "Session": {"ID": "$SESSION"}}}]}'),
    ("RPC", "Session.Renew", '{"SessionID": "$SESSION"}'), ("RPC", "Session.Apply", '{"Op": "destroy", "Session": {"ID": "$SESSION"}}'),
    ("RPC", "PreparedQuery.Get", '{"QueryID": "$QUERY"}'), ("RPC", "PreparedQuery.Execute", '{"QueryIDOrName": "ghost"}'),
    ("RPC", "PreparedQuery.Apply", '{"Op": "delete", "Query": {"ID": "$QUERY"}}'), ("RPC", "Intention.Get", '{"IntentionID": "$INTENTION"}'),
    ("RPC", "Catalog.Deregister", '{"Node": "host", "ServiceID": "ghost-id"}'), ("DNS", "ghost-stale.query.consul", "")]


def haunt(visit, name):
    """Makes what CONCEALED asks about, and returns the IDs."""
    put, post = functools.partial(visit.root, "PUT"), functools.partial(visit.root, "POST")
    instance, check = {"ID": f"{name}-id", "Service": name}, {"CheckID": f"{name}-id", "Name": "c"}
    for node in ("host", name):
        expect("an instance is there", put("/v1/catalog/register", {"Node": node, "SkipNodeUpdate": True, "Service": instance, "Check": {**check, "ServiceID": instance["ID"]}}))
    expect("and a check", put("/v1/catalog/register", {"Node": name, "SkipNodeUpdate": True, "Check": {"CheckID": f"{name}-node", "Name": "c", "Status": "passing"}}))
    put("/v1/agent/service/register", {"ID": instance["ID"], "Name": name, "Check": {**check, "TTL": "1h"}})
    put("/v1/agent/check/register", {"Name": f"{name}-node", "TTL": "1h", "Status": "passing"})
    expect("at the agent too", {f"{name}-id", f"{name}-node"} <= visit.root("GET", "/v1/agent/checks").keys())
    wanted, gone = {"Service": {"Service": name}}, put("/v1/acl/token", {})
    expect("a token is gone", post("/v1/query", {"Name": f"{name}-stale", "Token": gone["SecretID"], **wanted})
           and visit.root("DELETE", "/v1/acl/token/" + gone["AccessorID"]))
    return {"TEMPLATE": post("/v1/query", {"Name": f"{name}-like", "Template": {"Type": "name_prefix_match"}, **wanted})["ID"],
            "INTENTION": post("/v1/connect/intentions", {"SourceName": f"{name}-from", "DestinationName": f"{name}-to", "Action": "deny"})["ID"]}


def check_ghosts(visit, conceals=False):
    """Who has no right cannot tell what is hidden from what is absent."""
    name, put = f"ghost{visit.agent.number}", functools.partial(visit.root, "PUT")
    callers = [("no token", "", GHOSTS), ("another right", visit.token("key:read:other"), GHOSTS)]
    if conceals:
        put("/v1/catalog/register", {"Node": "host", "Address": "10.0.0.7", "Service": {"Service": "other"}})
        writer = visit.token("intention:write:other", "service:write:other", "session:write:other", "query:write:other", "node:read:host")
        rules = "".join(f'{kind}_prefix "" {{ policy = "write" {more} }}\n{kind}_prefix "ghost" {{ policy = "deny" }}\n'
                        for kind, more in (("service", 'intentions = "write"'), ("session", ""), ("query", "")))
        most = put("/v1/acl/token", {"Policies": [{"ID": put("/v1/acl/policy", {"Name": f"most{visit.agent.number}", "Rules": rules})["ID"]}]})
        callers = [(who, token, GHOSTS + CONCEALED) for who, token, _ in (*callers, ("the right to others", writer, None))]
        callers += [("the right to all others", most["SecretID"], CONCEALED), ("an unknown token", STRANGER, CONCEALED)]

    def answer(token, way, what, body):
        if way == "RPC":
            return re.sub(r"'(Index|ResultsFilteredByACLs)': \w+", "", str(visit.call(token, what, body)))
        if way != "DNS":
            # X-Discovery-Denied-By follows from these, and is left out when many are refused.
            status, text, headers = ask(visit.agent, token, way, "/v1/" + what, body)
            return str((status, text, headers["X-Discovery-Would-Allow"], headers["X-Consul-Reason"]))
        put("/v1/agent/token/dns", {"Token": token})
        said = subprocess.check_output(["dig", "+tcp", f"@{visit.agent.address}", "-p", str(visit.agent.dns), what], text=True)
        return str(re.findall(r"status: \w+|ANSWER: \d+", said))

    def answers(ids):
        """Nobody chooses the IDs: others stand for them before, and all are taken out of what is said."""
        def fill(text):
            return string.Template(text.replace("ghost", name)).substitute(ids)

        return {(who, way, what, body): re.sub("|".join(ids.values()), "ID", answer(token, way, fill(what), fill(body)))
                for who, token, requests in callers for way, what, body in requests if way != "RPC" or "-server" in visit.agent.command}

    absent = answers({kind: str(uuid.uuid4()) for kind in ("SESSION", "QUERY", "TEMPLATE", "INTENTION")})
    check = {"CheckID": name, "Name": name, "Status": "passing"}
    made = [put(path, body) for path, body in (
        ("/v1/catalog/register", {"Node": name, "Address": "10.0.0.9", "Service": {"Service": name, "Port": 1, "Connect": {"Native": True}}, "Check": check}),
        (f"/v1/kv/{name}", "v"), ("/v1/session/create", {"Node": name, "NodeChecks": []}), ("/v1/config", {"Kind": "service-defaults", "Name": name}),
        (f"/v1/connect/intentions/exact?source=a&destination={name}", {"Action": "allow"}), ("/v1/acl/policy", {"Name": name}), ("/v1/acl/role", {"Name": name}))]
    made.append(visit.root("POST", "/v1/query", {"Name": name, "Service": {"Service": name}}))
    put("/v1/agent/service/register", {"Name": name, "Check": {**check, "TTL": "1h"}})
    expect(f"all is there: {made}", all(made) and visit.root("GET", f"/v1/agent/service/{name}"))
    ids = {"SESSION": made[2]["ID"], "QUERY": made[-1]["ID"], **(haunt(visit, name) if conceals else {})}
    for asked, hidden in answers(ids).items():
        if hidden != absent[asked]:
            yield f"{asked} at {visit.names['AGENT']}: absent {absent[asked]}, hidden {hidden}"
    if conceals:
        yield from check_unread(visit, name)
        yield from check_unconcealed(visit, name, ids)


def check_unread(visit, name):
    """What is asked for by a hidden name is not looked at: index and headers are those of a name that nothing has."""
    def seen(token, path):
        status, text, headers = ask(visit.agent, token, "GET", "/v1/" + path)
        return status, text, headers["X-Consul-Index"], headers["X-Consul-Results-Filtered-By-ACLs"]

    stranger = visit.token("key:read:other")
    for path in """kv/{}?recurse kv/{}?keys catalog/node/{} catalog/node-services/{} catalog/service/{} health/node/{} health/checks/{}
                   health/service/{} session/node/{} internal/ui/node/{}""".split():
        # Others write meanwhile, which moves the index of what is absent.
        eventually(f"{path} is the same for what is hidden as for what is absent",
                   lambda path=path: seen(stranger, path.format(name)) == seen(stranger, path.format("nothing")))

    node = {"Node": f"Spelled-{name}", "ID": str(uuid.uuid4()), "Address": "10.0.0.6", "Service": {"Service": f"Spelled-{name}"}}
    visit.root("PUT", "/v1/catalog/register", node)
    reader = visit.token(f"node:read:Spelled-{name}", f"service:read:Spelled-{name}")
    for path in (f"health/service/spelled-{name}", f"catalog/node/{node['ID']}"):
        if node["Address"] not in seen(reader, path)[1]:
            yield f"{path} at {visit.names['AGENT']} hides what may be read under another name"


def check_unconcealed(visit, name, ids):
    """Who may read is still taught, who may write is served, and an ID that is taken does not say by whom."""
    reader, owner = (visit.token(*(f"{kind}:{access}:{name}" for kind in ("service", "session", "query")), f"node:read:{name}") for access in ("read", "write"))
    other = visit.token("service:write:other")
    visit.root("POST", "/v1/query", {"Name": f"lent-{name}", "Token": reader, "Service": {"Service": name}})
    destroy, deregister = ("PUT", f"session/destroy/{ids['SESSION']}", ""), ("PUT", f"agent/service/deregister/{name}-id", "")
    together = [{"Service": {"Verb": "set", "Node": "host", "Service": {"ID": f"new-{name}", "Service": "other"}}},
                {"Check": {"Verb": "set", "Check": {"Node": "host", "CheckID": f"new-{name}", "Status": "passing", "ServiceID": f"new-{name}", "ServiceName": "other"}}}]
    renew, report = ("PUT", f"session/renew/{ids['SESSION']}", ""), ("PUT", f"agent/check/pass/{name}-id", "")
    changes = (renew, report, ("DELETE", f"query/{ids['QUERY']}", ""), entity("deregister", name, ServiceID=f"{name}-id"), destroy, deregister)
    for token, request, status, said in (
            ("", ("GET", f"query/lent-{name}/execute", ""), 200, "10.0.0.9"),
            (visit.token(f"query:read:{name}"), ("GET", f"query/{name}/execute", ""), 200, r'"Nodes":\[\]'),
            (other, ("PUT", "agent/service/register", json.dumps({"ID": f"{name}-id", "Name": "other"})), 403, "^Permission denied$"),
            (visit.token("service:write:other", "node:read:host"), entity("register", Service={"ID": f"{name}-id", "Service": "other"}), 403, "Permission denied$"),
            (other, ("PUT", "agent/service/register", json.dumps({"Name": "other", "Check": {"CheckID": f"{name}-id", "TTL": "1h"}})), 403, "^Permission denied$"),
            (other, txn("Check", "set", Name=f"{name}-id", ServiceID="other", ServiceName="other"), 409, '"Permission denied"'),
            (other, ("PUT", "txn", json.dumps(together)), 200, ""),
            *((reader, change, 403, f":write' on \"{name}\"") for change in changes), *((owner, change, 200, "") for change in changes),
            (owner, deregister, 404, "Unknown service ID"), (owner, destroy, 404, "not found"), (ROOT, destroy, 200, "true")):
        answer = ask(visit.agent, token, request[0], "/v1/" + request[1], request[2])[:2]
        if answer[0] != status or not re.search(said, answer[1]):
            yield f"{request} at {visit.names['AGENT']}: {answer}, not {status} {said}"

    def listed():
        return visit.names["AGENT"] in (row["Node"]["Node"] for row in visit.root("GET", "/v1/health/service/other?passing"))

    ask(visit.agent, other, "PUT", "/v1/agent/service/register", '{"Name": "other", "Check": {"TTL": "1h"}}')
    ask(visit.agent, other, "PUT", "/v1/agent/check/pass/service:other")
    eventually("the catalog follows a token that sees no node", listed)
    ask(visit.agent, other, "PUT", "/v1/agent/service/deregister/other")
    eventually("to the end", lambda: not listed())


def check_concealing(folder, ports, closed):
    flags = [closed, "-hcl=acl { conceal = true }"]
    server = Server(folder, 3, ports, ["-server", "-bootstrap", "-node=hidden-3", *flags])
    client = Server(folder, 4, ports, [f"-retry-join={ADDRESSES[3]}", "-node=hidden-4", *flags])
    try:
        eventually("both are in the catalog", lambda: len(client.read(f"/v1/catalog/nodes?token={ROOT}") or []) == 2)
        for agent in (client, server):
            yield from check_ghosts(Visit(agent, ports[2], ""), conceals=True)
    finally:
        server.kill()
        client.kill()


def check_attacks(visit):
    agent, owner = visit.agent, visit.token("service:write:probe")

    def register(token, **check):
        return ask(agent, token, "PUT", "/v1/agent/service/register", json.dumps({"Name": "probe", "Check": {"Interval": "1s", **check}}))

    def output():
        return eventually("the check has run", lambda: visit.root("GET", "/v1/agent/checks")["service:probe"]["Output"])

    with socket.create_server(("127.0.0.1", 0)) as lure, socket.create_server(("127.0.0.1", 0)) as inner:
        lure_url, inner_url = (f"http://127.0.0.1:{one.getsockname()[1]}/" for one in (lure, inner))
        expect("a stranger sends the agent nowhere", register("", HTTP=inner_url)[0] == 403)
        expect("nobody has it run programs", "Scripts are disabled" in register(ROOT, Args=["true"])[1])
        register(owner, HTTP=lure_url, DisableRedirects=True)
        lure.settimeout(PATIENCE)
        with lure.accept()[0] as line:
            expect("a check carries no token", not re.search(f"{ROOT}|{owner}", line.recv(4096).decode()))
            line.sendall(f"HTTP/1.1 302 Found\r\nLocation: {inner_url}\r\nContent-Length: 0\r\n\r\n".encode())
            expect("nor follows where it was told not to", "302" in output() and not select.select([inner], [], [], 0)[0])
    for url, said in ((f"http://{agent.address}:{agent.port}/v1/kv/hidden", "403"), ("file:///etc/passwd", "unsupported protocol")):
        visit.root("PUT", "/v1/agent/service/deregister/probe")
        register(owner, HTTP=url)
        expect(f"a check reads nothing from {url}: {output()}", said in output())
    visit.root("PUT", "/v1/agent/service/deregister/probe")
    register(owner, TTL="1h", Interval="0s")
    content = ask(agent, owner, "GET", "/v1/agent/service/probe")[2]["X-Consul-ContentHash"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(ask, agent, owner, "GET", f"/v1/agent/service/probe?hash={content}")
        concurrent.futures.wait([waiting], 0.2)
        visit.root("PUT", "/v1/agent/service/register", {"ID": "probe", "Name": "hidden"})
        expect("who waits for a service is not shown its successor", waiting.result()[0] == 403)
    visit.root("PUT", "/v1/agent/service/deregister/probe")
    rebound = {"Host": "evil.example.com", "Origin": "http://evil.example.com"}
    expect("a page whose name leads here reads nothing", ask(agent, "", "GET", "/v1/kv/hidden", headers=rebound)[0] == 403)


class Kubernetes(http.server.BaseHTTPRequestHandler):
    """Knows one service account, and tells the reviewer alone."""
    REVIEWER, ACCOUNT, FORGED = (f"e30.e30.{signature}" for signature in ("AAAA", "BBBB", "CCCC"))

    def answer(self, body):
        self.send_response(200 if self.headers["Authorization"] == f"Bearer {self.REVIEWER}" else 401)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_POST(self):
        token = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["spec"]["token"]
        self.answer({"status": {"authenticated": token == self.ACCOUNT, "user": {"username": "system:serviceaccount:shop:cart", "uid": "1"}}})

    def do_GET(self):
        self.answer({"metadata": {"annotations": {"consul.hashicorp.com/service-name": "basket"}}})

    def log_message(self, *_):
        pass


def check_kubernetes(agent, token, folder):
    ca = subprocess.check_output(["openssl", "req", "-x509", "-key", f"{folder}/key", "-subj", "/CN=k"], text=True)
    with http.server.HTTPServer(("127.0.0.1", 0), Kubernetes) as api:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        config = {"Host": f"http://127.0.0.1:{api.server_port}", "CACert": ca, "ServiceAccountJWT": Kubernetes.REVIEWER}
        ask(agent, token, "PUT", "/v1/acl/auth-method", json.dumps({"Name": "k", "Type": "kubernetes", "Config": config}))
        ask(agent, token, "PUT", "/v1/acl/binding-rule", json.dumps(
            {"AuthMethod": "k", "Selector": "serviceaccount.namespace == shop", "BindType": "service", "BindName": "${serviceaccount.name}"}))
        good, bad = (ask(agent, "", "POST", "/v1/acl/login", json.dumps({"AuthMethod": "k", "BearerToken": proof}))[1]
                     for proof in (Kubernetes.ACCOUNT, Kubernetes.FORGED))
        api.shutdown()
    expect(f"a service account logs in as its service: {good}", '"ServiceName":"basket"' in good)
    expect(f"and nobody else: {bad}", "not valid" in bad)


def check_tokens(folder, ports):
    """The first token and the one after its loss; those that an agent is given, and keeps."""
    agent = Server(folder, 2, ports, ["-server", "-bootstrap", '-hcl=services { name = "own" }',
                                      '-hcl=acl { enabled = true default_policy = "deny" enable_token_persistence = true }',
                                      f'-hcl=addresses {{ http = "{ADDRESSES[2]} unix://{folder}/http" }} unix_sockets {{ mode = "0640" }}'])
    data = pathlib.Path(folder, "s2")
    try:
        eventually("the first token is made", lambda: agent.ask("PUT", "/v1/acl/bootstrap")[0] == 200)
        expect("a socket has its mode", pathlib.Path(folder, "http").stat().st_mode & 0o777 == 0o640)
        index = int(re.search(r"reset index: (\d+)", agent.ask("PUT", "/v1/acl/bootstrap")[2])[1])
        (data / "acl-bootstrap-reset").write_text(str(index + 1))
        expect("another index resets nothing", "Invalid bootstrap reset index" in agent.ask("PUT", "/v1/acl/bootstrap")[2])
        (data / "acl-bootstrap-reset").write_text(str(index))
        token = json.loads(agent.ask("PUT", "/v1/acl/bootstrap")[2])["SecretID"]
        expect("the right one does, once", agent.ask("PUT", "/v1/acl/bootstrap")[0] == 403)
        check_kubernetes(agent, token, folder)
        made = ask(agent, token, "PUT", "/v1/acl/token", '{"ExpirationTime": "2100-01-01T02:00:00+02:00"}')[1]
        expect("a token ends in any time zone", json.loads(made).get("ExpirationTime") == "2100-01-01T00:00:00Z")
        expect("an end that is no time is refused", ask(agent, token, "PUT", "/v1/acl/token", '{"ExpirationTime": "2100-01-01"}')[0] == 400)

        expect("a service without a token is not registered", agent.read(f"/v1/catalog/service/own?token={token}") == [])
        ask(agent, token, "PUT", "/v1/agent/token/config_file_service_registration", json.dumps({"Token": token}))
        eventually("with that for files it is", lambda: agent.read(f"/v1/catalog/service/own?token={token}"))
        expect("which is not for callers", agent.ask("GET", "/v1/agent/self")[0] == 403)
        ask(agent, token, "PUT", "/v1/agent/token/default", json.dumps({"Token": token}))
        agent.kill()
        agent.start()
        eventually("the default token outlives the process", lambda: agent.ask("GET", "/v1/agent/self")[0] == 200)
        expect("in a file for its user alone", (data / "acl-tokens.json").stat().st_mode & 0o077 == 0)
    finally:
        agent.kill()


def main():
    wrong = [f"{way} {what} is not in rights.txt" for way, what in not_in_the_table()]
    with tempfile.TemporaryDirectory(prefix="rights-") as folder:
        request = subprocess.check_output(
            ["openssl", "req", "-new", "-newkey", "rsa:2048", "-noenc", "-keyout", f"{folder}/key", "-subj", "/",
             "-addext", "subjectAltName=URI:spiffe://a/agent/client/dc/dc1/id/hidden"], text=True, stderr=subprocess.DEVNULL)
        ports = free_ports(5)
        closed = f'-hcl=enable_debug = true ui_config {{ enabled = true }} acl {{ enabled = true default_policy = "deny" tokens {{ initial_management = "{ROOT}" agent = "{ROOT}" }} }}'
        server = Server(folder, 0, ports, ["-server", "-bootstrap", "-node=hidden-0", closed])
        client = Server(folder, 1, ports, [f"-retry-join={ADDRESSES[0]}", "-node=hidden-1", closed])
        try:
            eventually("both are in the catalog", lambda: len(client.read(f"/v1/catalog/nodes?token={ROOT}") or []) == 2)
            for agent in (client, server):
                visit = Visit(agent, ports[2], request)
                check_teaching(visit)
                check_attacks(visit)
                wrong += check_filtered(visit)
                wrong += check_ghosts(visit)
                changed = True
                for row in rows():
                    if row[0] != "RPC" or agent is server:
                        if changed:
                            visit.fill()
                        changed = row[0] not in ("GET", "DNS")
                        wrong += visit.check(*row)
            wrong += check_concealing(folder, ports, closed)
            check_tokens(folder, ports)
        finally:
            server.kill()
            client.kill()
            print("\n".join(wrong) or f"rights: {len(list(rows()))} rows")
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
