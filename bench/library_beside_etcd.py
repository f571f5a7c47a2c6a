#!/usr/bin/env python3
"""Three durable servers through the library, beside three of the current etcd through its Go client. Needs root and openssl.

    scripts/build release discoveryd kv_load_bench kv_load_client
    tests/backend_contract/with_servers etcd bench/library_beside_etcd.py [--consul PROGRAM]

The load is closed-loop. Each round has new clusters, and the two sides of a row run back to back. CPU is the time of the three
servers per call, which in server mode includes the load. Memory is the load generator's peak RSS. Ratios are medians of the
rounds' ratios. With --consul, further rows compare the library with Go's HTTP client on three servers of that program.
The exit status is 1 if a target is missed.
"""

import argparse
import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from beside_etcd import ETCD, command
from harness.agent import BUILD, DAEMON
from harness.check import workspace
from harness.cluster import DEFAULT_DENY, SERVERS, agent_flags, call, healthy_leader, wait_for
from harness.network import enter_own_namespaces
from harness.process import Piped, Process, run

CLIENT_AGENT, CLIENT_MODE, PASSWORD = "127.0.0.21", "127.0.0.22", "benchmark"
CPU_TARGET, MEMORY_TARGET = 0.25, 0.5


class Row(NamedTuple):
    name: str
    setup: str
    operation: str
    at: str
    calls: int
    target: float = 0  # the rate, as a multiple of the peer's


class Figures(NamedTuple):
    rate: float
    cpu_us: float
    p99_ms: float
    memory: float


ROWS = (
    Row("Put at the leader", "plain", "put", "leader", 1),
    Row("Put at the leader", "plain", "put", "leader", 64, 4),
    Row("Put at a follower", "plain", "put", "follower", 64, 4),
    Row("Put at the leader", "plain", "put", "leader", 512, 5),
    Row("Consistent read at the leader", "plain", "get", "leader", 64, 4),
    Row("Consistent read at a follower", "plain", "get", "follower", 64, 4),
    Row("Put through a client agent", "plain", "put", CLIENT_AGENT, 64, 3),
    Row("Put with TLS and ACLs", "secured", "put", "leader", 64, 4),
    Row("Client mode: put", "plain", "put", CLIENT_MODE, 64),
    Row("Client mode: consistent read", "plain", "get", CLIENT_MODE, 64),
    Row("Server mode: put at the leader", "embedded", "put", "leader", 64),
    Row("Server mode: put at a follower", "embedded", "put", "follower", 64),
    Row("Server mode: consistent read", "embedded", "get", "leader", 64),
    Row("Consul, against Go's client: put", "consul", "put", "leader", 64, 1),
    Row("Consul, against Go's client: consistent read", "consul", "get", "leader", 64, 1),
)


class Cluster(NamedTuple):
    servers: list[Process]
    leader: Callable[[], str]
    variables: dict[str, str]  # for its load generator

    def address(self, row: Row) -> str:
        leader = self.leader()
        return next(address for address in SERVERS if (address == leader) != (row.at == "follower"))

    def cpu_us(self) -> float:
        return float(sum(server.processor_us() for server in self.servers))


class Bench:
    """Owns the processes of one setup, in the current directory."""

    def __init__(self, options: argparse.Namespace, setup: str, cleanup: contextlib.ExitStack) -> None:
        self.options, self.setup, self.cleanup, self.secured = options, setup, cleanup, setup == "secured"
        self.embedded: dict[str, Piped] = {}
        if self.secured:
            names = ",".join(["DNS:server.dc1.consul", "IP:127.0.0.1", *(f"IP:{address}" for address in SERVERS)])
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench",
                "-addext", f"subjectAltName={names}", "-keyout", "key.pem", "-out", "cert.pem")
        self.ours = self.start_ours()
        self.peer = self.ours if setup == "consul" else self.start_etcd()

    def spawn(self, name: str, arguments: list[str]) -> Process:
        process = Process(name, arguments, os.path.abspath(f"../{name}.log"))
        self.cleanup.callback(process.kill)
        return process

    def library(self, arguments: list[str], variables: dict[str, str]) -> Piped:
        program = Piped("the load", arguments, stdin=subprocess.PIPE, env=variables)
        self.cleanup.callback(program.kill)
        print(file=program.process.stdin, flush=True)
        return program

    def embed(self, mode: str, address: str) -> Piped:
        self.embedded[address] = self.library([f"{BUILD}/bench/kv_load_bench", mode, f"e{address[-2:]}", address, SERVERS[0]], {})
        return self.embedded[address]

    def start_ours(self) -> Cluster:
        if self.setup == "embedded":
            return Cluster([self.embed("server", address) for address in SERVERS], healthy_leader, {})
        program, flags, variables = self.options.agent, ["-hcl=disable_update_check = true"], {}
        if self.setup == "consul":
            program = self.options.consul
        if self.secured:
            files = {"ca_file": "cert.pem", "cert_file": "cert.pem", "key_file": "key.pem"}
            tls = {"defaults": files, "internal_rpc": {"verify_incoming": True, "verify_outgoing": True}}
            pathlib.Path("tls.json").write_text(json.dumps({"tls": tls, "ports": {"https": 8501}}))
            flags += [DEFAULT_DENY, "-config-file=tls.json"]
        servers = [self.spawn(address, command(program, address, address) + flags) for address in SERVERS]
        leader = healthy_leader()
        if self.secured:
            call(leader, "acl/policy", {"Name": "load", "Rules": 'key_prefix "" { policy = "write" }'})
            token = call(leader, "acl/token", {"Policies": [{"Name": "load"}]})["SecretID"]
            variables = {"CONSUL_HTTP_TOKEN": token, "CONSUL_CACERT": "cert.pem"}
        if self.setup == "plain":
            self.spawn("client", [program, "agent", *agent_flags("client", CLIENT_AGENT, "client", SERVERS), *flags])
            self.embed("client", CLIENT_MODE)
            wait_for("the clients", lambda: call(CLIENT_AGENT, "status/leader") and call(CLIENT_MODE, "status/leader"))
        return Cluster(servers, healthy_leader, variables)

    def ask_etcd(self, address: str, path: str, body: dict[str, Any]) -> Any:
        connection = http.client.HTTPConnection(address, 2379, timeout=10)
        if self.secured:
            context = ssl.create_default_context(cafile="cert.pem")
            connection = http.client.HTTPSConnection(address, 2379, timeout=10, context=context)
        with contextlib.closing(connection):
            connection.request("POST", f"/v3/{path}", json.dumps(body))
            response = connection.getresponse()
            if response.status != 200:
                raise OSError(f"etcd: {path}: {response.read()!r}")
            return json.load(response)

    def etcd_leader(self) -> str | None:
        with contextlib.suppress(OSError):
            for address in SERVERS:
                status = self.ask_etcd(address, "maintenance/status", {})
                if status.get("leader") == status["header"]["member_id"]:
                    return str(address)
        return None

    def start_etcd(self) -> Cluster:
        servers = []
        for address in SERVERS:
            arguments = command(ETCD, address, f"etcd-{address}")
            if self.secured:
                arguments = [argument.replace("http://", "https://") for argument in arguments]
                arguments += [f"--{side}{kind}-file={kind}.pem" for side in ("", "peer-") for kind in ("cert", "key")]
                arguments += ["--peer-trusted-ca-file=cert.pem", "--bcrypt-cost=4"]
            servers.append(self.spawn(f"etcd-{address}", arguments))
        leader = str(wait_for("etcd's leader", self.etcd_leader, 20))
        if not self.secured:
            return Cluster(servers, lambda: leader, {})
        for name in ("root", "load"):
            self.ask_etcd(leader, "auth/user/add", {"name": name, "password": PASSWORD})
            self.ask_etcd(leader, "auth/role/add", {"name": name})
            self.ask_etcd(leader, "auth/user/grant", {"user": name, "role": name})
        everything = dict.fromkeys(("key", "range_end"), base64.b64encode(b"\0").decode())
        self.ask_etcd(leader, "auth/role/grant", {"name": "load", "perm": {"permType": "READWRITE", **everything}})
        self.ask_etcd(leader, "auth/enable", {})
        return Cluster(servers, lambda: leader, {"KV_LOAD_PASSWORD": PASSWORD, "SSL_CERT_FILE": "cert.pem"})

    def figures(self, line: str, cpu_us: float, memory: float) -> Figures:
        count, p99_us = map(int, line.split()[-2:])
        return Figures(count / self.options.seconds, cpu_us / count, p99_us / 1000, memory)

    def through_library(self, row: Row) -> Figures:
        address = row.at if row.at in (CLIENT_AGENT, CLIENT_MODE) else self.ours.address(row)
        url = f"https://{address}:8501" if self.secured else f"http://{address}:8500"
        variables = {"CONSUL_HTTP_ADDR": url, **self.ours.variables}
        program = self.embedded.get(address) or self.library([self.options.load, "remote"], variables)
        before = self.ours.cpu_us()
        print(row.operation, row.calls, self.options.seconds, file=program.process.stdin, flush=True)
        line = program.await_line("done", str.startswith)
        return self.figures(line, self.ours.cpu_us() - before, program.memory("VmHWM"))

    def through_go(self, row: Row) -> Figures:
        api, port = ("consul", 8500) if self.setup == "consul" else ("etcd", 2379)
        arguments = [api, f"{self.peer.address(row)}:{port}", row.operation, str(row.calls), f"{self.options.seconds}s"]
        before = self.peer.cpu_us()
        program = Piped("kv_load", ["kv_load", *arguments], env={**os.environ, **self.peer.variables})
        time.sleep(self.options.seconds * 0.8)
        program.require_running()
        memory = program.memory("VmHWM")
        line = program.await_line("", lambda line, _: line.replace(" ", "").strip().isdigit())
        return self.figures(line, self.peer.cpu_us() - before, memory)


def measure(options: argparse.Namespace, setup: str, ours_first: bool) -> Iterator[tuple[Row, Figures, Figures]]:
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as folder, contextlib.chdir(folder), contextlib.ExitStack() as cleanup:
        bench = Bench(options, setup, cleanup)
        for row in ROWS:
            if row.setup != setup:
                continue
            theirs = None if ours_first else bench.through_go(row)
            yield row, bench.through_library(row), theirs or bench.through_go(row)


def report(row: Row, rounds: list[tuple[Figures, Figures]]) -> bool:
    """Prints a row, and returns whether it meets its targets."""
    own, peer = (Figures(*map(statistics.median, zip(*side, strict=True))) for side in zip(*rounds, strict=True))
    ratio = Figures(*(statistics.median(a[column] / b[column] for a, b in rounds) for column in range(len(own))))
    rates = [a.rate / b.rate for a, b in rounds]
    print(f"| {row.name} | {row.calls} | {own.rate:,.0f} | {own.p99_ms:.1f} ms | {peer.rate:,.0f} | {peer.p99_ms:.1f} ms "
          f"| {ratio.rate:.1f} × ({min(rates):.1f}–{max(rates):.1f}) | {ratio.cpu_us:.2f} | {ratio.memory:.2f} |")
    cheap = not row.target or row.setup == "consul" or (ratio.cpu_us <= CPU_TARGET and ratio.memory <= MEMORY_TARGET)
    return cheap and ratio.rate >= row.target


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    setups = list(dict.fromkeys(row.setup for row in ROWS))
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=2, help="per measurement")
    parser.add_argument("--only", choices=setups, action="append")
    parser.add_argument("--agent", default=DAEMON, type=os.path.abspath, help="a build of discoveryd")
    parser.add_argument("--load", default=f"{BUILD}/bench/kv_load_client", type=os.path.abspath, help="for remote mode")
    parser.add_argument("--consul", type=os.path.abspath)
    options = parser.parse_args()
    if "consul" in (options.only or ()) and not options.consul:
        parser.error("--only=consul needs --consul")
    chosen = options.only or [setup for setup in setups if options.consul or setup != "consul"]
    enter_own_namespaces()
    rounds = defaultdict(list)
    with workspace() as folder:
        os.chdir(folder)
        for number, setup in itertools.product(range(options.rounds), chosen):
            for row, ours, theirs in measure(options, setup, number % 2 == 0):
                rounds[row].append((ours, theirs))
    print("| Call | In flight | Per second | p99 | Peer: per second | Peer: p99 "
          "| Rate (range) | Servers' CPU time | Program's memory |")
    print("| --- | --: | --: | --: | --: | --: | --- | --: | --: |")
    met = [report(row, rounds[row]) for row in ROWS if row in rounds]
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
