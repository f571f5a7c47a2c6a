"""Agents in network namespaces of their own, and the command line."""

import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import socket
import struct

from harness.agent import BaseAgent
from harness.check import Failure, Run, difference, until
from harness.cluster import run_scenarios
from harness.network import Bridge
from harness.process import Supervised

SUBNET = "10.77.0."
OWN_ADDRESS = SUBNET + "254"  # of this program, on the bridge
GOSSIP = 90.0  # seconds: a message may miss an agent, which then learns of it when whole states are exchanged


def everywhere(agents, what, probe, wanted=True, within=15.0):
    for agent in agents:
        until(f"{what} at {agent.name}", lambda agent=agent: probe(agent), wanted, within)


def agree(agents, what, probe, within=20.0):
    """Waits until all answer the same. Answers may change while they are read: only a lasting difference counts."""
    def differences():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            first, *others = pool.map(probe, agents)
        return [f"{agent.name}: {difference(first, other)}"
                for agent, other in zip(agents[1:], others, strict=True) if other != first]
    until(f"{what} as at {agents[0].name}", differences, [], within)


# ---------------------------------------------------------------- agents

Answer = collections.namedtuple("Answer", "value index")


class Agent(BaseAgent, Supervised):
    """One agent in its own network. `join` is the one agent it knows; `bootstrap` makes it found a cluster of three."""

    programs = {}  # path by role: "real" and "other"
    bridge = None  # of the scenario
    made = made_before = 0  # by all scenarios, and by earlier ones
    settings = {}  # beyond the common ones

    def __init__(self, role, join=None, server=False, bootstrap=False):
        Agent.made += 1
        self.name, self.address = f"{role}-{Agent.made - Agent.made_before}", f"{SUBNET}{Agent.made}"
        self.api = self.address
        network, home = f"net{Agent.made}", Run.folder / self.name
        home.mkdir()
        self.data = home / "data"
        settings = {
            "performance": {"raft_multiplier": 1}, "ports": {"grpc": -1, "grpc_tls": -1},
            "retry_interval": "1s", "disable_update_check": True,
            # A short log, so that some newcomers get a snapshot and others all entries.
            "raft_snapshot_threshold": 200, "raft_snapshot_interval": "5s", "raft_trailing_logs": 100,
            **self.settings,
        }
        (home / "settings.json").write_text(json.dumps(settings))
        self.command = ["ip", "netns", "exec", network, Agent.programs[role], "agent", "-node", self.name,
                        "-bind", self.address, "-client", "0.0.0.0", "-data-dir", str(self.data),
                        "-config-file", str(home / "settings.json")]
        if server:
            self.command += ["-server"] + ["-bootstrap-expect=3"] * bootstrap
        if join:
            self.command += ["-retry-join", join.address]
        Agent.bridge.add_host(network, self.address)
        super().__init__(self.name, self.command)

    def leave(self):
        """Lets it leave the cluster in order, after which it must end by itself."""
        self.put("/v1/agent/leave", timeout=30)
        self.wait_for_exit(30)
        self.stop()

    def call(self, method, path, body=None, timeout=10.0, token=None):
        reply = self.succeed(method, path, body, token=token, timeout=timeout)
        return Answer(reply.value, int(reply.headers["X-Consul-Index"] or 0))

    def value(self, method, path, body=None, **options):
        return self.call(method, path, body, **options).value

    def dns_exchange(self, name, record):
        """The question and the reply, in wire format."""
        question = b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"
        question += struct.pack(">HH", {"A": 1, "SRV": 33}[record], 1)
        try:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as connection:
                connection.settimeout(3)
                connection.connect((self.address, 8600))
                connection.send(struct.pack(">6H", 1, 0x0100, 1, 0, 0, 0) + question)
                return question, connection.recv(4096)
        except OSError as problem:
            raise Failure(f"DNS {name} at {self.name}: {type(problem).__name__} {problem}") from None

    def dns_code(self, name):
        code = self.dns_exchange(name, "A")[1][3] & 0x0F
        return {0: "NOERROR", 2: "SERVFAIL", 3: "NXDOMAIN"}.get(code, code)

    def dns(self, name, record="A"):
        """Sorted addresses (A) or ports (SRV)."""
        question, reply = self.dns_exchange(name, record)
        answers, at = [], 12 + len(question)
        for _ in range(struct.unpack(">H", reply[6:8])[0]):
            while 0 < reply[at] < 0xC0:  # a name: labels up to a zero or a two-byte pointer
                at += reply[at] + 1
            at += 2 if reply[at] else 1
            length = struct.unpack(">H", reply[at + 8:at + 10])[0]
            data = reply[at + 10:at + 10 + length]
            answers.append(socket.inet_ntoa(data) if record == "A" else struct.unpack(">H", data[4:6])[0])
            at += 10 + length
        return sorted(answers)

    def leader(self):
        """Its address, or an empty text."""
        return self.get("/v1/status/leader").partition(":")[0]

    def voters(self):
        """Name -> ID."""
        servers = self.get("/v1/operator/raft/configuration")["Servers"]
        return {server["Node"]: server["ID"] for server in servers if server["Voter"]}

    def alive(self):
        """Names of the members that it believes to be alive."""
        return sorted(member["Name"] for member in self.get("/v1/agent/members") if member["Status"] == 1)

    def health_of(self, node):
        checks = self.get(f"/v1/health/node/{node.name}")
        return [check["Status"] for check in checks if check["CheckID"] == "serfHealth"]


def instances(entries):
    return sorted(entry["Service"]["ID"] for entry in entries)


def all_vote(servers):
    everywhere(servers, "voters", lambda agent: sorted(agent.voters()), names(servers), GOSSIP)


def make_leader(server, agents, through=None):
    """Asks the present leader to hand over, or the agent `through`."""
    present = server.leader()
    if present != server.address:
        through = through or next(agent for agent in agents if agent.address == present)
        through.call("POST", f"/v1/operator/raft/transfer-leader?id={server.voters()[server.name]}")
    everywhere(agents, "leader", Agent.leader, server.address)


def names(agents):
    return sorted(agent.name for agent in agents)


def is_default(name):
    """`upgrade` needs an older release as the reference, and swapping two equal programs proves nothing."""
    return name != "upgrade" and not (name.endswith("-back") and Agent.programs["real"] == Agent.programs["other"])


def main(scenarios):
    parser = argparse.ArgumentParser(description="Federates and peers datacenters of two programs.")
    parser.add_argument("--real", required=True, metavar="PATH", help="the reference program")
    parser.add_argument("--other", required=True, metavar="PATH", help="the program under test")
    parser.add_argument("--only", action="append", choices=list(scenarios), help="run this scenario (may be repeated)")
    parser.add_argument("--keep", action="store_true", help="keep logs and data, and say where")
    options = parser.parse_args()
    for role in "real", "other":
        path = pathlib.Path(getattr(options, role)).resolve()
        if not os.access(path, os.X_OK):
            parser.error(f"--{role}: {path} is not a program")
        Agent.programs[role] = str(path)

    def play(name):
        Agent.bridge, Agent.made_before = Bridge(OWN_ADDRESS), Agent.made
        scenarios[name]()

    return run_scenarios(options.only or filter(is_default, scenarios), play, options.keep)
