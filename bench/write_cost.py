#!/usr/bin/env python3
"""Counts the system calls, wake-ups, allocations and copies per write and per consistent read. Needs root, perf and a C compiler.

    tests/backend_contract/with_servers etcd bench/write_cost.py [--seconds 1.5] [DISCOVERYD...]

The counts are those of all servers together, under the closed-loop load of beside_etcd.py. The kernel counts system calls and
wake-ups (voluntary context switches), and heap_shim.c the rest. Counts vary much less than CPU times, but depend on batch sizes.
"""

import argparse
import contextlib
import os
import pathlib
import re
import shutil
import struct
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import NamedTuple

from harness.agent import DAEMON
from harness.check import workspace
from harness.cluster import SERVERS, agent_flags, call, healthy_leader, wait_for
from harness.network import enter_own_namespaces
from harness.process import Process, run

HERE = pathlib.Path(__file__).resolve().parent
TOTALS = struct.Struct("QQQ")  # see heap_shim.c


class Work(NamedTuple):
    label: str
    operation: str
    clients: int
    at_follower: bool = False


WORK = {
    1: (Work("Put", "put", 64), Work("Transaction of 64 keys", "txn", 16)),
    3: (Work("Put at the leader", "put", 1), Work("Put at the leader", "put", 64), Work("Put at a follower", "put", 64, True),
        Work("Consistent read at the leader", "get", 64), Work("Consistent read at a follower", "get", 64, True)),
}


def totals_path(address: str) -> pathlib.Path:
    return pathlib.Path(f"{address}.totals").resolve()


def is_serving(server: Process) -> bool:
    if server.process.poll() is not None:
        sys.exit(f"{server.command[0]} ended with status {server.process.returncode}: {server.last_words()}")
    return call(server.name, "status/leader") is not None


@contextlib.contextmanager
def cluster(program: str, addresses: tuple[str, ...], shim: pathlib.Path) -> Iterator[list[Process]]:
    with tempfile.TemporaryDirectory(dir=".") as folder:
        servers = []
        for address in addresses:
            totals_path(address).write_bytes(TOTALS.pack(0, 0, 0))
            command = [program, "agent", "-server", f"-bootstrap-expect={len(addresses)}", "-log-level=err",
                       *agent_flags(address.replace(".", "-"), address, f"{folder}/{address}", addresses)]
            variables = {"LD_PRELOAD": str(shim), "HEAP_SHIM": str(totals_path(address))}
            servers.append(Process(address, command, os.path.abspath(f"{address}.log"), env=variables))
        try:
            wait_for("the servers' start", lambda: all(map(is_serving, servers)))
            yield servers
        finally:
            for server in servers:
                server.kill()


def counters(server: Process) -> tuple[int, ...]:
    """Wake-ups, allocations, copies and bytes copied so far."""
    threads = "".join(path.read_text() for path in pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/status"))
    wake_ups = sum(map(int, re.findall(r"^voluntary_ctxt_switches:\s*(\d+)", threads, re.MULTILINE)))
    return (wake_ups, *TOTALS.unpack(totals_path(server.name).read_bytes()))


def measure(servers: list[Process], address: str, work: Work, seconds: float) -> list[float]:
    """System calls and the counters, per request."""
    def totals() -> list[int]:
        return [sum(column) for column in zip(*map(counters, servers), strict=True)]

    load = ("kv_load", "consul", f"{address}:8500", work.operation, str(work.clients))
    run(*load, "0.3s")  # starts the threads and connections
    before = totals()
    output = run("perf", "stat", "--field-separator=,", "--output=calls.csv", "--event=raw_syscalls:sys_enter",
                 "--pid=" + ",".join(str(server.process.pid) for server in servers), "--", *load, f"{seconds}s")
    counts = [after - earlier for earlier, after in zip(before, totals(), strict=True)]
    calls = int(pathlib.Path("calls.csv").read_text().splitlines()[-1].split(",")[0])
    return [count / int(output.split()[0]) for count in (calls, *counts)]


def report(program: str, shim: pathlib.Path, seconds: float) -> None:
    print("| Request | Servers | Clients | System calls | Wake-ups | Allocations | Copies | Bytes copied |")
    print("| --- | --: | --: | --: | --: | --: | --: | --: |")
    for size, works in WORK.items():
        addresses = SERVERS[:size]
        with cluster(program, addresses, shim) as servers:
            leader = healthy_leader(addresses)
            for work in works:
                address = next(one for one in addresses if (one != leader) == work.at_follower)
                calls, wake_ups, allocations, copies, copied = measure(servers, address, work, seconds)
                print(f"| {work.label} | {size} | {work.clients} | {calls:.1f} | {wake_ups:.2f} | {allocations:,.0f} "
                      f"| {copies:,.0f} | {copied:,.0f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=1.5, help="per measurement")
    parser.add_argument("programs", nargs="*", default=[DAEMON], type=os.path.abspath, help="builds of discoveryd, a table each")
    options = parser.parse_args()
    if not 0.1 <= options.seconds <= 20:
        parser.error("--seconds must be between 0.1 and 20")
    if missing := [program for program in (*options.programs, "kv_load", "perf", "cc") if not shutil.which(program)]:
        parser.error(f"not found: {', '.join(missing)}; --help shows the command")
    enter_own_namespaces()
    with workspace() as folder:
        os.chdir(folder)
        shim = pathlib.Path("heap_shim.so").resolve()
        subprocess.run(["cc", "-O2", "-fno-builtin", "-shared", "-fPIC", "-o", shim, HERE / "heap_shim.c"], check=True)
        for program in options.programs:
            print(f"\n{program}\n")
            report(program, shim, options.seconds)


if __name__ == "__main__":
    main()
