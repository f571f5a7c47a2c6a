#!/usr/bin/env python3
"""The cost of HTTP checks at one agent, at three servers with agentless.enabled, and there at ten times the size.

Needs root and nginx, which answers and counts the probes. CPU time is that of the whole daemons, per probe, once all checks
pass. Memory is their growth since before the first registration. Fails if a ratio exceeds 1.5.
"""

import argparse
import concurrent.futures
import contextlib
import math
import os
import pathlib
import sys
import time
from collections.abc import Callable

from harness import cluster
from harness.agent import DAEMON
from harness.check import eventually, expect, workspace
from harness.network import attempt, connect, enter_new_network, enter_own_namespaces, exchange, request
from harness.process import cpu_seconds, status_bytes

MAX_RATIO = 1.5
WRITERS = 48
WINDOW = 30  # seconds, rounded up to whole intervals
SETTING = '-hcl=agentless { enabled = true allowed_networks = ["127.0.1.0/24"] }'
NGINX = """daemon off; master_process off; pid nginx.pid;
events { worker_connections 4096; }
http {
  access_log off;
  server { listen 80 backlog=4096; location / { return 200; } location /status { stub_status; } }
}"""


def register(addresses: list[str], count: int, interval: int) -> None:
    def write_share(writer: int) -> None:
        with contextlib.closing(connect(addresses[writer % len(addresses)])) as connection:
            for number in range(writer, count, WRITERS):
                host = f"127.0.1.{number % 250 + 1}"  # one address would run out of ports
                reply = exchange(connection, "PUT", "/v1/agent/service/register", {
                    "Name": f"web{number // 100}", "ID": f"web-{number}", "Address": host, "Port": 80,
                    "Check": {"HTTP": f"http://{host}/{number}", "Interval": f"{interval}s"}})
                expect("a registration", reply.status, 200, seen=reply.text)

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write_share, range(WRITERS)))


def start_agent() -> dict[str, int]:
    agent = cluster.spawn("agent", DAEMON, "agent", "-dev", "-bind=127.0.0.1", "-log-level=warn")
    eventually("the agent leads", lambda: cluster.call("127.0.0.1", "status/leader"))
    return {"127.0.0.1": agent.pid}


def start_servers() -> dict[str, int]:
    pids = {address: cluster.start_server(address, SETTING, "-log-level=warn").pid for address in cluster.SERVERS}
    cluster.healthy_leader()
    return pids


def measure(title: str, start: Callable[[], dict[str, int]], count: int, interval: int) -> tuple[float, float]:
    """Returns CPU seconds per probe and bytes per instance."""

    def memory() -> int:
        return sum(status_bytes(pid, "RssAnon") for pid in pids.values())

    def counters() -> tuple[float, int]:
        requests = int(request("127.0.0.1", "GET", "/status", port=80).text.splitlines()[2].split()[2])
        return sum(map(cpu_seconds, pids.values())), requests

    def all_pass() -> bool:
        return bool(cluster.call(min(pids), "health/state/critical") == [])

    enter_new_network()
    with workspace() as folder:
        os.chdir(folder)
        pathlib.Path("nginx.conf").write_text(NGINX)
        cluster.spawn("nginx", "nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr")
        eventually("nginx responds", lambda: attempt("127.0.0.1", "GET", "/", port=80).status)
        pids = start()
        empty = memory()
        register(list(pids), count, interval)
        time.sleep(interval + 2)
        eventually("all checks pass", all_pass, 120, interval=2)
        rounds, before = math.ceil(WINDOW / interval), counters()
        time.sleep(rounds * interval)
        cpu, probes = (end - begin for begin, end in zip(before, counters(), strict=True))
        size = (memory() - empty) / count
        print(f"| {title} | {count:,} | {interval} s | {cpu / probes * 1e6:.0f} µs | {size / 1000:.1f} kB |", flush=True)
        expect(f"{rounds * count} probes, within 5%", math.isclose(probes, rounds * count, rel_tol=0.05), seen=probes)
        expect("all checks still pass", all_pass())
        os.chdir("/")
    return cpu / probes, size


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--instances", type=int, default=10_000, help="default: %(default)s")
    parser.add_argument("--large-interval", type=int, default=10, metavar="SECONDS",
                        help="of the checks at ten times the size; default: %(default)s; use 30 on two cores")
    arguments = parser.parse_args()
    enter_own_namespaces()
    print("| Daemons | Instances | Interval | CPU per probe | Memory per instance |\n| --- | --: | --: | --: | --: |")
    agent_cpu, _ = measure("One `-dev` agent", start_agent, arguments.instances, 10)
    cpu, size = measure("Three servers", start_servers, arguments.instances, 10)
    large_cpu, large_size = measure("Three servers", start_servers, 10 * arguments.instances, arguments.large_interval)
    ratios = {"CPU, servers to agent": cpu / agent_cpu, "CPU, large to small": large_cpu / cpu,
              "memory, large to small": large_size / size}
    for name, ratio in ratios.items():
        print(f"{name}: {ratio:.2f}")
    sys.exit(max(ratios.values()) > MAX_RATIO)


if __name__ == "__main__":
    main()
