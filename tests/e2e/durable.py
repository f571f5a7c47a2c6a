#!/usr/bin/env python3
"""What a server has confirmed, it has: killed under load, copied while it runs, on disks that fail, lie, hang and fill up,
and with damaged files.

    tests/e2e/durable.py [--rounds 10] [--seed N] [--only NAME]

Exits with 1 and says what was lost, or not said clearly. Loopback only; the full disk needs root.
"""

import argparse
import base64
import contextlib
import glob
import json
import os
import random
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from harness.agent import JUDGE_TIMING, Agent
from harness.check import Failure, eventually
from harness.network import NO_REPLY, free_ports

HERE = os.path.dirname(os.path.abspath(__file__))
WRITERS = 4


def start(folder, log, data="data", **environment):
    before = dict(os.environ)
    os.environ.update(environment)
    try:
        return Agent(["-server", "-bootstrap", "-node=n1", f"-data-dir={folder}/{data}", "-log-level=warn"], log)
    finally:
        os.environ.clear()
        os.environ.update(before)


def number(agent, key):
    """The number that a key holds; 0 if there is no such key."""
    status, text = agent.request(agent.connect(), "GET", f"/v1/kv/{key}?raw")
    return int(text) if status == 200 else 0


class Ledger:
    """Each writer counts up in two keys at once, by transactions."""

    def __init__(self):
        self.confirmed = [0] * WRITERS
        self.asked = [0] * WRITERS
        self.index = 0

    def write(self, agent, writer, wanted=1 << 30):
        connection = agent.connect()
        try:
            for _ in range(wanted):
                self.asked[writer] += 1
                value = base64.b64encode(str(self.asked[writer]).encode()).decode()
                both = [{"KV": {"Verb": "set", "Key": f"{half}/{writer}", "Value": value}} for half in ("left", "right")]
                status, text = agent.request(connection, "PUT", "/v1/txn", both)
                if status != 200:
                    return status, text.decode()
                self.confirmed[writer] = self.asked[writer]
                self.index = max(self.index, json.loads(text)["Results"][0]["KV"]["ModifyIndex"])
        except NO_REPLY:
            pass  # it is dead
        return 0, ""

    def write_from_all(self, agent):
        threads = [threading.Thread(target=self.write, args=(agent, writer)) for writer in range(WRITERS)]
        for thread in threads:
            thread.start()
        return threads

    def check(self, agent, when, exact=False):
        for writer in range(WRITERS):
            left, right = number(agent, f"left/{writer}"), number(agent, f"right/{writer}")
            if left != right:
                raise AssertionError(f"{when}: half of a transaction is there: {left} and {right}")
            if not self.confirmed[writer] <= left <= self.asked[writer] or exact and left != self.confirmed[writer]:
                raise AssertionError(f"{when}: {left} is there, confirmed were {self.confirmed[writer]}")
        status, _ = self.write(agent, 0, 1)
        if status:
            raise AssertionError(f"{when}: it takes no more changes: {status}")
        if max(self.asked) > 1 and self.index == 0:
            raise AssertionError("no index was ever told")


def kills(folder, log, chance, rounds):
    """Killed at any moment, now and then once more while it comes back."""
    ledger = Ledger()
    for life in range(rounds):
        agent = start(folder, log)
        before = ledger.index
        ledger.check(agent, f"after {life} kills")
        if ledger.index <= before:
            raise AssertionError(f"after {life} kills the index fell from {before} to {ledger.index}")
        threads = ledger.write_from_all(agent)
        time.sleep(chance.uniform(0.02, 0.4))
        agent.end(signal.SIGKILL)
        for thread in threads:
            thread.join()
        if chance.random() < 0.4:
            again = subprocess.Popen([*agent.process.args], stdout=log, stderr=log)
            time.sleep(chance.uniform(0, 0.02))
            again.kill()
            again.wait()
    agent = start(folder, log)
    ledger.check(agent, "in the end")
    agent.end(signal.SIGTERM)
    return f"{rounds} kills, {sum(ledger.confirmed)} transactions confirmed"


def copies(folder, log, chance, rounds):
    """A copy of a directory in use has all earlier writes. If it shows that it lacks later ones, it starts only on request."""
    ledger = Ledger()
    agent = start(folder, log)
    threads = ledger.write_from_all(agent)
    for round_ in range(max(rounds // 4, 2)):
        time.sleep(chance.uniform(0.05, 0.2))
        before = list(ledger.confirmed)
        source, target = f"{folder}/data", f"{folder}/copy{round_}"
        os.makedirs(f"{target}/raft")
        shutil.copy(f"{source}/raft/watermark", f"{target}/raft")
        shutil.copytree(source, target, ignore=shutil.ignore_patterns("watermark"), dirs_exist_ok=True)
        if round_ % 2:  # the other order in which a program may copy the files
            eventually("later writes", lambda asked=ledger.asked[0]: ledger.confirmed[0] > asked + 1, 30)
            shutil.copy(f"{source}/raft/watermark", f"{target}/raft")
            try:
                start(folder, log, f"copy{round_}").end(signal.SIGKILL)
            except Failure as refusal:
                Path(re.search(r"create the empty file (\S+) and", str(refusal))[1]).touch()
            else:
                raise AssertionError("a copy that lacks confirmed writes started without a word")
        copy = start(folder, log, f"copy{round_}")
        for writer in range(WRITERS):
            if number(copy, f"left/{writer}") < before[writer]:
                raise AssertionError("a copy lacks what was confirmed before it was made")
        copy.end(signal.SIGKILL)
    agent.end(signal.SIGKILL)
    for thread in threads:
        thread.join()
    return "copied while running"


def disks(folder, log, _chance, _rounds):
    """Syncs that fail, lie and hang, and writes that are short."""
    shim, told = f"{folder}/shim.so", f"{folder}/told"
    subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", shim, f"{HERE}/disk_shim.c", "-ldl"], check=True)

    def tell(what):
        with open(told, "w", encoding="ascii") as file:
            file.write(what)

    ledger = Ledger()
    tell("short-writes")
    agent = start(folder, log, LD_PRELOAD=shim, DISK_SHIM=told)
    ledger.write(agent, 1, 20)
    tell("sync-lies")
    ledger.write(agent, 1, 20)
    tell("sync-hangs")
    writer = threading.Thread(target=ledger.write, args=(agent, 2, 1))
    began = time.monotonic()
    writer.start()
    time.sleep(0.2)
    number(agent, "left/1")
    if JUDGE_TIMING and time.monotonic() - began > 1.2:
        raise AssertionError("reads wait for a disk that hangs")
    writer.join()
    tell("sync-fails")
    status, text = ledger.write(agent, 1, 1)
    if status != 500 or "the change may have been made" not in text:
        raise AssertionError(f"a failed sync was answered with {status} {text}")
    if agent.process.wait(20) != 1:
        raise AssertionError("after a failed sync the agent must end with 1")
    tell("")
    agent = start(folder, log)
    ledger.check(agent, "after a failed sync")
    agent.end(signal.SIGTERM)
    return "short writes; syncs that lie, hang and fail"


def full_disk(folder, log, _chance, _rounds):
    """No space at all: reads go on, changes are refused in words, and are taken again when there is space."""
    data = f"{folder}/data"
    agent = None
    os.mkdir(data)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "none", data], stderr=log, check=False).returncode:
        return "NOT TRIED: this user may not mount a tmpfs"
    try:
        ledger = Ledger()
        agent = start(folder, log)
        ledger.write(agent, 1, 10)
        ballast = os.open(f"{data}/ballast", os.O_WRONLY | os.O_CREAT)
        try:
            while True:
                os.write(ballast, b"x" * 4096)
        except OSError:
            os.close(ballast)
        status, text = 0, ""
        while not status:
            status, text = ledger.write(agent, 1, 100)
        if status != 500 or "there is no space" not in text:
            raise AssertionError(f"a full disk was answered with {status} {text}")
        if number(agent, "left/1") != ledger.confirmed[1]:
            raise AssertionError("reads must go on, and show what was confirmed")
        os.remove(f"{data}/ballast")
        ledger.asked[1] = ledger.confirmed[1]
        ledger.check(agent, "with space again", exact=True)
        agent.end(signal.SIGKILL)
        agent = start(folder, log)
        ledger.check(agent, "after a full disk and a kill")
        agent.end(signal.SIGTERM)
    finally:
        if agent:
            agent.process.kill()
            agent.process.wait()
        subprocess.run(["umount", data], check=True)
    return "a full disk refuses, and recovers without a restart"


def damage(folder, log, chance, rounds):
    """A file that ends early or has flipped bits is reported, with what to do."""
    ledger = Ledger()
    agent = start(folder, log)
    ledger.write(agent, 1, 50)
    agent.end(signal.SIGKILL)
    path = max(glob.glob(f"{folder}/data/raft/log/*.log"))
    with open(path, "rb") as file:
        good = file.read()
    end = len(good.rstrip(b"\0"))  # behind it are zeros that are to be written over
    for _ in range(rounds):
        at = chance.randrange(end)
        for bad in good[:at], good[:at] + bytes([good[at] ^ 1 << chance.randrange(8)]) + good[at + 1:]:
            with open(path, "wb") as file:
                file.write(bad)
            ended = subprocess.run([*agent.process.args], capture_output=True, text=True, timeout=20, check=False)
            if ended.returncode != 1 or "log ends at" not in ended.stderr or "start again" not in ended.stderr:
                raise AssertionError(f"damage at {at} was met with {ended.returncode}: {ended.stderr}")
    with open(path, "wb") as file:
        file.write(good)
    agent = start(folder, log)
    ledger.check(agent, "with the good file back", exact=True)
    agent.end(signal.SIGTERM)
    return "cut and damaged files"


def large_snapshot(folder, log, chance, _rounds):
    """Others are served while one is made, on a single processor too; and it takes little memory."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(cores)})
    agent = start(folder, log)
    os.sched_setaffinity(0, cores)
    try:
        for key in range(128):
            agent.put(f"/v1/kv/{key}", base64.b85encode(chance.randbytes(32_000)).decode() * 12)
        eventually("it tells of a snapshot of its own",
                   lambda: all(agent.get("/v1/agent/self")["Stats"]["raft"][f"last_snapshot_{what}"] != "0" for what in ("index", "term")))
        before, download = agent.resident_mb(), agent.connect()
        download.request("GET", "/v1/snapshot")
        served = 0
        while not select.select([download.sock], [], [], 0)[0]:
            agent.put("/v1/agent/service/register", {"Name": "web", "Port": served % 1000})
            served += 1
        assert served > 3, "registrations have waited for the snapshot"
        answer = download.getresponse()
        assert agent.resident_mb() < 1.3 * before, f"memory has grown from {before} to {agent.resident_mb()} MB"
        archive = answer.read()
        download.request("PUT", "/v1/snapshot", archive)
        assert download.getresponse().status == 200, "it cannot be restored"
        with contextlib.closing(agent.connect()) as download:
            download.request("GET", "/v1/snapshot")
            assert download.getresponse().status == 200
            assert agent.nameless_files(), "a snapshot must wait for its reader on the disk"
        eventually("the space of a snapshot whose reader has left is given back", lambda: not agent.nameless_files())
    finally:
        agent.end(signal.SIGKILL)
    return f"a snapshot of {len(archive) >> 20} MB keeps nobody waiting"


def snapshot_limit(folder, log, chance, _rounds):
    """An archive that is too large is not called damaged, and the answer says what to do: also where it is passed on."""
    serf_lan, = free_ports(1)
    server = Agent(["-server", "-bootstrap", "-node=n1", f"-data-dir={folder}/data", "-hcl=limits { snapshot_max_size = 20000 }"], log,
                   serf_lan=serf_lan)
    with contextlib.ExitStack() as agents:
        agents.callback(server.end, signal.SIGKILL)
        client = Agent(["-node=n2", f"-data-dir={folder}/client", f"-retry-join=127.0.0.1:{serf_lan}"], log)
        agents.callback(client.end, signal.SIGKILL)
        eventually("the client knows its server", lambda: client.request(client.connect(), "GET", "/v1/catalog/nodes")[0] == 200)
        server.put("/v1/kv/large", chance.randbytes(30_000).hex())
        archive = server.request(server.connect(), "GET", "/v1/snapshot")[1]
        for agent, status in ((server, 413), (client, 500)):
            upload = agent.connect()
            upload.request("PUT", "/v1/snapshot", archive)
            answer = upload.getresponse()
            text = answer.read().decode()
            assert answer.status == status and "too large" in text and "limits.snapshot_max_size" in text, f"{answer.status} {text}"
    return "a snapshot over the limit is refused in words"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    print(f"durable: seed {options.seed}", flush=True)
    for scenario in (kills, copies, disks, full_disk, damage, large_snapshot, snapshot_limit):
        if options.only not in scenario.__name__:
            continue
        with tempfile.TemporaryDirectory() as folder, open(os.path.join(folder, "log"), "ab") as log:
            try:
                print("durable:", scenario(folder, log, random.Random(options.seed), options.rounds), flush=True)
            except (AssertionError, OSError, TimeoutError) as failure:
                with open(log.name, encoding="utf-8", errors="replace") as said:
                    print(said.read()[-3000:])
                sys.exit(f"durable: {scenario.__name__}: {failure}")


if __name__ == "__main__":
    main()
