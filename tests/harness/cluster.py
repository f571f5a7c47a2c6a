"""Clusters: on free ports of the machine's loopback, or on default ports in a sandbox of namespaces, which needs root."""

import contextlib
import json
import os
import pathlib
import signal
import tempfile
import threading
import time

from .agent import DAEMON, PORT_NAMES, BaseAgent, port_flags
from .check import PATIENCE, GiveUp, Run, eventually, step, workspace
from .network import attempt, enter_new_network, enter_own_namespaces, free_ports
from .process import Process

# ---------------------------------------------------------------- on free ports

ADDRESSES = ("127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6")


class Server(BaseAgent):
    """An agent, by its number: a server of the cluster, unless it has a `role` of its own. `ports` follow PORT_NAMES."""

    def __init__(self, folder, number, ports, role=None):
        self.number, self.address, name = number, ADDRESSES[number], f"s{number}"
        ports = dict(zip(PORT_NAMES, ports, strict=True), grpc_tls=free_ports(1)[0])
        self.api, self.port, self.dns = self.address, ports["http"], ports["dns"]
        others = [f"-retry-join={address}:{ports['serf_lan']}" for address in ADDRESSES[:3] if address != self.address]
        flags = [*agent_flags(name, self.address, f"{folder}/{name}"), *port_flags(ports)]
        super().__init__(name, [DAEMON, "agent", *flags, *(role or ["-server", "-bootstrap-expect=3", *others])],
                         f"{folder}/{name}.log")

    def ask(self, method, path, body=None, timeout=PATIENCE):
        """(status, headers, text); status 0 if there is no answer."""
        reply = attempt(self.address, method, path, body, port=self.port, timeout=timeout)
        return reply.status, reply.headers, reply.text

    def read(self, path):
        status, _, text = self.ask("GET", path)
        return json.loads(text) if status == 200 else None


def agent_flags(name, address, data_dir, join=()):
    return [f"-node={name}", f"-data-dir={data_dir}", f"-bind={address}", f"-client={address}", "-retry-interval=1s",
            *(f"-retry-join={peer}" for peer in join)]


def leader(servers):
    """The Server that all running ones take for the leader; None while they do not agree."""
    said = {server.read("/v1/status/leader") for server in servers if server.process.poll() is None}
    return next((server for server in servers if len(said) == 1 and f"{server.address}:" in (next(iter(said)) or "")), None)


# ---------------------------------------------------------------- in a sandbox

SERVERS = ("127.0.0.11", "127.0.0.12", "127.0.0.13")
ROOT_TOKEN = "5e1c7a52-0c1f-4f0e-8a57-2d3b9f6c1a10"
DEFAULT_DENY = f"""-hcl=acl {{
  enabled = true
  default_policy = "deny"
  tokens {{ initial_management = "{ROOT_TOKEN}" agent = "{ROOT_TOKEN}" }}
}}"""
# For scenarios that assume one leader. With the default timeout, a sync of half a second makes it hand over.
PATIENT = "-hcl=performance { raft_multiplier = 5 }"


def run(scenario):
    """Calls `scenario` in a sandbox, in a temporary directory. The kernel ends all processes that it leaves behind."""
    enter_own_namespaces()
    with workspace() as folder:
        os.chdir(folder)
        scenario()
    print("1 passed, 0 failed")


@contextlib.contextmanager
def isolated(folder):
    """Runs the scenario that `folder` is named after in a new network, and stops its programs afterwards."""
    Run.scenario, Run.folder = folder.name, folder
    folder.mkdir()
    enter_new_network()
    with Run.cleanup:
        yield


def _interrupted(*_):
    os.write(2, b"interrupted\n")
    os._exit(130)  # the kernel ends and removes everything, see enter_own_namespaces()


def run_scenarios(names, play, keep):
    """Calls `play(name)`, which is made of steps, for each name in a network of its own. Returns the exit status."""
    signal.signal(signal.SIGINT, _interrupted)
    signal.signal(signal.SIGTERM, _interrupted)
    enter_own_namespaces()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="scenarios-", dir=None if keep else "/run"))
    for name in dict.fromkeys(names):
        began = time.monotonic()
        with isolated(folder / name), contextlib.suppress(GiveUp):
            try:
                play(name)
            except GiveUp:
                raise
            except Exception as problem:
                with step("runs to its end", needed=True):
                    raise problem
        print(f"# {name} took {time.monotonic() - began:.0f} s", flush=True)
    if keep:
        print(f"# logs and data: {folder}")
    print(f"{Run.results['ok']} passed, {Run.results['FAIL']} failed", flush=True)
    return 1 if Run.results["FAIL"] else 0


def spawn(name, *command):
    return Process(name, command, os.path.abspath(f"{name}.log")).process


def start_agent(name, address, *flags, join=SERVERS, program=DAEMON):
    return spawn(name, program, "agent", *agent_flags(name, address, name, join), *flags)


def start_server(address, *flags, peers=SERVERS, program=DAEMON):
    name = f"s{peers.index(address)}"
    return start_agent(name, address, "-server", f"-bootstrap-expect={len(peers)}", *flags, join=peers, program=program)


def call(address, path, body=None, *, port=8500, token=ROOT_TOKEN, timeout=20):
    """GET, or PUT with a body. Returns the parsed answer, or None after any failure, which a timeout then shows."""
    method, data = ("GET", None) if body is None else ("PUT", json.dumps(body))
    reply = attempt(address, method, f"/v1/{path}", data, {"Authorization": f"Bearer {token}"}, port=port, timeout=timeout)
    if not 0 < reply.status < 300:
        return None
    return reply.text if isinstance(value := reply.value, bytes) else value


def own_keys(address, prefix):
    """The keys in a server's own state; none while it forwards stale reads to the leader."""
    reply = attempt(address, "GET", f"/v1/kv/{prefix}?keys&stale", headers={"Authorization": f"Bearer {ROOT_TOKEN}"})
    if reply.status != 200:
        return set()
    leads = (call(address, "status/leader") or "").rpartition(":")[0].strip("[]") == address
    return set(reply.value) if leads or reply.headers["X-Consul-LastContact"] != "0" else set()


def wait_for(what, probe, timeout=120):
    """eventually(), with the patience that elections and gossip need."""
    return eventually(what, probe, timeout, interval=0.1)


def healthy_leader(peers=SERVERS):
    """Waits until every server sees all of them as healthy voters; returns the leader's address."""

    def probe():
        for address in peers:
            servers = (call(address, "operator/autopilot/health") or {}).get("Servers", [])
            if {server["Address"] for server in servers if server["Voter"]} != {f"{peer}:8300" for peer in peers}:
                return None
        return (call(peers[0], "status/leader") or "").split(":")[0]

    return wait_for("a healthy cluster", probe)


def cluster_ids(address):
    """The cluster IDs of the live servers that this agent knows; None stands for a server without one."""
    members = call(address, "agent/members?releases") or []
    return {row["Tags"].get("cluster") for row in members if row["Tags"]["role"] == "consul" and row["Status"] == 1}


class Load:
    """Writes, sessions, and consistent and blocking reads at each address, until stop()."""

    def __init__(self, addresses):
        self.acknowledged = set()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self._work, args=(address,), daemon=True) for address in addresses]
        for thread in self.threads:
            thread.start()

    def _work(self, address):
        while not self.stopping.wait(0.01):
            key = f"load/{threading.get_ident()}-{time.monotonic_ns()}"
            if call(address, f"kv/{key}", 1, timeout=2):
                self.acknowledged.add(key)
            call(address, f"kv/{key}?consistent", timeout=2)
            call(address, "session/create", {"TTL": "10s"}, timeout=2)
            call(address, f"kv/{key}?index=999999999&wait=50ms", timeout=2)

    def await_progress(self):
        goal = len(self.acknowledged) + 50
        wait_for("further writes", lambda: len(self.acknowledged) >= goal)

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def verify(self, address):
        wait_for(f"all writes at {address}", lambda: self.acknowledged <= own_keys(address, "load/"))
