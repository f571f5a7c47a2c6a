#!/usr/bin/env python3
"""Runs the examples as a user would: each by itself, then three candidates for the lead at one agent, and three processes
with one counter; in both cases the one that leads is killed.

    tests/e2e/examples.py [FOLDER OF THE PROGRAMS]

Exits with 1, and says what went otherwise, if something did.
"""

import os
import subprocess
import sys
import tempfile
import time

from harness.agent import BUILD, JUDGE_TIMING, Agent
from harness.check import eventually
from harness.network import free_ports
from harness.process import Piped

FOLDER = os.path.abspath(sys.argv[1]) if len(sys.argv) > 1 else os.path.join(BUILD, "examples")
ALONE = {
    "register_and_watch": "removed  web",
    "balance_over_failing_fleet": ", 0 failed",
    "live_configuration": "changed  config/web/color = red",
    "health_checks_alone": "queue is critical: the queue is full",
    "asio_host": "1 instance of web",
    "anywhere": "anywhere on 127.0.0.1:8080",
    "worker_pool": "10 workers are done",
    "atomic_configuration": "200 swaps",
    "recipes": "all recipes are done",
}
TAKES_OVER = 3  # seconds after the death of who leads, with the defaults


def run_alone(name, expected, *arguments):
    process = subprocess.run([os.path.join(FOLDER, name), *arguments], capture_output=True, text=True, timeout=60)
    if process.returncode != 0 or expected not in process.stdout:
        raise ValueError(f"{name}: exit code {process.returncode}, output {process.stdout!r} {process.stderr!r}")
    print(f"examples: {name}: {process.stdout.splitlines()[-1]}")


class Candidate(Piped):
    """One of several processes of which one leads."""

    def __init__(self, program, name, *arguments, **options):
        super().__init__(name, [os.path.join(FOLDER, program), name, *arguments], **{"stderr": None, **options})

    def has_said(self, text):
        return any(text in line for line in self.said)


def elect(url):
    candidates = [Candidate("leader_election", name, url) for name in ("alice", "bob", "carol")]
    try:
        def leaders():
            return [c for c in candidates if c.process.poll() is None and c.has_said(f"{c.name} leads with fence")]
        first = eventually("one of three leads", leaders)
        if len(first) != 1:
            raise ValueError(f"{[c.name for c in first]} lead at once")
        for candidate in candidates:
            eventually(f"{candidate.name} sees who leads", lambda c=candidate: c.has_said(f"leader: {first[0].name}"))
        first[0].kill()
        killed = time.monotonic()
        second = eventually("another one takes over", leaders)
        took = time.monotonic() - killed
        print(f"examples: leader_election: {first[0].name} was killed, {second[0].name} leads {took:.2f} s later")
        if JUDGE_TIMING and took > TAKES_OVER:
            raise ValueError(f"that took more than {TAKES_OVER} s")
    finally:
        for candidate in candidates:
            candidate.kill()


def count():
    """Three processes agree on a counter, and two go on with it, whichever is killed."""
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    with tempfile.TemporaryDirectory() as folder:
        def start(number):
            return Candidate("replicated_counter", str(number), *addresses, cwd=folder)
        servers, numbers, pauses = {number: start(number) for number in (1, 2, 3)}, [], []
        try:
            for victim in servers:
                eventually("all three count", lambda: all(len(server.said) >= 5 for server in servers.values()))
                servers[victim].kill()
                killed = time.monotonic()
                others = [server for number, server in servers.items() if number != victim]
                before = [len(server.said) for server in others]
                eventually("the others go on", lambda: all(len(o.said) > b + 1 for o, b in zip(others, before)))
                pauses.append(time.monotonic() - killed)
                numbers += servers[victim].said
                servers[victim] = start(victim)
            numbers += [number for server in servers.values() for number in server.said]
        finally:
            for server in servers.values():
                server.kill()
    print(f"examples: replicated_counter: {len(numbers)} numbers from three processes that were killed in turn; the others "
          f"went on within {max(pauses):.2f} s")
    if len(set(numbers)) != len(numbers) or (JUDGE_TIMING and max(pauses) > TAKES_OVER):
        raise ValueError("a number came twice, or that took too long")


def main():
    for name, expected in ALONE.items():
        run_alone(name, expected)
    with tempfile.NamedTemporaryFile("w+") as log:
        agent = Agent(["-dev"], log)
        try:
            url = f"http://127.0.0.1:{agent.port}"
            run_alone("anywhere", "anywhere on 127.0.0.1:8080", url)
            elect(url)
            count()
        finally:
            agent.process.kill()
            agent.process.wait()


if __name__ == "__main__":
    try:
        main()
    except (ValueError, OSError, subprocess.TimeoutExpired) as problem:
        print(f"examples: {problem}", file=sys.stderr)
        sys.exit(1)
