#!/usr/bin/env python3
"""upgrade.py OLD_DISCOVERYD: a rolling upgrade from an earlier release loses no acknowledged write."""

import functools
import os
import subprocess
import sys

from harness.cluster import SERVERS, Load, call, cluster_ids, healthy_leader, run, start_agent, start_server, wait_for

CLIENT = "127.0.0.1"
MULTI_PORT = {
    "Node": "external",
    "Address": "192.0.2.1",
    "Service": {"Service": "web", "Ports": [{"Name": "http", "Port": 80, "Default": True}]},
}


def scenario(old):
    servers = {address: start_server(address, program=old) for address in SERVERS}
    client = start_agent("client", CLIENT, program=old)
    healthy_leader()
    lacks_ports = " 0.1." in subprocess.check_output([old, "version"], text=True).replace(" v", " ")
    load = Load([*SERVERS, CLIENT])
    for address, server in servers.items():
        load.await_progress()
        if lacks_ports and address != SERVERS[0]:
            assert call(SERVERS[0], "catalog/register", MULTI_PORT) is None, "old servers would lose the ports"
        server.terminate()
        server.wait()
        start_server(address)
        healthy_leader()
    client.terminate()
    client.wait()
    start_agent("client", CLIENT)
    wait_for("new features", lambda: call(CLIENT, "catalog/register", MULTI_PORT))
    wait_for("one cluster ID", lambda: len(ids := cluster_ids(CLIENT)) == 1 and None not in ids)
    load.await_progress()
    load.stop()
    for address in SERVERS:
        load.verify(address)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    run(functools.partial(scenario, os.path.abspath(sys.argv[1])))
