#!/usr/bin/env python3
"""Compares three embedded servers with three discoveryd: idle memory, and durable puts at the leader and at a follower.

    scripts/build release discoveryd kv_load_bench && make -C bench/side_by_side && bench/embedded.py      (as root)
"""

import importlib
import statistics
import subprocess
import time

import in_turns  # also sets the import path
from harness import agent, cluster
from harness.process import status_bytes

side_by_side = importlib.import_module("bench")

EMBEDDED = ("127.0.0.21", "127.0.0.22", "127.0.0.23")
CONCURRENCY, SECONDS, ROUNDS = 64, 2, 5


def anonymous_kib(pid: int) -> int:
    return int(status_bytes(pid, "RssAnon")) // 1024


class EmbeddedServer:
    def __init__(self, address: str) -> None:
        command = [f"{agent.BUILD}/bench/kv_load_bench", "server", f"e{address[-1]}", address, EMBEDDED[0]]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.read()
        self.kib_before_start = anonymous_kib(self.process.pid)
        print(file=self.process.stdin, flush=True)

    def read(self) -> str:
        assert self.process.stdout
        return str(self.process.stdout.readline())

    def put_rate(self) -> float:
        print("put", CONCURRENCY, SECONDS, file=self.process.stdin, flush=True)
        return int(self.read().split()[1]) / SECONDS


def http_put_rate(address: str, requests: str) -> float:
    options = ("--addr", address, "--port", 8500, "--conns", CONCURRENCY, "--requests", requests, "--duration", SECONDS)
    result = side_by_side.tool("httpload", *options)
    assert not result["non2xx"], result
    return float(result["rps"])


def address_of(role: str, peers: tuple[str, ...]) -> str:
    leader = cluster.healthy_leader(peers)
    return next(peer for peer in peers if (peer == leader) == (role == "leader"))


def scenario() -> None:
    daemons = [cluster.start_server(address) for address in cluster.SERVERS]
    embedded = {address: EmbeddedServer(address) for address in EMBEDDED}
    cluster.healthy_leader()
    cluster.healthy_leader(EMBEDDED)
    time.sleep(5)
    added = statistics.median(anonymous_kib(server.process.pid) - server.kib_before_start for server in embedded.values())
    taken = statistics.median(anonymous_kib(daemon.pid) for daemon in daemons)
    print(f"idle RssAnon: an embedded server adds {added} KiB, a daemon takes {taken} KiB")

    requests = in_turns.write_requests(".", [in_turns.put(100)(number) for number in range(10000)])
    for role in "leader", "follower":
        pairs = [
            (embedded[address_of(role, EMBEDDED)].put_rate(), http_put_rate(address_of(role, cluster.SERVERS), requests))
            for _ in range(ROUNDS)
        ]
        api, http = (statistics.median(rates) for rates in zip(*pairs, strict=True))
        ratios = sorted(first / second for first, second in pairs)
        print(f"puts/s at a {role}: C++ {api:.0f}, HTTP {http:.0f}; ratios", *(f"{ratio:.2f}" for ratio in ratios))


if __name__ == "__main__":
    cluster.run(scenario)
