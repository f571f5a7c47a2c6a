#!/usr/bin/env python3
"""Watches show the current state or an error, and lock delays hold, across restores and faults. Needs root and cc.

    tests/e2e/lasting_watches.py [--daemon PATH] [--consul PATH] [--firewall] [--keep] [SCENARIO...]
"""

import argparse
import base64
import contextlib
import functools
import gzip
import hashlib
import http.client
import io
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import threading
import time
import urllib.parse
import uuid

from harness.agent import DAEMON
from harness.check import Failure, Run, eventually, expect, step, until
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN, SERVERS, agent_flags, call, healthy_leader, run_scenarios, wait_for
from harness.network import attempt, connect
from harness.process import Process, run

CLIENT = "127.0.0.21"
ERROR = "an error"
NOERROR, NXDOMAIN = 0, 3
WITHIN = 25  # seconds; a blocking query that misses a change lasts 300, and a silent connection 40
# Gossip is too slow to declare a server failed, as in a large cluster.
SETTINGS = """-hcl=disable_update_check = true
performance { raft_multiplier = 3, rpc_hold_timeout = "3s" }
gossip_lan { suspicion_mult = 100 }"""
options = argparse.Namespace()


def start(address, *flags, join=SERVERS, program=None, **variables):
    command = [program or options.daemon, "agent", *agent_flags(f"n{address[-2:]}", address, str(Run.folder / address), join)]
    return Process(address, [*command, SETTINGS, *flags], Run.folder / f"{address}.log", env=os.environ | variables)


def start_cluster(variables=lambda _: {}, flags=()):
    """Returns the processes by address, and the addresses with the leader's first."""
    processes = {address: start(address, "-server", "-bootstrap-expect=3", *flags, **variables(address)) for address in SERVERS}
    leader = healthy_leader()
    for address in SERVERS:  # until then, a follower forwards stale reads
        wait_for(f"{address} is ready", lambda at=address: call(at, "status/ready"))
    return processes, sorted(SERVERS, key=lambda address: address != leader)


def write(address, path, body=""):
    return wait_for(f"PUT {path}", lambda: call(address, path, body))


def value_in(rows):
    return json.loads(base64.b64decode(rows[0]["Value"])) if rows else None


def dns_code(address):
    with socket.socket(type=socket.SOCK_DGRAM) as udp, contextlib.suppress(OSError):
        udp.settimeout(2)
        udp.sendto(struct.pack("!6H", 1, 0, 1, 0, 0, 0) + b"\3web\7service\6consul\0\0\1\0\1", (address, 8600))
        return udp.recv(4096)[3] & 15
    return None


class Watch:
    """The key `key` on the watch stream. `shown` is its value, or ERROR."""

    def __init__(self, role, address, mode=""):
        self.name, self.shown = f"a {mode or 'default'} watch at {role}", None
        wait_for("a first read", lambda: call(address, "kv/key"))
        connection = connect(address, timeout=None)
        connection.request("GET", "/v1/watch?path=" + urllib.parse.quote(f"/v1/kv/key?{mode}"))
        threading.Thread(target=self._follow, args=(connection.getresponse(),), daemon=True).start()
        eventually("a first result", lambda: self.shown)

    def _follow(self, response):
        value = None
        with contextlib.suppress(OSError, http.client.HTTPException):
            for line in map(json.loads, filter(bytes.strip, response)):
                if line.get("whole") or line.get("edits"):
                    value = value_in(line["value"])
                self.shown = ERROR if line.get("error") else value


def expect_shown(watches, wanted, when):
    with step(f"watches show {wanted!r} {when}"):
        until("those that differ", lambda: [watch.name for watch in watches if watch.shown != wanted], [], WITHIN)


def watches_at(**places):
    return [Watch(f"the {role}", address, mode) for role, address in places.items() for mode in ("", "stale", "consistent")]


def open_stream(address, target):
    """Returns the stream's ID and its further lines."""

    def without_heartbeats(response):
        heartbeats = 0
        for text in response:
            heartbeats = 0 if text.strip() else heartbeats + 1
            if heartbeats == 4:
                raise Failure(f"no further line of {target} at {address}")
            if text.strip():
                yield json.loads(text)

    connection = connect(address, timeout=WITHIN)
    connection.request("GET", target)
    lines = without_heartbeats(connection.getresponse())
    return next(lines)["stream"], lines


def add_watch(address, path, version=""):
    """Adds a watch to a new stream, and returns the stream's further lines."""
    stream, lines = open_stream(address, "/v1/watch")
    addition = {"Add": [{"ID": 1, "Path": path, "Version": version}]}
    expect("the refusals", json.loads(attempt(address, "POST", f"/v1/watch/{stream}", addition).body), [])
    return lines


def open_page(address):
    """The lines for a page of the web interface that shows the key `key`."""
    return open_stream(address, "/v1/internal/ui/live?watch=1+key+-+key")[1]


def save_then_spoil(address):
    write(address, "kv/key", "good")
    backup = wait_for("a snapshot", lambda: (reply := attempt(address, "GET", "/v1/snapshot")).status == 200 and reply.body)
    write(address, "kv/key", "bad")
    return lambda: wait_for("the restore", lambda: attempt(address, "PUT", "/v1/snapshot", backup).status == 200)


def restore():
    _, (leader, follower, _) = start_cluster()
    start(CLIENT)
    put_back = save_then_spoil(leader)
    watches = watches_at(leader=leader, follower=follower, client=CLIENT)
    index = call(leader, "kv/key")[0]["ModifyIndex"]
    put_back()
    expect_shown(watches, "good", "after a restore")
    with step("a blocking query with an index from before the restore returns"):
        for address, mode in ((leader, ""), (follower, "&stale"), (CLIENT, "")):
            expect(address, value_in(call(address, f"kv/key?index={index}{mode}")), "good")


def restore_during_pause():
    address = SERVERS[0]
    server = start(address, "-server", "-bootstrap", join=())
    client = start(CLIENT, join=SERVERS[:1])
    write(CLIENT, "kv/key", "first value")
    archive = replace_in_archive(attempt(address, "GET", "/v1/snapshot").body, b"first value", b"other value")
    watches = watches_at(client=CLIENT)
    time.sleep(1)  # nothing tells that the queries have reached the server
    client.process.send_signal(signal.SIGSTOP)
    server.kill()
    server.start()
    wait_for("the restore", lambda: attempt(address, "PUT", "/v1/snapshot", archive).status == 200)
    time.sleep(21)  # for 20 s the server ends queries of unchanged results early
    client.process.send_signal(signal.SIGCONT)
    expect_shown(watches, "other value", "at the same index")


def rebuild():
    address = SERVERS[0]
    server = start(address, "-server", "-bootstrap", join=())
    start(CLIENT, "-hcl=gossip_lan { suspicion_mult = 8 }", join=SERVERS[:1])
    write(CLIENT, "kv/key", "old")
    watches = watches_at(client=CLIENT)
    server.kill()
    start(address, "-server", "-bootstrap", "-node=successor", f"-data-dir={Run.folder}/successor", join=())
    write(address, "kv/key", "new")
    expect_shown(watches, ERROR, "while another cluster has the address")
    wait_for("the join", lambda: attempt(address, "PUT", f"/v1/agent/join/{CLIENT}").status == 200)
    expect_shown(watches, "new", "after a rebuild")


def replace_in_archive(archive, old, new):
    with tarfile.open(fileobj=io.BytesIO(archive)) as source:
        files = {name: source.extractfile(name).read().replace(old, new) for name in ("meta.json", "state.bin")}
    files["SHA256SUMS"] = "".join(f"{hashlib.sha256(data).hexdigest()}  {name}\n" for name, data in files.items()).encode()
    tar = b""
    for name, data in files.items():
        member = tarfile.TarInfo(name)
        member.size = len(data)
        tar += member.tobuf() + data + bytes(-len(data) % tarfile.BLOCKSIZE)
    return gzip.compress(tar + bytes(2 * tarfile.BLOCKSIZE))  # tarfile would pad more than Consul accepts


def restore_at_consul():
    start(SERVERS[0], "-server", "-bootstrap", join=(), program=options.consul)
    start(CLIENT, join=SERVERS[:1])
    put_back = save_then_spoil(SERVERS[0])
    watches = watches_at(client=CLIENT)
    time.sleep(1)  # nothing tells that the queries have reached the server
    put_back()
    expect_shown(watches, "good", "after a restore")


def start_on_faulty_disks(*flags):
    shim = Run.folder / "shim.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", shim, pathlib.Path(__file__).with_name("disk_shim.c"), "-ldl"], check=True)
    return start_cluster(lambda address: {
        "LD_PRELOAD": str(shim), "DISK_SHIM": f"{Run.folder}/{address}.disk", "ASAN_OPTIONS": "verify_asan_link_order=0"}, flags)


def revoked_token():
    processes, (leader, full, _) = start_on_faulty_disks(DEFAULT_DENY)
    token = write(leader, "acl/token", {"Policies": [{"Name": "global-management"}]})
    wait_for("the token at the follower", lambda: len(call(full, "acl/tokens?stale") or []) == 3)
    (Run.folder / f"{full}.disk").write_text("full")
    for _ in range(30):  # more than the leader sends ahead
        write(leader, "kv/filler", "f" * 400_000)

    def status_for(secret, path):
        return attempt(full, "GET", f"/v1/{path}", None, {"X-Consul-Token": secret}).status

    headers = {"X-Consul-Token": ROOT_TOKEN}
    until("the deletion", lambda: attempt(leader, "DELETE", f"/v1/acl/token/{token['AccessorID']}", None, headers).status, 200)
    with step("a server with a full disk refuses a deleted token, and accepts others"):
        until("the status", lambda: status_for(token["SecretID"], "agent/self"), 403)
        wait_for("another token", lambda: call(full, "agent/self"), WITHIN)
    with step("it does the same without a leader"):
        processes[leader].kill()
        for _ in range(12):
            for secret, status in (ROOT_TOKEN, 200), (token["SecretID"], 403):
                expect("the status", status_for(secret, "catalog/nodes?stale"), status)
            time.sleep(0.25)  # spans the time in which the server notices the loss


def full_disk():
    _, (full, other, _) = start_on_faulty_disks()
    write(full, "kv/key", "old")
    write(full, "catalog/register", {"Node": "host", "Address": "127.0.0.99", "Service": {"Service": "web"}})
    until("DNS has the instance", lambda: {dns_code(full) for _ in range(20)}, {NOERROR})
    watches = watches_at(server=full)
    (Run.folder / f"{full}.disk").write_text("full")
    write(other, "kv/filler", "f" * 400_000)
    write(other, "kv/key", "new")
    write(other, "catalog/deregister", {"Node": "host"})
    expect_shown(watches, "new", "at a former leader with a full disk")
    with step("its DNS and its stale reads follow"):
        until("DNS", lambda: {dns_code(full) for _ in range(20)}, {NXDOMAIN})
        until("a stale read", lambda: value_in(call(full, "kv/key?stale")), "new")
    with step("its stale snapshot reports its age"):
        headers = attempt(full, "GET", "/v1/snapshot?stale").headers
        expect("the last contact is long ago", int(headers["X-Consul-LastContact"]) >= 3000, seen=headers)
        headers = attempt(full, "GET", "/v1/snapshot?stale&max_stale=1s").headers
        expect("the last contact with max_stale", headers["X-Consul-LastContact"], "0")


@contextlib.contextmanager
def closed_rpc_ports(*addresses):
    """These servers can still call the others, so a leader stays in office."""
    rule = f"OUTPUT -p tcp -d {','.join(addresses)} --dport 8300 -j REJECT --reject-with tcp-reset".split()
    run("iptables", "-A", *rule)
    try:
        yield
    finally:
        run("iptables", "-D", *rule)


def is_aged(address, path):
    return int(attempt(address, "GET", f"/v1/{path}?stale").headers.get("X-Consul-LastContact", 0)) > 3000


def lagging_server():
    _, (leader, full, other) = start_on_faulty_disks()
    write(leader, "catalog/register", {"Node": "host", "Address": "127.0.0.99", "Service": {"Service": "web"}})
    with closed_rpc_ports(leader, other):
        start(CLIENT)
        wait_for("the client uses the remaining server", lambda: call(CLIENT, "health/service/web?stale"), WITHIN)
    expect("the leader", healthy_leader(), leader)
    with closed_rpc_ports(leader), step("a client that reads only health leaves a server that can neither follow nor forward"):
        (Run.folder / f"{full}.disk").write_text("full")
        for _ in range(60):  # it applies what it has received without storing it
            write(leader, "kv/filler", "f" * 400_000)
        write(leader, "catalog/deregister", {"Node": "host"})
        until("the instances", lambda: call(CLIENT, "health/service/web?stale"), [], WITHIN)
        reply = attempt(full, "GET", "/v1/health/service/web?stale")
        expect("that server still has the instance", "127.0.0.99" in reply.text, seen=reply)


def frozen_statuses():
    settings = 'agentless { enabled = true } performance { rpc_hold_timeout = "1m", event_loops = 3 }'
    processes, (leader, follower, _) = start_cluster(flags=[f"-hcl={settings}"])
    client = start(CLIENT)
    instance = {"Name": "web", "Address": "127.0.0.99", "Check": {"TTL": "1h", "Status": "passing"}}
    until("the registration", lambda: attempt(leader, "PUT", "/v1/agent/service/register", instance).status, 200)

    def are_aged():
        return {is_aged(at, "health/service/web") for at in (leader, follower) * 6}

    until("the statuses are current", are_aged, {False})
    with closed_rpc_ports(leader), step("every loop reports the age while no heartbeat can reach the leader"):
        until("the statuses are frozen", are_aged, {True})
    until("the statuses are current again", are_aged, {False}, WITHIN)
    with closed_rpc_ports(leader), step("frozen statuses do not end the outage of a resumed watch that shares its query"):
        until("the statuses are frozen", are_aged, {True})
        path = "/v1/health/service/web?stale"
        streams = [add_watch(CLIENT, path) for _ in range(2)]
        versions = [next(line for line in lines if line.get("last_contact", 0) > 3000)["version"] for lines in streams]
        for process in processes.values():
            process.kill()
        next(line for line in streams[0] if line.get("error"))
        resumed = add_watch(CLIENT, path, versions[0])
        time.sleep(1)  # the kept result would come at once
        client.kill()
        expect("the first line is an error", bool(next(resumed).get("error")))
        with contextlib.suppress(OSError, http.client.HTTPException):
            for line in resumed:
                expect("a later line is an error", bool(line.get("error")), seen=line)


def lost_quorum():
    processes, (leader, *followers) = start_cluster()
    write(leader, "kv/key", "old")
    start(CLIENT)
    watches = watches_at(leader=leader, client=CLIENT)
    unshared = "/v1/kv/ke?recurse&stale"
    streams = {address: add_watch(address, unshared) for address in (leader, CLIENT)}
    versions = {address: next(lines)["version"] for address, lines in streams.items()}
    for address in followers:
        processes[address].process.send_signal(signal.SIGSTOP)
    expect_shown(watches, ERROR, "without a quorum")
    for lines in streams.values():
        next(line for line in lines if line.get("error"))
    resumed = {address: add_watch(address, unshared, version) for address, version in versions.items()}
    with step("a stale blocking query ends early, and tells its age"):
        reply = attempt(leader, "GET", "/v1/kv/key?stale&index=999999")
        expect("the status", reply.status, 200)
        expect("the last contact is long ago", int(reply.headers["X-Consul-LastContact"]) >= 3000, seen=reply.headers)
    with step("a second stale watch at a client agent starts with a result"), contextlib.closing(connect(CLIENT)) as second:
        second.request("GET", "/v1/watch?path=" + urllib.parse.quote("/v1/kv/key?stale"))
        lines = map(json.loads, filter(bytes.strip, second.getresponse()))
        expect("the value", value_in(next(line for line in lines if line.get("whole") or line.get("error")).get("value")), "old")
    with step("max_stale applies to a single key"):
        expect("the status", attempt(leader, "GET", "/v1/kv/key?max_stale=1s").status, 500)
    for address in followers:
        processes[address].process.send_signal(signal.SIGCONT)
    expect_shown(watches, "old", "with a quorum again")
    with step("a stale watch that was resumed in the outage got no result until its end"):
        for address, lines in resumed.items():
            line = next(line for line in lines if "value" in line)
            expect(f"the result at {address} is current", line.get("last_contact", 0) <= 3000, seen=line)


def hung_server():
    server = start(SERVERS[0], "-server", "-bootstrap", join=())
    start(CLIENT, join=SERVERS[:1])
    write(CLIENT, "kv/key", "old")
    watches = watches_at(client=CLIENT)
    server.process.send_signal(signal.SIGSTOP)
    expect_shown(watches, ERROR, "while the only server hangs")
    server.process.send_signal(signal.SIGCONT)
    expect_shown(watches, "old", "when it continues")


def resumption_after_pause():
    processes, (leader, *followers) = start_cluster(flags=["-ui"])
    paused = {leader: processes[leader], CLIENT: start(CLIENT, "-ui")}
    write(CLIENT, "kv/key", "old")
    watches = watches_at(leader=leader, client=CLIENT)  # at the client agent, these share their queries with the others
    places = [(address, f"/v1/kv/key?{mode}") for address in paused for mode in ("", "stale", "consistent")]
    streams = {place: add_watch(*place) for place in places}
    versions = {place: next(lines)["version"] for place, lines in streams.items()}
    pages = [open_page(address) for address in paused]
    expect("the open pages have rows", all(next(lines)["rows"] for lines in pages))
    for process in paused.values():
        process.process.send_signal(signal.SIGSTOP)
    write(followers[0], "kv/key", "in a socket")
    time.sleep(4)  # a stale result counts as current for 3 s
    write(followers[0], "kv/key", "new")
    for address in followers:
        processes[address].process.send_signal(signal.SIGSTOP)
    for process in paused.values():
        process.process.send_signal(signal.SIGCONT)
    with step("new and resumed watches at agents that were paused start with an error or an age"):
        added = {(*place, version): add_watch(*place, version) for place in places for version in (versions[place], "")}
        new_pages = {address: open_page(address) for address in paused}
        firsts = {watch: next(lines) for watch, lines in added.items()}
        expect("those with an outdated result", {
            watch: line for watch, line in firsts.items() if not line.get("error") and line.get("last_contact", 0) <= 3000}, {})
        expect("the pages without an error", [at for at, lines in new_pages.items() if not next(lines).get("error")], [])
    for address in followers:
        processes[address].process.send_signal(signal.SIGCONT)
    expect_shown(watches, "new", "with a quorum again")
    with step("so do the new and resumed ones"):
        for lines in added.values():
            next(line for line in lines if value_in(line.get("value")) == "new")
        for lines in new_pages.values():
            next(line for line in lines if line.get("error", "") is None)


def new_session(address, delay="60s"):
    """Returns its ID, and the registration of the node that it has to itself."""
    node = {"ID": (name := str(uuid.uuid4())), "Node": name, "Address": "127.0.0.99"}
    write(address, "catalog/register", node | {"Check": {"Name": "alive", "Status": "passing"}})
    return write(address, "session/create", {"Node": name, "NodeChecks": ["alive"], "LockDelay": delay})["ID"], node


def concurrent_acquire():
    _, (leader, *_) = start_cluster()
    contender, _ = new_session(leader)
    endings = {
        "a destroyed session": lambda session, _: (f"session/destroy/{session}", None),
        "a deregistered node": lambda _, node: ("catalog/deregister", {"Node": node["Node"]}),
        "a failed check": lambda _, node: ("catalog/register", node | {"Check": {"Name": "alive", "Status": "critical"}}),
        "a renamed node": lambda session, node: ("catalog/register", node | {"Node": session}),
    }
    for name, ending in endings.items():
        with step(f"no acquire overtakes the delay of {name}"), contextlib.ExitStack() as stack:
            connections = [stack.enter_context(contextlib.closing(connect(leader))) for _ in range(3)]
            for _ in range(15):
                holder, node = new_session(leader)
                write(leader, f"kv/{holder}?acquire={holder}")
                requests = (ending(holder, node), (f"kv/{holder}?acquire={contender}", ""),
                            ("txn", [{"KV": {"Verb": "lock", "Key": holder, "Session": contender}}]))
                for connection, (path, body) in zip(connections, requests, strict=True):
                    connection.request("PUT", f"/v1/{path}", json.dumps(body).encode())
                for connection in connections:
                    connection.getresponse().read()
                rows = wait_for("the key", functools.partial(call, leader, f"kv/{holder}"))
                expect("the holder", rows[0].get("Session"), None)
    with step("contested transactions log a few entries each"), contextlib.ExitStack() as stack:
        rivals = {new_session(leader)[0]: stack.enter_context(contextlib.closing(connect(leader))) for _ in range(40)}
        first = int(call(leader, "agent/self")["Stats"]["raft"]["commit_index"])
        for session, connection in rivals.items():
            operations = [{"KV": {"Verb": verb, "Key": "busy", "Session": session}} for verb in ("lock", "unlock")]
            connection.request("PUT", "/v1/txn", json.dumps(operations).encode())
        for connection in rivals.values():
            connection.getresponse().read()
        entries = int(call(leader, "agent/self")["Stats"]["raft"]["commit_index"]) - first
        expect("at most four each", entries <= 4 * len(rivals), seen=entries)


def delay_and_restart():
    address = SERVERS[0]
    server = start(address, "-server", "-bootstrap", join=())
    contender, _ = new_session(address)

    def lose_locks(delay, *keys):
        holder, _ = new_session(address, delay)
        for key in keys:
            write(address, f"kv/{key}?acquire={holder}")
        write(address, f"session/destroy/{holder}")

    lose_locks("60s", "pending")
    snapshots = Run.folder / address / "raft/snapshots"
    before = set(snapshots.glob("*.tgz"))
    eventually("a Raft snapshot", lambda: write(address, "kv/filler", "f" * 400_000) and set(snapshots.glob("*.tgz")) - before)
    lose_locks("3s", "ended", "witness")
    write(address, f"kv/witness?acquire={contender}")
    write(address, "kv/filler")
    server.kill()
    server.start()
    write(address, "kv/filler")
    with step("a pending delay survives a snapshot and a restart"):
        expect("acquired", call(address, f"kv/pending?acquire={contender}", ""), False)
    with step("an ended delay stays ended"):
        expect("acquired", call(address, f"kv/ended?acquire={contender}", ""), True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--daemon", type=os.path.abspath, default=DAEMON)
    parser.add_argument("--consul", type=os.path.abspath, help="adds the scenario restore_at_consul")
    parser.add_argument("--firewall", action="store_true", help="adds the scenarios that need iptables")
    parser.add_argument("--keep", action="store_true", help="keep logs and data")
    parser.add_argument("scenarios", nargs="*")
    parser.parse_args(namespace=options)
    scenarios = [restore_during_pause, restore, full_disk, revoked_token, lost_quorum, hung_server, resumption_after_pause,
                 concurrent_acquire, delay_and_restart, rebuild, *([lagging_server, frozen_statuses] if options.firewall else [])]
    by_name = {each.__name__: each for each in scenarios + ([restore_at_consul] if options.consul else [])}
    return run_scenarios(options.scenarios or by_name, lambda name: by_name[name](), options.keep)


if __name__ == "__main__":
    sys.exit(main())
