#!/usr/bin/env python3
"""A watch of 10,000 endpoints under churn, beside a client-go informer and beside etcd's Go client. Needs root.

    scripts/build release -DDISCOVERY_BUILD_TESTS=ON backend_actor
    tests/backend_contract/with_servers current bench/backends.py [--changes 1000] [--rate 50] [etcd] [kubernetes]

Both clients watch the same server at once. Each change gives one endpoint a new address. The delay runs from the start of the
write to the client's callback, which for the library follows the change of latest(). Memory is the peak resident size of the
whole process. The exit status is 1 if the library's median delay is longer, or its memory more than half.
"""

# The servers and the actor are those of the tests, which have no types.
# mypy: allow-untyped-calls, disable-error-code="import-not-found"

import argparse
import base64
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

from harness.agent import ROOT
from harness.check import eventually, expect, workspace
from harness.network import connect, enter_own_namespaces, exchange
from harness.process import Piped, environment

sys.path.append(f"{ROOT}/tests/backend_contract")
from actor import Actor
from servers import SLICES, Etcd, Kubernetes, endpoint_slice

ENDPOINTS, PER_SLICE = 10_000, 100
Setup = tuple[Any, Piped, Callable[[int, str], None]]


def address(number: int) -> str:
    return f"10.{number >> 16}.{number >> 8 & 255}.{number & 255}"


def set_up_etcd(folder: str) -> Setup:
    server = Etcd(folder)
    connection = connect(*server.hosts[0].split(":"))

    def operation(number: int, at: str) -> dict[str, Any]:
        pair = {"key": f"app/_services/web/web-{number}", "value": json.dumps({"Op": 0, "Addr": f"{at}:80", "Metadata": None})}
        return {"requestPut": {name: base64.b64encode(text.encode()).decode() for name, text in pair.items()}}

    def write(operations: list[dict[str, Any]]) -> None:
        expect("the write", exchange(connection, "POST", "/v3/kv/txn", {"success": operations}).status, 200)

    for first in range(0, ENDPOINTS, PER_SLICE):
        write([operation(number, address(number)) for number in range(first, first + PER_SLICE)])
    peer = Piped("etcd's Go client", ["etcd_peer", server.hosts[0], "observe", "app/_services/web"], stdin=subprocess.PIPE,
                 env=environment())
    return server, peer, lambda number, at: write([operation(number, at)])


def set_up_kubernetes(folder: str) -> Setup:
    server = Kubernetes(folder)
    connection = connect("127.0.0.1", server.port, tls=server.tls)

    def pod(number: int) -> dict[str, Any]:
        target = {"kind": "Pod", "namespace": "shop", "name": f"web-7d9c6b5f4-{number:05}", "uid": f"{number:036}"}
        return {"addresses": [address(number)], "conditions": {"ready": True, "serving": True, "terminating": False},
                "targetRef": target, "nodeName": f"node-{number % 500}", "zone": f"zone-{number % 3}"}

    def change(number: int, at: str) -> None:
        patch = [{"op": "replace", "path": f"/endpoints/{number % PER_SLICE}/addresses/0", "value": at}]
        headers = {"Authorization": "Bearer admin", "Content-Type": "application/json-patch+json"}
        expect("the patch", exchange(connection, "PATCH", f"{SLICES}/web-{number // PER_SLICE}", patch, headers).status, 200)

    for first in range(0, ENDPOINTS, PER_SLICE):
        pods = [pod(number) for number in range(first, first + PER_SLICE)]
        server.call("POST", SLICES, endpoint_slice(f"web-{first // PER_SLICE}", "web", pods, {"http": 80}))
    peer = Piped("client-go", ["kube_peer", "shop", "observe", "web"], stdin=subprocess.PIPE,
                 env=environment(KUBECONFIG=f"{folder}/shop.kubeconfig"))
    return server, peer, change


def arrivals(client: Piped) -> dict[str, int]:
    return {words[1]: int(words[2]) for words in map(str.split, client.said) if words[:1] == ["seen"]}


def measure(name: str, set_up: Callable[[str], Setup], changes: int, rate: float) -> bool:
    with workspace() as folder:
        server, peer, change = set_up(folder)
        peer.await_line(f"ready {ENDPOINTS}")
        ours = Actor(server.url)
        ours("observe", "web")
        expect("the library's view", ours.ask("latest", "web"), ENDPOINTS)
        cpu = [client.processor_us() for client in (ours, peer)]
        written: dict[str, int] = {}
        began = time.monotonic()
        for turn in range(changes):
            time.sleep(max(0.0, began + turn / rate - time.monotonic()))
            written[at := address(ENDPOINTS + turn)] = time.time_ns()
            change(turn * 7919 % ENDPOINTS, at)
        eventually("both have every change", lambda: all(len(arrivals(client)) == changes for client in (ours, peer)))

        seen = [arrivals(client) for client in (ours, peer)]
        for label, client, times, before in zip(("libdiscovery", peer.name), (ours, peer), seen, cpu, strict=True):
            delays = statistics.quantiles([(times[at] - sent) / 1e6 for at, sent in written.items()], n=100)
            print(f"{name:10} {label:16} median {delays[49]:6.2f} ms  p99 {delays[98]:6.2f} ms  "
                  f"{client.memory('VmHWM') / 1e6:5.1f} MB, {client.memory('RssAnon') / 1e6:4.1f} private  "
                  f"{(client.processor_us() - before) / changes:5.0f} us CPU/change")
        lead = [(seen[1][at] - seen[0][at]) / 1e6 for at in written]
        memory: float = ours.memory("VmHWM") / peer.memory("VmHWM")
        print(f"{name:10} first for {sum(each >= 0 for each in lead) / changes:.0%} of the changes, by a median of "
              f"{statistics.median(lead):.3f} ms; memory ratio {memory:.2f}", flush=True)
        return statistics.median(lead) >= 0 and memory <= 0.5


def main() -> int:
    setups = {"etcd": set_up_etcd, "kubernetes": set_up_kubernetes}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--changes", type=int, default=1000)
    parser.add_argument("--rate", type=float, default=50, help="changes per second")
    parser.add_argument("backends", nargs="*", default=list(setups))
    options = parser.parse_args()
    enter_own_namespaces()
    met = [measure(name, setups[name], options.changes, options.rate) for name in options.backends]
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
