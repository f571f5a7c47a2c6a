#!/usr/bin/env python3
"""Spring Cloud Consul and the greeter register through HAProxy at three servers, which are killed in turn.

All settings come from docs/operators/agentless.md. Needs root, haproxy, Maven with a JDK, and the program greeter.
"""

import pathlib
import re
import shutil
import subprocess
import time

from harness import cluster
from harness.abandoned import check_abandoned_writes
from harness.agent import BUILD, JUDGE_TIMING, ROOT
from harness.check import expect, until
from harness.cluster import SERVERS, healthy_leader, spawn
from harness.lookups import unchanged

BALANCER = "127.0.0.1"
TTL = 10  # seconds
INTERVALS = {"spring-http": 2, "spring-ttl": TTL * 2 / 3, "greeter": 1}  # seconds between probes or heartbeats


def copy_from_guide(language, file, replacements):
    text = re.search(rf"```{language}\n(.*?)```", pathlib.Path(ROOT, "docs/operators/agentless.md").read_text(), re.S)[1]
    for old, new in replacements.items():
        expect(f"the guide has {old}", old in text)
        text = text.replace(old, new)
    pathlib.Path(file).write_text(text)


def start_balancer():
    addresses = {f"10.0.0.{number}": address for number, address in enumerate(SERVERS, 1)}
    copy_from_guide("haproxy", "haproxy.cfg", {"bind :": f"bind {BALANCER}:", **addresses})
    spawn("haproxy", "haproxy", "-db", "-n", "400", "-f", "haproxy.cfg")


def start_spring(name, port, *settings):
    return spawn(name, "java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-jar", f"{BUILD}/spring/target/shop-1.jar",
                 f"--spring.application.name={name}", f"--server.port={port}",
                 *(f"--spring.cloud.consul.discovery.{setting}" for setting in ("ip-address=127.0.0.1", *settings)))


def health(name):
    """The worst status of each instance, or None after an error."""
    rows = cluster.call(BALANCER, f"health/service/{name}", timeout=5)
    return rows and [min(check["Status"] for check in row["Checks"]) for row in rows]


def problems():
    """The services that do not have exactly one instance, which passes. None if errors leave that open."""
    found = {name: health(name) for name in INTERVALS}
    wrong = {name: statuses for name, statuses in found.items() if statuses not in (None, ["passing"])}
    return None if not wrong and None in found.values() else wrong


def scenario():
    copy_from_guide("hcl", "server.hcl", {"10.20.0.0/16": "127.0.0.1/32"})
    copy_from_guide("properties", "application.properties", {"discovery.internal": BALANCER})
    servers = {address: cluster.start_server(address, "-config-file=server.hcl") for address in SERVERS}
    healthy_leader()
    start_balancer()
    until("HAProxy forwards", lambda: health("greeter"), [])
    programs = {"spring-http": start_spring("spring-http", 8080, f"health-check-interval={INTERVALS['spring-http']}s"),
                "spring-ttl": start_spring("spring-ttl", 8081, "heartbeat.enabled=true", f"heartbeat.ttl={TTL}s"),
                "greeter": spawn("greeter", f"{BUILD}/tests/greeter", "greeter1", f"{BALANCER}:8500")}
    until("all instances pass", problems, {}, within=180)

    with unchanged("the wrong lookups", problems, {}) as verify:
        for address in SERVERS:
            print(f"killing {address}; the leader is {healthy_leader()}", flush=True)
            servers[address].kill()
            servers[address].wait()
            time.sleep(2 * TTL)  # longer than an election and an extended TTL
            verify()
            servers[address] = cluster.start_server(address, "-config-file=server.hcl")
            healthy_leader()
            time.sleep(TTL)  # until TTLs are no longer extended

    check_abandoned_writes(servers, pause=1, count=12, balancer=BALANCER)

    for name, program in programs.items():
        expect(f"the exit status of {name}", program.poll(), None)
        program.kill()
        began = time.monotonic()
        until(f"{name} after its kill", lambda name=name: health(name), ["critical"], within=60)
        intervals = (time.monotonic() - began) / INTERVALS[name]
        print(f"{name} turned critical after {intervals:.1f} intervals", flush=True)
        expect("at most two intervals", intervals <= 2 or not JUDGE_TIMING)


if __name__ == "__main__":
    shutil.copytree(f"{ROOT}/tests/spring", f"{BUILD}/spring", dirs_exist_ok=True)
    subprocess.run(["mvn", "--batch-mode", "--quiet", "package"], cwd=f"{BUILD}/spring", check=True, timeout=900)
    cluster.run(scenario)
