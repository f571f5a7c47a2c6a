#!/usr/bin/env python3
"""Records the history of a cluster under faults, in network and process namespaces of its own. Needs root.

    record.py DISCOVERYD SEED FOLDER [FAULT...]      the paths are absolute; default: all faults, shuffled

Writes history.jsonl and the agents' logs to FOLDER, also if the cluster does not recover. The seed decides the faults
and each client's operations, but not their timing.
"""

import json
import pathlib
import random
import shutil
import sys

from faults import FAULTS, Cluster
from harness.cluster import SERVERS, call, run, wait_for
from workload import KEYS, LASTING_SESSIONS, Client, History, Workload


def prepare(cluster):
    """The sessions belong to a node without an agent and have no TTL, so no fault invalidates them."""
    cluster.leader()
    history = cluster.history
    wait_for("a node", lambda: call(SERVERS[0], "catalog/register", {"Node": "holder", "Address": "127.0.0.99"}))
    for name in LASTING_SESSIONS:
        session = wait_for("a session", lambda: call(SERVERS[0], "session/create", {"Node": "holder", "NodeChecks": []}))
        history.sessions[name] = session["ID"]
    client = Client(history, SERVERS[0])
    for key in KEYS:
        wait_for(f"the key {key}", lambda key=key: client.put(key))


def run_faults(cluster, faults):
    for fault in faults:
        cluster.await_writes(20)
        cluster.save()
        cluster.await_writes(20)
        print(f"{cluster.history.now() / 1e9:6.1f} s: {fault.__name__}", flush=True)
        fault(cluster)
        cluster.leader()
    cluster.await_writes(20)


def scenario():
    program, seed, folder, *names = sys.argv[1:]
    chance, history = random.Random(seed), History()
    by_name = {fault.__name__: fault for fault in FAULTS}
    faults = [by_name[name] for name in names] or chance.sample(FAULTS, len(FAULTS))
    try:
        cluster = Cluster(program, history, chance)
        prepare(cluster)
        workload = Workload(history, [agent.address for agent in cluster.agents], seed)
        try:
            run_faults(cluster, faults)
        finally:
            workload.stop()
        assert not workload.errors, workload.errors
        for agent in cluster.agents:
            client = Client(history, agent.address)
            for key in KEYS:
                wait_for(f"a last read at {agent.name}", lambda at=client, key=key: at.get(key, "consistent"), 60)
    finally:
        lines = (json.dumps(operation) + "\n" for operation in history.operations)
        pathlib.Path(folder, "history.jsonl").write_text("".join(lines), encoding="utf-8")
        for log in pathlib.Path().glob("*.log"):
            shutil.copy(log, folder)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    run(scenario)
