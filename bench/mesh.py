"""Measures the mesh beside Consul and Envoy in one run, in an empty network namespace. Needs root.

    tests/mesh/python bench/mesh.py --agent build/release/discoveryd --consul PATH [--only NAME]

failover  time from failing a TTL check until Envoy avoids the instance; median of 12. It ends with the second response after
          the instance's last one, because Envoy alternates between two instances. That is an upper bound.
          Changes are 1.1 s apart, since Envoy merges those within a second
streams   500 sidecars of 50 services, three upstreams each, one shared by all: the agent's memory per proxy, and its
          CPU time per health change of the shared upstream until every stream has it
proxy     CPU time of two sidecars per round trip, per megabyte and per connection; median of 3
"""

import argparse
import asyncio
import contextlib
import importlib
import multiprocessing
import os
import pathlib
import socket
import socketserver
import statistics
import threading
import time
from collections.abc import Callable
from typing import Any

from harness import mesh, process
from harness.check import expect
from harness.cluster import isolated
from harness.network import enter_own_namespaces

Figures = dict[str, float]
CLUSTER, ENDPOINTS, LISTENER = (f"type.googleapis.com/envoy.config.{name}" for name in (
    "cluster.v3.Cluster", "endpoint.v3.ClusterLoadAssignment", "listener.v3.Listener"))
DELTA = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
PROXIES, SERVICES, CHANGES = 500, 50, 10


def cpu_seconds(*programs: Any) -> float:
    return float(sum(process.cpu_seconds(program.process.pid) for program in programs))


def resident_kib(program: Any) -> float:
    return float(program.memory() / 1024)


def failover(program: str) -> Figures:
    agent = mesh.Agent(program=program)
    agent.speak("http")
    web = mesh.Instance(agent, "web-1", ["api"]).envoy()
    first, _ = (mesh.Instance(agent, name).envoy() for name in ("api-1", "api-2"))
    delays = []
    for _ in range(12):
        first.turn("pass")
        mesh.leads(web.to["api"], "api-1", "api-2", within=mesh.START)
        time.sleep(1.1)  # beyond Envoy's window for merging updates
        began = last = time.monotonic()
        threading.Thread(target=first.turn, args=["fail"]).start()
        avoided: list[float] = []
        while len(avoided) < 2 or time.monotonic() < last + 0.5:
            outcome = mesh.ask(web.to["api"]).outcome
            expect("a request reaches an instance", outcome in ("api-1", "api-2"), seen=outcome)
            if outcome == "api-1":
                last, avoided = time.monotonic(), []
            else:
                avoided.append(time.monotonic())
        delays.append(avoided[1] - began)
    return {"From a failed check until Envoy avoids the instance, ms": statistics.median(delays) * 1000}


async def follow(proxy_id: str, healthy: dict[str, int]) -> None:
    """Subscribes and acknowledges as Envoy does, and records how many instances of `shared` are healthy."""
    grpc, messages, endpoint = map(importlib.import_module, (
        "grpc", "envoy.service.discovery.v3.discovery_pb2", "envoy.config.endpoint.v3.endpoint_pb2"))
    request = messages.DeltaDiscoveryRequest
    async with grpc.aio.insecure_channel("127.0.0.1:8502", [("grpc.use_local_subchannel_pool", 1)]) as channel:
        stream = channel.stream_stream(DELTA, request.SerializeToString, messages.DeltaDiscoveryResponse.FromString)()
        await stream.write(request(type_url=CLUSTER, node={"id": proxy_id}))
        await stream.write(request(type_url=LISTENER))
        async for response in stream:
            if response.type_url == CLUSTER:
                names = [each.name for each in response.resources if each.name != "local_app"]
                await stream.write(request(type_url=ENDPOINTS, resource_names_subscribe=names))
            await stream.write(request(type_url=response.type_url, response_nonce=response.nonce))
            for each in response.resources:
                if response.type_url == ENDPOINTS and each.name.startswith("shared."):
                    groups = endpoint.ClusterLoadAssignment.FromString(each.resource.value).endpoints
                    healthy[proxy_id] = sum(host.health_status == 1 for group in groups for host in group.lb_endpoints)


async def measure_streams(agent: Any) -> Figures:
    def register(id: str, service: str, upstreams: list[str]) -> None:
        agent.put("/v1/agent/service/register", {
            "Kind": "connect-proxy", "ID": id, "Name": f"{service}-proxy", "Port": mesh.new_port(),
            "Check": {"CheckID": id, "TTL": "1h", "Status": "passing"},
            "Proxy": {"DestinationServiceName": service, "LocalServicePort": 80, "Upstreams": [
                {"DestinationName": name, "LocalBindPort": 9000 + n} for n, name in enumerate(upstreams)]}})

    async def all_see(count: int) -> None:
        async with asyncio.timeout(180):
            while list(healthy.values()).count(count) < PROXIES:
                await asyncio.sleep(0.02)

    for n in range(10):
        register(f"shared-{n}", "shared", [])
    before = resident_kib(agent)
    for n in range(PROXIES):
        register(f"p{n}", f"s{n % SERVICES}", ["shared", f"s{(n + 1) % SERVICES}", f"s{(n + 2) % SERVICES}"])
    healthy: dict[str, int] = {}
    tasks = [asyncio.create_task(follow(f"p{n}", healthy)) for n in range(PROXIES)]
    await all_see(10)
    await asyncio.sleep(3)
    began = cpu_seconds(agent)
    for n in range(CHANGES):
        agent.put(f"/v1/agent/check/{'pass' if n % 2 else 'fail'}/shared-0")
        await all_see(9 + n % 2)
    figures = {"CPU time for a change that 500 proxies get, ms": (cpu_seconds(agent) - began) / CHANGES * 1000,
               "Memory per proxy, KiB": (resident_kib(agent) - before) / PROXIES}
    for task in tasks:
        task.cancel()
    return figures


def streams(program: str) -> Figures:
    return asyncio.run(measure_streams(mesh.Agent(program=program)))


class Echo(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(ConnectionError):
            while data := self.request.recv(1 << 18):
                self.request.sendall(data)


def echo_backend(_: str, place: tuple[str, int]) -> None:
    server = socketserver.ThreadingTCPServer(place, Echo)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()


def exchange(place: tuple[str, int], connections: int, messages: int, size: int) -> None:
    message = bytes(size)
    for _ in range(connections):
        with socket.create_connection(place) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for _ in range(messages):
                connection.sendall(message)
                expect("bytes", len(connection.recv(size, socket.MSG_WAITALL)), size)


def proxy(kind: str) -> Figures:
    agent = mesh.Agent()
    db = getattr(mesh.Instance(agent, "db-1", backend=echo_backend), kind)()
    mesh.healthy(db)
    web = getattr(mesh.Instance(agent, "web-1", ["db"]), kind)()
    mesh.healthy(web)

    def cost(connections: int, messages: int, size: int) -> float:
        samples = []
        for _ in range(3):
            began = cpu_seconds(web.sidecar, db.sidecar)
            exchange(web.to["db"], connections, messages, size)
            samples.append(cpu_seconds(web.sidecar, db.sidecar) - began)
        return statistics.median(samples) * 1e6

    return {"Built-in proxy: CPU time per round trip, µs": cost(1, 4000, 200) / 4000,
            "Built-in proxy: CPU time per megabyte, µs": cost(1, 500, 200_000) / 200,
            "Built-in proxy: CPU time per connection, µs": cost(300, 1, 200) / 300}


def compare(measure: Callable[[str], Figures], ours: str, theirs: str) -> None:
    results = []
    for side, subject in enumerate((ours, theirs)):
        with isolated(pathlib.Path(f"/run/{measure.__name__}-{side}")):
            mesh.count_anew()
            # A process of its own, because gRPC's threads would stay in the first network namespace.
            with multiprocessing.get_context("fork").Pool(1) as pool:
                results.append(pool.apply(measure_and_stop, (measure, subject)))
    for name, value in results[0].items():
        peer = "Envoy" if theirs == "envoy" else "Consul"
        print(f"| {name} | {value:,.1f} | {peer}: {results[1][name]:,.1f} | {results[1][name] / value:.1f} × |", flush=True)


def measure_and_stop(measure: Callable[[str], Figures], subject: str) -> Figures:
    with contextlib.closing(mesh.Run.cleanup):
        return measure(subject)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--agent", required=True, type=os.path.abspath)
    parser.add_argument("--consul", required=True, type=os.path.abspath)
    parser.add_argument("--only", action="append", choices=["failover", "streams", "proxy"])
    options = parser.parse_args()
    mesh.Run.agent, mesh.Run.envoy = options.agent, os.environ["ENVOY"]
    enter_own_namespaces()
    print("| Measure | discoveryd | Peer | Ratio |\n| --- | --: | --: | --: |", flush=True)
    for measure in failover, streams, proxy:
        if not options.only or measure.__name__ in options.only:
            compare(measure, *(("builtin", "envoy") if measure is proxy else (options.agent, options.consul)))


if __name__ == "__main__":
    main()
