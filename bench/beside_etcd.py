#!/usr/bin/env python3
"""Three durable servers of discoveryd beside three of the current etcd, in alternation. Needs root.

    tests/backend_contract/with_servers etcd bench/beside_etcd.py [--rounds 3] [--seconds 2] [DISCOVERYD...]

Closed-loop load comes from etcd's Go client, and for discoveryd from Go's net/http. Each round has new clusters.
CPU is the time of all three servers per operation. Ratios are medians of the rounds' ratios. The exit status is 1 if an operation
takes more than a quarter of etcd's CPU time.
"""

import argparse
import os
import statistics
import sys
import tempfile
from collections import defaultdict
from typing import NamedTuple

from harness.agent import DAEMON
from harness.check import workspace
from harness.cluster import SERVERS, agent_flags, healthy_leader, wait_for
from harness.network import attempt, enter_own_namespaces
from harness.process import Process, run

ETCD, TARGET = "etcd", 4


class Work(NamedTuple):
    operation: str
    server: str
    clients: int


class Figures(NamedTuple):
    rate: float
    cpu_us: float
    p99_ms: float


WORK = (Work("put", "leader", 1), Work("put", "leader", 8), Work("put", "leader", 64), Work("put", "follower", 64),
        Work("put", "leader", 512), Work("get", "leader", 64), Work("get", "follower", 64))


def command(program: str, address: str, folder: str) -> list[str]:
    if program != ETCD:
        return [program, "agent", "-server", "-bootstrap-expect=3", "-log-level=err",
                *agent_flags(address.replace(".", "-"), address, folder, SERVERS),
                "-hcl=limits { http_max_conns_per_client = 2000 }"]
    return [ETCD, f"--name={address}", f"--data-dir={folder}", "--log-level=error",
            *(f"--{flag}-urls=http://{address}:2379" for flag in ("listen-client", "advertise-client")),
            *(f"--{flag}-urls=http://{address}:2380" for flag in ("listen-peer", "initial-advertise-peer")),
            "--initial-cluster=" + ",".join(f"{peer}=http://{peer}:2380" for peer in SERVERS)]


def etcd_leader() -> str | None:
    replies = {address: attempt(address, "POST", "/v3/maintenance/status", "{}", port=2379) for address in SERVERS}
    if any(reply.status != 200 or "leader" not in reply.value for reply in replies.values()):
        return None
    leaders = (address for address, reply in replies.items() if reply.value["leader"] == reply.value["header"]["member_id"])
    return next(leaders, None)


def measure(program: str, seconds: float) -> dict[Work, Figures]:
    figures = {}
    with tempfile.TemporaryDirectory(dir=".") as folder:
        servers = [Process(address, command(program, address, f"{folder}/{address}"), os.path.abspath(f"{address}.log"))
                   for address in SERVERS]
        leader = wait_for("etcd's leader", etcd_leader) if program == ETCD else healthy_leader()
        addresses = {"leader": leader, "follower": next(address for address in SERVERS if address != leader)}
        api, port = ("etcd", 2379) if program == ETCD else ("consul", 8500)
        for work in WORK:
            before = sum(server.processor_us() for server in servers)
            output = run("kv_load", api, f"{addresses[work.server]}:{port}", work.operation, str(work.clients), f"{seconds}s")
            count, p99_us = map(int, output.split())
            cpu = sum(server.processor_us() for server in servers) - before
            figures[work] = Figures(count / seconds, cpu / count, p99_us / 1000)
        for server in servers:
            server.kill()
    return figures


def report(ours: list[dict[Work, Figures]], theirs: list[dict[Work, Figures]]) -> bool:
    """Prints a table, and returns whether every row meets the target."""
    print("| Request | Clients | Per second | CPU | p99 "
          "| etcd: per second | etcd: CPU | etcd: p99 | etcd's CPU time (range) |")
    print("| --- | --: | --: | --: | --: | --: | --: | --: | --- |")
    met = True
    for work in WORK:
        own, peer = (Figures(*map(statistics.median, zip(*(one[work] for one in side), strict=True))) for side in (ours, theirs))
        ratios = [b[work].cpu_us / a[work].cpu_us for a, b in zip(ours, theirs, strict=True)]
        name = "Put" if work.operation == "put" else "Consistent read"
        print(f"| {name} at {'the' if work.server == 'leader' else 'a'} {work.server} | {work.clients} | {own.rate:,.0f} "
              f"| {own.cpu_us:,.0f} µs | {own.p99_ms:.1f} ms | {peer.rate:,.0f} | {peer.cpu_us:,.0f} µs | {peer.p99_ms:.1f} ms "
              f"| {statistics.median(ratios):.1f} × ({min(ratios):.1f}–{max(ratios):.1f}) |")
        met &= statistics.median(ratios) >= TARGET
    return met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="per measurement")
    parser.add_argument("programs", nargs="*", default=[DAEMON], type=os.path.abspath, help="builds of discoveryd, a table each")
    options = parser.parse_args()
    enter_own_namespaces()
    print(run(ETCD, "--version").splitlines()[0])
    rounds = defaultdict(list)
    with workspace() as folder:
        os.chdir(folder)
        for _ in range(options.rounds):
            for program in (ETCD, *options.programs):
                rounds[program].append(measure(program, options.seconds))
    met = []
    for program in options.programs:
        print(f"\n{program}\n")
        met.append(report(rounds[program], rounds[ETCD]))
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
