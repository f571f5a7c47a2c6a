#!/usr/bin/env python3
"""Whether one build of discoveryd costs more processor than another, on a machine whose speed drifts by more than they differ.

    make -C bench/side_by_side && bench/in_turns.py OLD NEW [--only REGEX] [--turns 50] [--durable]

All programs run at once, on one core, and get the same requests in turns of some hundredths of a second. Says microseconds a request,
and the median of the ratios to the first program within each turn. Name one program twice to see how far that can be trusted.
"""

import argparse
import json
import os
import re
import statistics
import struct
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "../tests/e2e"), os.path.join(HERE, "side_by_side")]
from agent import Agent  # noqa: E402
from bench import b64, http_request, registration, tool  # noqa: E402


def get(path):
    return lambda n: http_request("GET", "/v1/" + path.format(n % 1000))


def put(size):
    return lambda n: http_request("PUT", f"/v1/kv/k/{n % 1000}", f"{n:{size}}")


def transaction(n):
    value = b64(f"{n:100}".encode())
    return http_request("PUT", "/v1/txn", json.dumps([{"KV": {"Verb": "set", "Key": f"t/{n % 16}/{k}", "Value": value}} for k in range(64)]))


def in_catalog(n):
    return http_request("PUT", "/v1/catalog/register", json.dumps(registration(n % 1000, f"svc-{n // 100}", n)))


def at_agent(n):
    return http_request("PUT", "/v1/agent/service/register", json.dumps(
        {"ID": f"s-{n}", "Name": f"svc-{n // 10}", "Port": 8000, "Tags": ["v1"], "Check": {"TTL": "3600s", "Status": "passing"}}))


# name: the request of each number, how many make a turn, and of what a thousand come before
CASES = {
    "status": (get("status/leader"), 2000, None),
    "kv get": (get("kv/k/{}"), 2000, put(100)),
    "kv recurse": (get("kv/k/?recurse"), 300, put(100)),
    "kv put": (put(100), 2000, None),
    "kv put 64 KiB": (put(65536), 300, None),
    "txn of 64": (transaction, 200, None),
    "health of 100": (get("health/service/svc-1"), 300, in_catalog),
    "services": (get("catalog/services"), 2000, in_catalog),
    "register in catalog": (in_catalog, 2000, None),
    "register at agent": (at_agent, 400, None),
}


def take_turn(agents, requests, folder, connections):
    """Microseconds a request, by agent."""
    with open(f"{folder}/requests", "wb") as file:
        file.writelines(struct.pack("<I", len(request)) + request for request in requests)
    costs = {}
    for agent in agents:
        before = agent.processor_us()
        done = tool("httpload", "--port", agent.port, "--conns", connections, "--requests", file.name, "--once", "--duration", 60)
        assert done["requests"] == len(requests) and not done["non2xx"], done
        costs[agent] = (agent.processor_us() - before) / len(requests)
    return costs


def measure(name, options, cores):
    request, count, before = CASES[name]
    connections, agents, turns = 64 if options.durable else 16, [], []
    with tempfile.TemporaryDirectory() as folder, open(f"{folder}/log", "wb") as log:
        try:
            os.sched_setaffinity(0, cores[:1])
            for program in options.programs:
                mode = ["-server", "-bootstrap", f"-data-dir={folder}/{len(agents)}"] if options.durable else ["-dev"]
                agents.append(Agent([*mode, "-log-level=err"], log, program))
            os.sched_setaffinity(0, cores[-1:])
            if before:
                take_turn(agents, [before(n) for n in range(1000)], folder, connections)
            for turn in range(options.turns):
                first = turn % len(agents)
                requests = [request(turn * count + n) for n in range(count)]
                turns.append(take_turn(agents[first:] + agents[:first], requests, folder, connections))
        finally:
            for agent in agents:
                agent.process.kill()
                agent.process.wait()
    print(f"{name:20}", *(f"{statistics.median(turn[agent] for turn in turns):8.1f} us "
                          f"{statistics.median(turn[agent] / turn[agents[0]] for turn in turns):.2f}" for agent in agents), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+")
    parser.add_argument("--only", default="", help="cases whose names match")
    parser.add_argument("--turns", type=int, default=50)
    parser.add_argument("--durable", action="store_true", help="servers with a data directory, and 64 connections instead of 16")
    options = parser.parse_args()
    cores = sorted(os.sched_getaffinity(0))
    for name in CASES:
        if re.search(options.only, name):
            measure(name, options, cores)


if __name__ == "__main__":
    main()
