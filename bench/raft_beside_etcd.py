#!/usr/bin/env python3
"""Three servers that replicate, ours and etcd's, in turns on this machine: changes of 256 bytes that are on the disks of a
majority, and reads that a majority confirms.

    make -C bench/side_by_side && bench/raft_beside_etcd.py [--rounds 3] [--seconds 3] [--folder /var/tmp]

Needs the Debian package etcd-server. Ours are asked from within the process that leads, as hosts of the library do; etcd at
its leader over HTTP, by bench/side_by_side's load generator: changes by its interface of version 2, which is its fastest,
reads by that of version 3, whose reads write nothing. So etcd's figures have a connection and HTTP in them, which ours have
not: docs/reference/performance.md says what that costs.
"""

import argparse
import json
import os
import re
import statistics
import struct
import subprocess
import tempfile

from harness.check import eventually
from harness.network import attempt

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
OURS = os.path.join(ROOT, "build/release/bench/raft_bench")
LOAD = os.path.join(ROOT, "bench/side_by_side/build/httpload")
PORT = 21790
VALUE = "x" * 256


def run_ours(options):
    """{(kind, clients): (a second, p50, p99)} with times in microseconds."""
    with tempfile.TemporaryDirectory(dir=options.folder) as folder:
        text = subprocess.run([OURS, str(options.seconds), folder + "/data"], stdout=subprocess.PIPE, text=True, check=True).stdout
    rows = re.findall(r"(\w+) +(\d+) clients +(\d+) /s +p50 +(\d+) us +p99 +(\d+) us", text)
    return {(kind, int(clients)): tuple(map(float, figures)) for kind, clients, *figures in rows}


def find_leader(ports):
    def leads(port):
        reply = attempt("127.0.0.1", "GET", "/v2/stats/self", port=port, timeout=2)
        return reply.status == 200 and json.loads(reply.body)["state"] == "StateLeader"
    return eventually("one of etcd's servers leads", lambda: next(filter(leads, ports), None), 30)


def load_etcd(port, kind, clients, options, folder):
    line, body = f"PUT /v2/keys/bench?value={VALUE}", ""
    if kind == "reads":
        line, body = "POST /v3/kv/range", '{"key": "YmVuY2g="}'
    request = f"{line} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    path = os.path.join(folder, "requests")
    with open(path, "wb") as file:
        file.write(struct.pack("<I", len(request)) + request)
    command = [LOAD, "--port", str(port), "--requests", path, "--conns", str(clients), "--duration", str(options.seconds)]
    figures = json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
    if figures["non2xx"]:
        raise ValueError(f"etcd refused {figures['non2xx']} requests")
    return figures["rps"], figures["p50_us"], figures["p99_us"]


def run_etcd(options):
    peers = [PORT + 2 * number for number in range(3)]
    ports = [PORT + 2 * number + 1 for number in range(3)]
    cluster = ",".join(f"e{number}=http://127.0.0.1:{port}" for number, port in enumerate(peers))
    with tempfile.TemporaryDirectory(dir=options.folder) as folder:
        servers = []
        try:
            for number in range(3):
                url, peer = f"http://127.0.0.1:{ports[number]}", f"http://127.0.0.1:{peers[number]}"
                servers.append(subprocess.Popen(
                    ["etcd", "--enable-v2", f"--name=e{number}", f"--data-dir={folder}/{number}", f"--initial-cluster={cluster}",
                     f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}",
                     f"--initial-advertise-peer-urls={peer}", "--log-level=error"],
                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            leader = find_leader(ports)
            return {(kind, clients): load_etcd(leader, kind, clients, options, folder)
                    for clients in (1, 64) for kind in ("changes", "reads")}
        finally:
            for server in servers:
                server.kill()
                server.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--folder", default="/var/tmp")
    options = parser.parse_args()
    figures = {"ours": [], "etcd": []}
    for _ in range(options.rounds):
        figures["ours"].append(run_ours(options))
        figures["etcd"].append(run_etcd(options))
    print("| what | clients | ours: a second, p50, p99 | etcd | ratio |\n| --- | --- | --- | --- | --- |")
    for kind, clients in figures["ours"][0]:
        median = {name: [statistics.median(run[kind, clients][at] for run in runs) for at in range(3)]
                  for name, runs in figures.items()}
        cells = [f"{rate:,.0f}, {p50 / 1000:.2f} ms, {p99 / 1000:.2f} ms" for rate, p50, p99 in median.values()]
        print(f"| {kind} | {clients} | {cells[0]} | {cells[1]} | {median['ours'][0] / median['etcd'][0]:.1f} |")


if __name__ == "__main__":
    main()
