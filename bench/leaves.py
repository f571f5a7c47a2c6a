#!/usr/bin/env python3
"""What others feel of 10,000 leaf certificates that live for an hour, each of which somebody watches.

    make -C bench/side_by_side && bench/leaves.py [--turns 12] [--hour]

2,000 gets a second in an open loop, in turns without and with certificates being signed at that rate. With --hour it waits instead
until the agent has renewed all of them by itself, and says what that took.
"""

import argparse
import concurrent.futures
import json
import resource
import selectors
import statistics
import tempfile
import time

from in_turns import Agent, get, tool, write_requests

LEAVES, LIFETIME, TURN = 10_000, 3600, 2.5
CONFIG = 'connect { ca_config { leaf_cert_ttl = "1h" csr_max_per_second = 0 } } limits { http_max_conns_per_client = 0 }'
LEAF = "/v1/agent/connect/ca/leaf/"


def watch(connection, leaf):
    connection.request("GET", f"{LEAF}{leaf['Service']}?index={leaf['ModifyIndex']}")


def await_renewals(agent, watches):
    begin, used, times = time.monotonic(), agent.processor_us(), []
    while watches.get_map():
        assert time.monotonic() - begin < LIFETIME, f"{len(watches.get_map())} certificates have expired"
        for key, _ in watches.select(10):
            connection, leaf = key.data
            if json.load(connection.getresponse())["SerialNumber"] == leaf["SerialNumber"]:
                watch(connection, leaf)
            else:
                times.append((time.monotonic() - begin) / 60)
                watches.unregister(key.fileobj)
    print(f"all {len(times)} were renewed between minute {times[0]:.0f} and {times[-1]:.0f}, "
          f"for {(agent.processor_us() - used) / 1e6:.0f} s of processor; {agent.resident_mb():.0f} MB")


def compare(agent, requests, turns):
    count, figures = round(TURN * LEAVES / LIFETIME), {"without": [], "with": []}
    with concurrent.futures.ThreadPoolExecutor(1) as other:
        for turn in range(turns):
            for name, taken in figures.items():
                load = other.submit(tool, "httpload", "--port", agent.port, "--conns", 16, "--requests", requests, "--rate", 2000, "--duration", TURN)
                for number in range(count if name == "with" else 0):
                    time.sleep(TURN / (count + 1))
                    agent.get(f"{LEAF}new-{turn}-{number}")
                taken.append((load.result()["p50_us"], load.result()["p99_us"]))
    for name, taken in figures.items():
        print("{} signing: p50 {:.0f} us, p99 {:.0f} us".format(name, *map(statistics.median, zip(*taken))))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--turns", type=int, default=12)
    parser.add_argument("--hour", action="store_true")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory() as folder, open(f"{folder}/log", "wb") as log, selectors.DefaultSelector() as watches:
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/data", f"-hcl={CONFIG}"], log)
        try:
            agent.put("/v1/kv/key", "v" * 100)
            for number in range(LEAVES):
                connection = agent.connect()
                leaf = json.loads(agent.request(connection, "GET", f"{LEAF}s{number}")[1])
                watch(connection, leaf)
                watches.register(connection.sock, selectors.EVENT_READ, (connection, leaf))
            print(f"a certificate takes {agent.processor_us() / LEAVES:.0f} us with its key, its connection and the log", flush=True)
            if options.hour:
                await_renewals(agent, watches)
            else:
                compare(agent, write_requests(folder, [get("kv/key")(0)]), options.turns)
        finally:
            agent.process.kill()


if __name__ == "__main__":
    main()
