"""The base class of all agents, and single agents on free ports of loopback."""

import json
import os
import pathlib
import sys

from .check import PATIENCE, Failure, eventually
from .network import NO_REPLY, attempt, connect, exchange, free_ports, request
from .process import Piped, Process

ROOT = str(pathlib.Path(__file__).resolve().parents[2])
_IS_BENCHMARK = pathlib.Path(sys.argv[0]).resolve().parent == pathlib.Path(ROOT, "bench")
BUILD = os.path.join(ROOT, "build", os.environ.get("DISCOVERY_PRESET", "release" if _IS_BENCHMARK else "quick"))
DAEMON = os.path.join(BUILD, "discoveryd")
JUDGE_TIMING = "DISCOVERY_IGNORE_TIMING" not in os.environ
PORT_NAMES = ("http", "dns", "server", "serf_lan", "serf_wan")


def choose_ports(**given):
    return dict(zip(PORT_NAMES, free_ports(len(PORT_NAMES)), strict=True), **given)


def port_flags(ports):
    return [f"-{name.replace('_', '-')}-port={port}" for name, port in {"grpc": -1, **ports}.items()]


def _as_json(body):
    return None if body is None else json.dumps(body)


class Refused(Failure, OSError):
    """A response with another status than 200."""

    def __init__(self, what, status, text):
        super().__init__(f"{what}: status {status} {' '.join(text.split())[:300]}")
        self.status = status


class Unreachable(Failure, OSError):
    """A request that got no response."""


class BaseAgent(Process):
    """An agent's process and its HTTP API, at `api` and `port`. Subclasses decide how it is configured and started."""

    api, port, token, timeout = "127.0.0.1", 8500, "", PATIENCE

    def connect(self):
        return connect(self.api, self.port)

    def send(self, method, path, body=None, headers=None, token=None, timeout=None):
        """The Reply, on a new connection. The body is sent as by exchange(). An empty `token` sends none."""
        token = self.token if token is None else token
        headers = {**({"X-Consul-Token": token} if token else {}), **(headers or {})}
        try:
            return request(self.api, method, path, body, headers, port=self.port, timeout=timeout or self.timeout)
        except NO_REPLY as problem:
            raise Unreachable(f"{method} {path[:200]} at {self.name}: {problem!r}") from None

    def succeed(self, method, path, body=None, **options):
        """Like send(), but raises unless the status is 200."""
        reply = self.send(method, path, body, **options)
        what = f"{method} {path} at {self.name}"
        if reply.status == 501:  # not a Failure, which until() would retry
            raise NotImplementedError(what)
        if reply.status != 200:
            raise Refused(what, reply.status, reply.text)
        return reply

    def value(self, method, path, body=None, **options):
        """The parsed response to a request that must succeed. Any body is sent as JSON."""
        return json.loads(self.succeed(method, path, _as_json(body), **options).body or "null")

    def get(self, path, **options):
        return self.value("GET", path, **options)

    def put(self, path, body=None, **options):
        return self.value("PUT", path, body, **options)


class Agent(BaseAgent):
    """One life of an agent, which answers once this is made. `log` is an open file. Ports that are not given are free ones."""

    def __init__(self, arguments, log, program=DAEMON, bind=("-bind=127.0.0.1",), **ports):
        ports = choose_ports(**ports)
        self.port, self.dns = ports["http"], ports["dns"]
        super().__init__("the agent", [program, "agent", *bind, *port_flags(ports), *arguments], log.name)
        eventually("the agent answers", self._answers)

    def _answers(self):
        self.require_running()
        return attempt("127.0.0.1", "GET", "/v1/agent/self", port=self.port).status in (200, 403)

    @staticmethod
    def request(connection, method, path, body=None):
        """(status, bytes). Any body is sent as JSON."""
        return exchange(connection, method, path, _as_json(body))[::2]

    def ask(self, method, path, body=None, headers=None):
        """The Reply, on a connection of its own. Any body is sent as JSON."""
        return self.send(method, path, _as_json(body), headers)

    def end(self, sig):
        return self.kill(sig, PATIENCE)


class ConfiguredAgent(BaseAgent, Piped):
    """A server with its data and one configuration file in `folder`, for tests of what it logs. It serves once this is made.
    Without a `level` the file says what is logged."""

    def __init__(self, folder, config, level="debug"):
        self.config_path = os.path.join(folder, "agent.json")
        self.configure(config)
        ports = choose_ports()
        self.port, self.dns, self.server_port = ports["http"], ports["dns"], ports["server"]
        super().__init__("the agent", [
            DAEMON, "agent", "-server", "-bootstrap", "-node=n1", f"-data-dir={folder}/data", "-bind=127.0.0.1",
            *port_flags(ports), f"-config-file={self.config_path}", *([f"-log-level={level}"] if level else [])])
        self.await_line("agent: started")

    def configure(self, config):
        pathlib.Path(self.config_path).write_text(config if isinstance(config, str) else json.dumps(config), encoding="utf-8")

    def request(self, method, path, body=None, headers=None):
        """(status, text). Any body is sent as JSON."""
        reply = self.send(method, path, _as_json(body), headers)
        return reply.status, reply.text

    def end(self):
        """The exit code, once the agent has ended; `lines` then has all that it said."""
        code = self.wait_for_exit()
        while (line := self.arrived.get(timeout=PATIENCE)) is not None:
            self.lines.append(line)
        return code
