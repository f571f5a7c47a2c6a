#!/usr/bin/env python3
"""What commands print for scripts and terminals: -format=json, progress and errors. Usage: cli_output.py"""

import base64
import contextlib
import http.server
import json
import os
import pathlib
import pty
import re
import subprocess
import threading

from harness.agent import DAEMON, Agent
from harness.check import PATIENCE, Run, eventually, expect, run_cases
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN
from harness.network import request
from harness.process import environment

# Commands that change something, run something or generate a file. Every other one must take -format=json.
NOT_READING = re.compile(r"""
    .*\ (create|update|delete|clone|set|set-config|write|put|import|register|deregister|destroy|renew)
  | acl\ (bootstrap|set-agent-token) | agent | completion | connect\ (envoy|expose|grpc-bootstrap|proxy|redirect-traffic) | debug
  | event | force-leave | join | keygen | kv\ (purge-history|rollback) | leave | lock | login | logout | manual
  | operator\ raft\ (remove-peer|transfer-leader) | peering\ (establish|generate-token) | reload | secure | services\ export
  | snapshot\ (save|restore) | validate""", re.X)
ODD = 'q"b\\ <é>\t\u2028'
KEY = base64.b64encode(bytes(32)).decode()


def cli(port, *arguments, **options):
    variables = environment(CONSUL_HTTP_ADDR=f"127.0.0.1:{port}", CONSUL_HTTP_TOKEN=ROOT_TOKEN)
    return subprocess.run([DAEMON, *arguments], env=variables, timeout=PATIENCE,
                          **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options})


def read(port, command, *arguments, code=0):
    done = cli(port, *command.split(), "-format=json", *arguments)
    expect(f"the exit code of {command}", done.returncode, code, seen=done.stderr)
    return json.loads(done.stdout.decode())


def commands(*group):
    """The words and help of each command."""
    text = cli(1, *group, "-h").stdout.decode()
    listing = re.split(r"^(?:Subcommands|Available commands are):\n", text, flags=re.M)
    if len(listing) == 1:
        yield group, text
    else:
        for word in re.findall(r"^    (\S+)", listing[1], re.M):
            yield from commands(*group, word)


def every_reading_command_has_the_flag(_):
    found = dict(commands())
    expect("the walk finds the commands", len(found) > 100 and ("operator", "raft", "list-peers") in found)
    flag = "  -format=<pretty|json>\n     Output format. Default: pretty.\n"
    expect("commands without -format", [words for words, text in found.items()
                                        if flag not in text and not NOT_READING.fullmatch(" ".join(words))], [])
    for words in (words for words, text in found.items() if flag in text):
        done = cli(1, *words, "-format=xml")
        error = done.stderr.decode().partition("\n")[0]
        expect(f"{words} refuses xml", done.returncode and not done.stdout and "xml" in error and "format" in error, seen=error)


def start(folder, *flags):
    with pathlib.Path(folder, "agent.log").open("w") as log:
        agent = Agent(["-dev", "-node=n1", *flags], log)
    eventually("the node is registered", lambda: b"n1" in cli(agent.port, "catalog", "nodes").stdout)
    return agent.port


def empty_results(folder):
    port = start(folder, DEFAULT_DENY)
    for command, *arguments in (["session list"], ["kv get", "-recurse"], ["kv get", "-keys"], ["kv export"], ["maint"],
                                ["config list", "-kind=service-router"], ["catalog nodes", "-service=none"], ["peering list"],
                                ["intention match", "db"], ["acl role list"], ["acl auth-method list"],
                                ["acl binding-rule list"]):
        expect(command, read(port, command, *arguments), [])
    expect("members", read(port, "members", "-status=failed", code=2), [])
    expect("intention list", read(port, "intention list", code=2), [])
    expect("catalog services", read(port, "catalog services", "-node=none"), {})
    expect("acl learn", read(port, "acl learn", "-duration=1s", "-accessor-id=none", code=1), {})
    for words in (["kv", "get", "-format=json", "none"], ["maint", "-format=json", "-enable"],
                  ["keyring", "-format=json", f"-use={KEY}"], ["operator", "usage", "instances", "-format=json", "-connect"]):
        done = cli(port, *words)
        expect(f"{words} fails without output", (done.returncode, done.stdout, bool(done.stderr)), (1, b"", True))


def results(folder):
    port = start(folder, DEFAULT_DENY, f"-encrypt={KEY}")

    def write(*arguments, **options):
        done = cli(port, *arguments, **options)
        expect(f"{arguments}", done.returncode, 0, seen=done.stderr)
        return done.stdout.decode().strip()

    write("kv", "put", "-flags=18446744073709551615", 'a/"é', "-", input=bytes(range(256)))
    entry = read(port, "kv get", 'a/"é')
    expect("kv get", (entry["Key"], entry["Flags"], base64.b64decode(entry["Value"])), ('a/"é', 2**64 - 1, bytes(range(256))))
    expect("kv get -recurse", read(port, "kv get", "-recurse", "a"), [entry])
    expect("kv get -keys", read(port, "kv get", "-keys"), ["a/"])
    expect("watch", read(port, "watch", "-type=keyprefix", "-prefix=a")[0]["Key"], entry["Key"])

    write("services", "register", "-name=web", "-tag=b", "-tag=a")
    eventually("web is registered", lambda: read(port, "catalog services").get("web") == ["a", "b"])
    expect("catalog services -node", read(port, "catalog services", "-node=n1"), {"consul": [], "web": ["a", "b"]})
    expect("catalog nodes", [node["Node"] for node in read(port, "catalog nodes")], ["n1"])
    expect("catalog datacenters", read(port, "catalog datacenters"), ["dc1"])
    expect("usage", read(port, "operator usage instances")["dc1"]["Nodes"], 1)

    session = write("session", "create", f"-name={ODD}")
    expect("session info", read(port, "session info", session)["Name"], ODD)
    expect("session list", [row["ID"] for row in read(port, "session list")], [session])
    write("maint", "-enable", "-service=web", b"-reason=disk \xff")
    expect("maint", read(port, "maint"), [{"Type": "service", "ID": "web", "Reason": "disk \ufffd"}])

    write("intention", "create", "-deny", "web", "db")
    expect("intention get", read(port, "intention get", "web", "db")["Action"], "deny")
    expect("intention list", read(port, "intention list")[0]["SourceName"], "web")
    expect("intention match", read(port, "intention match", "db")[0]["SourceName"], "web")
    expect("intention check", read(port, "intention check", "web", "db", code=1), {"Allowed": False})
    expect("config list", read(port, "config list", "-kind=service-intentions")[0]["Sources"][0]["Name"], "web")
    expect("config read", read(port, "config read", "-kind=service-intentions", "-name=db")["Name"], "db")
    expect("connect ca", read(port, "connect ca get-config")["Provider"], "consul")
    explained = read(port, "connect explain", "web", b"d\xffb", code=2)
    expect("connect explain", (explained["Destination"], explained["Level"]), ("d\ufffdb", "fail"))
    expect("its findings", "fail" in [finding["Level"] for finding in explained["Findings"]])

    write("acl", "policy", "create", "-name=p", '-rules=key_prefix "a" { policy = "read" }')
    token = read(port, "acl token create", "-policy-name=p")["AccessorID"]
    decision = read(port, "acl explain", f"-accessor-id={token}", "key:write", "ab")
    expect("acl explain", (decision["Allowed"], decision["Policy"], "write" in decision["GrantingRule"]), (False, "p", True))

    (member,) = read(port, "members")
    expect("members", (member["Name"], member["Status"], member["Type"], member["Build"]), ("n1", "alive", "server", "1.16.4"))
    expect("info", read(port, "info")["consul"]["leader"], "true")
    expect("keyring", read(port, "keyring", "-list")[0]["Keys"], {KEY: 1})
    expect("list-peers", [(peer["Node"], peer["Leader"]) for peer in read(port, "operator raft list-peers")], [("n1", True)])
    expect("get-config", read(port, "operator autopilot get-config")["CleanupDeadServers"], True)
    report = read(port, "operator migrate check")
    expect("migrate check", report["Ready"] and {"Level": "ok", "Topic": "logins", "Text": ""} in report["Findings"], seen=report)


def fake_agent(responses):
    """`responses` maps a path to a status and a body. Returns the port."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, body = responses[self.path.partition("?")[0]]
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())

    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    Run.cleanup.callback(server.shutdown)
    return server.server_port


def other_agents(_):
    tags = {"role": "consul", "build": "1.16.4:"}
    port = fake_agent({
        "/v1/agent/members": (200, [{"Name": "new", "Status": 1, "Tags": {**tags, "discoveryd": "0.3.0"}},
                                    {"Name": "old", "Status": 1, "Tags": tags}]),
        "/v1/operator/autopilot/state": (200, {"Servers": {"1": {"DiscoverydVersion": "0.3.0"}, "2": {}}}),
        "/v1/coordinate/nodes": (200, [{"Node": name, "Coord": {"Vec": [at]}} for name, at in (("a", 0), ("b", 0.25))]),
        "/v1/session/list": (200, b"null"),
        "/v1/catalog/datacenters": (200, b'["a\xff\\u0000"]'),
        "/v1/catalog/nodes": (500, b"rpc error making call: rpc error making call: No path to datacenter")})
    expect("releases", [member["DiscoverydVersion"] for member in read(port, "members")], ["0.3.0", ""])
    expect("members -detailed", cli(port, "members", "-detailed").stdout.count(b"discoveryd=0.3.0"), 1)
    expect("autopilot state", re.findall(r"Release: +(.*)", cli(port, "operator", "autopilot", "state").stdout.decode()),
           ["discoveryd 0.3.0", "Consul, or discoveryd before 0.3"])
    expect("rtt", read(port, "rtt", "a", "b"), {"From": "a", "To": "b", "Pool": "LAN", "Milliseconds": 250})
    expect("null", read(port, "session list"), [])
    expect("bytes that are not UTF-8", read(port, "catalog datacenters"), ["a\ufffd\0"])
    expect("a forwarded error", cli(port, "catalog", "nodes").stderr,
           b"Error listing nodes: Unexpected response code: 500 (No path to datacenter)\n")


class Terminal:
    """Runs a command with a terminal as its standard error."""

    def __init__(self, port, *arguments):
        self.shown, (self.screen, device) = "", pty.openpty()
        self.process = subprocess.Popen([DAEMON, *arguments], stdout=subprocess.PIPE, stderr=device,
                                        env=environment(CONSUL_HTTP_ADDR=f"127.0.0.1:{port}"))
        Run.cleanup.callback(self.process.kill)
        os.close(device)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        with contextlib.suppress(OSError):  # EIO, once the command has ended
            while text := os.read(self.screen, 4096):
                self.shown += text.decode()

    def await_text(self, pattern):
        eventually(f"{pattern} on the terminal", lambda: re.search(pattern, self.shown))

    def finish(self):
        output = self.process.communicate(timeout=PATIENCE)[0].decode()
        self.reader.join(PATIENCE)
        return output


def progress(folder):
    port, path = start(folder), f"{folder}/backup.snap"
    request("127.0.0.1", "PUT", "/v1/kv/noise", os.urandom(400_000), port=port)
    for verb in ("save", "restore"):
        done = cli(port, "snapshot", verb, path)
        expect(f"{verb} without a terminal", (done.returncode, done.stderr, done.stdout.count(b"\n")), (0, b"", 1))
    archive, proceed = pathlib.Path(path).read_bytes(), threading.Semaphore(0)

    class SlowAgent(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            proceed.acquire()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nX-Consul-Index: 7\r\nContent-Length: %d\r\n\r\n" % len(archive))
            self.wfile.write(archive[:102400])
            proceed.acquire()
            self.wfile.write(archive[102400:])

        def do_PUT(self):
            while size := int(self.rfile.readline(), 16):
                self.rfile.read(size + 2)
            self.rfile.readline()
            proceed.acquire()
            self.wfile.write(b"HTTP/1.1 500 Error\r\nContent-Length: 4\r\n\r\nfull")

    slow = http.server.ThreadingHTTPServer(("127.0.0.1", 0), SlowAgent)
    threading.Thread(target=slow.serve_forever, daemon=True).start()
    terminal = Terminal(slow.server_port, "snapshot", "save", path)
    for pattern in (r"Waiting for the snapshot \(1s\)", "Received 100KB"):
        terminal.await_text(pattern)
        proceed.release()
    expect("standard output", terminal.finish(), "Saved and verified snapshot to index 7\n")
    expect("the line is erased", re.search(r"\r +\r$", terminal.shown), seen=terminal.shown)

    terminal = Terminal(slow.server_port, "snapshot", "restore", path)
    terminal.await_text(r"Waiting for the servers to restore [\d.]+KB")
    proceed.release()
    terminal.finish()
    expect("an error starts on a clean line", re.search(r"\r +\rError restoring", terminal.shown), seen=terminal.shown)
    terminal = Terminal(port, "snapshot", "restore", path)
    expect("a real restore", terminal.finish(), "Restored snapshot\n")
    expect("its progress", re.search(r"Sent \S+ of [\d.]+KB|Waiting for the servers", terminal.shown), seen=terminal.shown)


if __name__ == "__main__":
    run_cases("cli_output", {case.__name__.replace("_", " "): case for case in (
        every_reading_command_has_the_flag, empty_results, results, other_agents, progress)})
