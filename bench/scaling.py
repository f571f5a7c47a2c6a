#!/usr/bin/env python3
"""Compares the memory and restart time of a server with those of one that has ten times the instances, in one run.

    bench/scaling.py [--instances 100000] [--rounds 7]

The catalogs are those of restart.py. Each round starts and kills both servers in turn. Exits with 1 if a ratio exceeds 11.
"""

import argparse
import importlib
import signal
import statistics
import sys
import tempfile
import time
from typing import Any

from harness.agent import Agent

restart: Any = importlib.import_module("restart")

FACTOR, TARGET = 10, 11


def run_server(folder: str, instances: int, fill: bool = False) -> tuple[float, float]:
    """Returns the seconds until it answers and its resident megabytes."""
    with open(f"{folder}/log", "ab") as log:
        begun = time.monotonic()
        agent = Agent(["-server", "-bootstrap", f"-data-dir={folder}/{instances}"], log)
        try:
            figures = time.monotonic() - begun, agent.resident_mb()
            if fill:
                restart.put_all(agent, restart.filling(instances, 0))
            return figures
        finally:
            agent.end(signal.SIGKILL)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--instances", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    sizes = options.instances, FACTOR * options.instances
    with tempfile.TemporaryDirectory() as folder:
        for size in sizes:
            run_server(folder, size, fill=True)
        rounds = [[run_server(folder, size) for size in sizes] for _ in range(options.rounds)]
    print(f"| Instances | {sizes[0]:,} | {sizes[1]:,} | Ratio (range) |\n| --- | --: | --: | --- |")
    missed = False
    for column, name in enumerate(("Restart, s", "Resident memory, MB")):
        small, large = (statistics.median(one[side][column] for one in rounds) for side in (0, 1))
        ratios = [one[1][column] / one[0][column] for one in rounds]
        print(f"| {name} | {small:.2f} | {large:.2f} | {statistics.median(ratios):.1f} ({min(ratios):.1f}-{max(ratios):.1f}) |")
        missed |= statistics.median(ratios) > TARGET
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
