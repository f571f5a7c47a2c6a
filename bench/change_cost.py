#!/usr/bin/env python3
"""The CPU time of one health change in a service of 100 instances and in one of 10,000, for each streaming consumer. Needs root.

    scripts/build release discoveryd change_cost_bench
    tests/backend_contract/with_servers etcd bench/change_cost.py [--rounds 5] [DISCOVERYD]

One server with its log on a tmpfs holds both services, so that no disk sync hides the difference. One kind of consumer runs at a
time. The services change in alternation, one check every 10 ms. The exit status is 1 if a change of the large service costs
any process more than three times as much as one of the small service.
"""

import argparse
import itertools
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from harness.agent import BUILD, DAEMON
from harness.check import expect, workspace
from harness.cluster import SERVERS, agent_flags, call, wait_for
from harness.network import connect, enter_own_namespaces, exchange
from harness.process import Piped, Process

SMALL, LARGE = SIZES = 100, 10_000
CHANGES, INTERVAL, TARGET = 100, 0.01, 3
SERVER, CLIENT = SERVERS[:2]


class Service:
    """The sidecars of a service, each on a node of its own."""

    def __init__(self, size: int) -> None:
        self.size, self.destination, self.name = size, f"db-{size}", f"db-{size}-proxy"
        self.statuses = ["passing"] * size
        self.positions = (number * 37 % size for number in itertools.count())
        self.changes = 0
        self.connection = connect(SERVER)
        for number in range(size):
            proxy = {"Service": self.name, "Kind": "connect-proxy", "Port": 21000, "Tags": ["v1", "blue"],
                     "Proxy": {"DestinationServiceName": self.destination}}
            self.register(number, Address=f"127.1.{number >> 8}.{number & 255}", Service=proxy)

    def register(self, number: int, **fields: Any) -> None:
        check = {"Name": "alive", "ServiceID": self.name, "Status": self.statuses[number], "Output": f"change-{self.changes};"}
        entry = {"Node": f"{self.destination}-{number}", "Check": check, **fields}
        expect("a registration", exchange(self.connection, "PUT", "/v1/catalog/register", entry).status, 200)

    def change(self, count: int) -> None:
        for number in itertools.islice(self.positions, count):
            self.statuses[number] = "critical" if self.statuses[number] == "passing" else "passing"
            self.changes += 1
            self.register(number, SkipNodeUpdate=True)
            time.sleep(INTERVAL)


def library(address: str, service: Service) -> Piped:
    command = [f"{BUILD}/bench/change_cost_bench", f"http://{address}:8500", service.name]
    consumer = Piped("the library", command, stdin=subprocess.PIPE)
    expect("the first view", consumer.await_line("").strip(), str(service.size))
    return consumer


def subscriber(service: Service) -> Piped:
    command = ["watch_load", service.name, str(service.size), "1", f"{SERVER}:8300"]
    consumer = Piped("the subscriber", command, stdin=subprocess.PIPE)
    consumer.await_line("ready")
    return consumer


def proxy(program: str, service: Service) -> Piped:
    consumer = Piped("the proxy", [program, "connect", "proxy", f"-http-addr={SERVER}:8500", "-service=web",
                                   f"-upstream={service.destination}:{20000 + service.size}"])
    consumer.await_line("listening on")
    return consumer


def changes_seen(consumer: Piped) -> int | None:
    """Ends the consumer. None if it does not report them."""
    if consumer.process.stdin is None:
        consumer.require_running()
        consumer.kill()
        return None
    consumer.process.stdin.close()
    consumer.wait_for_exit()
    lines = list(iter(consumer.arrived.get, None))
    return sum(line.startswith("seen") for line in lines) if consumer.name == "the subscriber" else int(lines[-1])


def measure(services: list[Service], start: Callable[[Service], Piped], measured: dict[str, Process | None],
            rounds: int) -> Iterator[tuple[str, list[float], list[float]]]:
    """Yields each label of `measured` with its samples for both sizes. None stands for the consumer itself."""
    consumers = [start(service) for service in services]
    samples: dict[tuple[str, int], list[float]] = {key: [] for key in itertools.product(measured, SIZES)}
    for service in services:
        service.changes = 0
        service.change(CHANGES // 5)
    for _, (service, consumer) in itertools.product(range(rounds), zip(services, consumers, strict=True)):
        before = {label: (process or consumer).processor_us() for label, process in measured.items()}
        service.change(CHANGES)
        for label, process in measured.items():
            samples[label, service.size].append(((process or consumer).processor_us() - before[label]) / CHANGES)
    for service, consumer in zip(services, consumers, strict=True):
        if (seen := changes_seen(consumer)) is not None and seen < 0.9 * service.changes:
            sys.exit(f"{consumer.name} saw only {seen} of {service.changes} changes")
    return ((label, samples[label, SMALL], samples[label, LARGE]) for label in measured)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("program", nargs="?", default=DAEMON, type=os.path.abspath)
    options = parser.parse_args()
    enter_own_namespaces()
    with workspace() as folder:
        os.chdir(folder)
        server = Process("the server", [options.program, "agent", "-server", "-bootstrap",
                                        *agent_flags("server", SERVER, "/run/server")], "server.log")
        client = Process("the client agent", [options.program, "agent", *agent_flags("client", CLIENT, "client", [SERVER])],
                         "client.log")
        wait_for("the client agent", lambda: call(CLIENT, "status/leader"))
        services = [Service(size) for size in SIZES]
        cases: list[tuple[Callable[[Service], Piped], dict[str, Process | None]]] = [
            (subscriber, {"Server, to a Consul agent's gRPC subscription": server}),
            (lambda service: library(SERVER, service), {"Server, to a watch stream": server, "Library in remote mode": None}),
            (lambda service: library(CLIENT, service), {"Server, to a client agent": server, "Client agent": client}),
            (lambda service: proxy(options.program, service), {"Server, to a built-in proxy": server, "Built-in proxy": None})]
        rows = [row for start, measured in cases for row in measure(services, start, measured, options.rounds)]
    print(f"| Process | {SMALL} instances | {LARGE:,} instances | Ratio (range) |\n| --- | --: | --: | --- |")
    met = True
    for label, small, large in rows:
        ratios = [b / a for a, b in zip(small, large, strict=True)]
        print(f"| {label} | {statistics.median(small):,.0f} µs | {statistics.median(large):,.0f} µs "
              f"| {statistics.median(ratios):.1f} × ({min(ratios):.1f}–{max(ratios):.1f}) |")
        met &= statistics.median(ratios) <= TARGET
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
