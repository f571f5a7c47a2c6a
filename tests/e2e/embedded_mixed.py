#!/usr/bin/env python3
"""Runs programs that exit in a callback, the cluster examples, and an embedded server in a cluster from `discoveryd secure`.

    tests/e2e/embedded_mixed.py [CONSUL]      the absolute path of a Consul binary, to be one of the servers
"""

import os
import pathlib
import re
import subprocess
import sys

from embedded_faults import Server
from harness.agent import BUILD, DAEMON
from harness.cluster import SERVERS, call, run, spawn, wait_for


def check_cluster_example():
    def start(number):
        return spawn(f"node-{number}", f"{BUILD}/tests/embedded_cluster", number)

    def agreed_leader(numbers):
        lines = {pathlib.Path(f"node-{number}.log").read_text().strip().split("\n")[-1] for number in numbers}
        expected = f"leader: node-([{numbers}]), web:" + "".join(f" node-{number}" for number in numbers)
        match = len(lines) == 1 and re.fullmatch(expected, lines.pop())
        return match and match[1]

    processes = {number: start(number) for number in "123"}
    leader = wait_for("a leader and three instances", lambda: agreed_leader("123"))
    processes[leader].kill()
    wait_for("the others to go on", lambda: agreed_leader("123".replace(leader, "")))
    processes[leader] = start(leader)
    wait_for("three instances again", lambda: agreed_leader("123"))
    for process in processes.values():
        process.kill()


def start_secure_cluster():
    subprocess.check_call([DAEMON, "secure", "cluster", *SERVERS], stdout=subprocess.DEVNULL)
    os.environ["CONSUL_HTTP_TOKEN_FILE"] = "cluster/management.token"
    configs = sorted(pathlib.Path("cluster").glob("server*/*.hcl"))
    for config, address in zip(configs, SERVERS, strict=True):
        common = f'client_addr = "{address}"\ndisable_update_check = true\nauto_encrypt {{ allow_tls = true }}\n'
        config.write_text(config.read_text() + common)
    extensions = "(conceal|refuse_browser_writes|production|initial_dns|dns) = .*"
    configs[1].write_text(re.sub(extensions, "", configs[1].read_text()))  # this server may be Consul
    for number, program in enumerate([DAEMON, sys.argv[1] if len(sys.argv) > 1 else DAEMON]):
        spawn(f"d{number}", program, "agent", f"-config-file={configs[number]}", f"-node=d{number}", f"-data-dir=d{number}")
    os.environ["GOSSIP_KEY"] = re.search(r'encrypt = "(.*)"', configs[0].read_text())[1]
    return Server("embedded", {}, files=[configs[2]])


def check_secure_cluster():
    embedded = start_secure_cluster()
    embedded.await_report("counted")
    token = pathlib.Path("cluster/management.token").read_text().strip()
    (key,) = embedded.reports("put")[0]
    for address in SERVERS[:2]:
        wait_for(f"the embedded server's write at {address}", lambda at=address: call(at, f"kv/{key}?stale", token=token))

    certificate = {"CONSUL_CLIENT_CERT": "cluster/client/agent.pem", "CONSUL_CLIENT_KEY": "cluster/client/agent-key.pem"}
    for node, variables in ("own-certificate", certificate), ("auto-encrypt", {}):
        command = [f"{BUILD}/tests/secure_client", node, "127.0.0.21", SERVERS[2]]
        environment = {**os.environ, "CONSUL_CACERT": "cluster/client/ca.pem", **variables}
        assert "web at 127.0.0.21:8080" in subprocess.check_output(command, env=environment, text=True, timeout=120)
    wait_for("the clients to have left", lambda: call(SERVERS[0], "catalog/service/web", token=token) == [])
    embedded.stop()


def check_exit_in_callbacks():
    server = spawn("plain", DAEMON, "agent", "-server", "-bootstrap-expect=1", "-data-dir=plain", "-bind=127.0.0.31",
                   "-client=127.0.0.31")
    for mode in ("embedded", "127.0.0.32"), ("server", "127.0.0.33"), ("client", "127.0.0.34", "127.0.0.31"):
        for way in "in-completion", "in-watch":
            subprocess.run([f"{BUILD}/tests/exiting_service", way, *mode], check=True, timeout=60)
            wait_for("the services to be gone", lambda: call("127.0.0.31", "catalog/service/a") == [])
            written = subprocess.run([f"{BUILD}/tests/exiting_service", "count", *mode], timeout=60).returncode
            assert written == 4, (mode, way, written)
    server.kill()


def scenario():
    check_exit_in_callbacks()
    check_cluster_example()
    check_secure_cluster()


if __name__ == "__main__":
    run(scenario)
