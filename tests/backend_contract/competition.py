"""Our candidates compete with client-go's or etcdctl's through kills, pauses and server restarts.

The server's own history is the judge. A change is timed when this process receives it, which is never before it happened.
"""

import base64
import datetime
import itertools
import json
import random
import signal
import subprocess
import threading
import time

from actor import Actor
from harness.check import eventually, expect
from harness.network import NO_REPLY, connect
from harness.process import Piped, environment
from servers import LEASES, Etcd, Kubernetes

FAULTS = 100


class Contest:
    """Two candidates of ours, and two others. Each is known by a text in its server's record."""

    def __init__(self, server):
        self.server, self.ours = server, []
        self.candidates = [self.start(number) for number in range(4)]

    def start(self, number):
        if number >= 2:
            return self.start_other(number)
        self.ours.append(Actor(self.server.url))
        self.ours[-1].send("compete", "boss", **self.options)
        return self.ours[-1]

    def leader(self):
        """The number of the candidate that has last said that it leads."""
        return max(range(4), key=lambda number: self.last_led(self.candidates[number]))

    def last_led(self, candidate):
        return next((int(line.split()[-1]) for line in reversed(candidate.said) if line.startswith("leads ")), 0)

    def run(self, seed):
        chance = random.Random(seed)
        for _ in range(FAULTS):
            time.sleep(chance.uniform(1, 4))
            number = self.leader() if chance.random() < 0.8 else chance.randrange(4)
            fault = chance.choices(["kill", "pause", "restart the server", "pause the server"], [40, 44, 8, 8])[0]
            if fault == "kill":
                self.candidates[number].kill()
                self.candidates[number] = self.start(number)
            elif fault == "pause":
                self.candidates[number].process.send_signal(signal.SIGSTOP)
                time.sleep(chance.uniform(0.5, 6))
                self.candidates[number].process.send_signal(signal.SIGCONT)
            else:
                self.disturb_server(fault == "restart the server", chance)
            for each, candidate in enumerate(self.candidates):
                if candidate.process.poll() is not None:
                    expect("only the others' candidates exit", each >= 2, seen=candidate.last_words())
                    self.candidates[each] = self.start(each)
        for candidate in self.candidates:
            candidate.kill()

    def terms(self):
        """For each of our (fence, session): the first and last time at which it said that it leads."""
        terms = {}
        for line in (line.split() for actor in self.ours for line in actor.said if line.startswith("leads ")):
            if len(line) == 4:
                key, at = (int(line[1]), line[2]), int(line[3])
                terms[key] = (terms.get(key, (at,))[0], at)
        ordered = sorted(terms.values())
        expect("fences rise", [terms[key] for key in sorted(terms)], ordered)
        expect("our terms do not overlap", all(one[1] < two[0] for one, two in itertools.pairwise(ordered)), seen=ordered)
        expect("ours have led often", len(terms) >= FAULTS // 10, seen=len(terms))
        return terms


class EtcdContest(Contest):
    options = {"witness": 1}

    def start_other(self, number):
        # `etcdctl elect` has a fixed TTL of 60 s, so its lease is revoked when it is killed.
        words = ("elect", "app/boss", "them") if number == 2 else ("lock", "--ttl=3", "app/boss")
        for entry in self.server.entries("app/boss/").values() if number == 2 else []:
            if entry.get("value") == base64.b64encode(b"them").decode():
                subprocess.run(
                    self.server.command("lease", "revoke", f"{entry['lease']:x}"), capture_output=True, env=environment()
                )
        return Piped("etcdctl", self.server.command(*words), env=environment())

    def last_led(self, candidate):
        if isinstance(candidate, Actor):
            return super().last_led(candidate)
        return time.time_ns() - 10**9 if any(line.startswith("app/boss/") for line in candidate.said) else 0

    def disturb_server(self, restarts, chance):
        victims = chance.sample(self.server.processes, chance.choice([1, 1, 3]))
        for victim in victims:
            victim.kill() if restarts else victim.process.send_signal(signal.SIGSTOP)
        time.sleep(chance.uniform(0.5, 5))
        for victim in victims:
            victim.start() if restarts else victim.process.send_signal(signal.SIGCONT)
        self.server.await_ready()


def competes_with_etcdctl(folder, seed=1):
    etcd = Etcd(folder, members=3)
    created, deleted, deleted_at = {}, {}, {}

    def record(host):
        with subprocess.Popen(etcd.command("watch", "--prefix", "app/boss/", "--rev=1", "-w", "json", hosts=[host]),
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=environment()) as watch:
            for line in watch.stdout:
                now = time.time_ns()
                for event in json.loads(line)["Events"]:
                    key, revision = base64.b64decode(event["kv"]["key"]).decode(), event["kv"]["mod_revision"]
                    if not event.get("type"):
                        created[revision] = key
                        continue
                    born = max(at for at, name in list(created.items()) if name == key and at < revision)
                    deleted[born] = revision
                    deleted_at.setdefault(born, now)

    for host in etcd.hosts:
        threading.Thread(target=record, args=(host,), daemon=True).start()
    contest = EtcdContest(etcd)
    contest.run(seed)
    terms = contest.terms()
    eventually("all our keys are gone", lambda: all(fence in deleted for fence, _ in terms), 60)
    for (fence, session), (_, last) in terms.items():
        expect("the fence is its key's revision", created[fence], f"app/boss/{session}")
        expect("it stopped before its key was deleted", last < deleted_at[fence], seen=(fence, last, deleted_at[fence]))
    witnesses = [line.split() for actor in contest.ours for line in actor.said if line.startswith("witness ")]
    for _, fence, _, revision in witnesses:
        held = [key for born, key in created.items() if born < int(fence) and deleted.get(born, 1 << 62) > int(revision)]
        expect(f"nobody held it when {fence} took it", held, [])
    print(f"{FAULTS} faults; {len(terms)} terms of ours among {len(created)} contenders; {len(witnesses)} witnessed")


class LeaseContest(Contest):
    options = {}

    def start_other(self, number):
        return Piped("kube_peer", ["kube_peer", "shop", "elect", "boss", f"them-{time.time_ns()}"], stdin=subprocess.PIPE,
                     env=environment(KUBECONFIG=f"{self.server.folder}/admin.kubeconfig"))

    def disturb_server(self, restarts, chance):
        self.server.stop() if restarts else self.server.pause()
        time.sleep(chance.uniform(0.5, 5))
        self.server.start() if restarts else self.server.resume()


def competes_with_client_go(folder, seed=1):
    server = Kubernetes(folder)
    history = []  # (time, spec), and None where versions may be missing

    def record():
        while True:
            history.append(None)
            try:
                connection = connect("127.0.0.1", server.port, timeout=3600, tls=server.tls)
                connection.request("GET", f"{LEASES}?watch=true", headers={"Authorization": "Bearer admin"})
                for line in connection.getresponse():
                    if spec := json.loads(line).get("object", {}).get("spec"):
                        history.append((time.time_ns(), spec))
            except (*NO_REPLY, ValueError):
                pass
            time.sleep(0.1)

    def seconds(text):
        return datetime.datetime.fromisoformat(text).timestamp()

    threading.Thread(target=record, daemon=True).start()
    contest = LeaseContest(server)
    contest.run(seed)
    terms = contest.terms()
    seen = [entry for entry in history if entry]
    for (_, session), (first, last) in terms.items():
        own = [at for at, (_, spec) in enumerate(seen) if spec.get("holderIdentity") == session]
        taken = (
            next((when for when, spec in seen[own[0] :] if spec.get("holderIdentity") != session), last + 1) if own else last + 1
        )
        expect("it stopped before another had the Lease", last < taken, seen=(session, first, last, taken))
    takeovers = 0
    for before, after in itertools.pairwise(list(history)):
        if before and after and before[1].get("holderIdentity") not in (None, "", holder := after[1].get("holderIdentity", "")) \
                and holder.startswith("ours"):
            takeovers += 1
            expiry = seconds(before[1]["renewTime"]) + before[1]["leaseDurationSeconds"]
            expect("the Lease had expired", seconds(after[1]["acquireTime"]) >= expiry, seen=(before, after))
    others = {spec["holderIdentity"] for _, spec in seen if spec.get("holderIdentity", "").startswith("them")}
    expect("both sides have taken over", takeovers >= 5 and len(others) >= 5, seen=(takeovers, len(others)))
    print(f"{FAULTS} faults; {len(terms)} terms of ours, {takeovers} seen to follow an expiry; {len(others)} client-go leaders")
