#!/usr/bin/env python3
"""A durable server with much state: what a burst of writes leaves on its disk, and what writers feel of a snapshot.

    make -C bench/side_by_side && bench/large_state.py [--mb 1024] [--burst 5] [--rounds 3]

The state is values of 64 KiB that do not shrink, written `burst` times. Then come 2,000 small puts a second in an open loop, in turns
without and during `GET /v1/snapshot`, which is written to the disk as the server's own snapshots are.
"""

import argparse
import concurrent.futures
import os
import pathlib
import statistics
import tempfile
import time

from in_turns import Agent, put, tool, write_requests


def fill(agent, megabytes, times):
    def write(first):
        connection, value = agent.connect(), os.urandom(65536)
        for number in range(first, 16 * megabytes * times, 8):
            connection.request("PUT", f"/v1/kv/large/{number % (16 * megabytes)}", b"%12d" % number + value)
            assert connection.getresponse().read().strip() == b"true"
    with concurrent.futures.ThreadPoolExecutor(8) as writers:
        list(writers.map(write, range(8)))


def await_rest(agent):
    used = 0
    while agent.processor_us() - used > 10_000:
        used = agent.processor_us()
        time.sleep(1)


def download(agent):
    connection = agent.connect()
    connection.timeout = None
    connection.request("GET", "/v1/snapshot")
    answer = connection.getresponse()
    while answer.read(1 << 20):
        pass


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mb", type=int, default=1024)
    parser.add_argument("--burst", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, open(f"{folder}/log", "wb") as log, concurrent.futures.ThreadPoolExecutor(1) as other:
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/data"], log)
        requests = write_requests(folder, map(put(100), range(1000)))

        def second():
            done = tool("httpload", "--port", agent.port, "--conns", 64, "--requests", requests, "--rate", 2000, "--duration", 1)
            return done["p50_us"], done["p99_us"], agent.resident_mb()
        try:
            fill(agent, options.mb, options.burst)
            ended = time.monotonic()
            await_rest(agent)
            disk = sum(path.stat().st_blocks for path in pathlib.Path(folder, "data").rglob("*")) / 2048
            print(f"at rest {time.monotonic() - ended:.0f} s after the burst, with {disk / options.mb:.1f} times the state on the disk", flush=True)
            without, during = [], []
            for _ in range(options.rounds):
                without += [second() for _ in range(8)]
                saving = other.submit(download, agent)
                while not saving.done():
                    during.append(second())
                saving.result()
        finally:
            agent.process.kill()
    for name, seconds in (("without", without), ("during", during)):
        p50, p99, resident = zip(*seconds)
        print(f"{name} a snapshot, {len(seconds)} s: p50 {statistics.median(p50):.0f} us, p99 {statistics.median(p99):.0f} us in the median second "
              f"and {max(p99):.0f} us in the worst, {max(resident):.0f} MB at most")


if __name__ == "__main__":
    main()
