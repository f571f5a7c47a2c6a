#!/usr/bin/env python3
"""Purges and rollbacks beside a server of version 0.2, and after its upgrade.

    tests/e2e/history_mixed.py OLD
"""

import gzip
import os
import pathlib
import subprocess
import sys
import time

from harness.agent import DAEMON
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN, SERVERS, call, healthy_leader, run, start_agent, start_server, wait_for

OLD_PROGRAM = os.path.abspath(sys.argv[1])
OLD, FIRST, SECOND = SERVERS


def cli(arguments, address=FIRST, code=0):
    environment = {**os.environ, "CONSUL_HTTP_ADDR": f"{address}:8500", "CONSUL_HTTP_TOKEN": ROOT_TOKEN}
    done = subprocess.run([DAEMON, *arguments.split()], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def current_follower():
    """Moves leadership off the old server, and returns a follower of this version."""
    while (leader := healthy_leader()) == OLD:
        cli("operator raft transfer-leader", OLD)
    return SECOND if leader == FIRST else FIRST


def check_equal_states():
    for path in ("kv/?recurse&stale", "kv-history/versions/?recurse&stale", "kv-history/policies?stale"):
        wait_for(f"equal results of {path}", lambda path=path: call(OLD, path) == call(FIRST, path) == call(SECOND, path))


def check_purge(prefix):
    """Returns whether the purge has left a marker."""
    follower = current_follower()
    cli(f"kv history-policy set {prefix}")
    for arguments in (f"put {prefix}secret leaked", f"put {prefix}port 1"):
        cli(f"kv {arguments}")
    good = call(FIRST, f"kv/{prefix}port")[0]["ModifyIndex"]
    cli(f"kv delete {prefix}secret")
    cli(f"kv purge-history {prefix}secret", follower)
    marked = f"{prefix}secret" in cli(f"kv history -recurse {prefix}")
    for arguments in (f"put {prefix}secret new", f"put {prefix}port 2"):
        cli(f"kv {arguments}")
    assert "starts at index" in cli(f"kv rollback -recurse -to={good} {prefix}", follower, code=1)
    output = cli(f"kv rollback -recurse -partial -to={good} {prefix}", follower)
    assert f"skip    {prefix}secret\n" in output and "1 set, 0 deleted, 1 skipped" in output and "Success" not in output, output
    assert cli(f"kv get {prefix}secret") == "new\n"
    check_equal_states()
    return marked


def check_lock(prefix):
    """Returns the LockIndex after a forced rollback."""
    follower, key = current_follower(), f"{prefix}port"
    session = call(FIRST, "session/create", {"NodeChecks": []})["ID"]
    assert call(FIRST, f"kv/{key}?acquire={session}", 3)
    assert "409" in cli(f"kv rollback {key}", follower, code=1)
    assert f"set     {key} (locked)\n" in cli(f"kv rollback -dry-run {key}", follower)
    cli(f"kv rollback -force {key}", follower)
    check_equal_states()
    entry = call(FIRST, f"kv/{key}")[0]
    assert (entry["Session"], cli(f"kv get {key}")) == (session, "1\n")
    return entry["LockIndex"]


def check_authors():
    """The old version reads a log and a snapshot that have authors."""
    address, path = "127.0.0.2", "kv-history/versions/a"

    def start(program):
        process = start_agent("alone", address, "-server", "-bootstrap", DEFAULT_DENY, join=(), program=program)
        wait_for("a leader", lambda: call(address, "acl/token/self"))
        return process

    process = start(DAEMON)
    for arguments in ("history-policy set /", "put a 1", "put a 2", "delete a"):
        cli(f"kv {arguments}", address)
    versions = call(address, path)
    assert len(versions) == 3 and all(version.pop("Author") for version in versions)
    cli("snapshot save authors.snap", address)
    process.kill()
    process.wait()
    process = start(OLD_PROGRAM)
    assert call(address, path) == versions
    cli("snapshot restore authors.snap", address)
    assert call(address, path) == versions
    process.kill()


def check_upgraded_non_voter():
    """The old version drops the purge markers from its snapshot, so an upgrade alone must not give it a vote."""
    address, path = "127.0.0.3", "kv-history/versions/last/?recurse&stale"

    def logged(text):
        return any(f"{address}:8300 {text}" in log.read_text() for log in pathlib.Path().glob("s?.log"))

    def stop(process):
        process.terminate()
        process.wait()

    def last_snapshot():
        return call(address, "agent/self")["Stats"]["raft"]["last_snapshot_index"]

    process = start_agent("late", address, "-server", program=OLD_PROGRAM)
    servers = "operator/raft/configuration"
    added = wait_for("its addition", lambda: call(FIRST, servers)["Servers"][len(SERVERS) :])
    cli("snapshot save added.snap", FIRST)
    # It could be upgraded before the leader first polls it.
    assert f"copy-level/{added[0]['ID']}".encode() in gzip.decompress(pathlib.Path("added.snap").read_bytes())
    wait_for("the warning", lambda: logged("has feature level"))
    before = last_snapshot()
    wait_for("its own snapshot", lambda: call(FIRST, "kv/large", "x" * 500_000) and last_snapshot() != before)
    stop(process)
    process = start_agent("late", address, "-server")
    wait_for("the remedy", lambda: logged("has stored its state with feature level"), 90)
    time.sleep(15)  # longer than server_stabilization_time
    healthy_leader()
    assert call(address, path) != call(FIRST, path)
    stop(process)
    os.rename("late/raft", "late/old-raft")
    start_agent("late", address, "-server")
    healthy_leader((*SERVERS, address))
    assert call(address, path) == call(FIRST, path)


def scenario():
    check_authors()
    old = start_server(OLD, program=OLD_PROGRAM)
    for address in (FIRST, SECOND):
        start_server(address)
    assert not check_purge("mixed/")
    assert "Unknown parameter" in cli("kv rollback -to=1s mixed/port", OLD, code=1)
    check_lock("mixed/")

    old.terminate()
    old.wait()
    start_server(OLD)
    attempts = iter(range(20))  # the leader learns of the new feature level within seconds
    wait_for("a purge marker", lambda: check_purge(f"upgraded{next(attempts)}/"))
    assert check_purge("last/")
    assert check_lock("last/") == 1
    check_upgraded_non_voter()


if __name__ == "__main__":
    run(scenario)
