#!/usr/bin/env python3
"""Compares puts with and without the audit log in one run.

    make -C bench/side_by_side
    bench/audit.py [--agent build/release/discoveryd] [--baseline PATH] [--kind server]

Each variant has its own agent with ACLs, and each round measures all of them in turn. Every put carries a token and changes one
of 10,000 values of 100 bytes. The audit log is on the data directory's disk, and rotates at 64 MiB. --baseline is a build
without the feature. Exits with 1 if puts with the audit log reach less than 0.85 of the rate without.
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

KEYS, CONNECTIONS, TARGET = 10_000, 64, 0.85
TOKEN = "5e1c7a52-0c1f-4f0e-8a57-2d3b9f6c1a10"
ACLS = f'-hcl=acl {{ enabled = true tokens {{ initial_management = "{TOKEN}" }} }}'
AUDIT = '-hcl=audit { enabled = true sink "file" { path = "%s/audit.json" rotate_bytes = 67108864 rotate_max_files = 2 } }'


def puts() -> list[bytes]:
    return [harness.http_request("PUT", f"/v1/kv/config/key{key:05}?token={TOKEN}", b"%0100d" % key) for key in range(KEYS)]


def start(program: str, flags: list[str], options: argparse.Namespace, stack: contextlib.ExitStack) -> Any:
    targets = json.loads((HARNESS / "targets.json").read_text())["targets"]
    target = next(one for one in targets if (one["name"], one["kind"]) == ("discoveryd", options.kind))
    agent = harness.Instance({**target, "api": "consul", "cmd": [program, *target["cmd"][1:], ACLS, *flags]}, options)
    stack.callback(agent.stop)
    agent.start()
    return agent


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--agent", default="build/release/discoveryd")
    parser.add_argument("--baseline")
    parser.add_argument("--kind", choices=("dev", "server"), default="server")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--duration", type=float, default=2, help="seconds per measurement")
    parser.set_defaults(warmup=0.5, port_base=21000, pin="none", keep=False)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as options.workdir, contextlib.ExitStack() as stack:
        agents = {"off": start(options.agent, [], options, stack),
                  "on": start(options.agent, [AUDIT % options.workdir], options, stack)}
        if options.baseline:
            agents["baseline"] = start(options.baseline, [], options, stack)
        rounds = [{name: harness.load(agent, "audit", puts, CONNECTIONS) for name, agent in agents.items()}
                  for _ in range(options.rounds)]
        logged = b"".join(path.read_bytes() for path in pathlib.Path(options.workdir).glob("audit*.json"))
    if b'"kv.set"' not in logged or b"audit.gap" in logged or any(row["errors"] for one in rounds for row in one.values()):
        sys.exit("some puts failed or were not recorded")
    print("| Audit log | Puts per second | CPU per put, µs | Rate against off (range) |\n| --- | --: | --: | --- |")
    medians = {}
    for name in agents:
        ratios = [one[name]["rps"] / one["off"]["rps"] for one in rounds]
        rate, cpu = (statistics.median(one[name][figure] for one in rounds) for figure in ("rps", "cpu_us"))
        medians[name] = statistics.median(ratios)
        print(f"| {name} | {rate:,.0f} | {cpu:.1f} | {medians[name]:.2f} ({min(ratios):.2f}-{max(ratios):.2f}) |")
    return int(medians["on"] < TARGET)


if __name__ == "__main__":
    sys.exit(main())
