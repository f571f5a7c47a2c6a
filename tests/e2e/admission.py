#!/usr/bin/env python3
"""While callers without a valid token hold all that they can, a caller with one is served. It walks the tables of routes, RPC
methods and gRPC services, at a server and a client agent with capped memory and disk. Needs root.

    tests/e2e/admission.py [SCENARIO...]
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import resource
import select
import signal
import socket
import struct
import sys
import threading
import time
import uuid

from closed_doors import STRANGER, routes
from harness.agent import DAEMON
from harness.check import PATIENCE, Run, eventually, expect, step, until
from harness.cluster import DEFAULT_DENY, PATIENT, ROOT_TOKEN, agent_flags, call, run_scenarios, spawn, wait_for
from harness.network import attempt, connect, exchange
from harness.process import run as command
from rpc import Caller, pack

SERVER, CLIENT = "127.0.0.11", "127.0.0.12"
FEW_FILES = 512  # also bounds the HTTP and gRPC connections
NEVER = 1 << 40  # an index
WAITS = f"/v1/catalog/nodes?index={NEVER}"
TCP_TABLE = pathlib.Path("/proc/net/tcp")
LIVE = "/v1/internal/ui/live"


def names_in(pattern, *folders):
    sources = [path for folder in folders for path in pathlib.Path(folder).rglob("*") if path.suffix in (".h", ".cc")]
    return sorted({name for path in sources for name in re.findall(pattern, path.read_text(encoding="utf-8"))})


ROUTES = [(method, pattern + "x" * pattern.endswith("/")) for pattern, methods in routes() for method in methods]
RPC_METHODS = names_in(r'"([A-Z]\w+\.[A-Z]\w+)"', "lib/cluster/rpc")
GRPC_METHODS = names_in(r'"(/[a-z][a-z0-9.]*\.[A-Z]\w+/\w*)"', "lib/cluster", "lib/frontend", "lib/model")


def start(address, *flags, files=4096, sink="", per_address=0, inherited=0):
    """An agent with 2 GiB of memory, whose state and logs share a disk of 48 MiB. It starts with `inherited` open files."""
    os.mkdir(address)
    command("mount", "-t", "tmpfs", "-o", "size=48m", "tmpfs", address)
    role = ["-server", "-bootstrap", PATIENT] if address == SERVER else [f"-retry-join={SERVER}"]
    agent = spawn(address, "bash", "-c", f'for _ in $(seq {inherited}); do exec {{file}}</dev/null; done; exec "$@"', "-",
                  "prlimit", f"--nofile={files}", f"--data={2 << 30}", DAEMON, "agent", "-ui", "-grpc-port=8502", *role,
                  *agent_flags(address.replace(".", "-"), address, address), DEFAULT_DENY, f"-log-file={address}/agent.txt",
                  '-hcl=acl { token_ttl = "1s" } performance { event_loops = 2 }',
                  f"-hcl=limits {{ http_max_conns_per_client = {per_address} }}",
                  f'-hcl=audit {{ enabled = true sink "main" {{ path = "{address}/audit.json" {sink} }} }}', *flags)
    wait_for("the agent", lambda: call(address, "kv/x", 1))
    return agent


def audit_lines(address):
    texts = [path.read_text() for path in sorted(pathlib.Path(address).glob("audit*.json"))]
    return [line for text in texts for line in text[:text.rfind("\n") + 1].splitlines()]


@contextlib.contextmanager
def doomed_token():
    """Yields a token that may read everything, and then deletes it."""
    token = call(SERVER, "acl/token", {"Policies": [{"Name": "builtin/global-read-only"}]})
    yield token["SecretID"]
    expect("the deletion", attempt(SERVER, "DELETE", f"/v1/acl/token/{token['AccessorID']}?token={ROOT_TOKEN}").status, 200)


class Crowd(contextlib.ExitStack):
    """Connections that stay open."""

    def send(self, address, port, data, source=""):
        line = self.enter_context(socket.create_connection((address, port), PATIENCE, (source, 0)))
        with contextlib.suppress(ConnectionError):
            line.sendall(data)
        return line

    def ask(self, address, token, path, method="GET", source=""):
        head = f"{method} {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\nX-Consul-Token: {token}\r\n"
        return self.send(address, 8500, head.encode() + b"Content-Length: 2\r\n\r\n{}", source)


def read_until(line, wanted):
    data, deadline = b"", time.monotonic() + PATIENCE
    with contextlib.suppress(OSError):
        while not re.search(wanted, data) and time.monotonic() < deadline and (piece := line.recv(4096)):
            data += piece
    return data


def still_open(lines, seconds):
    """The keys of those connections that the agent does not close in this time."""
    left, poll, deadline = {line.fileno(): key for key, line in lines.items()}, select.poll(), time.monotonic() + seconds
    for number in left:
        poll.register(number, select.POLLRDHUP)
    while left and (rest := deadline - time.monotonic()) > 0:
        for number, _ in poll.poll(rest * 1000):
            poll.unregister(number)
            del left[number]
    return list(left.values())


def unanswered(lines):
    """The keys of the requests that wait. A quiet second counts only once both agents have answered a later request."""
    while True:
        eventually("a read through both agents", lambda: call(CLIENT, "kv/x"))
        left = still_open(lines, 1)
        if len(left) == len(lines):
            return left
        lines = {key: lines[key] for key in left}


def first_result(address, path, token=ROOT_TOKEN):
    with Crowd() as crowd:
        return read_until(crowd.ask(address, token, path), rb'"watch".*\n')


def expect_served(address, what):
    eventually(f"a write while {what}", lambda: call(address, "kv/served", 1))
    for path in ("/v1/watch?path=/v1/kv/served", f"{LIVE}?watch=1+service+-+s{time.monotonic_ns()}"):
        eventually(f"{path} while {what}", lambda path=path: b'"version"' in first_result(address, path))


def blocking_routes(address):
    """Each route, with the parameters that make it wait if it can."""
    call(address, "agent/service/register", {"Name": "x"})
    special = {"/v1/agent/service/x": "hash=" + call(address, "agent/service/x")["ContentHash"],
               "/v1/event/list": "index=" + attempt(address, "GET", "/v1/event/list").headers["X-Consul-Index"]}
    return [(address, f"{path}?{special.get(path, f'index={NEVER}')}", method) for method, path in ROUTES]


def http_routes():
    for address in (SERVER, CLIENT):
        start(address, files=2 * FEW_FILES)
    everything = blocking_routes(SERVER) + blocking_routes(CLIENT)

    def ask_all(crowd, token, requests):
        return {(address, path, method): crowd.ask(address, token, path, method) for address, path, method in requests}

    with step("requests without a token give way, and cut off no blocking query"), Crowd() as crowd:
        waiting = [crowd.ask(address, ROOT_TOKEN, "/v1/kv/awaited?index=" + attempt(
            address, "GET", f"/v1/kv/awaited?token={ROOT_TOKEN}").headers["X-Consul-Index"]) for address in (SERVER, CLIENT)]
        held = unanswered(ask_all(crowd, "", everything))
        expect("many routes wait", len(held) > 40, seen=held)
        ask_all(crowd, "", held * (4 * FEW_FILES // len(held)))
        for address in (SERVER, CLIENT):
            expect_served(address, "all routes wait")
        call(SERVER, "kv/awaited", 1)
        expect("the blocking queries", all(b"X-Consul-Index" in read_until(line, b"\r\n\r\n") for line in waiting))
    with Crowd() as crowd:
        unknown = unanswered(ask_all(crowd, STRANGER, everything))
    with step("requests with an unknown token give way"):
        for request in unknown:
            with Crowd() as crowd:
                ask_all(crowd, STRANGER, [request] * FEW_FILES)
                expect_served(request[0], f"{request} waits")
    with step("a deleted token keeps no more than an unknown one"), Crowd() as crowd:
        with doomed_token() as token:
            lines = ask_all(crowd, token, [request for request in everything if request[2] == "GET" and request not in unknown])
            expect("many routes wait", len(still_open(lines, 1)) > 80)
        expect("requests that outlast their token", still_open(lines, PATIENCE), [])


def add_watches(address, stream, token, batch):
    """Returns how many were refused. Their long paths take 8 places each."""
    additions = [{"ID": batch * 512 + number + 1, "Path": f"/v1/kv/{'k' * 3600}{number}"} for number in range(512)]
    reply = attempt(address, "POST", f"/v1/watch/{stream}", {"Add": additions}, {"X-Consul-Token": token})
    return len(reply.value) if reply.status == 200 else len(additions)


def streams():
    start(SERVER)
    start(CLIENT)
    for address in (SERVER, CLIENT):
        with step(f"{address}: pages with an unknown or a deleted token"), Crowd() as crowd:
            with doomed_token() as token:
                for secret in [STRANGER] * 256 + [token] * 256:
                    read_until(crowd.ask(address, secret, LIVE), b"\n")
            expect_served(address, "pages are open")
        with step(f"{address}: subscriptions of pages"), Crowd() as crowd:
            expect_served(address, "pages close")
            for page in range(16):
                wishes = "&".join(f"watch={n}+service+-+{page}-{n}" for n in range(64))
                read_until(crowd.ask(address, "", f"{LIVE}?{wishes}"), b"\n")
            expect_served(address, "pages subscribe")
            expect("the error on a page", b"too many watches" in first_result(address, f"{LIVE}?watch=1+service+-+more", ""))
        with step(f"{address}: log streams"), Crowd() as crowd:
            policy = call(SERVER, "acl/policy", {"Name": address[-2:], "Rules": 'agent_prefix "" { policy = "read" }'})
            call(SERVER, "acl/token/00000000-0000-0000-0000-000000000002", {"Policies": [{"ID": policy["ID"]}]})
            for token in [""] * 64 + [ROOT_TOKEN]:
                head = read_until(crowd.ask(address, token, "/v1/agent/monitor"), b"\n")
            expect("the stream with a token", b" 200 " in head, seen=head)
    with step("failed watches of a stream that is not read"), Crowd() as crowd:
        stream = re.search(rb'"stream":"(.*?)"', read_until(crowd.ask(SERVER, "", "/v1/watch"), b'"}'))[1].decode()
        # The errors without a token name the keys, and so fill the socket.
        expect("a limit", any(add_watches(SERVER, stream, STRANGER * (batch > 5), batch) for batch in range(30)))
        expect_served(SERVER, "watches have failed")
        path = "/v1/watch?path=/v1/catalog/nodes"
        eventually("their places are free", lambda: b'"version"' in first_result(SERVER, path, ""))


def rpc_calls(requests, **more):
    """A yamux connection with a blocking call for each method and token."""
    data = [b"\x04"]
    for stream, (method, token) in zip(itertools.count(1, 2), requests):
        arguments = {"Datacenter": "dc1", "Token": token, "MinQueryIndex": NEVER, **more}
        message = pack({"ServiceMethod": method, "Seq": 1}) + pack(arguments)
        data.append(struct.pack(">BBHII", 0, 0, 1, stream, len(message)) + message)
    return b"".join(data)


def gauge(name):
    return next((row["Value"] for row in call(SERVER, "agent/metrics")["Gauges"] if row["Name"].endswith(name)), 0)


def rpc_methods():
    start(SERVER)
    with step("blocking queries"), Crowd() as crowd:
        expect("the table of methods", len(RPC_METHODS) > 100)
        walk = rpc_calls(itertools.product(RPC_METHODS, ("", STRANGER)))
        flood = rpc_calls([("Catalog.ListNodes", ""), ("ConnectCA.Roots", STRANGER)] * 6400)
        call(SERVER, "connect/ca/roots")
        lines = [crowd.send(SERVER, 8300, data) for data in [walk] + [flood] * 4]

        def ask(token, method="Catalog.ListNodes"):
            return str(Caller(SERVER, 8300).call(method, Datacenter="dc1", Token=token, MinQueryIndex=NEVER, MaxQueryTime=1000))

        def is_full():
            for line in select.select(lines, [], [], 0)[0]:
                line.recv(1 << 20)
            return "too many" in ask("")

        eventually("the open half is taken", is_full, 30)
        last = crowd.send(SERVER, 8300, rpc_calls(itertools.product([*RPC_METHODS, "Last.Call"], ("", STRANGER))))
        read_until(last, b"Last")
        for method in RPC_METHODS:
            if re.search("List|Roots|Get|Nodes|Dump", method):
                expect(f"{method} with a token", "too many" not in ask(ROOT_TOKEN, method))
        expect("no method has taken from the reserved half", gauge("queries_waiting") <= 50_000)
        expect_served(SERVER, "RPC calls wait")
    with step("snapshot connections"), Crowd() as crowd:
        def save(token):
            return crowd.send(SERVER, 8300, b"\x05" + pack({"Op": 0, "Datacenter": "dc1", "Token": token}))

        for token in ("", STRANGER) * 2:
            crowd.send(SERVER, 8300, b"\x05")
            read_until(save(token), b"Error")
        expect("an archive", b"\x1f\x8b" in read_until(save(ROOT_TOKEN), b"\x1f\x8b"))


def grpc_calls(requests):
    """An HTTP/2 connection with a call for each path, token and message; None stands for a message that never comes."""
    def frame(kind, flags, stream, payload):
        return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload

    data = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"")
    for stream, (path, token, message) in zip(itertools.count(1, 2), requests):
        fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "a", "content-type": "application/grpc",
                  "x-consul-token": token}
        block = "".join(f"\0{len(name):c}{name}{len(text):c}{text}" for name, text in fields.items())
        data += frame(1, 4, stream, block.encode())
        if message is not None:
            data += frame(0, 1, stream, struct.pack(">BI", 0, len(message)) + message)
    return data


def subscription(token):
    return b"\x08\x01\x1a%c%s\x52\x08\x0a\x06consul" % (len(token), token.encode())


def subscribe(crowd, source=""):
    request = ("/subscribe.StateChangeSubscription/Subscribe", "", subscription(ROOT_TOKEN))
    line = crowd.send(SERVER, 8300, b"\x08" + grpc_calls([request]), source)
    expect("a subscription", b"serfHealth" in read_until(line, b"serfHealth"))
    return line


def grpc_services():
    start(SERVER, files=FEW_FILES)
    expect("the table of services", len(GRPC_METHODS) > 12)
    roots = grpc_calls([("/hashicorp.consul.connectca.ConnectCAService/WatchRoots", ROOT_TOKEN, b"")])
    with step("the gRPC port"), Crowd() as crowd:
        watching = crowd.send(SERVER, 8502, roots)
        expect("the roots", b"CERTIFICATE" in read_until(watching, b"CERTIFICATE"))
        with doomed_token() as token:
            walk = grpc_calls(itertools.product(GRPC_METHODS, ("", STRANGER, token), (b"", None)))
            for _ in range(FEW_FILES):
                crowd.send(SERVER, 8502, walk)
        eventually("a new call", lambda: b"CERTIFICATE" in read_until(crowd.send(SERVER, 8502, roots), b"CERTIFICATE"), 30, 0.2)
        expect("the earlier call", still_open({"open": watching}, 0.1), ["open"])
    with step("the server port"), Crowd() as crowd:
        for token in ("", STRANGER):
            calls = list(itertools.product(GRPC_METHODS, [token], (subscription(token), None)))
            crowd.send(SERVER, 8300, b"\x08" + grpc_calls(calls * 60))
        subscribe(crowd)


def rpc_is_served(caller, token=ROOT_TOKEN):
    with contextlib.suppress(OSError, EOFError):
        return "Nodes" in caller.call("Catalog.ListNodes", Datacenter="dc1", Token=token)
    return False


def saves_snapshot():
    return attempt(SERVER, "GET", f"/v1/snapshot?token={ROOT_TOKEN}", timeout=2).status == 200


def open_watches(crowd, token, count):
    """Returns how many were served before the first that was not."""
    return next((n for n in range(count) if b" 200 " not in read_until(crowd.ask(SERVER, token, "/v1/watch"), b"\n")), count)


def open_files():
    agent = start(SERVER, files=FEW_FILES)

    def expect_room_for_watches(crowd):
        expect("watches", open_watches(crowd, ROOT_TOKEN, FEW_FILES * 3 // 4), FEW_FILES * 3 // 4)

    with step("one port may use the file descriptors that the others leave"), Crowd() as crowd:
        expect_room_for_watches(crowd)
    with step("a request that gives way gets 429"), Crowd() as crowd:
        until("the earlier connections have ended", lambda: gauge("http.connections") < 3)
        first = [crowd.ask(SERVER, "", WAITS) for _ in range(16)]  # some on each event loop
        until("they wait", lambda: gauge("queries_waiting") >= len(first))
        for _ in range(FEW_FILES):
            read_until(crowd.ask(SERVER, "", "/v1/watch"), b"\n")
        ended = select.select(first, [], [], PATIENCE)[0]
        expect("the statuses", {read_until(line, b"\n")[:12] for line in ended}, {b"HTTP/1.1 429"})
    with step("a burst waits while others give way"), Crowd() as crowd:
        open_watches(crowd, "", FEW_FILES)
        agent.send_signal(signal.SIGSTOP)
        burst = [crowd.ask(SERVER, ROOT_TOKEN, "/v1/kv/x") for _ in range(120)]
        agent.send_signal(signal.SIGCONT)
        expect("the statuses", {read_until(line, b"\n")[:12] for line in burst}, {b"HTTP/1.1 200"})
    with step("all ports together leave file descriptors"), Crowd() as crowd:
        earlier = Caller(SERVER, 8300)
        expect("an RPC call", rpc_is_served(earlier))
        for number in range(FEW_FILES):
            crowd.send(SERVER, 8300, b"\0", f"127.0.{1 + number // 200}.{1 + number % 200}")
            crowd.send(SERVER, 8502, grpc_calls([]))
            crowd.send(SERVER, 8600, b"")
            crowd.ask(SERVER, "", WAITS)
        eventually("a snapshot", saves_snapshot, 4)
        eventually("a new RPC connection", lambda: rpc_is_served(Caller(SERVER, 8300)))
        expect("the earlier one", rpc_is_served(earlier))
        until("the ports have accepted all", lambda: not any(
            row[3] == "0A" and not row[4].endswith(":00000000") for row in map(str.split, TCP_TABLE.read_text().splitlines())))
        eventually("a write", lambda: call(SERVER, "kv/served", 1))
        expect_room_for_watches(crowd)


def other_files():
    start(SERVER, f"-recursor={CLIENT}", '-hcl=dns_config { recursor_timeout = "1m" }', files=FEW_FILES, inherited=150)
    with step("the files of the rest of the process count"), Crowd() as crowd:
        expect("newcomers", open_watches(crowd, "", FEW_FILES), FEW_FILES)
        expect("a snapshot", saves_snapshot())
    with step("HTTP callers leave file descriptors to the server port"), Crowd() as crowd:
        expect("a limit", 250 < open_watches(crowd, ROOT_TOKEN, FEW_FILES) < FEW_FILES)
        for _ in range(5):
            subscribe(crowd)
        eventually("the warning", lambda: "refusing connections" in pathlib.Path(f"{SERVER}.log").read_text())
    with step("queries to a silent recursor leave file descriptors"), Crowd() as crowd:
        recursor, asker = (crowd.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(2))
        eventually("a snapshot", saves_snapshot)
        until("the earlier connections have ended", lambda: gauge("http.connections") < 3)
        recursor.bind((CLIENT, 53))
        for number in range(FEW_FILES):
            asker.sendto(struct.pack(">6H", number, 256, 1, 0, 0, 0) + b"\4t%03d\0\0\1\0\1" % number, (SERVER, 8600))
            select.select([recursor, asker], [], [], PATIENCE)[0][0].recv(512)
        expect("their sockets", len(TCP_TABLE.with_name("udp").read_text().splitlines()) < FEW_FILES // 3)


def server_port():
    start(SERVER, "-hcl=limits { rpc_max_conns_per_client = 4 }")
    with step("RPC connections without a valid token give way to others from their address"):
        callers = [Caller(SERVER, 8300) for _ in range(4)]
        with doomed_token() as token:
            served = [rpc_is_served(*pair) for pair in zip(callers, (ROOT_TOKEN, "", STRANGER, token), strict=True)]
            expect("the first calls", served, [True, True, False, True])

        def add_caller():
            callers.append(Caller(SERVER, 8300))
            return rpc_is_served(callers[-1])

        for _ in range(3):
            eventually("a newcomer with a token", add_caller)
        expect("the limit holds for them", add_caller(), False)
        expect("the earlier connections", [rpc_is_served(one) for one in callers[:4]], [True, False, False, False])

    def survivors(crowd, source, lines):
        silent = [crowd.send(SERVER, 8300, b"\0", source) for _ in range(8)]
        expect("a silent connection gives way", still_open({"third": silent[2]}, PATIENCE), [])
        return still_open(lines, 0.1)

    with step("subscriptions and snapshots with a token do not give way"), Crowd() as crowd:
        restore = b"\x05" + pack({"Op": 1, "Datacenter": "dc1", "Token": ROOT_TOKEN})
        lines = {"snapshot": crowd.send(SERVER, 8300, restore, "127.0.1.1"), "subscription": subscribe(crowd, "127.0.1.1")}
        expect("the open ones", survivors(crowd, "127.0.1.1", lines), list(lines))
    with step("nor does a shared connection when one of its tokens is deleted"), Crowd() as crowd:
        with doomed_token() as token:
            calls = rpc_calls([("Catalog.ListNodes", ROOT_TOKEN), ("Catalog.ListNodes", token), ("Last.Call", "")])
            read_until(line := crowd.send(SERVER, 8300, calls, "127.0.1.2"), b"Last")
        time.sleep(1)  # between two checks of the tokens
        expect("the open ones", survivors(crowd, "127.0.1.2", {"shared": line}), ["shared"])
    for number, method in enumerate(("Operator.RaftGetConfiguration", "Internal.KeyringOperation", "ACL.Learn")):
        with step(f"nor does {method} with a valid token"), Crowd() as crowd:
            source, lines = f"127.0.2.{number + 1}", {}
            for token in ROOT_TOKEN, STRANGER:
                calls = rpc_calls([(method, token), ("Last.Call", "")], Operation="list", Duration=60 * 10**9)
                lines[token] = crowd.send(SERVER, 8300, calls, source)
                read_until(lines[token], b"Last")
            expect("the open ones", survivors(crowd, source, lines), [ROOT_TOKEN])
    with step("nor do the calls of a server"), Crowd() as crowd:
        read_until(line := crowd.send(SERVER, 8300, rpc_calls([("Status.Ping", "")]), SERVER), b"Ping")
        expect("the open ones", survivors(crowd, SERVER, {"calls": line}), ["calls"])


def former_server():
    start(SERVER, "-hcl=limits { rpc_max_conns_per_client = 12 }")
    other = start(CLIENT, "-server", "-serf-wan-port=-1")
    with step("the address of a server that has left has the usual limit"), Crowd() as crowd:
        crowd.ask(CLIENT, ROOT_TOKEN, "/v1/agent/leave", "PUT")
        until("it has left", lambda: any(member["Status"] == 3 for member in call(SERVER, "agent/members")))
        other.kill()
        until("it is no peer", lambda: len(call(SERVER, "operator/raft/configuration")["Servers"]) == 1)
        for _ in range(12):
            subscribe(crowd, CLIENT)
        ping = rpc_calls([("Status.Ping", "")])
        eventually("a refusal", lambda: b"Ping" not in read_until(crowd.send(SERVER, 8300, ping, CLIENT), b"Ping"))


def logins():
    start(SERVER, files=FEW_FILES // 2)
    with step("logins at a silent provider leave file descriptors"), Crowd() as crowd:
        provider = crowd.enter_context(socket.create_server((SERVER, 0), backlog=FEW_FILES))
        jwt = "e30.e30.AAAA"
        wait_for("a root", lambda: call(SERVER, "connect/ca/roots")["Roots"])
        config = {"Host": f"https://{SERVER}:{provider.getsockname()[1]}", "ServiceAccountJWT": jwt,
                  "CACert": call(SERVER, "connect/ca/roots")["Roots"][0]["RootCert"]}
        expect("the method", bool(call(SERVER, "acl/auth-method", {"Name": "k", "Type": "kubernetes", "Config": config})))
        flood = rpc_calls([("ACL.Login", "")] * 300, Auth={"AuthMethod": "k", "BearerToken": jwt})
        replies = read_until(line := crowd.send(SERVER, 8300, flood), b"concurrent logins")
        expect("a limit", b"concurrent logins" in replies)
        expect("a snapshot", saves_snapshot())
        provider.close()  # logins that have yet to connect count too, until they fail
        while replies.count(b"ServiceMethod") < 300:
            expect("the logins end", bool(more := read_until(line, b"(?s).")))
            replies += more
    with step("also when callers with a token hold most"), Crowd() as crowd:
        provider = crowd.enter_context(socket.create_server((SERVER, 0), backlog=FEW_FILES))
        config["Host"] = f"https://{SERVER}:{provider.getsockname()[1]}"
        expect("the method", bool(call(SERVER, "acl/auth-method/k", {"Name": "k", "Type": "kubernetes", "Config": config})))
        expect("watches", open_watches(crowd, ROOT_TOKEN, 180), 180)
        expect("a limit", b"concurrent logins" in read_until(crowd.send(SERVER, 8300, flood), b"concurrent logins"))
        expect("a snapshot", saves_snapshot())


def process_monitors():
    start(SERVER, '-hcl=acl { default_policy = "allow" }')
    with step("process monitors"), socket.socket(type=socket.SOCK_DGRAM) as beacon:
        beacon.bind(("127.0.0.1", 0))
        connection, port, proof = connect(SERVER), beacon.getsockname()[1], "p" * 16

        def monitor(token):
            session = exchange(connection, "PUT", "/v1/session/create", {"NodeChecks": []}).value["ID"]
            with Crowd() as crowd:
                line = crowd.ask(SERVER, token, f"/v1/session/monitor/{session}?port={port}&proof={proof}", "PUT")
                if beacon in select.select([beacon, line], [], [], PATIENCE)[0]:
                    beacon.sendto(proof.encode(), beacon.recvfrom(64)[1])
                return int(read_until(line, b"\n").split()[1])

        expect("a limit", any(monitor("") == 429 for _ in range(1025)))
        expect("one with a token", monitor(ROOT_TOKEN), 200)


def shared_address():
    start(SERVER, per_address=20)
    with step("connections without a valid token do not lock out their address"), Crowd() as earlier:
        waiting = earlier.ask(SERVER, ROOT_TOKEN, WAITS)
        for request in (f"GET {WAITS} HTTP/1.1", f"GET /v1/status/leader?token={STRANGER} HTTP/1.1"):
            with Crowd() as crowd:
                for _ in range(30):
                    crowd.send(SERVER, 8500, f"{request}\r\nHost: a\r\n\r\n".encode())
                expect_served(SERVER, f"{request} holds the address")
        expect("the blocking query", still_open({"open": waiting}, 0.1), ["open"])
    with step("new connections do not either"), Crowd() as crowd:
        for _ in range(20):
            crowd.ask(SERVER, "", WAITS, source="127.0.1.1")
        expect("a read", b" 200 " in read_until(crowd.ask(SERVER, ROOT_TOKEN, "/v1/kv/x", source="127.0.1.1"), b"\n"))
    with step("a newcomer without a token displaces nobody"), Crowd() as crowd:
        head = f"PUT /v1/kv/x?token={ROOT_TOKEN} HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n"
        uploads = {number: crowd.send(SERVER, 8500, head.encode() + b"1", "127.0.1.2") for number in range(20)}
        still_open(uploads, 1.5)
        expect("its status", b" 429 " in read_until(crowd.ask(SERVER, "", "/v1/kv/x", source="127.0.1.2"), b"\n"))
        for line in uploads.values():
            line.sendall(b"2")
            expect("an upload", b" 200 " in read_until(line, b"\n"))
    with step("callers with a token still get 429"), Crowd() as crowd:
        time.sleep(0.5)
        still_open({number: crowd.ask(SERVER, ROOT_TOKEN, WAITS) for number in range(30)}, 1.5)
        expect("the status", attempt(SERVER, "GET", f"/v1/kv/x?token={ROOT_TOKEN}").status, 429)


def http_memory():
    start(SERVER, '-hcl=http_config { write_timeout = "10m" }')
    value = "v" * 500_000
    with step("incomplete requests"), Crowd() as crowd:
        for _ in range(300):
            crowd.send(SERVER, 8500, f"PUT /v1/kv/x HTTP/1.1\r\nHost: a\r\nContent-Length: 500001\r\n\r\n{value}".encode())
        expect("large writes", all(call(SERVER, f"kv/large/{number}", value) for number in range(8)))
    with step("unread responses"), Crowd() as crowd:
        pathlib.Path("/proc/sys/net/ipv4/tcp_wmem").write_text("4096 16384 65536")  # of this scenario's network
        for _ in range(64):  # further connections are spread over the event loops
            crowd.send(SERVER, 8500, b"")
        downloads = [crowd.ask(SERVER, ROOT_TOKEN, f"/v1/kv/large/{number}") for number in range(8)]
        time.sleep(1.5)
        body = json.dumps([{"KV": {"Verb": "set", "Key": "<" * 3900}}] * 128)  # its refusal has 3 MB
        request = f"PUT /v1/txn HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n{body}"
        for _ in range(95):
            read_until(crowd.send(SERVER, 8500, request.encode()), b"\n")
        expect("a new response", len(call(SERVER, "kv/large/?recurse") or []), 8)
        expect("the earlier responses", [line.makefile("rb").read()[-1:] for line in downloads], [b"]"] * 8)


def rpc_buffers():
    start(SERVER, "-hcl=limits { rpc_max_conns_per_client = 0 }")
    start(CLIENT)
    with step("incomplete RPC requests give way"), Crowd() as crowd:
        for size in [4 << 20] * 64 + [1 << 17] * 80:
            crowd.send(SERVER, 8300, b"\x00\xdb" + struct.pack(">I", size + 1) + bytes(size))
            time.sleep(0.02)
        expect("writes through a client", [call(CLIENT, "kv/large", "v" * 500_000) for _ in range(2)], [True] * 2)


def default_allow():
    start(SERVER, '-hcl=acl { default_policy = "allow" }', sink="rotate_bytes = 20000")
    with step("what the anonymous token may do is recorded, even when refusals are only counted"):
        for _ in range(400):
            call(SERVER, "kv/x", 1, token=STRANGER)
        for _ in range(3):
            session = attempt(SERVER, "PUT", "/v1/session/create", {"NodeChecks": []}).value["ID"]
            attempt(SERVER, "PUT", f"/v1/session/destroy/{session}")
        eventually("the lines", lambda: sum('"session.delete"' in line for line in audit_lines(SERVER)) == 3)


def client_rate():
    start(SERVER)
    known, new = (call(SERVER, "acl/token", {"Policies": [{"Name": "builtin/global-read-only"}]})["SecretID"] for _ in range(2))
    start(CLIENT, "-hcl=limits { rpc_rate = 0.001 rpc_max_burst = 100 }")

    def read(token):
        return attempt(CLIENT, "GET", f"/v1/kv/x?token={token}").status

    with step("the RPC rate of a client agent"):
        owner = call(SERVER, "acl/token", {"ServiceIdentities": [{"ServiceName": "web"}]})["SecretID"]
        call(CLIENT, "agent/service/register", {"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}, token=owner)
        eventually("the service", lambda: call(SERVER, "health/service/web?passing"))
        expect("the first read", read(known), 200)
        expect("the limit", [read(token) for token in ["", STRANGER] * 60][-2:], [429] * 2)
        expect("a token that the agent has not seen", read(new), 200)
        expect("invented tokens", [read(f"invented-{number}") for number in range(20)][-1], 429)
        expect("tokens that it has seen", [read(known), read(new)], [200] * 2)
        expect("their limit", [read(known) for _ in range(20)][-1], 429)
        time.sleep(1)  # the agent forgets the owner's token
        expect("a health report", attempt(CLIENT, "PUT", f"/v1/agent/check/fail/service:web?token={owner}").status, 200)
        eventually("the agent's own sync", lambda: call(SERVER, "health/service/web?passing") == [])


def invented_tokens():
    server = start(SERVER)
    tokens = [call(SERVER, "acl/token", {"Policies": [{"Name": "global-management"}]})["SecretID"] for _ in range(21)]
    start(CLIENT, "-hcl=limits { rpc_rate = 100 rpc_max_burst = 100 }")
    limited, done = threading.Event(), threading.Event()

    def flood(waits):
        deadline = time.monotonic() + PATIENCE
        for _ in range(150):  # fewer calls than may wait, however slow the server is
            if done.is_set() or time.monotonic() > deadline:
                break
            with Crowd() as crowd:
                lines = [crowd.ask(CLIENT, uuid.uuid4(), "/v1/kv/x", method) for method in ("GET", "PUT") * 50]
                if waits and b" 429 " in b"".join(read_until(line, b"\n") for line in lines):
                    limited.set()

    with step("new tokens are served during a flood of invented ones"), concurrent.futures.ThreadPoolExecutor() as pool:
        floods = [pool.submit(flood, waits) for waits in (True, False)]
        expect("the limit", limited.wait(PATIENCE))
        statuses = []
        for method, path in [("GET", "kv/x"), ("PUT", "kv/y"), ("GET", "agent/self"), ("GET", "catalog/nodes")] * 5:
            statuses.append(attempt(CLIENT, method, f"/v1/{path}?token={tokens.pop()}").status)
            time.sleep(0.1)  # within the rate of valid tokens
        done.set()
        for each in floods:
            each.result()
        expect("their first calls", statuses, [200] * 20)
    with step("large calls that wait keep no small one out"), Crowd() as crowd:
        server.send_signal(signal.SIGSTOP)
        for _ in range(300):
            head = f"PUT /v1/kv/x?token={uuid.uuid4()} HTTP/1.1\r\nHost: a\r\nContent-Length: 200000\r\n\r\n"
            crowd.send(CLIENT, 8500, head.encode() + bytes(200_000))
        small = crowd.ask(CLIENT, tokens.pop(), "/v1/kv/x")
        server.send_signal(signal.SIGCONT)
        expect("the status", read_until(small, b"\n").split()[1], b"200")


def departed_callers():
    server = start(SERVER)
    start(CLIENT, files=FEW_FILES)
    with step("callers who hang up while their tokens are verified give way"):
        server.send_signal(signal.SIGSTOP)
        for _ in range(2 * FEW_FILES):
            with Crowd() as crowd, contextlib.suppress(ConnectionError):
                crowd.ask(CLIENT, uuid.uuid4(), "/v1/kv/x", "PUT")
        eventually("a new connection", lambda: attempt(CLIENT, "GET", "/v1/none").status == 404, 4)


def own_calls():
    start(SERVER)
    owner = call(SERVER, "acl/token", {"ServiceIdentities": [{"ServiceName": "web"}]})["SecretID"]
    start(CLIENT, "-hcl=limits { rpc_rate = 0.001 rpc_max_burst = 50 }", f'-hcl=acl {{ tokens {{ default = "{owner}" }} }}')
    with step("catalog writes of callers do not use the agent's part of the RPC rate"):
        call(CLIENT, "agent/service/register", {"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}, token="")
        eventually("the service", lambda: call(SERVER, "health/service/web?passing"))
        node = {"Node": "x", "Address": SERVER}
        statuses = [attempt(CLIENT, "PUT", f"/v1/catalog/register?token={STRANGER}", node).status for _ in range(70)]
        expect("the limit", statuses[-1], 429)
        time.sleep(1)  # the agent forgets the default token
        expect("the update", attempt(CLIENT, "PUT", "/v1/agent/check/fail/service:web").status, 200)
        eventually("the agent's own sync", lambda: call(SERVER, "health/service/web?passing") == [])


def rates():
    start(SERVER, '-hcl=limits { request_limits { mode = "enforcing" read_rate = 2 write_rate = 2 } }')
    for method, refusal in (("GET", 429), ("PUT", 503)):
        with step(f"the rate of {method}"):
            statuses = [attempt(SERVER, method, f"/v1/kv/x?token={token}").status
                        for token in ["", STRANGER] * 30 + [ROOT_TOKEN] * 5]
            expect("the limit", refusal in statuses)
            expect("requests with a token", statuses[-5:], [200] * 5)


def refusals():
    start(SERVER, sink="rotate_bytes = 20000 rotate_max_files = 1")
    with step("refusals are short, are counted beyond their budget, and displace no write"), Crowd() as crowd:
        connection = connect(SERVER)
        for _ in range(20):
            exchange(connection, "PUT", "/v1/txn", [{"KV": {"Verb": "set", "Key": "<" * 3900}}] * 128)
        for _ in range(400):
            exchange(connection, "PUT", "/v1/kv/" + "k" * 500)
        for token in ("", "", STRANGER):
            for method, path in ROUTES:
                read_until(crowd.ask(SERVER, token, re.sub("/x$", f"/{STRANGER}", path), method), b"\n")
        crowd.send(SERVER, 8300, rpc_calls(itertools.product(RPC_METHODS, ("", "", STRANGER))))
        eventually("a count", lambda: any("audit.suppressed" in line for line in audit_lines(SERVER)))
        with doomed_token() as token:
            call(SERVER, "kv/last", 1, token=token)
        eventually("a refusal of a valid token", lambda: any('"last"' in line for line in audit_lines(SERVER)))
        lines = audit_lines(SERVER)
        expect("the longest line", max(map(len, lines)) <= 4096)
        rows = [json.loads(line) for line in lines]
        done = [row for row in rows if row["result"] == "ok" and row["interface"] != "agent"]
        expect("the first write", (done[0]["operation"], done[0]["target"]), ("kv.set", "x"))
        others = [row for row in done if row["accessor"] != done[0]["accessor"]]
        expect("no request evades the budget, whose rest fits one line at most", len(others) <= 1, seen=others)


def disk():
    start(SERVER)
    with step("the logs leave room for Raft"):
        def free():
            return os.statvfs(SERVER).f_bavail * os.statvfs(SERVER).f_frsize

        ballast = pathlib.Path(SERVER, "ballast")
        ballast.write_bytes(bytes(free() - (5 << 20)))
        logs = [pathlib.Path(SERVER, name) for name in ("audit.json", "agent.txt")]
        sizes = [path.stat().st_size for path in logs]
        call(SERVER, "kv/refused", 1, token=STRANGER)
        expect("a write", call(SERVER, "kv/waits", 1))
        eventually("the error", lambda: "reserved for Raft" in pathlib.Path(f"{SERVER}.log").read_text())
        expect("the sizes of the logs", [path.stat().st_size for path in logs], sizes)
        ballast.unlink()
        until("the line of the write", lambda: any('"waits"' in line for line in audit_lines(SERVER)))


SCENARIOS = {one.__name__: one for one in (http_routes, streams, rpc_methods, grpc_services, open_files, shared_address,
                                           server_port, logins, process_monitors, http_memory, rpc_buffers, default_allow,
                                           other_files, former_server, client_rate, invented_tokens, departed_callers,
                                           own_calls, rates, refusals, disk)}


def play(name):
    os.chdir(Run.folder)
    SCENARIOS[name]()


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    sys.exit(run_scenarios(sys.argv[1:] or SCENARIOS, play, keep=False))
