#!/usr/bin/env python3
"""Tables of one server beside Consul, NSD and minimal servers, from runs of side_by_side/bench.py. Needs root.

    make -C bench/side_by_side
    bench/single_server.py writes|reads|dns|idle [--rounds 3]

`consul`, `nsd` and `wrk` must be on the PATH. Figures are medians, and ratios are medians of the rounds' ratios.
"""

import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict

ROOT = pathlib.Path(__file__).resolve().parents[1]
OURS, CONSUL = "discoveryd", "consul"
TIMES = ("--duration=1.5", "--warmup=0.5")

Rounds = list[dict[str, float]]
Results = dict[tuple[str, str], Rounds]  # by variant and target


def harness(*arguments: str) -> Results:
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:
        subprocess.run([ROOT / "bench/side_by_side/bench.py", *arguments, *TIMES, "--isolate", f"--workdir={folder}",
                        f"--out={folder}/results.json"], cwd=ROOT, stdout=sys.stderr, check=True)
        rows = json.loads(pathlib.Path(folder, "results.json").read_text())["results"]
    results = defaultdict(list)
    for row in rows:
        if row["metrics"].get("errors") or row["metrics"].get("missing"):
            sys.exit(f"{row['target']} failed requests in {row['scenario']} {row['variant']}")
        results[row["variant"], row["target"]].append(row["metrics"])
    return dict(results)


def scenario(name: str, variant: str, targets: list[str], rounds: int, *options: str) -> list[Rounds]:
    results = harness("run", "--targets=bench/side_by_side/targets.json", f"--use={','.join(targets)}", f"--scenarios={name}",
                      f"--variant=^{variant}$", f"--rounds={rounds}", *options)
    sides = [results.get((variant, target), []) for target in targets]
    if any(len(side) != len(sides[0]) or not side for side in sides):
        sys.exit(f"some measurements of {name} {variant} failed")
    return sides


def median(rounds: Rounds, figure: str) -> float:
    return statistics.median(one[figure] for one in rounds)


def ratio(numerators: Rounds, denominators: Rounds, figure: str) -> str:
    ratios = [a[figure] / b[figure] for a, b in zip(numerators, denominators, strict=True)]
    return f"{statistics.median(ratios):.1f} × ({min(ratios):.1f}–{max(ratios):.1f})"


def throughput(rounds: Rounds) -> str:
    return f"{median(rounds, 'rps'):,.0f} | {median(rounds, 'cpu_us'):,.1f} µs"


def writes(rounds: int) -> None:
    print("| Request | Connections | Per second | CPU "
          "| Consul: per second | Consul: CPU | Rate against Consul's | Consul's CPU time |")
    print("| --- | --: | --: | --: | --: | --: | --- | --- |")
    for label, name, connections in ("Put", "kv_put", 1), ("Put", "kv_put", 64), ("Transaction of 64 keys", "kv_txn64", 16):
        targets = [CONSUL, OURS, *([f"{OURS}-one-loop"] if connections == 64 else [])]
        peer, *builds = scenario(name, f"c{connections}", targets, rounds, "--kinds=server", "--pin=none")
        for own, suffix in zip(builds, ("", ", with one event loop"), strict=False):
            print(f"| {label}{suffix} | {connections} | {throughput(own)} | {throughput(peer)} | {ratio(own, peer, 'rps')} "
                  f"| {ratio(peer, own, 'cpu_us')} |")


def reads(rounds: int) -> None:
    limits = {variant: one for (variant, _), one in harness("raw", "--rounds=1", "--fsyncs=500").items()}
    print("| Request | Per second | CPU | Minimal server: per second | Minimal server: CPU "
          "| Consul: per second | Consul: CPU | Consul's CPU time |")
    print("| --- | --: | --: | --: | --: | --: | --: | --- |")
    for label, name, variant, limit in (("Key", "kv_get", "c64", "static http c64"),
                                        ("Health of 10 instances", "health", "10 passing", "static http c16, body 16 kB"),
                                        ("Health of 100 instances", "health", "100 passing", "static http c16, body 160 kB")):
        own, peer = scenario(name, variant, [OURS, CONSUL], rounds, "--kinds=dev")
        print(f"| {label} | {throughput(own)} | {throughput(limits[limit])} | {throughput(peer)} "
              f"| {ratio(peer, own, 'cpu_us')} |")
    own, peer = scenario("fanout", "service 10000", [OURS, CONSUL], 1, "--idle=1", "--fanout-rounds=5")
    minimal = median(limits["fan-out of one 16000 B answer to 10000"], "last_ms")
    print("\n| 10,000 blocking queries of 10 instances | discoveryd | Minimal server | Consul |\n| --- | --: | --: | --: |")
    print(f"| A change reaches all | {median(own, 'last_ms'):,.0f} ms | {minimal:,.0f} ms | {median(peer, 'last_ms'):,.0f} ms |")
    print(f"| Memory per query | {median(own, 'parked_rss_kb_each'):.1f} KiB | | {median(peer, 'parked_rss_kb_each'):.1f} KiB |")


def dns(rounds: int) -> None:
    print("| Query | discoveryd | NSD | Consul |\n| --- | --: | --: | --: |")
    for label, variant in ("A, 1 record", "A 1"), ("SRV, 100 records", "SRV 100"), ("Unknown name", "NXDOMAIN"):
        sides = scenario("dns", variant, [OURS, "nsd", CONSUL], rounds)
        print(f"| {label} |", " | ".join(f"{median(side, 'cpu_us'):,.1f} µs" for side in sides), "|")


def idle(rounds: int) -> None:
    sides = scenario("startup", "", [OURS, CONSUL], rounds, "--kinds=server", "--idle-long=2", "--pin=none")
    print("| One durable server | discoveryd | Consul |\n| --- | --: | --: |")
    for label, figure, unit in (("From its start to the first write", "write_ms", "ms"),
                                ("Resident memory when idle, program code included", "idle_rss_mb", "MB"),
                                ("Program, not stripped", "binary_mb", "MB")):
        print(f"| {label} |", " | ".join(f"{median(side, figure):,.0f} {unit}" for side in sides), "|")


def main() -> None:
    tables = {table.__name__: table for table in (writes, reads, dns, idle)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("table", choices=tables)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    tables[options.table](options.rounds)


if __name__ == "__main__":
    main()
