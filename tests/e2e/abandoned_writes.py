#!/usr/bin/env python3
"""A server that resumes from a pause drops the agentless writes of callers that have left. Needs root."""

import socket

from harness import cluster
from harness.abandoned import check_abandoned_pipelines, check_abandoned_writes, raw_deregistration, register
from harness.check import expect
from harness.cluster import PATIENT, SERVERS


def check_half_closed_connection(at):
    """Such a client looks like one that has left, but can still read. The write may win the race with its end."""
    with socket.create_connection((at, 8500), timeout=20) as connection:
        connection.sendall(b"PUT /v1/agent/service/deregister/abandoned0 HTTP/1.0\r\n\r\n")
        connection.shutdown(socket.SHUT_WR)
        response = connection.makefile().read()
    is_listed = "abandoned0" in cluster.call(at, "agent/services")
    expect("the response tells what happened", ("the write was dropped" if is_listed else "200 OK") in response, seen=response)


def check_live_pipeline(at, depth):
    """Only a write with over 4 KiB of requests behind it may be refused."""
    names = [f"live{depth}-{number}" for number in range(depth)]
    for name in names:
        register(at, name)
    with socket.create_connection((at, 8500), timeout=20) as connection:
        connection.sendall(b"\r\n\r\n".join(map(raw_deregistration, names)) + b"GET /v1/status/leader HTTP/1.0\r\n\r\n")
        responses = connection.makefile().read().split("HTTP/1.1 ")[1:]
    refused = {name for name, response in zip(names, responses, strict=True) if "pipelined" in response}
    expect("the remaining instances", set(names) & set(cluster.call(at, "agent/services")), refused)
    expect("the refused writes near the end", refused & set(names[-30:]), set())


def scenario():
    settings = "-hcl=agentless { enabled = true } limits { http_max_conns_per_client = 0 }"
    # With one event loop, a server reads the least while it waits for a ticket.
    loops = dict(zip(SERVERS, (1, 2, 1), strict=True))
    servers = {at: cluster.start_server(at, settings, PATIENT, f"-hcl=performance {{ event_loops = {loops[at]} }}")
               for at in SERVERS}
    for pause, count in (0.5, 12), (2.6, 600):
        check_abandoned_writes(servers, pause=pause, count=count)
    for follower in set(SERVERS) - {cluster.healthy_leader()}:
        check_abandoned_pipelines(servers, follower)
    check_half_closed_connection(SERVERS[0])
    for depth in 30, 200:
        check_live_pipeline(SERVERS[0], depth)


if __name__ == "__main__":
    cluster.run(scenario)
