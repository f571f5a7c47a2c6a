#!/usr/bin/env python3
"""Damaged data directories and those of other clusters. Each remedy is taken from the server's message. Needs root.

    tests/e2e/data_directories.py [SCENARIO...]

DISCOVERY_OLD_DAEMON, the path of a release before 0.4, adds scenarios with servers that have no cluster ID.
So does DISCOVERY_CONSUL, the path of Consul.
"""

import functools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from harness.agent import DAEMON
from harness.check import Run, expect, step, until
from harness.cluster import SERVERS, agent_flags, call, cluster_ids, healthy_leader, own_keys, run_scenarios, wait_for
from harness.process import Process
from harness.process import run as command

SETTINGS = ("-hcl=performance { raft_multiplier = 2 }", '-hcl=autopilot { server_stabilization_time = "1s" }')
OTHER = "127.0.0.14"
CLIENT = "127.0.0.21"
OLD = os.environ.get("DISCOVERY_OLD_DAEMON")
# Not from the PATH, where the tests of the packages put a `consul` for a while.
CONSUL = os.environ.get("DISCOVERY_CONSUL")


class Server(Process):
    def __init__(self, address, *flags, join=SERVERS, store="wal", program=DAEMON):
        self.address, name = address, f"s{address.rpartition('.')[2]}"
        self.raft = Path(name, "raft")
        flags = (*agent_flags(name, address, name, join), *flags, f'-hcl=raft_logstore {{ backend = "{store}" }}')
        super().__init__(name, [program, "agent", "-server", *SETTINGS, *flags], os.path.abspath(f"{name}.log"))

    def put(self, key, value=1):
        wait_for(f"a write at {self.name}", lambda: call(self.address, f"kv/{key}", value), 60)

    def keys(self):
        self.put("ready")
        return [key.removeprefix("data/") for key in call(self.address, "kv/data/?keys&consistent") or []]

    def index(self):
        """The index of a new write, which is what a lock's fence is."""
        self.put("index", os.urandom(8).hex())
        return call(self.address, "kv/index")[0]["ModifyIndex"]

    def snapshot(self, *arguments):
        command(DAEMON, "snapshot", arguments[0], f"-http-addr={self.address}:8500", *arguments[1:])

    def archives(self):
        return sorted(self.raft.glob("snapshots/*.tgz"))

    def take_raft_snapshot(self):
        before = self.archives()
        wait_for("a Raft snapshot", lambda: self.put("filler", "f" * 500_000) or self.archives() != before)

    def damage(self, text):
        """Flips a bit of this text in the log, and returns the file's new content."""
        # A table of LevelDB counts only once the write-ahead log with the same entries is gone.
        path = next(path for kind in ("log", "ldb") for path in self.raft.glob(f"log/*.{kind}") if text in path.read_bytes())
        return flip(path, path.read_bytes().index(text))

    def has_kept(self, content):
        return any(path.read_bytes() == content for path in self.raft.glob("damaged/*/*"))

    def recover(self, *others, as_replica=False):
        peers = [{"id": (one.raft.parent / "node-id").read_text(), "address": f"{one.address}:8300"} for one in (self, *others)]
        peers[0]["non_voter"] = as_replica
        (self.raft / "peers.json").write_text(json.dumps(peers))
        self.start()

    def refusal(self):
        self.log.unlink()
        self.start()
        expect("the exit status", self.wait_for_exit(), 1)
        return self.log.read_text()

    def doctor(self):
        doctor = [DAEMON, "doctor", "-advice", f"-http-addr={self.address}:8500"]
        return subprocess.run(doctor, capture_output=True, text=True, timeout=30).stdout

    def await_log(self, text):
        wait_for(f"{text!r} in the log of {self.name}", lambda: text in self.log.read_text(), 30)


def flip(path, offset):
    content = bytearray(path.read_bytes())
    content[offset] ^= 1
    path.write_bytes(content)
    return content


def cluster(store="wal", program=DAEMON):
    """The leader comes first."""
    servers = [Server(address, "-bootstrap-expect=3", store=store, program=program) for address in SERVERS]
    leader = healthy_leader()
    return sorted(servers, key=lambda server: server.address != leader)


def single_server(store):
    server = Server(OTHER, "-bootstrap", join=(), store=store)
    with step("damage below a snapshot costs nothing", needed=True):
        server.take_raft_snapshot()
        server.put("data/early", "obsolete-value")
        server.take_raft_snapshot()
        server.put("data/later")
        server.kill(signal.SIGTERM)
        damaged = server.damage(b"obsolete-value"), flip(server.raft / "term", 20)
        server.start()
        expect("the keys", server.keys(), ["early", "later"])
        expect("the damaged files are kept", all(map(server.has_kept, damaged)))
        server.snapshot("save", "backup.snap")
    for _ in range(2):
        with step("lost entries are given up only on request, and indexes rise", needed=True):
            server.put("data/lost", "precious-value")
            index = max(server.index() for _ in range(30))
            server.kill()
            damaged = server.damage(b"precious-value")
            server.refusal()
            Path(re.search(r"create the empty file (\S+) and start again", server.refusal())[1]).touch()
            server.start()
            expect("the keys", server.keys(), ["early", "later"])
            expect("a higher index", server.index() > index)
            expect("the damaged file is kept", server.has_kept(damaged))
    for attempt in range(2):
        with step("one backup replaces a lost state, and indexes rise", needed=True):
            index = max(server.index() for _ in range(30))
            server.kill()
            for archive in server.archives():
                os.truncate(archive, archive.stat().st_size // 2)
            Path(re.search(r"rename the directory (\S+) and start again", server.refusal())[1]).rename(f"lost{attempt}")
            server.start()
            expect("the keys of the new cluster", server.keys(), [])
            identity = cluster_ids(OTHER)
            server.snapshot("restore", "backup.snap")
            expect("the restored keys", server.keys(), ["early", "later"])
            expect("a higher index", server.index() > index)
            expect("the cluster ID", cluster_ids(OTHER), identity)


def damaged_voter(store):
    leader, damaged, behind = cluster(store)
    with step("it elects nobody, and is repaired once a majority has intact data", needed=True):
        behind.kill()
        leader.put("data/acknowledged", "precious-value")
        leader.kill()
        damaged.kill()
        content = damaged.damage(b"precious-value")
        damaged.start()
        behind.start()
        damaged.await_log("Start a majority of the servers that have intact data")
        expect("a write without the intact copy", call(behind.address, "kv/early", 1, timeout=3), None)
        leader.start()
        healthy_leader()
        expect("the keys", damaged.keys(), ["acknowledged"])
        expect("the damaged file is kept", damaged.has_kept(content))
    with step("a damaged survivor recovers from the lost quorum, and indexes rise"):
        damaged.put("data/lost", "second-value")
        wait_for("its copy", lambda: any(b"second-value" in log.read_bytes() for log in damaged.raft.glob("log/*.log")))
        damaged.kill()
        index = max(leader.index() for _ in range(30))
        leader.kill()
        behind.kill()
        damaged.damage(b"second-value")
        damaged.recover()
        expect("the keys", damaged.keys(), ["acknowledged"])
        expect("a higher index", damaged.index() > index)


def other_cluster():
    stranger = Server(OTHER, "-bootstrap", join=())
    stranger.put("data/theirs")
    (theirs,) = cluster_ids(OTHER)
    stranger.kill()
    leader, *_ = cluster()
    leader.put("data/ours")
    with step("both sides keep their data and report the other", needed=True):
        stranger = Server(OTHER, "-bootstrap-expect=3", join=(*SERVERS, OTHER))
        for server in (leader, stranger):
            server.await_log(theirs)
            expect("the doctor's finding", "a server of another cluster" in (report := server.doctor()), seen=report)
        expect("the keys", (leader.keys(), stranger.keys()), (["ours"], ["theirs"]))
        expect("the peers", [len(call(server.address, "status/peers")) for server in (leader, stranger)], [3, 1])
    with step("it joins without its raft directory"):
        stranger.await_log("rename its raft directory and start it again")
        stranger.kill()
        stranger.raft.rename("former")
        stranger.start()
        wait_for("the cluster's data", lambda: own_keys(OTHER, "data/") == {"data/ours"})


def replaced_founder():
    with step("it joins the cluster that it has founded"):
        founder = Server(SERVERS[0], "-bootstrap-expect=1")
        founder.put("data/first")
        identity = cluster_ids(founder.address)
        for address in SERVERS[1:]:
            Server(address)
        healthy_leader()
        expect("the doctor's advice", "would found a second cluster" in (report := founder.doctor()), seen=report)
        founder.kill()
        founder.raft.parent.rename("former")
        founder.start()
        expect("the keys", founder.keys(), ["first"])
        wait_for("one cluster", lambda: cluster_ids(founder.address) == identity)


def lost_servers_return():
    *lost, survivor = cluster()
    start_client(CLIENT, SERVERS)
    wait_for("all servers", lambda: set(SERVERS) <= live_members(CLIENT))
    survivor.kill()
    lost[0].put("data/before")
    for server in lost:
        server.kill()
    survivor.recover()
    with step("a client agent follows the recovery", needed=True):
        wait_for("a write", lambda: call(CLIENT, "kv/data/after", 1))
    with step("both sides keep their data, and the agent stays"):
        lost = [Server(server.address, join=(*SERVERS, CLIENT)) for server in lost]
        wait_for("all servers", lambda: set(SERVERS) <= live_members(CLIENT))
        expect("the keys", (lost[0].keys(), survivor.keys()), (["before"], ["after"]))
        expect("the agent's keys", call(CLIENT, "kv/data/?keys"), ["data/after"])


def removed_snapshots():
    leader, _, behind = cluster()
    with step("a leader without its snapshots still brings a follower up to date"):
        behind.kill()
        leader.put("data/key")
        leader.snapshot("save", "backup.snap")
        leader.snapshot("restore", "backup.snap")
        leader.put("settled")
        shutil.rmtree(leader.raft / "snapshots")
        behind.start()
        wait_for("its snapshot", behind.archives, 30)


def renamed_server():
    leader, _, renamed = cluster()
    with step("it votes again under its new name"):
        call(renamed.address, "agent/leave", "")
        renamed.wait_for_exit()
        Server(renamed.address, "-node=z")
        wait_for("its vote", lambda: len(call(leader.address, "status/peers")) == 3, 30)
        healthy_leader()


def start_client(address, join):
    flags = (*agent_flags(f"c{address[-2:]}", address, address, join), '-hcl=performance { rpc_hold_timeout = "1s" }')
    Process(address, [DAEMON, "agent", *flags], os.path.abspath(f"{address}.log"))


def live_members(address):
    return {member["Addr"] for member in call(address, "agent/members") or [] if member["Status"] == 1}


def recovery_beside_cluster():
    *others, recovered = cluster()
    start_client(CLIENT, SERVERS)
    wait_for("all servers", lambda: set(SERVERS) <= live_members(CLIENT))
    with step("the cluster keeps its data and its client agent", needed=True):
        recovered.kill()
        recovered.recover()
        recovered.put("data/theirs")
        wait_for("both IDs", lambda: len(cluster_ids(CLIENT)) == 2)
        wait_for("a write", lambda: call(CLIENT, "kv/data/ours", 1))
        expect("the keys", (others[0].keys(), recovered.keys()), (["ours"], ["theirs"]))
    with step("a new server joins the larger side", needed=True):
        others.append(Server(OTHER, join=()))
        time.sleep(11)  # longer than it waits for the larger side
        call(OTHER, f"agent/join/{CLIENT}", "")
        wait_for("the cluster's data", lambda: own_keys(OTHER, "data/") == {"data/ours"})
    with step("an outage does not move the agent"):
        for server in others:
            server.kill()
        wait_for("the failures", lambda: live_members(CLIENT) == {CLIENT, recovered.address})
        expect("a write", call(CLIENT, "kv/astray", 1), None)
    with step("force-leave does"):
        for server in others:
            call(CLIENT, f"agent/force-leave/{server.name}", "")
        wait_for("the other cluster's key", lambda: call(CLIENT, "kv/data/theirs"))


def abandoned_recovery(as_replica=False):
    *others, recovered = servers = cluster()
    if as_replica:
        # No follower is healthy with this threshold, so none is promoted.
        # A recently started leader would skip a stabilization time.
        command(DAEMON, "operator", "autopilot", "set-config", f"-http-addr={SERVERS[0]}:8500", "-last-contact-threshold=-1h")
        others, recovered = servers[:2], Server(OTHER)
        servers.append(recovered)
        wait_for("the replica's state", lambda: others[0].put("replica") or own_keys(OTHER, "replica"))
    start_client(CLIENT, SERVERS)
    wait_for("a write", lambda: call(CLIENT, "kv/data/key", 1))
    for server in servers:
        server.kill()
    with step("a client agent does not follow a recovery that has had no leader"):
        recovered.recover(others[0], as_replica=as_replica)
        until("the failures", lambda: recovered.require_running() or live_members(CLIENT), {CLIENT, recovered.address}, 60)
        for server in others:
            Server(server.address, join=(*SERVERS, CLIENT))
        wait_for("a write", lambda: call(CLIENT, "kv/data/later", 1), 60)
        expect("the keys", others[0].keys(), ["key", "later"])


def former_cluster_without_id(upgraded):
    *rebuilt, former = cluster(program=OLD)
    former.put("data/theirs")
    former.snapshot("save", "backup.snap")
    former.snapshot("restore", "backup.snap")  # compacts the log
    wait_for("its snapshot", former.archives)
    for server in (former, *rebuilt):
        server.kill()
    for server in rebuilt:
        server.raft.rename(f"{server.name}.former")
    servers = [Server(address, "-bootstrap-expect=3") for address in (*(server.address for server in rebuilt), OTHER)]
    for _ in range(50):
        servers[0].put("data/ours")
    with step("its server is not added, although the node IDs match", needed=True):
        former = Server(former.address, program=DAEMON if upgraded else OLD)
        leader = next(server for server in servers if call(OTHER, "status/leader") == f"{server.address}:8300")
        leader.await_log("rename its raft directory and start it again")
        expect("the servers", len(call(OTHER, "operator/raft/configuration")["Servers"]), 3)
    with step("it joins without its raft directory"):
        former.kill()
        former.raft.rename("former")
        former.start()
        wait_for("the cluster's data", lambda: own_keys(former.address, "data/") == {"data/ours"})


def stray_server(programs):
    stray = Server(OTHER, "-bootstrap", join=(), program=programs[0])
    stray.put("ready")
    leader, *_ = cluster(program=programs[1])
    with step("client agents do not write to it"):
        clients = [f"127.0.0.{number}" for number in range(21, 33)]
        for client in clients:
            start_client(client, (*SERVERS, OTHER))
            wait_for("all servers", lambda client=client: {*SERVERS, OTHER} <= live_members(client))
            wait_for("a write", functools.partial(call, client, f"kv/data/{client}", 1))
        expect("the keys", leader.keys(), clients)


def old_member_returns():
    servers = cluster(program=OLD)
    servers[0].put("data/key")
    with step("servers that leave for their upgrade are added again"):
        for server in reversed(servers):
            call(server.address, "agent/leave", "")
            server.wait_for_exit()
            Server(server.address)
            healthy_leader()
        wait_for("one cluster ID", lambda: len(ids := cluster_ids(SERVERS[0])) == 1 and all(ids))


def recovery_with_consul(consul_is_ahead):
    ours, lost = (Server(address, "-bootstrap-expect=3") for address in SERVERS[:2])
    consul = Server(SERVERS[2], "-bootstrap-expect=3", "-hcl=disable_update_check = true", store="boltdb", program=CONSUL)
    healthy_leader()
    ahead, behind = (consul, ours) if consul_is_ahead else (ours, consul)
    behind.kill()
    ahead.put("data/late")
    lost.kill()
    ahead.kill()
    with step("the survivor with fewer entries does not overwrite the other"):
        ours.recover(consul)
        consul.recover(ours)
        if consul_is_ahead:
            ours.await_log("recover with only the Consul servers in peers.json")
            time.sleep(5)
            ours.kill()
            consul.kill()
            consul.recover()
            ours.raft.rename("former")
            ours.start()
        expect("the keys", (ours.keys(), consul.keys()), (["late"], ["late"]))


SCENARIOS = {
    f"{scenario.__name__}-{store}": functools.partial(scenario, store)
    for scenario in (single_server, damaged_voter)
    for store in ("wal", "leveldb")
} | {
    each.__name__: each
    for each in (other_cluster, replaced_founder, removed_snapshots, renamed_server, lost_servers_return,
                 recovery_beside_cluster, abandoned_recovery)
} | {"abandoned_recovery-replica": functools.partial(abandoned_recovery, as_replica=True)}
if OLD:
    SCENARIOS |= {
        "former_cluster-old": functools.partial(former_cluster_without_id, False),
        "former_cluster-upgraded": functools.partial(former_cluster_without_id, True),
        "stray_server-old": functools.partial(stray_server, (OLD, DAEMON)),
        "stray_server-new": functools.partial(stray_server, (DAEMON, OLD)),
        "old_member_returns": old_member_returns,
    }
if CONSUL:
    SCENARIOS |= {"consul_ahead": functools.partial(recovery_with_consul, True),
                  "consul_behind": functools.partial(recovery_with_consul, False)}


def play(name):
    os.chdir(Run.folder)
    SCENARIOS[name]()


if __name__ == "__main__":
    if not SCENARIOS.keys() >= set(sys.argv[1:]):
        sys.exit(f"{__doc__}\nScenarios: {' '.join(SCENARIOS)}")
    sys.exit(run_scenarios(sys.argv[1:] or SCENARIOS, play, keep=False))
