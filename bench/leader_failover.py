#!/usr/bin/env python3
"""The time from SIGKILL of a leader until its successor's function starts, by the TTL and with fast failover.

    scripts/build release discoveryd leader_candidate
    bench/leader_failover.py [--elections 20]

One server with a data directory. Each election has two processes with the default options. The kills are spread over one
interval of session renewals. Exits with 1 unless the slowest fast failover takes a tenth of the quickest one by the TTL.
"""

import argparse
import statistics
import sys
import time

from harness.agent import BUILD, Agent
from harness.check import eventually, workspace
from harness.process import Piped

RENEWAL_INTERVAL = 10 / 3


def measure(agent: Agent, mode: str, elections: int) -> list[float]:
    def candidates() -> list[Piped]:
        url = f"http://127.0.0.1:{agent.port}"
        return [Piped("a candidate", [f"{BUILD}/tests/leader_candidate", url, f"{mode}/{n}", mode]) for n in range(elections)]

    leaders = candidates()
    for leader in leaders:
        leader.await_line("start")
    successors = candidates()
    time.sleep(RENEWAL_INTERVAL)
    killed = []
    for leader in leaders:
        time.sleep(RENEWAL_INTERVAL / elections)
        killed.append(time.monotonic_ns())
        leader.kill()
    eventually("all have a successor", lambda: all(successor.said for successor in successors), limit=60)
    for successor in successors:
        successor.kill()
    return [(int(successor.said[0].split()[1]) - at) / 1e9 for successor, at in zip(successors, killed, strict=True)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--elections", type=int, default=20)
    elections = parser.parse_args().elections
    with workspace() as folder, open(f"{folder}/agent.log", "wb") as log:
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/data"], log)
        seconds = {mode: measure(agent, mode, elections) for mode in ("fast", "ttl")}
    for mode, times in seconds.items():
        print(f"{mode:5} min {min(times):7.3f} s   median {statistics.median(times):7.3f} s   max {max(times):7.3f} s")
    ratio = max(seconds["fast"]) / min(seconds["ttl"])
    print(f"slowest fast failover / quickest by the TTL: {ratio:.4f} (target: at most 0.1)")
    return 0 if min(seconds["fast"]) > 0 and ratio <= 0.1 else 1


if __name__ == "__main__":
    sys.exit(main())
