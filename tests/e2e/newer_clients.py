#!/usr/bin/env python3
"""What agents, tools and configuration files of Consul 1.17 to 2.1 expect. Requests are written by hand."""

import concurrent.futures
import contextlib
import json
import pathlib
import socket
import subprocess
import time

from harness import network
from harness.agent import DAEMON
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN, SERVERS, call, healthy_leader, run, start_agent, start_server, wait_for
from rpc import Caller, pack, unpack

PAIR, REMOTE, CLIENT, PEER = SERVERS[:2], "127.0.0.21", "127.0.0.1", "127.0.0.31"
STATUSES = {0: ["critical", "passing", "warning"], 1: ["passing", "warning"], 2: ["passing"]}


def rpc(address, method, **arguments):
    caller = Caller(address, 8300)
    with caller.socket:
        return caller.call(method, **{"Datacenter": "dc1", "Token": ROOT_TOKEN, **arguments})


def request(address, path, token=ROOT_TOKEN, method="GET", body=None):
    reply = network.request(address, method, f"/v1/{path}", body, {"X-Consul-Token": token}, timeout=60)
    return reply.status, reply.headers, reply.text


def register(address, service, name, status):
    check = {"CheckID": name, "Name": "c", "Status": status, "ServiceID": name}
    body = {"Node": "n", "Address": "192.0.2.1", "Service": {"ID": name, "Service": service}, "Check": check}
    assert call(address, "catalog/register", body)


def instances(address, kind, service="web", **options):
    reply = rpc(address, "Health.ServiceNodes", ServiceName=service, HealthFilterType=kind, **options)
    return sorted(row["Service"]["ID"] for row in reply["Nodes"] or []) if isinstance(reply, dict) else reply


def check_health_filter(leader, follower):
    for status in STATUSES[0]:
        register(leader, "web", status, status)
    wait_for("federation", lambda: instances(REMOTE, 0) == STATUSES[0])
    for address in (leader, follower, REMOTE):
        for options in ({}, {"RequireConsistent": True}, {"AllowStale": True}):
            for kind, expected in STATUSES.items():
                assert instances(address, kind, **options) == expected, (address, options, kind)
        index = rpc(address, "Health.ServiceNodes", ServiceName="web")["Index"]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waits = [pool.submit(instances, address, kind, MinQueryIndex=index) for kind in STATUSES]
            register(leader, "web", "warning", "critical")
            assert [wait.result() for wait in waits] == [STATUSES[0], ["passing"], ["passing"]], address
        register(leader, "web", "warning", "warning")
        wait_for("replication", lambda: instances(follower, 1, AllowStale=True) == STATUSES[1])
    assert "HealthFilterType 3 is not supported" in instances(leader, 3)

    assert call(leader, "protection/web", {"Threshold": 1}) is not None
    for status in ("passing", "critical"):
        register(leader, "web", "critical", status)
    wait_for("a protected instance", lambda: "critical" in instances(follower, 1) and "critical" in instances(REMOTE, 2))
    assert request(leader, "protection/web", method="DELETE")[0] == 200


def unknown_fields(address):
    """The total of the counter, and the lines of the log."""
    lines = request(address, "agent/metrics?format=prometheus")[2].splitlines()
    total = sum(float(line.split()[-1]) for line in lines if line.startswith("consul_rpc_unknown_fields"))
    log = pathlib.Path(f"s{PAIR.index(address)}.log").read_text().splitlines()
    return total, [line.partition("method=")[2] for line in log if "does not know" in line]


def check_unknown_fields(leader):
    assert [unknown_fields(address) for address in PAIR] == [(0, [])] * 2
    for _ in range(3):
        assert instances(leader, 2, Novel=True, Unset=0, UseCache=True) == STATUSES[2]
    rpc(leader, "Catalog.Register", Node="m", Address="192.0.2.2", Service={"Service": "llm", "AI": {"Role": "ai-agent"}})
    assert "Invalid" in rpc(leader, "Internal.KeyringOperation", Operation="none", Novel=1)  # fails without waiting
    assert unknown_fields(leader) == (
        5, ['Health.ServiceNodes field="Novel"', 'Catalog.Register field="AI"', 'Internal.KeyringOperation field="Novel"'])

    with socket.create_connection((leader, 8300), 10) as line:
        line.sendall(b"\x05" + pack({"Datacenter": "dc1", "Op": 0, "Novel": 1}))
        assert "Permission denied" in unpack(line.recv(65536))[0]["Error"]
    assert unknown_fields(leader)[1][-1] == 'Snapshot field="Novel"'

    headers = [{"Name": "x", "Match": "present", "Invert": True}]
    entry = {"Kind": "http-route", "Name": "r", "Rules": [{"Matches": [{"Headers": headers}]}]}
    arguments = pack("http-route") + pack({"Datacenter": "dc1", "Token": ROOT_TOKEN, "Op": "upsert", "Entry": entry})
    with socket.create_connection((leader, 8300), 10) as line:
        line.sendall(b"\x00" + pack({"ServiceMethod": "ConfigEntry.Apply", "Seq": 1}) + pack(arguments))
        assert "Invert" in unpack(line.recv(65536))[0]["Error"]
    assert call(leader, "config/http-route") == []


def check_other_reports(leader):
    total, lines = unknown_fields(leader)
    for _ in range(2):
        assert "can't find method" in rpc(leader, "Operator.FeatureGateGet")
    rpc(leader, "Catalog.ServiceNodes", ServiceAddress="192.0.2.1", Novel=1)
    for scope in ("default", "*", "team"):
        assert instances(leader, 2, Namespace=scope, Partition="default") == STATUSES[2]
    rpc(leader, "Catalog.Deregister", Node="absent", Partition="team")
    assert unknown_fields(leader) == (total + 5, [
        *lines, '"Operator.FeatureGateGet"', 'Catalog.ServiceNodes field="Novel"',
        'Health.ServiceNodes field="Namespace=team"', 'Catalog.Deregister field="Partition=team"'])


def check_template_variables(leader):
    grant = {"TemplateName": "builtin/service", "TemplateVariables": {"Name": "web"}}
    token = call(leader, "acl/token", {"TemplatedPolicies": [grant]})
    assert token["TemplatedPolicies"][0]["TemplateVariables"] == {"name": "web"}
    reply = rpc(leader, "ACL.TokenRead", TokenID=token["SecretID"], TokenIDType="secret", Token=token["SecretID"])
    assert reply["Token"]["TemplatedPolicies"][0]["TemplateVariables"] == {"Name": "web"}


def check_certificate_entries(leader, follower):
    entry = {"Kind": "file-system-certificate", "Name": "site", "Certificate": "/site.crt", "PrivateKey": "/site.key"}
    wait_for("the entry", lambda: call(CLIENT, "config", entry))
    assert call(leader, "config", {"Kind": "service-defaults", "Name": "old"})
    wait_for("its replication", lambda: call(REMOTE, "config/file-system-certificate/site"))
    for address in (leader, follower):
        assert "site.key" in rpc(address, "ConfigEntry.ListAll", Kinds=[entry["Kind"]])
        older = rpc(address, "ConfigEntry.ListAll", Kinds=["service-defaults", "inline-certificate"])
        assert "old" in older and "site.key" not in older


def token_with(rules):
    policy = call(CLIENT, "acl/policy", {"Name": f"p{time.monotonic_ns()}", "Rules": rules})
    return call(CLIENT, "acl/token", {"Policies": [{"ID": policy["ID"]}]})["SecretID"]


def after(change, address, path):
    """The result of a blocking read that `change` must wake."""
    index = request(address, path)[1]["X-Consul-Index"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        wait = pool.submit(request, address, f"{path}?index={index}&wait=5m")
        assert not concurrent.futures.wait([wait], 0.3).done
        change()
        return json.loads(wait.result()[2])


def export(address, **peers_by_service):
    services = [{"Name": name, "Consumers": [{"Peer": peer} for peer in peers]} for name, peers in peers_by_service.items()]
    assert call(address, "config", {"Kind": "exported-services", "Name": "default", "Services": services})


def check_exported_services(leader):
    def names(rows):
        return {row["Service"]: row["Consumers"]["Peers"] for row in rows}

    assert call(CLIENT, "exported-services") == []
    rows = after(lambda: export(leader, db=["west", "east"], **{"*": ["west"]}), CLIENT, "exported-services")
    assert rows == [{"Service": name, "Consumers": {"Peers": peers}}
                    for name, peers in (("db", ["east", "west"]), ("llm", ["west"]), ("web", ["west"]))]
    assert "new" in names(after(lambda: register(leader, "new", "new", "passing"), CLIENT, "exported-services"))
    for address in (leader, CLIENT):
        reader = token_with('mesh = "read" service "web" { policy = "read" }')
        _, headers, text = request(address, "exported-services", reader)
        assert list(names(json.loads(text))) == ["db", "web"] and headers["X-Consul-Results-Filtered-By-ACLs"] == "true"
        assert list(names(call(address, "exported-services", token=token_with('operator = "read"')))) == ["db"]
    assert request(CLIENT, "exported-services?filter=Service==db")[0] == 400


def check_imported_services(leader):
    secret = json.loads(request(PEER, "peering/token", method="POST", body='{"PeerName": "here"}')[2])["PeeringToken"]
    body = json.dumps({"PeerName": "far", "PeeringToken": secret})
    wait_for("the peering", lambda: request(leader, "peering/establish", method="POST", body=body)[0] == 200)
    wait_for("its stream", lambda: call(leader, "peering/far")["State"] == "ACTIVE")
    for status in STATUSES[0]:
        register(PEER, "shop", status, status)
    proxy = {"Kind": "connect-proxy", "Service": "p", "Port": 1, "Proxy": {"DestinationServiceName": "shop"}}
    assert call(PEER, "catalog/register", {"Node": "n", "Address": "192.0.2.1", "Service": proxy})
    assert call(CLIENT, "imported-services") == []
    shop = [{"Service": "shop", "SourcePeer": "far"}]
    assert after(lambda: export(PEER, shop=["here"]), CLIENT, "imported-services") == shop
    for kind, expected in STATUSES.items():
        wait_for("imported instances", lambda kind=kind, rows=expected: instances(leader, kind, "shop", PeerName="far") == rows)
    assert call(CLIENT, "imported-services", token=token_with('mesh = "read" service_prefix "" { policy = "read" }')) == shop
    assert call(CLIENT, "imported-services", token=token_with('mesh = "read"')) == []
    assert after(lambda: request(leader, "peering/far", method="DELETE"), CLIENT, "imported-services") == []


def check_settings():
    def handshake(group):
        command = ["openssl", "s_client", "-connect", f"{PEER}:8501", "-groups", group]
        return subprocess.run(command, input=b"", capture_output=True, timeout=30, check=False).returncode == 0

    assert handshake("P-384") and not handshake("X25519")
    entry = {"Kind": "service-defaults", "Name": "a", "Meta": {"a": "x" * 400, "b": "x" * 400, "c": "x" * 400}}
    assert [request(address, "config", method="PUT", body=json.dumps(entry))[0] for address in (PEER, CLIENT)] == [413, 200]
    for unfinished in (b"GET /v1/status/leader HTTP/1.1\r\n", b"PUT /v1/kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n1"):
        with socket.create_connection((PEER, 8500), 8) as line, contextlib.suppress(ConnectionResetError):
            line.sendall(unfinished)
            assert b" 200 " not in line.recv(4096)  # the defaults would outlast the socket's timeout
    assert request(PEER, "kv/absent?index=99999&wait=2500ms")[0] == 404


def check_refusals():
    """The list of docs/operators/migration.md."""
    def gateway(listener=None, **fields):
        listeners = [{"Name": "l", "Port": 1, "Protocol": "http", **(listener or {})}]
        return {"Kind": "api-gateway", "Name": "g", "Listeners": listeners, **fields}

    def route(**rule):
        return {"Kind": "http-route", "Name": "r", "Rules": [rule]}

    def proxy(**fields):
        return {"Name": "p", "Kind": "connect-proxy", "Port": 1, "Proxy": {"DestinationServiceName": "a", **fields}}

    defaults, register_at = {"Kind": "service-defaults", "Name": "a"}, "agent/service/register"
    for word, path, body in (
        ("Name", "acl/token", {"Name": "n"}),
        ("TokenNameFormat", "acl/auth-method", {"Name": "m", "Type": "jwt", "TokenNameFormat": "x"}),
        *((key, "acl/auth-method", {"Name": "m", "Type": "oidc", "Config": {key: value}}) for key, value in (
            ("OIDCLogoutURL", "x"), ("OIDCPostLogoutRedirectURIs", ["x"]), ("OIDCClientUsePKCE", True),
            ("OIDCClientAssertion", {"KeyAlgorithm": "RS256"}))),
        ("LocalServicePorts", register_at, proxy(LocalServicePorts=[{"Name": "a", "Port": 1}])),
        ("DestinationPort", register_at, proxy(Upstreams=[{"DestinationName": "b", "LocalBindPort": 1, "DestinationPort": "a"}])),
        ("AI", register_at, {"Name": "a", "AI": {"Role": "ai-agent"}}),
        ("inference-gateway", "config", {"Kind": "inference-gateway", "Name": "a"}),
        ("rate-limit", "config", {"Kind": "rate-limit", "Name": "global"}),
        ("RateLimits", "config", {**defaults, "RateLimits": {"InstanceLevel": {"RequestsPerSecond": 1}}}),
        ("otel-access-logging", "config", {**defaults, "EnvoyExtensions": [{"Name": "builtin/otel-access-logging"}]}),
        ("ECDHCurves", "config", {"Kind": "mesh", "TLS": {"Incoming": {"ECDHCurves": ["X25519"]}}}),
        ("CredentialInjection", "config", {"Kind": "terminating-gateway", "Name": "t", "CredentialInjection": {"a": 1}}),
        ("grpc", "config", gateway({"Protocol": "grpc"})),
        ("SDS", "config", gateway({"TLS": {"SDS": {"ClusterName": "c"}}})),
        ("ExtAuthz", "config", gateway(ExtAuthz={"Enabled": True})),
        ("Invert", "config", route(Matches=[{"Headers": [{"Name": "x", "Match": "present", "Invert": True}]}])),
        ("TLS", "config", route(Services=[{"Name": "a", "TLS": {"SDS": {"ClusterName": "c"}}}])),
        ("not supported", "operator/feature/localized-dns", {"Enabled": True}),
    ):
        status, _, text = request(CLIENT, path, method="PUT", body=json.dumps(body))
        assert status >= 400 and word in text, (word, status, text)


def scenario():
    for command in ("ca create", "cert create -server"):
        subprocess.check_call([DAEMON, "tls", *command.split()], stdout=subprocess.DEVNULL)
    shared = (DEFAULT_DENY, '-hcl=primary_datacenter = "dc1" telemetry { prometheus_retention_time = "1h" }')
    for address in PAIR:
        start_server(address, *shared, peers=PAIR)
    replication = f'-hcl=acl {{ enable_token_replication = true tokens {{ replication = "{ROOT_TOKEN}" }} }}'
    start_agent("remote", REMOTE, *shared, replication, "-server", "-bootstrap", "-datacenter=dc2", "-retry-interval-wan=1s",
                f"-retry-join-wan={PAIR[0]}", join=())
    start_agent("client", CLIENT, *shared, join=PAIR)
    start_agent("peer", PEER, "-server", "-bootstrap", """-hcl=
        ports { https = 8501 grpc_tls = 8503 }
        tls { https { cert_file = "dc1-server-consul-0.pem" key_file = "dc1-server-consul-0-key.pem" }
              defaults { tls_ecdh_curves = "X25519MLKEM768, P-384" } }
        limits { http_max_request_body_size = 1024 }
        http_config { read_header_timeout = "1s" read_timeout = "1s" write_timeout = "1s" }""", join=())
    leader = healthy_leader(PAIR)
    follower = PAIR[1 - PAIR.index(leader)]
    wait_for("the other agents", lambda: call(CLIENT, "health/node/client") and call(PEER, "health/node/peer"))
    check_health_filter(leader, follower)
    check_unknown_fields(leader)
    check_other_reports(leader)
    check_template_variables(leader)
    check_certificate_entries(leader, follower)
    check_exported_services(leader)
    check_imported_services(leader)
    check_settings()
    check_refusals()
    assert unknown_fields(follower) == (0, []) and len(unknown_fields(leader)[1]) == 9


if __name__ == "__main__":
    run(scenario)
