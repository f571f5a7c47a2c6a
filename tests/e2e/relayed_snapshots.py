#!/usr/bin/env python3
"""Snapshots through agents that still list dead servers, in a cluster with ACLs. Needs root.

    tests/e2e/relayed_snapshots.py
"""

from harness.agent import DAEMON
from harness.check import expect
from harness.cluster import (
    DEFAULT_DENY,
    PATIENT,
    ROOT_TOKEN,
    SERVERS,
    call,
    healthy_leader,
    run,
    start_agent,
    start_server,
    wait_for,
)
from harness.process import run as command

CLIENT = "127.0.0.1"
# Covers several rounds of an election with PATIENT.
LONG_HOLD = '-hcl=performance { rpc_hold_timeout = "25s" }'


def snapshot(*arguments):
    return command(DAEMON, "snapshot", *arguments, CONSUL_HTTP_TOKEN=ROOT_TOKEN)


def kill(process):
    process.kill()
    process.wait()


def scenario():
    servers = {address: start_server(address, DEFAULT_DENY, PATIENT, LONG_HOLD) for address in SERVERS}
    leader = healthy_leader()
    # A client agent picks its first server at random, so several make it likely that one picks the victim.
    clients = [f"127.0.0.{number}" for number in range(1, 9)]
    for address in clients:
        start_agent(f"client-{address.rpartition('.')[2]}", address, DEFAULT_DENY, LONG_HOLD)
    wait_for("all agents", lambda: len(call(leader, "catalog/nodes") or []) == len(clients) + len(servers))
    wait_for("their members", lambda: all(len(call(address, "agent/members") or []) == len(clients) + len(servers)
                                          for address in clients))
    expect("a write", call(CLIENT, "kv/kept", 1))

    # Followers name the dead leader until their election timeout.
    for relay in (CLIENT, None):
        kill(servers[leader])
        follower = next(address for address in SERVERS if address != leader)
        snapshot("save", f"-http-addr={relay or follower}:8500", "state.snap")
        servers[leader] = start_server(leader, DEFAULT_DENY, PATIENT, LONG_HOLD)
        leader = healthy_leader()

    victim, survivor = (address for address in SERVERS if address != leader)
    kill(servers[victim])
    for address in clients:
        snapshot("save", f"-http-addr={address}:8500", "state.snap")
    expect("a later write", call(CLIENT, "kv/lost", 1))
    snapshot("restore", "state.snap")
    expect("the keys after the restore", call(CLIENT, "kv/?keys"), ["kept"])

    wait_for("the restore at the follower", lambda: call(survivor, "kv/?keys&stale") == ["kept"])
    kill(servers[leader])
    wait_for("the loss of the leader", lambda: call(survivor, "status/leader") == "")
    for address in clients:
        snapshot("save", "-stale", f"-http-addr={address}:8500", "stale.snap")
        expect("the keys in a stale snapshot", "KVS" in snapshot("inspect", "stale.snap"))


if __name__ == "__main__":
    run(scenario)
