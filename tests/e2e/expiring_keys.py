#!/usr/bin/env python3
"""Keys that expire, over HTTP and with the CLI.

    tests/e2e/expiring_keys.py [OLD...]

Each OLD is Consul or a discoveryd before 0.4, through which the CLI must refuse an expiry.
"""

import http.server
import json
import os
import pathlib
import re
import socketserver
import subprocess
import sys
import threading
import time

from harness import network
from harness.agent import DAEMON
from harness.cluster import SERVERS, call, healthy_leader, run, start_agent, start_server, wait_for

CLIENT, OLD, MOCK = "127.0.0.1", "127.0.0.21", "127.0.0.22"
OLD_PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:]]
NO_UPDATE_CHECK = "-hcl=disable_update_check = true"


def cli(arguments, address=CLIENT, code=0, stdin=""):
    environment = {**os.environ, "CONSUL_HTTP_ADDR": f"{address}:8500"}
    done = subprocess.run([DAEMON, *arguments.split()], env=environment, input=stdin, capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def is_absent(path, address=CLIENT):
    return network.attempt(address, "GET", f"/v1/kv/{path}").status == 404


def expiry_of(key):
    return call(CLIENT, f"kv/{key}")[0].get("ExpireAfter")


def check_expiry():
    cli("kv put -expire-after=2s permanent 1")
    cli("kv put permanent 1")
    began = time.monotonic()
    assert call(CLIENT, "kv/short/http?expire-after=2s", 1)
    written = call(CLIENT, "txn", [{"KV": {"Verb": "set", "Key": "short/txn", "ExpireAfter": "2s"}}])
    assert written["Results"][0]["KV"]["ExpireAfter"] == "2s", written
    cli("kv put -expire-after=2s short/cli 1")
    wait_for("the keys to expire", lambda: is_absent("short/?keys"))
    assert time.monotonic() - began >= 2
    assert expiry_of("permanent") is None


def check_cli():
    for text in "", "0", "30", "-1s":
        assert "Invalid -expire-after" in cli(f"kv put -expire-after={text} long/a 1", code=1)
    cli("kv put -expire-after=1h -cas -flags=7 long/a 1")
    assert "already exists" in cli("kv put -expire-after=1s -cas long/a 2", code=1)
    assert "ExpiresAt" in cli("kv get -detailed long/a")

    holder, rival = (call(SERVERS[0], "session/create", {"NodeChecks": []})["ID"] for _ in range(2))
    cli(f"kv put -expire-after=1h -acquire -session={holder} long/lock")
    assert "Did not acquire" in cli(f"kv put -expire-after=1h -acquire -session={rival} long/lock", code=1)
    cli(f"kv put -expire-after=2h -release -session={holder} long/lock")

    cli("kv put long/plain 1")
    cli("kv import -prefix=copy -", stdin=cli("kv export long/"))
    assert [expiry_of(f"copy/long/{name}") for name in ("a", "lock", "plain")] == ["1h0m0s", "2h0m0s", None]
    assert call(CLIENT, "kv/copy/long/a")[0]["Flags"] == 7


def check_refusal(address):
    rows = [{"key": "old/plain", "value": ""}, {"key": "old/a", "value": "", "expire_after": "1h"}]
    assert "does not support keys that expire" in cli("kv put -expire-after=1h old/a 1", address, code=1)
    assert "does not support keys that expire" in cli("kv import -", address, code=1, stdin=json.dumps(rows))


class AgentWithoutExpiry(http.server.BaseHTTPRequestHandler):
    """Like Consul, it ignores unknown parameters and rejects unknown fields."""

    def do_PUT(self):
        rejected = b"ExpireAfter" in self.rfile.read(int(self.headers.get("Content-Length", "0")))
        if not rejected:
            self.server.written.append(self.path)
        body = b'Failed to parse body: json: unknown field "ExpireAfter"' if rejected else b"true"
        self.send_response_only(400 if rejected else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def check_older_agents():
    with socketserver.TCPServer((MOCK, 8500), AgentWithoutExpiry) as mock:
        mock.written = []
        threading.Thread(target=mock.serve_forever, daemon=True).start()
        check_refusal(MOCK)
        mock.shutdown()
        assert not mock.written, mock.written
    for number, program in enumerate(OLD_PROGRAMS):
        agent = start_agent(f"old{number}", OLD, "-server", "-bootstrap-expect=1", NO_UPDATE_CHECK, join=(), program=program)
        wait_for("the older agent", lambda: call(OLD, "kv/probe", 1))
        check_refusal(OLD)
        assert is_absent("old/?keys", OLD)
        agent.kill()
        agent.wait()


def check_older_servers():
    """They would drop the expiry from their snapshots, and keep that state after an upgrade."""
    for number, program in enumerate(OLD_PROGRAMS):
        name, address = f"late{number}", f"127.0.0.{40 + number}"
        agent = start_agent(name, address, "-server", NO_UPDATE_CHECK, program=program)
        refusal = re.compile(rf"{address}:8300: it has feature level \d, but the cluster has used level 7")
        wait_for("the refusal", lambda r=refusal: any(r.search(log.read_text()) for log in pathlib.Path().glob("s?.log")))
        assert len(call(CLIENT, "operator/raft/configuration")["Servers"]) == len(SERVERS)
        cli("kv put -expire-after=1s beside 1")
        wait_for("an expiry beside it", lambda: is_absent("beside"))
        agent.kill()
        agent.wait()


def check_election(servers):
    leader = servers[healthy_leader()]
    began = time.monotonic()
    cli("kv put -expire-after=5s elected 1")
    leader.kill()
    wait_for("the new leader to delete the key", lambda: is_absent("elected"))
    assert time.monotonic() - began >= 5


def scenario():
    servers = {address: start_server(address) for address in SERVERS}
    start_agent("client", CLIENT)
    healthy_leader()
    wait_for("all servers to report their feature level", lambda: call(CLIENT, "kv/probe?expire-after=1s", 1))
    check_expiry()
    check_cli()
    check_older_agents()
    check_older_servers()
    check_election(servers)


if __name__ == "__main__":
    run(scenario)
