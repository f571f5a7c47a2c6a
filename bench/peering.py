"""Measures cluster peering beside Consul in one run, in an empty network namespace. Needs root.

    python3 bench/peering.py --agent build/release/discoveryd --consul PATH

Two clusters of one server each, with their data in memory. One exports services of 10 instances on 100 nodes. A change
is a check's status; its delay lasts from the write until a blocking query at the peer returns it. CPU time and resident
memory are those of both servers. The second size shows whether unchanged services cost anything.
"""

import argparse
import concurrent.futures
import json
import pathlib
import statistics
import time
from typing import Any

from harness import mesh
from harness.check import expect, until
from harness.cluster import isolated
from harness.network import connect, enter_own_namespaces
from mesh import Figures, cpu_seconds, resident_kib

INSTANCES, NODES, CHANGES = 10, 100, 500


class Client:
    """One persistent connection."""

    def __init__(self, agent: Any) -> None:
        self.connection = connect(agent.api, timeout=120)

    def send(self, path: str, body: object = None) -> None:
        self.connection.request("PUT" if body else "GET", path, json.dumps(body).encode() if body else None)

    def receive(self) -> tuple[Any, str]:
        response = self.connection.getresponse()
        expect("status", response.status, 200)
        return json.loads(response.read()), response.getheader("X-Consul-Index", "")

    def register(self, service: int, instance: int, status: str = "passing") -> None:
        node, name = (service * INSTANCES + instance) % NODES, f"s{service}-{instance}"
        self.send("/v1/catalog/register", {
            "Node": f"n{node}", "Address": f"192.0.2.{node + 1}",
            "Service": {"ID": name, "Service": f"s{service}", "Port": 8000, "Tags": ["v1"], "Meta": {"team": "a"}},
            "Check": {"CheckID": name, "Name": "alive", "ServiceID": name, "Status": status}})
        self.receive()

    def watch(self, service: int, index: str = "0") -> None:
        self.send(f"/v1/health/service/s{service}?peer=east&passing&index={index}")

    def await_count(self, service: int, count: int) -> str:
        while True:
            rows, index = self.receive()
            if len(rows) == count:
                return index
            self.watch(service, index)


def measure(program: str, services: int) -> Figures:
    east, west = (mesh.Agent(program=program, datacenter=name, ports={"grpc": -1, "grpc_tls": 8503})
                  for name in ("east", "west"))

    def fill(instance: int) -> None:
        client = Client(east)
        for service in range(services):
            client.register(service, instance)

    with concurrent.futures.ThreadPoolExecutor(INSTANCES) as pool:
        list(pool.map(fill, range(INSTANCES)))
    token = east.value("POST", "/v1/peering/token", {"PeerName": "west", "ServerExternalAddresses": [f"{east.api}:8503"]})
    west.value("POST", "/v1/peering/establish", {"PeerName": "east", **token})
    until("state", lambda: west.get("/v1/peering/east")["State"], "ACTIVE")

    writer, reader, indexes = Client(east), Client(west), []
    began, cpu = time.monotonic(), cpu_seconds(east, west)
    east.configure("exported-services", "default", Services=[{"Name": "*", "Consumers": [{"Peer": "west"}]}])
    for service in range(services):
        reader.watch(service)
        indexes.append(reader.await_count(service, INSTANCES))
    figures = {"First import, s": time.monotonic() - began, "Its CPU time, s": cpu_seconds(east, west) - cpu}

    time.sleep(2)
    delays, cpu = [], cpu_seconds(east, west)
    for change in range(CHANGES):
        service, passes = change // 2 % 50, change % 2
        reader.watch(service, indexes[service])
        time.sleep(0.002)
        began = time.monotonic()
        writer.register(service, 0, "passing" if passes else "critical")
        indexes[service] = reader.await_count(service, INSTANCES - 1 + passes)
        delays.append(time.monotonic() - began)
    return {**figures, "Delay of a change, ms": statistics.median(delays) * 1000,
            "CPU time per change, ms": (cpu_seconds(east, west) - cpu) / CHANGES * 1000,
            "Resident memory, MiB": (resident_kib(east) + resident_kib(west)) / 1024}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--agent", required=True, type=pathlib.Path)
    parser.add_argument("--consul", required=True, type=pathlib.Path)
    options = parser.parse_args()
    enter_own_namespaces()
    print("| Services | Measure | discoveryd | Consul | Ratio |\n| --: | --- | --: | --: | --: |")
    for services in 1000, 100:
        results = []
        for side in "agent", "consul":
            with isolated(pathlib.Path(f"/run/{side}-{services}")):
                mesh.count_anew()
                results.append(measure(str(getattr(options, side).resolve()), services))
        for name, ours in results[0].items():
            print(f"| {services:,} | {name} | {ours:,.2f} | {results[1][name]:,.2f} | {results[1][name] / ours:.1f} × |")


if __name__ == "__main__":
    main()
