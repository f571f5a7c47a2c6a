"""Agentless writes that wait in the sockets of a paused server after their callers have left."""

import signal
import socket
import time

from .check import expect
from .cluster import SERVERS, call, healthy_leader, wait_for
from .network import connect, request

SO_SNDBUFFORCE = 32


def register(at, name):
    body = {"Name": "abandoned", "ID": name, "Address": "127.0.1.1", "Check": {"TTL": "1h", "Status": "passing"}}
    expect(f"the registration of {name}", request(at, "PUT", "/v1/agent/service/register", body).status, 200)


def raw_deregistration(name):
    return f"PUT /v1/agent/service/deregister/{name} HTTP/1.1\r\nHost: discovery\r\n\r\n".encode()


def cancelled_http2_deregistration(name, padding):
    """The start of a connection with a request, `padding` bytes that the server ignores, and the request's reset."""
    def frame(kind, flags, stream, payload):
        return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload

    fields = {":method": "PUT", ":scheme": "http", ":authority": "discovery", ":path": f"/v1/agent/service/deregister/{name}"}
    head = b"".join(b"\0%c%s%c%s" % (len(key), key.encode(), len(value), value.encode()) for key, value in fields.items())
    cleartext_setting = frame(4, 0, 0, b"\xf0\xd1\0\0\0\1")
    unknown_frames = frame(0xf0, 0, 0, bytes(16384)) * (padding // 16384)
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + cleartext_setting + frame(1, 5, 1, head) + unknown_frames + \
        frame(3, 0, 1, b"\0\0\0\x08")


def lost_instances(names, resumed, leader):
    register(leader, "probe")
    wait_for("a write at the resumed server", lambda: call(resumed, "agent/check/pass/service:probe", {}) is not None)
    time.sleep(1)
    passing = {row["Service"]["ID"] for row in call(leader, "health/service/abandoned?passing&consistent")}
    return sorted(set(names) - passing)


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

    expect(f"the instances that are lost after a pause of {pause} s", lost_instances(names, paused, leader), [])


def check_abandoned_pipelines(servers, paused):
    """Much other input hides the end of an HTTP/1.1 connection, or the reset of an HTTP/2 stream."""
    leader = healthy_leader()
    pipelines = [[f"pipelined{depth}-{number}" for number in range(depth)] for depth in (2, 30, 300)]
    names = [name for pipeline in pipelines for name in pipeline]
    names.append("multiplexed")
    multiplexed = socket.create_connection((paused, 8500), timeout=20)
    multiplexed.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 16 << 20)
    servers[paused].send_signal(signal.SIGSTOP)
    try:
        multiplexed.sendall(cancelled_http2_deregistration("multiplexed", 8 << 20))
        for pipeline in pipelines:
            with socket.create_connection((paused, 8500), timeout=20) as connection:
                connection.sendall(b"".join(map(raw_deregistration, pipeline)))
        for name in names:
            register(leader, name)
    finally:
        servers[paused].send_signal(signal.SIGCONT)
    with multiplexed:
        expect("the instances that abandoned pipelines removed", lost_instances(names, paused, leader), [])
