#!/usr/bin/env python3
"""Breaks each background task of the table of symptoms: `doctor` and its gauge name it, and fall silent after the repair.

    tests/e2e/background_tasks.py [NAME...]

Each case is a generator with agents of its own. It yields the affected agent once it has caused the failure, and again after
the repair, if it makes one. Needs root, for a network namespace and small file systems.
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import select
import shutil
import socket
import sys

from harness import process
from harness.agent import DAEMON, ROOT
from harness.check import Run, eventually, expect, step, until
from harness.cluster import run
from harness.network import attempt, connect, ip

ACL = {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": "root", "agent": "root"}}
ANONYMOUS = "acl/token/00000000-0000-0000-0000-000000000002"
TELEMETRY = {"prometheus_retention_time": "1m", "disable_hostname": True}
NUMBERS = itertools.count(1)
UNIT_TESTED = {"state", "task"}  # one needs 6 GiB of data, the other stands for names that are not in the table


class Node:
    def __init__(self, small_disk=False, **config):
        number = next(NUMBERS)
        self.name, self.address = f"n{number}", f"127.0.1.{number}"
        self.data = make_disk(self.name, "48m") if small_disk else pathlib.Path(self.name)
        self.file = pathlib.Path(f"{self.name}.json")
        self.config = {"node_name": self.name, "data_dir": str(self.data), "bind_addr": self.address, "client_addr": self.address,
                       "server": True, "bootstrap": config.get("server", True), "telemetry": TELEMETRY, "retry_interval": "1s",
                       "retry_interval_wan": "1s"}
        self.configure(**config)
        self.process = process.Process(self.name, [DAEMON, "agent", f"-config-file={self.file}"],
                                       os.path.abspath(f"{self.name}.log"))
        eventually("the agent answers", lambda: self.readiness() in ((200,) if self.config["server"] else (200, 503)), 60)
        if "acl" in config:
            eventually("its token exists", lambda: self.ask("GET", "acl/token/self").status == 200)

    def configure(self, **config):
        self.config.update(config)
        self.file.write_text(json.dumps(self.config))

    def ask(self, method, path, body=None, token="root"):
        return attempt(self.address, method, f"/v1/{path}", body and json.dumps(body), headers={"X-Consul-Token": token})

    def write(self, path, body=None, method="PUT", token="root"):
        reply = self.ask(method, path, body, token)
        expect(path, reply.status, 200, seen=reply.text)
        return reply.value if reply.text else None

    @contextlib.contextmanager
    def pending_write(self, path, body, token):
        """Sends a request before the block, and awaits its response afterwards."""
        with contextlib.closing(connect(self.address)) as connection:
            connection.request("PUT", f"/v1/{path}", json.dumps(body), {"X-Consul-Token": token})
            self.readiness()  # outlasts a stall, after which the agent would find both writes at once
            select.select([connection.sock], [], [], 0.7)
            yield
            connection.getresponse().read()

    def readiness(self):
        return self.ask("GET", "status/ready", token="").status

    def findings(self):
        reply = self.ask("GET", "operator/doctor")
        expect("doctor", reply.status, 200, seen=reply.text)
        return reply.value["Findings"]

    def reports(self, check):
        metrics = self.ask("GET", "agent/metrics?format=prometheus").text
        return (any(each["Check"] == check and each["Node"] == self.name for each in self.findings()),
                bool(re.search(rf'^consul_doctor_severity{{check="{check}"}} [12]', metrics, re.M)))


def make_disk(name, size):
    os.mkdir(name)
    process.run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", name)
    return pathlib.Path(name).resolve()


def fill(disk):
    with contextlib.suppress(OSError), open(disk / "filler", "ab", buffering=0) as file:
        while file.write(bytes(65536)):
            pass


def block(directory):
    while not directory.is_file():  # the agent may create it again
        shutil.rmtree(directory, ignore_errors=True)
        directory.touch()


def client_of(server, **config):
    return Node(server=False, retry_join=[server.address], **config)


def break_rpc():
    server = Node()
    client = client_of(server, tls={"internal_rpc": {"ca_file": "consul-agent-ca.pem", "verify_outgoing": True}})
    yield client
    expect("readiness", client.readiness(), 503)
    until("the server knows", lambda: ("rpc", client.name) in {(each["Check"], each["Node"]) for each in server.findings()})


def break_enrolment():
    client = client_of(Node(), auto_encrypt={"tls": True}, tls={"defaults": {"ca_file": "consul-agent-ca.pem"}})
    yield client
    expect("readiness", client.readiness(), 503)


def register_and_revoke(node, service):
    token = node.write("acl/token", {"ServiceIdentities": [{"ServiceName": "web"}]})
    node.write("agent/service/register", service, token=token["SecretID"])
    node.write(f"acl/token/{token['AccessorID']}", method="DELETE")


def check_name_is_hidden(node, name):
    resources = ("key", "node", "service")
    for missing in (None, *resources):
        reads = [f'{each}_prefix "" {{ policy = "read" }}' for each in resources if each != missing]
        rules = "\n".join(['operator = "read"', *reads])
        policy = node.write("acl/policy", {"Name": f"doctor-{missing}", "Rules": rules})
        token = node.write("acl/token", {"Policies": [{"ID": policy["ID"]}]})["SecretID"]
        expect(f"the name, for a token that lacks {missing}", name in node.ask("GET", "operator/doctor", token=token).text,
               missing is None)


def break_sync():
    node, service = Node(acl=ACL), {"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}
    register_and_revoke(node, service)
    node.write("agent/check/fail/service:web")
    yield node
    check_name_is_hidden(node, "service web")
    node.write("agent/service/register", service)
    yield node


def break_proxy():
    node = Node(acl=ACL)
    register_and_revoke(node, {"Name": "web", "Port": 80, "Connect": {"SidecarService": {}}})
    yield node
    node.write("agent/service/deregister/web")
    yield node


def break_join():
    node = Node(retry_join_wan=["127.0.2.1"])
    yield node
    Node(datacenter="dc2", retry_join_wan=[node.address])
    yield node


def break_replication():
    node = Node(datacenter="dc2", primary_datacenter="dc1")
    yield node
    Node(retry_join_wan=[node.address])
    yield node


def break_files():
    node = Node()
    block(node.data / "services")
    node.ask("PUT", "agent/service/register", {"Name": "web"})
    yield node
    (node.data / "services").unlink()
    node.write("agent/service/register", {"Name": "web"})
    yield node


def break_ca():
    vault = {"address": "http://127.0.2.1:8200", "token": "t", "root_pki_path": "root", "intermediate_pki_path": "mesh"}
    yield Node(connect={"ca_provider": "vault", "ca_config": vault})


def break_peering():
    acceptor, dialer = Node(ports={"grpc_tls": 8503}), Node(datacenter="dc2")
    token = eventually("a token", lambda: (reply := acceptor.ask("POST", "peering/token", {"PeerName": "b"})).status == 200
                       and reply.value)
    eventually("the peering", lambda: dialer.ask("POST", "peering/establish", {"PeerName": "a", **token}).status == 200)
    acceptor.process.kill()
    yield dialer
    dialer.write("peering/a", method="DELETE")
    yield dialer


def break_upkeep():
    node = Node(small_disk=True, session_ttl_min="1s")
    session = node.write("session/create", {"TTL": "3s", "NodeChecks": []})["ID"]
    for size in 200_000, 10_000, 500, 0:
        fill(node.data)
        while node.ask("PUT", "kv/k", os.urandom(size).hex()).status == 200:
            node.write(f"session/renew/{session}")
    yield node
    (node.data / "filler").unlink()
    yield node


def break_agentless():
    node = Node(acl=ACL, agentless={"enabled": True})
    node.write("catalog/register", {"Node": "db", "Address": "127.0.2.3", "NodeMeta": {"external-node": "true"}})
    check = {"Node": "db", "CheckID": "port", "Name": "port", "Definition": {"TCP": "127.0.2.3:5432", "Interval": "1s"}}
    node.write("txn", [{"Check": {"Verb": "set", "Check": check}}])
    yield node
    check_name_is_hidden(node, "node db")
    node.write("catalog/deregister", {"Node": "db"})
    yield node


def break_snapshot():
    node = Node()
    block(node.data / "raft/snapshots")
    for _ in range(60):
        node.write("kv/k", "x" * 500_000)
    yield node


def break_watch():
    node = Node(watches=[{"type": "key", "key": "k", "args": ["grep", "-q", "Key"]}])
    yield node
    node.write("kv/k")
    yield node


def break_telemetry():
    node = Node(telemetry={**TELEMETRY, "statsite_address": "127.0.2.2:8125"})
    yield node
    with socket.create_server(("127.0.2.2", 8125)):
        yield node


def break_reload():
    node = Node()
    node.file.write_text("{")
    node.ask("PUT", "agent/reload")
    yield node
    node.configure()
    node.write("agent/reload")
    yield node


def break_backup():
    node = Node(snapshot_dir="backups", snapshot_interval="1s")
    eventually("a backup", lambda: list(pathlib.Path("backups").glob("*")))
    block(pathlib.Path("backups"))
    yield node
    os.remove("backups")
    yield node


def fill_log_disk(disk, node):
    fill(disk)
    for number in range(100):
        node.write("agent/service/register", {"Name": f"service-{number}"})
    yield node
    (disk / "filler").unlink()
    node.write("agent/service/register", {"Name": "last"})
    yield node


def break_audit():
    disk = make_disk("audit", "1m")
    yield from fill_log_disk(disk, Node(audit={"enabled": True, "sink": {"main": {"path": f"{disk}/audit.json"}}}))


def break_log():
    disk = make_disk("logs", "1m")
    yield from fill_log_disk(disk, Node(log_file=f"{disk}/"))


def break_tls():
    def files(datacenter):
        process.run(DAEMON, "tls", "cert", "create", "-server", f"-dc={datacenter}", f"-output={datacenter}")
        return {"internal_rpc": {"ca_file": "consul-agent-ca.pem", "cert_file": f"{datacenter}.pem", "verify_incoming": True,
                                 "key_file": f"{datacenter}-key.pem", "verify_outgoing": True, "verify_server_hostname": True}}

    node = Node(tls=files("east"))
    yield node
    node.configure(tls=files("dc1"))
    node.write("agent/reload")
    yield node


def write_and_delete(entry):
    node = Node()
    node.write("config", {"Name": "web", **entry})
    yield node
    node.write(f"config/{entry['Kind']}/web", method="DELETE")
    yield node


def break_extension():
    arguments = {"ProxyType": "connect-proxy", "Listener": "inbound", "Script": "function envoy_on_request(h) end"}
    return write_and_delete({"Kind": "service-defaults", "EnvoyExtensions": [{"Name": "builtin/lua", "Arguments": arguments}]})


def break_jwks():
    return write_and_delete({"Kind": "jwt-provider", "JSONWebKeySet": {"Remote": {"URI": "https://127.0.2.1/keys"}}})


def break_history():
    node = Node()
    process.run(DAEMON, "kv", "history-policy", "set", f"-http-addr={node.address}:8500", "-max-bytes=100000", "config/")
    node.write("kv/config/a", "x" * 200_000)
    yield node
    node.write("kv/config/a", method="DELETE")
    yield node


def check_task(name):
    for node, failing in zip(globals()[f"break_{name}"](), (True, False, False), strict=False):
        until(f"the finding and the gauge of {node.name}", lambda node=node: node.reports(name), (failing, failing), within=60)


def check_damaged_ca_key():
    lines = pathlib.Path("consul-agent-ca-key.pem").read_text().splitlines()[1:-1]
    node = Node(connect={"ca_config": {"private_key": "".join(lines)}})
    until("the finding, before anybody asks for a leaf", lambda: node.reports("ca"), (True, True), within=60)
    expect("it is not quoted", lines[0] not in str(node.findings()) + node.ask("GET", "agent/connect/ca/leaf/web").text)


def check_exposure():
    ip("address add 10.0.0.1/32 dev lo")
    server = Node(acl=ACL)
    client = client_of(server, addresses={"grpc": "10.0.0.1"}, ports={"grpc": 8502}, acl={**ACL, "token_ttl": "1s"})

    def messages():
        return {text for text in ("without a token", "DNS finds no", "scheduled backups")
                if any(text in each["Message"] for each in server.findings())}

    until("advice", messages, {"DNS finds no", "scheduled backups"})
    server.write(ANONYMOUS, {"Policies": [{"Name": "global-management"}]})
    until("a powerful anonymous token", messages, {"without a token", "scheduled backups"}, within=40)
    server.write(ANONYMOUS, {"TemplatedPolicies": [{"TemplateName": "builtin/dns"}]})
    until("one for lookups", messages, {"scheduled backups"}, within=40)
    client.write("agent/token/default", {"Token": "root"})
    until("a powerful default token", messages, {"without a token", "scheduled backups"}, within=40)
    expect("no task fails", {each["Check"] for each in server.findings()}, {"setting"})


def check_cached_tokens():
    server = Node(acl=ACL)
    client = client_of(server, acl={**ACL, "token_ttl": "1h", "down_policy": "deny"})
    client.write("agent/service/register", {"Name": "web"})

    def cached_token(agent=client):
        token = server.write("acl/token", {"Policies": [{"Name": "global-management"}]})
        agent.write("agent/checks", method="GET", token=token["SecretID"])
        return f"acl/token/{token['AccessorID']}", token["SecretID"]

    lazy = client_of(server, acl={**ACL, "token_ttl": "0s", "down_policy": "async-cache"})
    secondary = Node(acl={**ACL, "tokens": {"agent": "root", "replication": "root"}}, datacenter="dc2",
                     primary_datacenter="dc1", retry_join_wan=[server.address])
    until("the secondary resolves tokens", lambda: secondary.ask("GET", "agent/self").status, 200)
    client.write("agent/service/maintenance/web?enable=true")
    for agent, path in ((client, "maintenance"), (client, "service/maintenance/web"), (lazy, "maintenance"),
                        (client, "check/deregister/_service_maintenance:web"), (secondary, "maintenance")):
        for method, body in ("DELETE", None), ("PUT", {"Policies": []}):
            record, secret = cached_token(agent)
            server.write(record, body, method)
            status = agent.ask("PUT", f"agent/{path}?enable=true", token=secret).status
            expect(f"{path} at {agent.name} after a {method} of the token", status, 403)
    client.write("agent/service/maintenance/web?enable=false")
    client.write("agent/check/register", {"Name": "failing", "ServiceID": "web", "TTL": "1h"})
    record, secret = cached_token()
    server.write(record, None, "DELETE")
    replaced = client.ask("PUT", "agent/service/register?replace-existing-checks", {"Name": "web"}, token=secret)
    expect("a registration that replaces the checks", replaced.status, 403)
    failing = {"CheckID": "failing", "TTL": "1h"}
    for kind, body in ("service", {"Name": "other", "Check": failing}), ("check", {"Name": "failing", "TTL": "1h"}):
        record, secret = cached_token()
        server.write(record, None, "DELETE")
        expect(f"a {kind} that takes a check away", client.ask("PUT", f"agent/{kind}/register", body, secret).status, 403)
    _, secret = cached_token()
    server.process.kill()
    service = "service", {"Name": "web", "Check": failing}
    check = "check", {"Name": "failing", "ServiceID": "web", "TTL": "1h"}
    replacing = "service/register?replace-existing-checks"
    for path, (kind, body) in (replacing, service), (replacing, check), ("check/deregister/failing", service):
        with client.pending_write(f"agent/{path}", {"Name": "web"}, secret):
            client.write(f"agent/{kind}/register", body, token=secret)
        expect(f"{path} does not undo a later registration", list(client.ask("GET", "agent/checks").value), ["failing"])
    with client.pending_write(f"agent/{replacing}", {"Name": "web"}, secret):
        client.write("agent/service/deregister/web", token=secret)
    expect("a registration that waited does not undo a deregistration", client.ask("GET", "agent/services").value, {})
    client.write("agent/maintenance?enable=true", token=secret)
    expect("the cache decides in an outage", list(client.ask("GET", "agent/checks").value), ["_node_maintenance"])


def check_rate_limited_maintenance():
    server = Node(acl=ACL)
    client = client_of(server, acl={**ACL, "token_ttl": "1h"}, limits={"rpc_rate": 0.001, "rpc_max_burst": 50})
    until("the node", lambda: bool((server.ask("GET", f"catalog/node/{client.name}").value or {"Node": {}})["Node"].get("Meta")))
    token = server.write("acl/token", {"Policies": [{"Name": "global-management"}]})
    client.write("agent/checks", method="GET", token=token["SecretID"])
    server.write(f"acl/token/{token['AccessorID']}", None, "DELETE")
    expect("the limit", [client.ask("GET", "kv/x", token=token["SecretID"]).status for _ in range(60)][-1], 429)
    expect("the change", client.ask("PUT", "agent/maintenance?enable=true", token=token["SecretID"]).status, 403)
    expect("the catalog", server.ask("GET", "health/state/critical").value, [])


def check_interrupted_ca_change():
    patient = {"raft_multiplier": 5}  # a transfer of leadership fails after one election timeout
    leader = Node(autopilot={"server_stabilization_time": "1s"}, performance=patient)
    Node(bootstrap=False, retry_join=[leader.address], performance=patient)
    until("two voters",
          lambda: sum(each["Voter"] for each in leader.ask("GET", "operator/raft/configuration").value["Servers"]), 2)
    with socket.create_server((leader.address, 8200)) as vault, concurrent.futures.ThreadPoolExecutor() as pool:
        config = {"Address": f"http://{leader.address}:8200", "Token": "t", "RootPKIPath": "a", "IntermediatePKIPath": "b"}
        change = pool.submit(leader.ask, "PUT", "connect/ca/configuration", {"Provider": "vault", "Config": config})
        vault.settimeout(30)
        with vault.accept()[0]:
            leader.write("operator/raft/transfer-leader", method="POST")
            expect("the cause", "leadership lost" in change.result().text, seen=change.result().text)


def check_unreadable_maintenance():
    server = Node(acl={**ACL, "conceal": True})
    server.write("acl/policy", {"Name": "nodes", "Rules": 'node_prefix "" { policy = "write" }'})
    token = server.write("acl/token", {"Policies": [{"Name": "nodes"}]})["SecretID"]
    client = client_of(server, acl={**ACL, "tokens": {"agent": token}})
    service = {"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}
    central = {"Node": client.name, "CheckID": "_service_maintenance:web", "Name": "m", "ServiceID": "web",
               "Type": "central-maintenance", "Status": "critical"}

    def checks():
        return {each["Type"] for each in server.ask("GET", f"health/node/{client.name}").value if each["CheckID"] != "serfHealth"}

    for expected in {"ttl"}, {"ttl", "central-maintenance"}:
        client.write("agent/service/register", service)
        client.write("agent/check/pass/service:web")
        until("the instance", checks, {"ttl"})
        register_and_revoke(client, service)
        if central["Type"] in expected:
            server.write("txn", [{"Check": {"Verb": "set", "Check": central}}])
        client.write("agent/check/fail/service:web")
        until("it is withdrawn", checks, set())
        client.write("agent/service/register", service)
        until("it returns as it was", checks, expected)
    client.write("agent/service/maintenance/web?enable=false")
    until("maintenance ends", checks, {"ttl"})


def scenario():
    Run.scenario = "tasks"
    process.run(DAEMON, "tls", "ca", "create")
    rows = pathlib.Path(ROOT, "lib/agent/diagnosis/symptoms.cc").read_text().split("\n    {")
    names = {row.split('"')[3] for row in rows if "TaskRule{" in row}
    expect("the table is understood", names > UNIT_TESTED)
    with concurrent.futures.ThreadPoolExecutor(len(names) + 6) as pool:
        cases = {name: pool.submit(check_task, name) for name in sys.argv[1:] or sorted(names - UNIT_TESTED)}
        cases["a damaged CA key"] = pool.submit(check_damaged_ca_key)
        cases["exposure"] = pool.submit(check_exposure)
        cases["maintenance with a cached token"] = pool.submit(check_cached_tokens)
        cases["maintenance with a deleted token over the RPC rate"] = pool.submit(check_rate_limited_maintenance)
        cases["a CA change during an election"] = pool.submit(check_interrupted_ca_change)
        cases["maintenance that the agent may not read"] = pool.submit(check_unreadable_maintenance)
        for name, case in cases.items():
            with step(name):
                case.result()
    expect("the failures", Run.results["FAIL"], 0)


if __name__ == "__main__":
    run(scenario)
