#!/usr/bin/env python3
"""Services without an agent, at three servers with ACLs and at a -dev agent. Needs root and the program service_copy."""

import http.server
import itertools
import re
import subprocess
import threading
import time

from harness import cluster
from harness.agent import BUILD, DAEMON
from harness.check import expect, until
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN, SERVERS, call, healthy_leader, wait_for
from harness.lookups import unchanged
from harness.network import attempt
from harness.process import Piped, run

ALLOWED, FORBIDDEN = "127.0.1.1", "127.0.0.1"
TTL = 20  # seconds, of the library's session and lease
SWEEP = 3  # seconds, CopyRemover::kInterval
LIMIT = 60  # seconds, for hangs
RULES = """
service "web" { policy = "write" }
key "leader" { policy = "write" }
session "_agentless" { policy = "write" }
node "_agentless" { policy = "read" }
agent_prefix "" { policy = "read" }
"""


def setting(address):
    return f'-hcl=agentless {{ enabled = true allowed_networks = ["{address}/32"] }}'


def start_server(address):
    return cluster.start_server(address, DEFAULT_DENY, setting(ALLOWED), f'-hcl=acl {{ tokens {{ dns = "{ROOT_TOKEN}" }} }}')


class Target(http.server.BaseHTTPRequestHandler):
    """Redirects /HOST to that host."""

    def setup(self):
        self.server.was_dialed = True
        super().setup()

    def do_GET(self):
        self.send_response(200 if self.path == "/" else 302)
        self.send_header("Location", f"http://{self.path[1:]}/")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def serve(address):
    server = http.server.ThreadingHTTPServer((address, 80), Target)
    server.was_dialed = False
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def register(at, name, url, status=200, token=ROOT_TOKEN):
    body = {"Name": name, "Address": ALLOWED, "Check": {"HTTP": url, "Interval": "1s"}}
    until(f"the registration of {name}",
          lambda: attempt(at, "PUT", "/v1/agent/service/register", body, {"X-Consul-Token": token}).status, status, LIMIT)


def await_health(at, name, status, output=""):
    def health():
        checks = call(at, f"health/checks/{name}") or []
        worst = min(checks, key=lambda check: check["Status"], default=None)  # "critical" sorts first
        return worst and (worst["Node"], worst["Status"], output if output in worst["Output"] else worst["Output"])

    until(f"the health of {name}", health, ("_agentless", status, output), LIMIT)


def check_commands_and_dns():
    def command(at, words):
        until(words, lambda: run(DAEMON, *words.split(), CONSUL_HTTP_ADDR=f"{at}:8500", CONSUL_HTTP_TOKEN=ROOT_TOKEN) is not None)

    def resolve(name="db.service.consul", kind="A"):
        return run("dig", f"@{SERVERS[2]}", "-p", "8600", "+short", name, kind).split()

    command(SERVERS[0], f"services register -name=db -address={ALLOWED} -port=5432")
    until("the A record", resolve, [ALLOWED])
    _, _, port, target = wait_for("the SRV record", lambda: resolve(kind="SRV"))
    expect("its port", port, "5432")
    until("its target", lambda: resolve(target), [ALLOWED])
    for at, words, addresses in ((1, "maint -enable -service=db", []), (2, "maint -disable -service=db", [ALLOWED]),
                                 (1, "services deregister -id=db", [])):
        command(SERVERS[at], words)
        until(f"the A records after {words}", resolve, addresses)


def check_allowed_networks(forbidden):
    at = SERVERS[0]
    register(at, "literal", f"http://{FORBIDDEN}/", status=400)
    register(at, "allowed", f"http://{ALLOWED}/{ALLOWED}")
    refused = {"name": "localhost/", "redirect": f"{ALLOWED}/{FORBIDDEN}", "redirect-to-name": f"{ALLOWED}/localhost"}
    for name, target in refused.items():
        register(at, name, f"http://{target}")
    await_health(at, "allowed", "passing")
    for name in refused:
        await_health(at, name, "critical", "is not in the allowed networks")
    expect("a server dialed outside the list", not forbidden.was_dialed)


def check_dev_agent():
    """Its list has the address that the servers must not dial."""
    cluster.spawn("dev", DAEMON, "agent", "-dev", "-bind=127.0.0.1", "-grpc-port=-1", setting(FORBIDDEN))
    register("127.0.0.1", "open", "http://localhost/")
    register("127.0.0.1", "closed", "http://localhost:81/")
    await_health("127.0.0.1", "open", "passing")
    await_health("127.0.0.1", "closed", "critical", "refused")


class Library(Piped):
    """Registers the service "web" and leads."""

    def __init__(self, first, token):
        urls = ",".join(f"http://{address}:8500" for address in dict.fromkeys([first, *SERVERS]))
        super().__init__("the library", [f"{BUILD}/tests/service_copy", urls, "web1", str(TTL), token, ""], stdin=subprocess.PIPE)
        self.await_term(time.monotonic())

    def await_term(self, moment):
        """Waits until the first term has lasted beyond `moment`."""

        def has_lasted():
            self.require_running()
            terms = [line.split("\t") for line in self.said.copy() if line.startswith("term\t")]
            expect("a second term began", len({begin for _, _, begin, *_ in terms}) <= 1,
                   seen=[line for line in self.said.copy() if not line.startswith("term\t")])
            return terms and float(terms[-1][3]) > moment

        wait_for("the term lasts", has_lasted, LIMIT)

    def server_in_use(self):
        def only_peer():
            peers = set(re.findall(rf"(\S+):8500 .*pid={self.process.pid},", run("ss", "-Htnp", "state", "established")))
            return len(peers) == 1 and peers.pop()

        return wait_for("the library uses one server", only_peer, LIMIT)

    def check_reports(self, lost=None):
        for status in "critical", "passing":
            print("report", status, file=self.process.stdin, flush=True)
            await_health(next(address for address in SERVERS if address != lost), "web", status)


def scenario():
    servers = {address: start_server(address) for address in SERVERS}
    serve(ALLOWED)
    forbidden, leader, turns = serve(FORBIDDEN), healthy_leader(), itertools.cycle(SERVERS)
    wait_for("a policy",
             lambda: call(leader, "acl/policy/name/web") or call(leader, "acl/policy", {"Name": "web", "Rules": RULES}))
    token = wait_for("a token", lambda: call(leader, "acl/token", {"Policies": [{"Name": "web"}]}))["SecretID"]
    register(leader, "other", f"http://{ALLOWED}/", status=403, token=token)
    library = Library(leader, token)
    library.check_reports()

    def records():
        at = next(turns)
        lists = [call(at, f"{path}?consistent", timeout=2) for path in ("catalog/service/web", "session/list")]
        return None if None in lists else [[(row["Node"], row["CreateIndex"]) for row in rows] for rows in lists]

    first = wait_for("the instance and its session", records)
    expect("their nodes", [[node for node, _ in rows] for rows in first], [["_agentless"]] * 2)
    with unchanged("the instance and its session", records, first) as verify:
        killed = library.server_in_use()
        servers[killed].kill()
        servers[killed].wait()
        killed_at = time.monotonic()
        library.check_reports(lost=killed)
        verify()

        servers[killed] = start_server(killed)
        healthy_leader()
        swept_at = time.monotonic() + 2 * SWEEP + 1
        check_commands_and_dns()
        check_allowed_networks(forbidden)
        library.await_term(swept_at)
        verify()

        leaving = library.server_in_use()
        call(leaving, "agent/leave", {})
        expect("the exit status after a leave", servers[leaving].wait(LIMIT), 0)
        library.check_reports(lost=leaving)
        check_dev_agent()
        library.await_term(max(killed_at + TTL, time.monotonic()))
    library.process.stdin.close()
    expect("the library's exit status", library.wait_for_exit(), 0)
    until("the records after its exit", records, [[], []], LIMIT)


if __name__ == "__main__":
    cluster.run(scenario)
