#!/usr/bin/env python3
"""The throughput of the portable daemon, relative to the release build's.

    make -C bench/side_by_side && bench/portable.py [--release PATH] [--portable PATH] [--turns 30]

Both run at once and get the same requests in short turns, so that the machine's drift affects them alike. Throughput is
requests per second of the daemon's CPU time. The exit status is 1 if the median ratio of a workload is below 0.9.
"""

# The workloads are those of in_turns.py, which has no types.
# mypy: allow-untyped-calls

import argparse
import statistics
import sys
from typing import Any

from harness.agent import DAEMON, ROOT, Agent
from harness.check import workspace
from in_turns import CASES, take_turn

TARGET = 0.9
WORKLOADS = ("kv get", "kv put", "kv put 64 KiB", "txn of 64", "health of 100", "register in catalog", "dns SRV of 100")
CONNECTIONS = 16


def measure(workload: str, programs: list[str], turns: int) -> float:
    """Returns the second program's throughput, divided by that of the first."""
    case: Any = CASES[workload]
    request, count, before, *drive = case
    with workspace() as folder, open(f"{folder}/log", "wb") as log:
        agents = [Agent(["-dev", "-log-level=err"], log, program) for program in programs]
        if before:
            take_turn(agents, [before(n) for n in range(1000)], folder, CONNECTIONS)
        costs = [take_turn(agents[::-1] if turn % 2 else agents, [request(turn * count + n) for n in range(count)],
                           folder, CONNECTIONS, *drive) for turn in range(turns)]
    release, portable = (1e6 / statistics.median(cost[agent] for cost in costs) for agent in agents)
    ratio = float(statistics.median(cost[agents[0]] / cost[agents[1]] for cost in costs))
    print(f"{workload:20} release {release:9,.0f}  portable {portable:9,.0f}  ratio {ratio:.2f}", flush=True)
    return ratio


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--release", default=DAEMON)
    parser.add_argument("--portable", default=f"{ROOT}/build/portable/discoveryd")
    parser.add_argument("--turns", type=int, default=30)
    options = parser.parse_args()
    lowest = min(measure(workload, [options.release, options.portable], options.turns) for workload in WORKLOADS)
    print(f"the lowest ratio is {lowest:.2f}; the target is {TARGET}")
    return int(lowest < TARGET)


if __name__ == "__main__":
    sys.exit(main())
