#!/usr/bin/env python3
"""Resident memory of a server through the life of a large state, for each program in turn.

    bench/state_memory.py [--mb 1000] [--value-bytes 65536] [PROGRAM...]

The values are incompressible. Each row gives the peak during a step, and the resident size at its end.
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import signal
import tempfile
import time
from collections.abc import Iterator

from harness.agent import DAEMON, Agent
from harness.check import eventually
from harness.network import free_ports

WRITERS = 8
SETTLE_SECONDS = 12


def fill(server: Agent, keys: int, size: int) -> None:
    def write(first: int) -> None:
        connection = server.connect()
        for number in range(first, keys, WRITERS):
            connection.request("PUT", f"/v1/kv/large/{number}", os.urandom(size))
            reply = connection.getresponse().read()
            assert reply.strip() == b"true", reply

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as writers:
        list(writers.map(write, range(WRITERS)))


def download(server: Agent, archive: pathlib.Path) -> None:
    connection = server.connect()
    connection.timeout = None
    connection.request("GET", "/v1/snapshot")
    response = connection.getresponse()
    assert response.status == 200
    with archive.open("wb") as file:
        shutil.copyfileobj(response, file)


def restore(server: Agent, archive: pathlib.Path) -> None:
    connection = server.connect()
    connection.timeout = None
    with archive.open("rb") as file:
        connection.request("PUT", "/v1/snapshot", file, {"Content-Length": archive.stat().st_size})
    assert connection.getresponse().status == 200


def await_keys(server: Agent, keys: int) -> None:
    def has_all() -> bool:
        if server.get("/v1/agent/self")["Stats"]["raft"]["applied_index"] == "0":  # it would forward the read
            return False
        body: bytes = server.request(server.connect(), "GET", "/v1/kv/large/?keys&stale")[1]
        time.sleep(0.5)
        return body.count(b"large/") == keys

    eventually("the server has all keys", has_all, limit=600)


def report(step: str, server: Agent) -> None:
    process = pathlib.Path(f"/proc/{server.process.pid}")
    peak = server.memory("VmHWM") / 1e6
    print(f"| {step.capitalize()} | {peak:,.0f} | {server.resident_mb():,.0f} |", flush=True)
    (process / "clear_refs").write_text("5")  # resets the peak


@contextlib.contextmanager
def running(program: str, data: pathlib.Path, flag: str, **ports: int) -> Iterator[Agent]:
    with data.with_suffix(".log").open("ab") as log:
        server = Agent(["-server", f"-node={data.name}", f"-data-dir={data}", flag], log, program, **ports)
        try:
            yield server
        finally:
            server.end(signal.SIGKILL)


def measure(program: str, folder: pathlib.Path, keys: int, size: int) -> None:
    rpc, serf = free_ports(2)
    with running(program, folder / "first", "-bootstrap", server=rpc, serf_lan=serf) as first:
        for step in ("write", "overwrite"):
            fill(first, keys, size)
            time.sleep(SETTLE_SECONDS)
            report(step, first)
        download(first, folder / "archive")
        report("snapshot save", first)
    with running(program, folder / "first", "-bootstrap", server=rpc, serf_lan=serf) as first:
        await_keys(first, keys)
        report("restart", first)
        with running(program, folder / "second", f"-retry-join=127.0.0.1:{serf}") as second:
            await_keys(second, keys)
            time.sleep(SETTLE_SECONDS)
            report("send to a new server", first)
            report("receive", second)
            assert first.request(first.connect(), "DELETE", "/v1/kv/large/?recurse")[0] == 200
            time.sleep(SETTLE_SECONDS)
            report("delete", first)
    with running(program, folder / "third", "-bootstrap") as third:
        for step in ("restore, empty server", "restore, full server"):
            restore(third, folder / "archive")
            time.sleep(SETTLE_SECONDS)
            report(step, third)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mb", type=int, default=1000)
    parser.add_argument("--value-bytes", type=int, default=65536)
    parser.add_argument("programs", nargs="*", default=[DAEMON])
    options = parser.parse_args()
    for program in options.programs:
        print(f"{program}\n| Step | Peak, MB | Afterwards, MB |\n| --- | --: | --: |", flush=True)
        with tempfile.TemporaryDirectory() as folder:
            measure(program, pathlib.Path(folder), options.mb * 10**6 // options.value_bytes, options.value_bytes)


if __name__ == "__main__":
    main()
