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


def check_live_pipeline(at):
    """Only the last write has no request behind it."""
    for name in "first", "last":
        register(at, name)
    with socket.create_connection((at, 8500), timeout=20) as connection:
        connection.sendall(raw_deregistration("first") + raw_deregistration("last"))
        responses = ""
        while "200 OK" not in responses:
            received = connection.recv(4096).decode()
            expect("the connection stays open", received != "", seen=responses)
            responses += received
    expect("the refusal names its cause", "pipelined" in responses, seen=responses)
    expect("the remaining instances", {"first", "last"} & set(cluster.call(at, "agent/services")), {"first"})


def scenario():
    settings = "-hcl=agentless { enabled = true } limits { http_max_conns_per_client = 0 }"
    servers = {address: cluster.start_server(address, settings, PATIENT) for address in SERVERS}
    for pause, count in (0.5, 12), (2.6, 600):
        check_abandoned_writes(servers, pause=pause, count=count)
    check_abandoned_pipelines(servers)
    check_half_closed_connection(SERVERS[0])
    check_live_pipeline(SERVERS[0])


if __name__ == "__main__":
    cluster.run(scenario)
