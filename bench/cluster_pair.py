#!/usr/bin/env python3
"""Cluster puts and follower reads of two builds of discoveryd, in alternation.

    make -C bench/side_by_side && bench/cluster_pair.py OLD NEW [--rounds 7] [--duration 2]

Each build has three durable servers. Exits with 1 if a median ratio of NEW to OLD is below 0.9.
"""

import argparse
import contextlib
import importlib
import json
import pathlib
import statistics
import sys
import tempfile
from typing import Any

HARNESS = pathlib.Path(__file__).resolve().parent / "side_by_side"
sys.path.insert(0, str(HARNESS))
harness: Any = importlib.import_module("bench")

VARIANTS = ("put leader c64", "put follower c64", "get follower c16", "get follower-stale c16")
TARGET = 0.9


def start(program: str, options: argparse.Namespace, stack: contextlib.ExitStack) -> Any:
    targets = json.loads((HARNESS / "targets.json").read_text())["targets"]
    target = next(one for one in targets if (one["name"], one["kind"]) == ("discoveryd", "cluster"))
    cluster = harness.Instance({**target, "api": "consul", "cmd": [program, *target["cmd"][1:]]}, options)
    stack.callback(cluster.stop)
    cluster.start()
    harness.Cluster().setup(cluster)
    return cluster


def rates(clusters: list[Any], variant: str, swapped: bool) -> list[float]:
    results = {cluster: harness.Cluster().measure(cluster, variant) for cluster in clusters[::-1 if swapped else 1]}
    if any(result["errors"] for result in results.values()):
        sys.exit(f"{variant}: some requests failed")
    return [results[cluster]["rps"] for cluster in clusters]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old")
    parser.add_argument("new")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--duration", type=float, default=2, help="seconds per measurement")
    parser.set_defaults(warmup=0.5, port_base=21000, pin="none", keep=False)
    options = parser.parse_args()
    print("| requests | old, per second | new | ratio (range) |\n| --- | --: | --: | --- |")
    missed = False
    with tempfile.TemporaryDirectory() as options.workdir, contextlib.ExitStack() as stack:
        clusters = [start(program, options, stack) for program in (options.old, options.new)]
        for variant in VARIANTS:
            rounds = [rates(clusters, variant, swapped=number % 2 == 1) for number in range(options.rounds)]
            ratios = [new / old for old, new in rounds]
            old, new = (statistics.median(side) for side in zip(*rounds, strict=True))
            ratio = statistics.median(ratios)
            print(f"| {variant} | {old:,.0f} | {new:,.0f} | {ratio:.2f} ({min(ratios):.2f}-{max(ratios):.2f}) |", flush=True)
            missed |= ratio < TARGET
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
