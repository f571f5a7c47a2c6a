#!/usr/bin/env python3
"""healing.py [ROUNDS]: leaders are paused under load, then all servers restart at new and at swapped addresses."""

import signal
import sys
import time

from sandbox import SERVERS, Load, healthy_leader, run, start_server

KEEP_SERVERS = "-hcl=autopilot { cleanup_dead_servers = false }"


def scenario():
    servers = {address: start_server(address, KEEP_SERVERS) for address in SERVERS}
    load = Load(SERVERS * 4)
    for _ in range(int(sys.argv[1]) if len(sys.argv) > 1 else 1):
        load.await_progress()
        leader = servers[healthy_leader()]
        leader.send_signal(signal.SIGSTOP)
        time.sleep(9)
        leader.send_signal(signal.SIGCONT)
    healthy_leader()
    load.stop()

    for peers in (("127.0.1.1", "127.0.1.2", "127.0.1.3"), ("127.0.1.2", "127.0.1.3", "127.0.1.1")):
        for server in servers.values():
            server.kill()
            server.wait()
        servers = {address: start_server(address, peers=peers) for address in peers}
        healthy_leader(peers)
        for address in peers:
            load.verify(address)


if __name__ == "__main__":
    run(scenario)
