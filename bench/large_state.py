#!/usr/bin/env python3
"""A durable server with much state: what a burst of writes leaves on its disk, and what writers feel of a snapshot.

    make -C bench/side_by_side && bench/large_state.py [--mb 1024] [--burst 5] [--rounds 3]

The state is values of 64 KiB that do not shrink, written `burst` times. Then come 2,000 small puts a second in an open loop, in turns
without and during `GET /v1/snapshot`, which is written to the disk as the server's own snapshots are. The percentiles of a turn are
those of all its puts: while the snapshot is written, while it is downloaded, and while its space is given back.
"""

import argparse
import concurrent.futures
import os
import pathlib
import re
import statistics
import tempfile
import time

from in_turns import Agent, load_while, put, write_requests
from agent import DAEMON, eventually, is_nameless  # isort: skip (in_turns says where it is)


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
    """Until the agent has nothing more to do for it."""
    connection = agent.connect()
    connection.timeout = None
    connection.request("GET", "/v1/snapshot")
    answer, piece = connection.getresponse(), bytearray(1 << 20)
    assert answer.status == 200
    spools = agent.nameless_files()  # once: looking at all descriptors again and again would show in the figures
    while answer.readinto(piece):
        pass
    eventually("the snapshot's space is given back", lambda: not any(map(is_nameless, spools)), limit=120)


def put_while(agent, requests, work):
    """What the load generator says of all puts that were due during `work()`, with the most resident memory meanwhile."""
    process = pathlib.Path(f"/proc/{agent.process.pid}")
    (process / "clear_refs").write_text("5")  # forgets the peak
    done = load_while(work, "--port", agent.port, "--conns", 64, "--requests", requests, "--rate", 2000)
    return done | {"mb": int(re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1]) * 1024 / 1e6}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mb", type=int, default=1024)
    parser.add_argument("--burst", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=30, help="of each turn without a snapshot")
    parser.add_argument("--program", default=DAEMON)
    options = parser.parse_args()
    turns = {"without": [], "during": []}
    with tempfile.TemporaryDirectory() as folder, open(f"{folder}/log", "wb") as log:
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/data"], log, options.program)
        requests = write_requests(folder, map(put(100), range(1000)))
        try:
            fill(agent, options.mb, options.burst)
            ended = time.monotonic()
            await_rest(agent)
            disk = sum(path.stat().st_blocks for path in pathlib.Path(folder, "data").rglob("*")) / 2048
            print(f"at rest {time.monotonic() - ended:.0f} s after the burst, with {disk / options.mb:.1f} times the state on the disk", flush=True)
            for _ in range(options.rounds):
                for name, work in (("without", lambda: time.sleep(options.seconds)), ("during", lambda: download(agent))):
                    time.sleep(5)  # a disk takes a while to get over what came before
                    turns[name].append(put_while(agent, requests, work))
                    print("{:7} a snapshot, {seconds:.0f} s: p50 {p50_us:.0f}, p90 {p90_us:.0f}, p99 {p99_us:.0f}, p99.9 {p999_us:.0f}, "
                          "at most {max_us:.0f} us; {mb:.0f} MB".format(name, **turns[name][-1]), flush=True)
        finally:
            agent.process.kill()
    without, during = (statistics.median(turn["p99_us"] for turn in turns[name]) for name in turns)
    print(f"the median p99 is {during / without:.2f} times as long during a snapshot")


if __name__ == "__main__":
    main()
