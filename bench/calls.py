#!/usr/bin/env python3
"""Measures balanced calls beside round robin and a sidecar Envoy, in an empty network namespace. Needs root.

    bench/calls.py build/release/bench/calls_bench --envoy PATH [--only NAME] [--plot FILE.svg]

Ten HTTP/1.1 instances each have eight simulated workers, whose service time is a timer: log-normal, median 5 ms, sigma 0.25.
Calls arrive as a Poisson process, and their latency counts from the scheduled time. The routes take turns, each in a new
process with a second of warm-up, and the samples of all rounds are pooled. Envoy has one worker and uses least-request.

slow     one instance takes ten times as long
stall    one instance starts no work for 400 ms of every 2 s
tail     1 % of the requests at every instance take 50 ms longer; hedges start after 9 ms
cpu      instances answer at once; CPU time of the caller and Envoy, with an Asio client and with cpp-httplib
restart  round robin without retries while all instances restart in turn, with 300 ms of draining and without
faults   HttpClient with its defaults and a timeout of 1 s. Half a second after the warm-up, one instance starts to answer 429
         or 503, closes its connections and drops new ones, or holds its requests for 100 ms and dies; it stays registered.
         Each turn has a new Envoy with outlier detection, the same timeouts and attempts, a backoff of 1 ms and no retry budget.
overload all instances answer 503 from the start; Envoy has its default retry budget. The instances count the requests.
change   CPU time to replace one of 10,000 instances and make a call, with an open object for each and with the resolver alone
observer CPU time per sequential call with a counting observer and without

--plot needs Matplotlib (python3-matplotlib).
"""

import argparse
import importlib
import json
import os
import socket
import subprocess
import time
from dataclasses import dataclass, field
from typing import Any

from harness import process
from harness.network import enter_own_namespaces

ENVOY_PORT, FIRST_PORT, INSTANCES = 8000, 9000, 10
ROUTES = {"slow": ("round-robin", "envoy", "default"), "stall": ("round-robin", "envoy", "default"),
          "tail": ("default", "hedged")}
FAULTS = ("429", "503", "drop", "die")
SCENARIOS = (*ROUTES, "cpu", "faults", "overload", "change", "observer", "restart")
TITLES = {"slow": "One instance ten times slower", "stall": "One instance stalls", "tail": "1 % of all requests are slow"}
STYLES = {"round-robin": ("Round robin", "#777777", ":"), "envoy": ("Envoy, least-request", "#d55e00", "--"),
          "default": ("Default policy", "#0072b2", "-"), "hedged": ("Default policy, hedged", "#009e73", "-.")}


@dataclass
class Totals:
    calls: int = 0
    failed: int = 0
    extra: int = 0
    cpu: float = 0
    envoy_cpu: float = 0
    ms: list[float] = field(default_factory=list)

    def add(self, output: str) -> None:
        for name, value in json.loads(output).items():
            setattr(self, name, getattr(self, name) + value)
        self.ms.sort()

    def percentile(self, percent: float) -> float:
        return self.ms[int(len(self.ms) * percent / 100)]


def envoy_resilience(fault: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """The settings of the route and of the cluster."""
    elsewhere = "type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate"
    retries = {"retry_on": "connect-failure,reset,gateway-error,retriable-status-codes", "retriable_status_codes": [429],
               "num_retries": 2, "retry_back_off": {"base_interval": "0.001s"}, "host_selection_retry_max_attempts": 10,
               "retry_host_predicate": [{"name": "previous_hosts", "typed_config": {"@type": elsewhere}}]}
    limit: dict[str, Any] = {"retry_budget": {}} if fault == "overload" else {"max_retries": 1024}
    return ({"timeout": "1s", "retry_policy": retries},
            {"connect_timeout": "0.5s", "outlier_detection": {"max_ejection_percent": 50},
             "circuit_breakers": {"thresholds": [limit]}})


def envoy_config(fault: str) -> str:
    def address(port: int) -> dict[str, Any]:
        return {"socket_address": {"address": "127.0.0.1", "port_value": port}}

    filters = "type.googleapis.com/envoy.extensions.filters."
    for_route, for_cluster = envoy_resilience(fault) if fault else ({}, {})
    route = {"match": {"prefix": "/"}, "route": {"cluster": "web", **for_route}}
    manager = {"@type": filters + "network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "web",
               "route_config": {"virtual_hosts": [{"name": "web", "domains": ["*"], "routes": [route]}]},
               "http_filters": [{"name": "router", "typed_config": {"@type": filters + "http.router.v3.Router"}}]}
    endpoints = [{"endpoint": {"address": address(FIRST_PORT + i)}} for i in range(INSTANCES)]
    return json.dumps({"static_resources": {
        "listeners": [{"address": address(ENVOY_PORT),
                       "filter_chains": [{"filters": [{"name": "http", "typed_config": manager}]}]}],
        "clusters": [{"name": "web", "lb_policy": "LEAST_REQUEST", **for_cluster,
                      "load_assignment": {"cluster_name": "web", "endpoints": [{"lb_endpoints": endpoints}]}}]}})


class Bench:
    """The fleet and Envoy. They end with the namespace."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.fleet = subprocess.Popen([options.program, "fleet"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.await_fleet("ready")
        self.envoy = self.start_envoy("")

    def start_envoy(self, fault: str) -> subprocess.Popen[bytes]:
        envoy = subprocess.Popen([self.options.envoy, "--config-yaml", envoy_config(fault), "--concurrency", "1",
                                  "--disable-hot-restart", "--log-level", "error"])
        for _ in range(300):
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", ENVOY_PORT)) == 0:
                    return envoy
            time.sleep(0.1)
        raise SystemExit("Envoy did not start")

    def await_fleet(self, word: str) -> None:
        if not self.fleet.stdout or self.fleet.stdout.readline().strip() != word:
            raise SystemExit("the fleet has ended")

    def command(self, client: str, route: str, path: str, seconds: float) -> list[str]:
        return [self.options.program, client, route, f"/{path}", str(self.options.rate), str(seconds)]

    def in_turns(self, client: str, routes: tuple[str, ...], path: str, seconds: float) -> dict[str, Totals]:
        results = {route: Totals() for route in routes}
        for _ in range(self.options.rounds):
            for route, totals in results.items():
                before = process.cpu_seconds(self.envoy.pid)
                totals.add(subprocess.check_output(self.command(client, route, path, seconds), text=True, timeout=seconds + 60))
                if route == "envoy":
                    totals.envoy_cpu += process.cpu_seconds(self.envoy.pid) - before
                if totals.failed:
                    raise SystemExit(f"{path}, {route}: {totals.failed} calls failed")
        return results

    def latency(self, scenario: str) -> dict[str, Totals]:
        results = self.in_turns("asio", ROUTES[scenario], scenario, self.options.seconds)
        for route, totals in results.items():
            figures = "  ".join(f"p{percent} {totals.percentile(percent):6.1f} ms" for percent in (50, 99, 99.9))
            print(f"{scenario:8}{route:12}{figures}  {totals.extra / totals.calls:.1%} more requests, {len(totals.ms)} samples")
        return results

    def cpu(self) -> None:
        for client in ("asio", "httplib"):
            for route, totals in self.in_turns(client, ("envoy", "default"), "instant", self.options.seconds / 3).items():
                caller, envoy = (seconds / totals.calls * 1e6 for seconds in (totals.cpu, totals.envoy_cpu))
                print(f"cpu     {client:8}{route:8} caller {caller:.0f} us + Envoy {envoy:.0f} us per call")

    def set_fault(self, fault: str) -> int:
        """Returns the requests that the instances have received since the previous call."""
        print(fault, file=self.fleet.stdin, flush=True)
        assert self.fleet.stdout
        return int(self.fleet.stdout.readline())

    def faulty_turn(self, fault: str, route: str, totals: Totals) -> int:
        """Returns the requests that the instances received."""
        if route == "envoy":  # It must not remember the ejections of an earlier turn.
            self.envoy.kill()
            self.envoy.wait()
            self.envoy = self.start_envoy(fault)
        self.set_fault(fault if fault == "overload" else "none")
        requests = 0
        command = self.command("httplib", route, "faulty", self.options.seconds)
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as caller:
            time.sleep(1.5)
            if fault == "die":
                requests += self.set_fault("hold")
                time.sleep(0.1)
            requests += self.set_fault(fault)
            totals.add(caller.communicate()[0])
        return requests + self.set_fault("none")

    def fault(self, fault: str) -> None:
        results = {route: Totals() for route in ("envoy", "default")}
        requests = dict.fromkeys(results, 0)
        for _ in range(self.options.rounds):
            for route, totals in results.items():
                requests[route] += self.faulty_turn(fault, route, totals)
        for route, totals in results.items():
            figures = "  ".join(f"p{percent} {totals.percentile(percent):6.1f} ms" for percent in (50, 99, 99.9))
            retries = "" if route == "envoy" else f", {totals.extra} retries"
            print(f"{fault:9}{route:8}{figures}  {totals.failed} of {totals.calls} calls failed, "
                  f"{requests[route] / totals.calls - 1:.2%} more requests{retries}", flush=True)

    def restart(self) -> None:
        for client, how, seconds in (("asio", "drain", 5), ("httplib", "drain", 5), ("asio", "kill", 2)):
            began = time.monotonic()
            command = self.command(client, "no-retries", "plain", seconds)
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as caller:
                time.sleep(0.5)
                print(how, file=self.fleet.stdin, flush=True)
                self.await_fleet("restarted")
                if time.monotonic() - began > seconds + 1:
                    raise SystemExit("the calls ended before the restart")
                totals = Totals()
                totals.add(caller.communicate()[0])
            print(f"restart {client:8}{how:8} {totals.failed} of {totals.calls} calls failed")


def plot(results: dict[str, dict[str, Totals]], path: str) -> None:
    """Draws latency by percentile, with the tail stretched."""
    figure = importlib.import_module("matplotlib.figure").Figure(figsize=(3.6 * len(results), 3.4), layout="constrained")
    importlib.import_module("matplotlib").rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "calls"})
    nines = [step / 40 for step in range(2, 121)]
    panels = figure.subplots(1, len(results), sharey=True, squeeze=False)[0]
    for panel, (scenario, routes) in zip(panels, results.items(), strict=True):
        for route, totals in routes.items():
            label, color, dashes = STYLES[route]
            panel.semilogy(nines, [totals.percentile(100 - 100 / 10**x) for x in nines], dashes, color=color, label=label)
        panel.set(title=TITLES[scenario], xlabel="Percentile", ylim=(3, 600))
        panel.set_xticks([0.301, 1, 2, 3], ["50", "90", "99", "99.9"])
        panel.set_yticks([5, 10, 20, 50, 100, 200, 500], ["5", "10", "20", "50", "100", "200", "500"])
        panel.grid(alpha=0.3)
        panel.legend(loc="upper left", fontsize=8)
    panels[0].set_ylabel("Latency, ms")
    figure.savefig(path, metadata={"Date": None, "Creator": None})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--envoy", default=os.environ.get("ENVOY"), required="ENVOY" not in os.environ)
    parser.add_argument("--only", action="append", choices=SCENARIOS)
    parser.add_argument("--rate", type=float, default=1000, help="calls per second")
    parser.add_argument("--seconds", type=float, default=6, help="of each turn")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--plot")
    options = parser.parse_args()
    chosen = options.only or SCENARIOS
    if options.plot and not set(chosen) & set(ROUTES):
        parser.error("--plot needs a latency scenario")
    enter_own_namespaces()
    bench = Bench(options)
    latencies = {scenario: bench.latency(scenario) for scenario in ROUTES if scenario in chosen}
    if "cpu" in chosen:
        bench.cpu()
    for fault in FAULTS if "faults" in chosen else ():
        bench.fault(fault)
    if "overload" in chosen:
        bench.fault("overload")
    for name in ("change", "observer"):
        if name in chosen:
            subprocess.run([options.program, name], check=True)
    if "restart" in chosen:
        bench.restart()
    if options.plot:
        plot(latencies, options.plot)


if __name__ == "__main__":
    main()
