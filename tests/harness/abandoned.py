"""Agentless writes that wait in the sockets of a paused server after their callers have left."""

import signal
import time

from .check import expect
from .cluster import SERVERS, call, healthy_leader, wait_for
from .network import connect, request


def register(at, name):
    body = {"Name": "abandoned", "ID": name, "Address": "127.0.1.1", "Check": {"TTL": "1h", "Status": "passing"}}
    expect(f"the registration of {name}", request(at, "PUT", "/v1/agent/service/register", body).status, 200)


def check_abandoned_writes(servers, *, pause, count, balancer=None):
    """Abandons a write to each of `count` instances at a paused follower, and undoes it at the leader.

    `servers` maps addresses to processes. With a `balancer`, only some of the writes reach that follower.
    """
    leader = healthy_leader()
    paused = next(address for address in SERVERS if address != leader)
    names = [f"abandoned{number}" for number in range(count)]
    connections = [connect(balancer or paused) for _ in names]
    for name in names:
        register(leader, name)
    for connection in connections[::3]:  # the others wait in the listener's queue
        connection.request("GET", "/v1/status/leader")
        connection.getresponse().read()

    servers[paused].send_signal(signal.SIGSTOP)
    resume_at = time.monotonic() + pause
    try:
        for number, (name, connection) in enumerate(zip(names, connections, strict=True)):
            connection.request("PUT", "/v1/agent/" + ("service/deregister/" if number % 2 else "check/fail/service:") + name)
        time.sleep(0.2)  # the callers' timeout
        for connection in connections:
            connection.close()
        for name in names:
            register(leader, name)
            expect("a heartbeat", request(leader, "PUT", f"/v1/agent/check/pass/service:{name}").status, 200)
        time.sleep(max(resume_at - time.monotonic(), 0))
    finally:
        servers[paused].send_signal(signal.SIGCONT)

    wait_for("a write at the resumed server", lambda: call(paused, f"agent/check/pass/service:{names[0]}", {}) is not None)
    time.sleep(1)
    passing = {row["Service"]["ID"] for row in call(leader, "health/service/abandoned?passing&consistent")}
    expect(f"the instances that are lost after a pause of {pause} s", sorted(set(names) - passing), [])
