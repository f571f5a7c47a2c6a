#!/usr/bin/env python3
"""Three durable servers with the catalog and the watchers of a very large fleet. Needs root.

    tests/backend_contract/with_servers etcd bench/large_fleet.py [--nodes 10000] [--instances 172000] [DISCOVERYD [CONSUL]]

Real: the servers, their log and state, and one RPC connection per node with the gRPC subscription of a Consul agent.
Emulated: the nodes. They are catalog entries without gossip or anti-entropy, and one process holds their connections.
There are no ACLs and no TLS. Each instance has one check.

All nodes watch the same service, spread evenly over the servers. One of its checks changes at a time. Delays run from the start
of that write and are medians over the changes. The exit status is 1 after an election at the first program's servers, or if
they need more than a fifth of the second program's time to reach 99 % of the watchers.
"""

import argparse
import functools
import itertools
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from harness.agent import DAEMON
from harness.check import expect, workspace
from harness.cluster import SERVERS, agent_flags, call, healthy_leader, wait_for
from harness.network import enter_own_namespaces, request
from harness.process import Process

OPERATIONS_PER_TXN, WRITERS, TARGET = 64, 8, 5


class Figures(NamedTuple):
    load_s: float
    subscribe_s: float
    median_ms: float
    p99_ms: float
    last_ms: float
    cpu_ms: float
    memory_mb: float
    elections: float


LABELS = ("Registering the catalog, s", "Subscribing all watchers, s", "A change reaches half of the watchers, ms",
          "99 % of them, ms", "All of them, ms", "Servers' CPU time per change, ms", "Servers' peak memory, MB", "Elections")


def check_operation(number: int, options: argparse.Namespace, status: str = "passing", output: str = "") -> dict[str, Any]:
    check = {"Node": f"node-{number % options.nodes}", "CheckID": f"service:i{number}", "Name": "alive",
             "ServiceID": f"i{number}", "Status": status, "Output": output}
    return {"Check": {"Verb": "set", "Check": check}}


def node_operations(options: argparse.Namespace) -> Iterator[dict[str, Any]]:
    for node in range(options.nodes):
        address = f"10.{node >> 16}.{node >> 8 & 255}.{node & 255}"
        yield {"Node": {"Verb": "set", "Node": {"Node": f"node-{node}", "Address": address}}}


def instance_operations(options: argparse.Namespace) -> Iterator[dict[str, Any]]:
    for number in range(options.instances):
        service = {"ID": f"i{number}", "Service": f"service-{number // options.service_size}",
                   "Port": 8000 + number // options.nodes, "Tags": ["v1", "blue"], "Meta": {"version": str(number % 4)}}
        yield {"Service": {"Verb": "set", "Node": f"node-{number % options.nodes}", "Service": service}}
        yield check_operation(number, options)


def write(address: str, operations: list[dict[str, Any]]) -> None:
    reply = request(address, "PUT", "/v1/txn", operations, timeout=120)
    expect("a transaction", reply.status, 200, seen=reply.text[:300])


def write_all(address: str, operations: Iterator[dict[str, Any]]) -> None:
    batches = iter(lambda: list(itertools.islice(operations, OPERATIONS_PER_TXN)), [])
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(functools.partial(write, address), batches))


def term(address: str) -> int:
    return int(call(address, "agent/self")["Stats"]["raft"]["term"])


def watch(servers: list[Process], leader: str, options: argparse.Namespace) -> list[float]:
    """Returns the time to subscribe, three delays, and the CPU time per change."""
    began = time.monotonic()
    command = ["watch_load", "service-0", str(options.service_size), str(options.nodes)]
    command += [f"{address}:8300" for address in SERVERS]
    with subprocess.Popen(["timeout", "1800", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as watchers:
        assert watchers.stdout
        expect("the watchers' start", watchers.stdout.readline(), "ready\n")
        subscribed = time.monotonic() - began
        time.sleep(5)
        delays, cpu = [], []
        for change in range(1, options.changes + 1):
            before, sent = sum(server.processor_us() for server in servers), time.time_ns()
            write(leader, [check_operation(change // 2, options, "passing" if change % 2 else "critical", f"change-{change};")])
            word, *times = watchers.stdout.readline().split() or [""]
            expect("the watchers' report", word, "seen")
            delays.append([(int(arrival) - sent) / 1e6 for arrival in times])
            time.sleep(0.3)
            cpu.append((sum(server.processor_us() for server in servers) - before) / 1000)
    return [subscribed, *map(statistics.median, zip(*delays, strict=True)), statistics.median(cpu)]


def measure(program: str, options: argparse.Namespace) -> Figures:
    with tempfile.TemporaryDirectory(dir=".") as folder:
        servers = [Process(address, [program, "agent", "-server", "-bootstrap-expect=3", "-hcl=disable_update_check = true",
                                     *agent_flags(f"s{number}", address, f"{folder}/{number}", SERVERS)],
                           os.path.abspath(f"{address}.log")) for number, address in enumerate(SERVERS)]
        leader = healthy_leader()
        first_term, began = term(leader), time.monotonic()
        write_all(leader, node_operations(options))
        write_all(leader, instance_operations(options))
        last = f"health/checks/service-{(options.instances - 1) // options.service_size}"
        expected = call(leader, last)
        wait_for("the followers", lambda: all(call(address, f"{last}?stale") == expected for address in SERVERS))
        figures = [time.monotonic() - began, *watch(servers, leader, options)]
        figures += [sum(server.memory("VmHWM") for server in servers) / 1e6, max(map(term, SERVERS)) - first_term]
        for server in servers:
            server.kill()
    return Figures(*figures)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=10_000)
    parser.add_argument("--instances", type=int, default=172_000)
    parser.add_argument("--service-size", type=int, default=172, help="instances of each service")
    parser.add_argument("--changes", type=int, default=21)
    parser.add_argument("programs", nargs="*", default=[DAEMON], type=os.path.abspath)
    options = parser.parse_args()
    if not options.changes // 2 < options.service_size <= options.instances:
        parser.error("--service-size must be above half of --changes, and at most --instances")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    enter_own_namespaces()
    with workspace() as folder:
        os.chdir(folder)
        results = [measure(program, options) for program in options.programs]
    print("| Measure |", " | ".join(map(os.path.basename, options.programs)), "|\n| --- |" + " --: |" * len(results))
    for label, row in zip(LABELS, zip(*results, strict=True), strict=True):
        print(f"| {label} |", " | ".join(f"{value:,.0f}" for value in row), "|")
    return int(results[0].elections > 0 or any(peer.p99_ms < TARGET * results[0].p99_ms for peer in results[1:2]))


if __name__ == "__main__":
    sys.exit(main())
