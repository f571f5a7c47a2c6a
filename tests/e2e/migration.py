#!/usr/bin/env python3
"""Follows both plans of `operator migrate check` from a cluster of Consul 1.16, with a Consul client agent.

    tests/e2e/migration.py CONSUL
"""

import os
import pathlib
import subprocess
import sys

from harness.agent import DAEMON
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN, SERVERS, call, healthy_leader, run, start_agent, start_server, wait_for

CONSUL = os.path.abspath(sys.argv[1])
CLIENT, RESTORED, BACK, NEW = "127.0.0.1", "127.0.0.31", "127.0.0.41", ("127.0.0.21", "127.0.0.22", "127.0.0.23")
FLAGS = (DEFAULT_DENY, "-hcl=disable_update_check = true performance { raft_multiplier = 2 }")
FILES = {"Kind": "file-system-certificate", "Name": "site", "Certificate": "/site.crt", "PrivateKey": "/site.key"}
ENTRIES = (
    {"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}},
    {"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "3s"},
    {"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "*", "Action": "allow"}]},
    {"Kind": "ingress-gateway", "Name": "in", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "*"}]}]},
    {"Kind": "api-gateway", "Name": "front", "Listeners": [{"Name": "a", "Port": 81, "Protocol": "http"}]},
    {"Kind": "http-route", "Name": "r", "Parents": [{"Name": "front"}], "Rules": [{"Services": [{"Name": "web"}]}]},
)


def cli(address, arguments, program=DAEMON, code=0, token=ROOT_TOKEN):
    environment = {**os.environ, "CONSUL_HTTP_ADDR": f"{address}:8500", "CONSUL_HTTP_TOKEN": token}
    done = subprocess.run([program, *arguments.split()], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def check_client():
    """The client agent finds the data, and can write."""
    wait_for("the key", lambda: call(CLIENT, "kv/kept?raw") == "1")
    wait_for("the service", lambda: call(CLIENT, "health/service/web?passing&cached"))
    wait_for("a certificate", lambda: call(CLIENT, "agent/connect/ca/leaf/web"))
    for entry in ENTRIES:
        wait_for(f"a write of {entry}", lambda entry=entry: call(CLIENT, "config", entry))
    assert call(CLIENT, "session/create", {"TTL": "10s"}) and call(CLIENT, "acl/token", {"Description": "new"})


def check_plan():
    wait_for("healthy servers", lambda: call(SERVERS[0], "operator/autopilot/state")["Healthy"])
    assert call(SERVERS[0], "config", {"Kind": "service-defaults", "Name": "db", "MutualTLSMode": "strict"})
    assert call(SERVERS[0], "agent/service/register", {"Name": "db", "Connect": {"SidecarService": {}}}) is not None
    wait_for("a proxy with MutualTLSMode", lambda: call(SERVERS[0], "catalog/service/db-sidecar-proxy"))
    plan = cli(SERVERS[0], "operator migrate check")
    assert "Plan: replace the servers one at a time" in plan and '1 client of version "1.16.' in plan, plan
    assert call(SERVERS[0], "agent/service/deregister/db", {}) is not None
    wait_for("its removal", lambda: call(SERVERS[0], "catalog/service/db-sidecar-proxy") == [])
    for name, rules, reason in (
        ("few", 'node_prefix "s" { policy = "read" }', "lacks node:read on all nodes"),
        ("most", 'node_prefix "" { policy = "read" } node "client" { policy = "deny" }', "sees only 3 of 4 members"),
        ("nodes", 'node_prefix "" { policy = "read" }', "lacks service:read on all services"),
    ):
        rules += ' acl = "write" operator = "write" agent_prefix "" { policy = "read" }'
        assert call(SERVERS[0], "acl/policy", {"Name": name, "Rules": rules})
        token = call(SERVERS[0], "acl/token", {"Policies": [{"Name": name}]})["SecretID"]
        wait_for("the token", lambda token=token: call(SERVERS[0], "acl/token/self?stale", token=token))
        assert f"STOP  permissions: the token {reason}" in cli(SERVERS[0], "operator migrate check", code=1, token=token)
    extension = {"Name": "builtin/lua", "Arguments": {"ProxyType": "connect-proxy", "Listener": "inbound", "Script": "--"}}
    proxy = {"Kind": "connect-proxy", "Service": "p", "Port": 1,
             "Proxy": {"DestinationServiceName": "db", "EnvoyExtensions": [extension]}}
    assert call(SERVERS[0], "catalog/register", {"Node": "n", "Address": "192.0.2.1", "Service": proxy})
    assert 'LOST  stored data: service "p" uses the Envoy extension' in cli(SERVERS[0], "operator migrate check", code=1)
    assert call(SERVERS[0], "catalog/deregister", {"Node": "n"})


def replace_servers():
    leader = healthy_leader()
    voters = list(SERVERS)
    for old, new in zip(sorted(SERVERS, key=lambda address: address == leader), NEW, strict=True):
        if old == leader:
            wait_for("a new leader", lambda: healthy_leader(voters) in NEW or not cli(NEW[0], "operator raft transfer-leader"))
            pathlib.Path("files.hcl").write_text("".join(f'{key} = "{value}"\n' for key, value in FILES.items()))
            assert "needs feature level 5" in cli(NEW[0], "config write files.hcl", code=1)
        start_agent(f"new{NEW.index(new)}", new, "-server", *FLAGS, join=voters)
        voters.append(new)
        healthy_leader(voters)
        cli(old, "leave", CONSUL)
        voters.remove(old)
        healthy_leader(voters)
        check_client()
    assert 'without a revision: "new' in cli(NEW[0], "operator migrate check")
    wait_for("an entry that Consul 1.16 cannot store", lambda: call(NEW[0], "config", FILES))


def roll_back():
    """As far as a Consul leader."""
    cli(NEW[0], "config delete -kind=file-system-certificate -name=site")
    cli(NEW[0], "snapshot save clean.snap")
    cli(NEW[0], "snapshot restore clean.snap")  # Consul 1.16 cannot replay a log that has had such an entry
    start_agent("back", BACK, "-server", *FLAGS, join=NEW, program=CONSUL)
    voters = (*NEW, BACK)
    healthy_leader(voters)
    (identifier,) = (row["ID"] for row in call(NEW[0], "operator/raft/configuration")["Servers"] if row["Node"] == "back")
    log = pathlib.Path("back.log")
    before = len(log.read_text())
    cli(NEW[0], f"operator raft transfer-leader -id={identifier}")
    wait_for("the Consul leader", lambda: call(CLIENT, "status/leader") == f"{BACK}:8300")
    lines = log.read_text()[before:]
    assert "election won" in lines and "heartbeat timeout reached" not in lines, lines  # the transfer started the election
    check_client()


def scenario():
    for address in SERVERS:
        start_server(address, *FLAGS, program=CONSUL)
    client = start_agent("client", CLIENT, *FLAGS, program=CONSUL)
    healthy_leader()
    wait_for("a write", lambda: call(CLIENT, "kv/kept", 1))
    assert call(CLIENT, "agent/service/register", {"Name": "web", "Connect": {"SidecarService": {}}}) is not None
    check_client()
    check_plan()
    cli(SERVERS[0], "snapshot save state.snap", CONSUL)
    replace_servers()
    roll_back()

    client.terminate()
    client.wait()
    start_agent("restored", RESTORED, "-server", "-bootstrap", *FLAGS, join=())
    wait_for("the new cluster", lambda: call(RESTORED, "acl/token/self"))
    assert cli(RESTORED, "snapshot restore state.snap") == "Restored snapshot\n"
    client = start_agent("client", CLIENT, *FLAGS, join=[RESTORED], program=CONSUL)
    check_client()
    assert call(CLIENT, "status/leader") == f"{RESTORED}:8300"
    cli(CLIENT, "leave", CONSUL)
    client.wait()
    start_agent("client", CLIENT, *FLAGS, join=[RESTORED])
    check_client()
    reports = [line for log in pathlib.Path().glob("*.log") for line in log.read_text().splitlines() if "does not know" in line]
    assert not reports, reports


if __name__ == "__main__":
    run(scenario)
