#!/usr/bin/env python3
"""Compares puts with and without key history in one run.

    make -C bench/side_by_side
    bench/kv_history.py [--agent build/release/discoveryd] [--baseline PATH] [--kind server]

Each variant has its own agent, and each round measures all of them in turn. Every put changes one of 10,000 values of
100 bytes, and with history also evicts a version. --baseline is a build without the feature. Exits with 1 if puts with
history reach less than 0.8 of the rate without.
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

KEYS, CONNECTIONS, TARGET = 10_000, 64, 0.8
POLICIES = {"off": None, "count limit": {"MaxVersions": 10}, "byte limit": {"MaxBytes": 16 << 20}}


def puts() -> list[bytes]:
    return [harness.http_request("PUT", f"/v1/kv/config/key{key:05}", b"%0100d" % version)
            for version in range(12) for key in range(KEYS)]


def start(program: str, policy: dict[str, int] | None, options: argparse.Namespace, stack: contextlib.ExitStack) -> Any:
    targets = json.loads((HARNESS / "targets.json").read_text())["targets"]
    target = next(one for one in targets if (one["name"], one["kind"]) == ("discoveryd", options.kind))
    agent = harness.Instance({**target, "api": "consul", "cmd": [program, *target["cmd"][1:]]}, options)
    stack.callback(agent.stop)
    agent.start()
    if policy and agent.request("PUT", "/v1/kv-history/policy/config/", json.dumps(policy).encode())[0] != 200:
        sys.exit("the history policy was refused")
    harness.load(agent, "history", puts, CONNECTIONS, once=120)
    return agent


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--agent", default="build/release/discoveryd")
    parser.add_argument("--baseline")
    parser.add_argument("--kind", choices=("dev", "server"), default="server")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--duration", type=float, default=2, help="seconds per measurement")
    parser.set_defaults(warmup=0.5, port_base=21000, pin="none", keep=False)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as options.workdir, contextlib.ExitStack() as stack:
        agents = {name: start(options.agent, policy, options, stack) for name, policy in POLICIES.items()}
        if options.baseline:
            agents["baseline"] = start(options.baseline, None, options, stack)
        rounds = [{name: harness.load(agent, "history", puts, CONNECTIONS) for name, agent in agents.items()}
                  for _ in range(options.rounds)]
    print("| Key history | Puts per second | CPU per put, µs | Rate against off (range) |\n| --- | --: | --: | --- |")
    missed = False
    for name in agents:
        if any(one[name]["errors"] for one in rounds):
            sys.exit(f"{name}: some puts failed")
        ratios = [one[name]["rps"] / one["off"]["rps"] for one in rounds]
        rate, cpu = (statistics.median(one[name][figure] for one in rounds) for figure in ("rps", "cpu_us"))
        print(f"| {name} | {rate:,.0f} | {cpu:.1f} | {statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f}) |")
        missed |= name in POLICIES and statistics.median(ratios) < TARGET
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
