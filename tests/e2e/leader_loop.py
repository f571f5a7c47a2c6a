#!/usr/bin/env python3
"""The leader loop and process monitors with real processes, and the example system.

    tests/e2e/leader_loop.py [AGENT...]      AGENT: Consul or an earlier release, which must refuse fast failover
"""

import contextlib
import functools
import json
import os
import pathlib
import re
import selectors
import signal
import socket
import sys
import threading
import time

from harness.agent import BUILD, DAEMON, ROOT, Agent, choose_ports, port_flags
from harness.check import Run, eventually, expect, run_cases
from harness.process import Piped

PROOF = "0123456789abcdef"
# A session's TTL and lock delay take at least 27 s, which is longer than any wait here.


def start_agent(folder, program=DAEMON, config=""):
    with open(f"{folder}/agent.log", "wb") as log:
        arguments = ["-dev", "-log-level=info", "-hcl=disable_update_check = true\nports { grpc_tls = -1 }\n" + config]
        agent = Agent(arguments, log, program)
    eventually("the node is registered", lambda: b"serfHealth" in agent.ask("GET", "/v1/health/state/any").body)
    return agent


def candidate(port, mode="fast"):
    return Piped("a candidate", [f"{BUILD}/tests/leader_candidate", f"http://127.0.0.1:{port}", "leader", mode])


def two_candidates(agent, first_port, mode="fast"):
    first = candidate(first_port, mode)
    first.await_line("start")
    second = candidate(agent.port, mode)
    eventually("both have a session", lambda: len(agent.get("/v1/session/list")) == 2)
    return first, second


class Proxy:
    """Forwards TCP connections to a port of loopback."""

    def __init__(self, target):
        self.target, self.closing = target, threading.Event()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self):
        with selectors.DefaultSelector() as selector, contextlib.ExitStack() as sockets:
            selector.register(sockets.enter_context(self.listener), selectors.EVENT_READ)
            while not self.closing.is_set():
                for key, _ in selector.select(0.02):
                    if key.fileobj is self.listener:
                        near = sockets.enter_context(self.listener.accept()[0])
                        far = sockets.enter_context(socket.create_connection(("127.0.0.1", self.target)))
                        selector.register(near, selectors.EVENT_READ, far)
                        selector.register(far, selectors.EVENT_READ, near)
                    elif data := key.fileobj.recv(65536):
                        key.data.sendall(data)
                    else:
                        selector.unregister(key.fileobj)

    def close(self):
        self.closing.set()
        self.thread.join()


def check_only_death_counts(folder):
    agent = start_agent(folder)
    proxy = Proxy(agent.port)
    first, second = two_candidates(agent, proxy.port)
    holder = agent.get("/v1/kv/leader")[0]["Session"]
    for fault, cause in ("a closed proxy", proxy.close), ("a pause", lambda: first.process.send_signal(signal.SIGSTOP)):
        cause()
        time.sleep(0.7)
        expect(f"the holder after {fault}", agent.get("/v1/kv/leader")[0].get("Session"), holder)
    expect("the other candidate's output", second.said, [])
    first.kill()
    second.await_line("start")
    eventually("the dead process's session ends", lambda: len(agent.get("/v1/session/list")) == 1)


def check_handover(folder, program=DAEMON):
    agent = start_agent(folder, program)
    first, second = two_candidates(agent, agent.port, "ttl")
    expect("the exit status", first.kill(signal.SIGTERM), 0)
    expect("the key is not in its lock delay", eventually("a successor", lambda: second.said, limit=10))
    expect("the terms do not overlap", int(first.await_line("end").split()[1]) < int(second.said[0].split()[1]))


def check_refusal(folder, program):
    agent = start_agent(folder, program)
    refused = candidate(agent.port)
    expect("the cause", "cannot monitor processes" in refused.await_line("finished"), seen=refused.said)
    expect("the exit status", refused.wait_for_exit(), 1)
    expect("the sessions that are left", agent.get("/v1/session/list"), [])


def udp_port(reply):
    """A socket that answers each datagram with `reply`, until it gets an empty one."""
    port = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    port.bind(("127.0.0.1", 0))
    address = port.getsockname()

    def serve():
        with port:
            while (query := port.recvfrom(100))[0]:
                port.sendto(reply.encode(), query[1])

    def close():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.sendto(b"", address)
        thread.join()

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    return address[1], close


def check_endpoint(folder):
    agent = start_agent(folder)

    def create():
        return re.search('"ID": ?"(.*?)"', agent.ask("PUT", "/v1/session/create").text)[1]

    def monitor(session, port, proof=PROOF):
        return agent.ask("PUT", f"/v1/session/monitor/{session}?port={port}&proof={proof}").status

    bystander = create()
    stranger, close_stranger = udp_port("not the proof")
    for port, proof in ("", PROOF), ("x", PROOF), (1023, PROOF), (65536, PROOF), (stranger, "short"), (stranger, "x" * 65):
        expect(f"port {port!r} with proof {proof!r}", monitor(bystander, port, proof), 400)
    expect("an unknown session", monitor("11111111-2222-3333-4444-555555555555", stranger), 410)
    expect("another program's port", monitor(bystander, stranger), 503)
    close_stranger()
    expect("a free port", monitor(bystander, stranger), 412)

    own, close_own = udp_port(PROOF)
    sessions = [create() for _ in range(1024)]
    expect("monitors up to the limit", {monitor(session, own) for session in sessions}, {200})
    expect("one more", monitor(bystander, own), 429)
    expect("prolonging at the limit", monitor(sessions[0], own), 200)
    expect("a refused replacement, which must keep the monitor", monitor(sessions[0], stranger, PROOF[::-1]), 412)
    close_own()
    eventually("only the monitored sessions end", lambda: [s["ID"] for s in agent.get("/v1/session/list")] == [bystander])


def check_revoked_token(folder):
    agent = start_agent(folder, config='acl { enabled = true default_policy = "allow" tokens { initial_management = "root" } }')
    root = {"X-Consul-Token": "root"}
    token = json.loads(agent.ask("PUT", "/v1/acl/token", {}, root).body)
    session = json.loads(agent.ask("PUT", "/v1/session/create").body)["ID"]
    port, close = udp_port(PROOF)
    path = f"/v1/session/monitor/{session}?port={port}&proof={PROOF}"
    expect("the monitor", agent.ask("PUT", path, None, {"X-Consul-Token": token["SecretID"]}).status, 200)
    expect("the revocation", agent.ask("DELETE", f"/v1/acl/token/{token['AccessorID']}", None, root).status, 200)
    close()
    warning = f"session {session} has exited, but the agent cannot destroy the session"
    eventually("the failure is logged", lambda: warning in pathlib.Path(folder, "agent.log").read_text())


def check_example_system(folder):
    ports = choose_ports()
    system = Piped("the system", [f"{ROOT}/examples/run_greeters.sh", *port_flags(ports)],
                   env={**os.environ, "DISCOVERYD": DAEMON, "GREETER": f"{BUILD}/tests/greeter", "HTTP_PORT": str(ports["http"])})

    Run.cleanup.callback(system.kill, signal.SIGTERM)  # lets it stop its children

    def found(pattern):
        return [match[1] for line in list(system.said) if (match := re.search(pattern, line))]

    def configure(greeting):
        command = [DAEMON, "kv", "put", f"-http-addr=127.0.0.1:{ports['http']}", "greeter/config/greeting", greeting]
        expect("the exit status of kv put", Piped("kv put", command).wait_for_exit(), 0)

    eventually("all three are called", lambda: len(set(found(r"got \"Hello from (\S+)\""))) == 3)
    eventually("one leads", lambda: found(r"^(\S+): leading"))
    configure("x" * 100)
    eventually("all three refuse a bad change", lambda: len(set(found(r"^(\S+): .* is invalid"))) == 3)
    configure("Hi")
    eventually("the new greeting is used", lambda: found(r"got \"Hi from (\S+)\""))
    expect("the bad greeting was never used", found("got \"(xx)"), [])

    [leader] = found(r"^(\S+): leading")
    os.kill(int(found(rf"^{leader} has the process ID (\d+)")[0]), signal.SIGTERM)
    eventually("the leader drains", lambda: leader in found(r"^(\S+): drained"))
    eventually("another one leads", lambda: len(set(found(r"^(\S+): leading"))) == 2)
    expect("failed calls", found("(.* call failed.*)"), [])
    expect("the exit status", system.kill(signal.SIGTERM), 0)
    eventually("all three have drained", lambda: len(found(r"^(\S+): drained")) == 3)


def check_example_stop(folder):
    """The script stops even if a copy exits at the moment of the signal. It reports an agent that fails."""

    def stand_in(name, command):
        path = pathlib.Path(folder, name)
        path.write_text(f"#!/bin/sh\n{command}\n")
        path.chmod(0o755)
        return str(path)

    idle, failing = stand_in("idle", "exec sleep 90"), stand_in("failing", "sleep 0.1; exit 7")
    starting = stand_in("starting", "trap '' TERM\nexec sleep 90")  # as a copy does while it waits for its agent

    def start(agent, greeter=idle):
        variables = {**os.environ, "DISCOVERYD": agent, "GREETER": greeter}
        return Piped("the script", [f"{ROOT}/examples/run_greeters.sh"], env=variables)

    for microseconds in range(0, 400, 20):
        script = start(idle)
        copy = int(script.await_line("has the process ID").split()[-1])
        script.await_line("or kill the leader")
        time.sleep(0.02)
        os.kill(copy, signal.SIGTERM)
        moment = time.perf_counter() + microseconds / 1e6
        while time.perf_counter() < moment:
            pass
        expect("the exit status", script.kill(signal.SIGTERM), 0)
    expect("the exit status after the agent failed", start(failing, starting).wait_for_exit(), 7)


if __name__ == "__main__":
    others = {f"{case.__name__} with {program}": functools.partial(case, program=os.path.abspath(program))
              for program in sys.argv[1:] for case in (check_refusal, check_handover)}
    cases = (check_only_death_counts, check_handover, check_endpoint, check_revoked_token, check_example_system,
             check_example_stop)
    run_cases("leader-loop", others or {case.__name__: case for case in cases})
