"""Agents, proxies, backends and requests for the mesh scenarios."""

import argparse
import collections
import contextlib
import hashlib
import http.client
import http.server
import itertools
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys
import threading
import time

from . import check
from .agent import ROOT, BaseAgent
from .check import Failure, expect, step, until
from .cluster import run_scenarios
from .network import NO_REPLY, exchange
from .process import Supervised, environment, run

SUBNET = "10.78.0."
LOCAL = "127.0.0.1"
CUT = "cut off"  # the outcome of a request that got no answer in HTTP
START = 40.0  # seconds for programs to start and find each other
REISSUE = 60.0  # seconds: after a change of the root, agents spread their requests for new certificates over 30


class Run(check.Run):
    agent = other = envoy = ""  # paths of the programs
    ports, hosts = itertools.count(10000), itertools.count(1)  # of the present scenario
    seeds = (1,)  # of the randomized scenarios


def count_anew():
    """For a new network, whose first agent has the default addresses."""
    Run.ports, Run.hosts = itertools.count(10000), itertools.count(1)


def main(scenarios):
    parser = argparse.ArgumentParser(description="Acceptance test for proxies and gateways of the mesh.")
    parser.add_argument("--agent", required=True, metavar="PROGRAM", help="the program under test")
    parser.add_argument("--envoy", default=os.environ.get("ENVOY", "envoy"), metavar="PATH", help="a real Envoy")
    parser.add_argument("--only", action="append", choices=list(scenarios), help="run this scenario (may be repeated)")
    parser.add_argument("--keep", action="store_true", help="keep logs, data and Envoy's configurations, and say where")
    parser.add_argument("--other", metavar="PROGRAM", help="the second agent of scenarios that have two, such as Consul")
    parser.add_argument("--seeds", type=int, nargs=2, default=(1, 1), metavar=("FIRST", "LAST"), help="of random scenarios")
    options = parser.parse_args()
    Run.seeds = range(options.seeds[0], options.seeds[1] + 1)
    Run.other = os.path.abspath(options.other or options.agent)
    Run.agent, Run.envoy = os.path.abspath(options.agent), os.path.abspath(options.envoy)
    for path in Run.agent, Run.envoy:
        if not (os.path.isfile(path) and os.access(path, os.X_OK)):
            parser.error(f"{path} is not a program")

    def play(name):
        count_anew()
        scenarios[name]()
        nothing_rejected()

    return run_scenarios(options.only or scenarios, play, options.keep)


def is_consul(program=None):
    return run(program or Run.agent, "version").startswith("Consul v1.16.")


def beyond_consul(reason):
    """Whether to take a step that Consul 1.16.4 itself fails, for this reason."""
    if is_consul():
        print(f"# {Run.scenario}: a step is left out: {reason}", flush=True)
        return False
    return True


def failure_of(agent, *arguments):
    """The output of a command that must fail."""
    done = subprocess.run([Run.agent, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30,
                          env=environment(**agent.variables_for(agent.token)))
    expect(f"{arguments} fails; it printed {done.stdout!r}", done.returncode > 0, True)
    return done.stdout


def contains(text, *parts):
    expect(f"missing in {text!r}", [part for part in parts if part not in text], [])


def new_address():
    address = SUBNET + str(next(Run.hosts))
    run("ip", "addr", "add", address + "/32", "dev", "lo")
    return address


def host_port(place):
    return f"{place[0]}:{place[1]}"


def new_port():
    return next(Run.ports)


def write(name, text):
    path = Run.folder / name
    path.write_text(text)
    return str(path)


# ---------------------------------------------------------------- programs


class Agent(BaseAgent, Supervised):
    """A server that is a cluster by itself, or a client agent of `server`. The first has the default addresses."""

    MASTER = "00000000-0000-4000-8000-000000000001"

    def __init__(self, server=None, acl=False, program=None, peering=False, wrapper=(), **overrides):
        self.peering = peering
        self.address, self.token = new_address(), self.MASTER if acl else ""
        self.api = "127.0.0." + self.address.rpartition(".")[2]
        name = ("client-" if server else "server-") + self.address.rpartition(".")[2]
        settings = dict(node_name=name, bind_addr=self.address, client_addr=self.api, data_dir=str(Run.folder / name),
                        ports={"grpc": 8502, "grpc_tls": -1}, connect={"enabled": True}, disable_update_check=True)
        if acl:
            tokens = dict.fromkeys(["agent"] if server else ["agent", "initial_management"], self.MASTER)
            settings.update(acl={"enabled": True, "default_policy": "deny", "tokens": tokens})
        if server:
            settings.update(retry_join=[server.address], retry_interval="1s")
        else:
            settings.update(server=True, bootstrap=True, performance={"raft_multiplier": 1})
        if peering:
            settings.update(ports={"grpc": 8502, "grpc_tls": 8503}, addresses={"grpc_tls": self.address})
        settings.update(overrides.pop("settings", {}), **overrides)
        config_file = write(f"{name}.json", json.dumps(settings))
        super().__init__(name, [*wrapper, program or Run.agent, "agent", "-config-file", config_file])
        self.wait()

    def wait(self):
        until("a root certificate", lambda: bool(self.get("/v1/connect/ca/roots")["Roots"]), within=START)
        if self.token:
            until("the first token", lambda: bool(self.get("/v1/acl/token/self")))

    def call(self, method, path, body=None, token=None):
        """The mesh's Reply, whose status tells a cut connection from silence."""
        token = self.token if token is None else token
        return ask((self.api, self.port), path, method, {"X-Consul-Token": token} if token else {},
                   None if body is None else json.dumps(body), timeout=15)

    def configure(self, kind, name, **fields):
        self.put("/v1/config", {"Kind": kind, "Name": name, **fields})

    def unconfigure(self, kind, name):
        self.value("DELETE", f"/v1/config/{kind}/{name}")

    def speak(self, protocol):
        """Makes it the protocol of all services."""
        self.configure("proxy-defaults", "global", Config={"protocol": protocol})

    def intend(self, destination, **actions):
        """Replaces the intentions for a destination: source="allow"; the source `others` stands for `*`."""
        self.configure("service-intentions", destination, Sources=[
            {"Name": "*" if source == "others" else source, "Action": action} for source, action in actions.items()])

    def token_for(self, service):
        return self.put("/v1/acl/token", {"ServiceIdentities": [{"ServiceName": service}]})["SecretID"]

    def trust_domain(self):
        return self.get("/v1/connect/ca/roots")["TrustDomain"]

    def spiffe(self, service):
        return f"spiffe://{self.trust_domain()}/ns/default/dc/dc1/svc/{service}"

    def leaf(self, service):
        leaf = self.get(f"/v1/agent/connect/ca/leaf/{service}")
        return write(f"leaf-{service}.pem", leaf["CertPEM"] + "\n" + leaf["PrivateKeyPEM"])

    def tls(self, identity=None):
        """For a client that trusts the mesh's roots and shows the certificate in the file `identity`."""
        return trusting("\n".join(root["RootCert"] for root in self.get("/v1/connect/ca/roots")["Roots"]), identity)

    def variables_for(self, token=""):
        """What its commands need in their environment: nothing, where the defaults are right."""
        found = {"CONSUL_HTTP_TOKEN": token} if token else {}
        if self.api != LOCAL or self.peering:
            found.update(CONSUL_HTTP_ADDR=f"{self.api}:8500", CONSUL_GRPC_ADDR=f"{self.api}:8502")
        return found

    def cli(self, *arguments, token=""):
        return run(Run.agent, *arguments, **self.variables_for(token))


class Envoy(Supervised):
    """An Envoy that `connect envoy` starts with these flags."""

    OPTIONS = ["--concurrency", "1", "--log-level", "warning"]

    def __init__(self, agent, name, *flags, token=""):
        self.admin = (LOCAL, new_port())
        flags = ["connect", "envoy", *flags, "-admin-bind", host_port(self.admin)]
        super().__init__(f"envoy-{name}", self.command_for(agent, flags, token), **agent.variables_for(token))

    def command_for(self, agent, flags, token):
        if is_consul():
            flags = [*flags, "-ignore-envoy-compatibility"]
        return [Run.agent, *flags, "-envoy-binary", Run.envoy, "--", *self.OPTIONS]

    def tells(self, path):
        reply = ask(self.admin, path)
        expect(f"{path} of {self.name}", reply.status, 200)
        return reply.body.decode()

    def counters(self, pattern):
        pairs = (line.rpartition(": ")[::2] for line in self.tells("/stats?usedonly").splitlines())
        return {name: int(value) for name, value in pairs if re.search(pattern, name) and value.isdigit()}

    def count(self, pattern):
        return sum(self.counters(pattern).values())

    def listeners(self):
        return sorted(line.rpartition("::")[0] for line in self.tells("/listeners").splitlines())

    def clusters(self):
        return sorted({line.partition("::")[0] for line in self.tells("/clusters").splitlines()})

    def connected(self):
        return self.count(r"^control_plane\.connected_state$") == 1

    def record(self, moment="end"):
        """Saves /config_dump without secrets, times and the list of Envoy's extensions: one resource to a line."""
        def cut(item):
            if "inline_string" in item and re.search("-----BEGIN|redacted", item["inline_string"]):
                item["inline_string"] = "CUT"
            if item.get("key") == "x-consul-token":
                item["value"] = "CUT"
            return {key: item[key] for key in item if key not in ("last_updated", "version_info", "extensions")}

        parts = json.loads(self.tells("/config_dump?include_eds"), object_hook=cut)["configs"]
        lines = [json.dumps({name: row}, separators=(",", ":"))
                 for part in parts for name, rows in part.items() if name.startswith(("dynamic", "bootstrap"))
                 for row in (rows if isinstance(rows, list) else [rows])]
        write(f"{self.name}.{moment}.dump.json", "[\n" + ",\n".join(lines) + "\n]\n")


class EnvoyFromFile(Envoy):
    """An Envoy that is started by hand with what `connect envoy -bootstrap` printed."""

    def command_for(self, agent, flags, token):
        self.bootstrap = agent.cli(*flags, "-bootstrap", token=token)
        path = write(f"bootstrap-{self.admin[1]}.json", self.bootstrap)
        return [Run.envoy, "--config-path", path, "--disable-hot-restart", *self.OPTIONS]


def gateway(agent, kind, name, token=""):
    """An Envoy as gateway that registers itself; `place` is the address and port that it registers."""
    place = (new_address(), new_port())
    flags = ["-gateway", kind, "-register", "-service", name, "-address", host_port(place)]
    envoy = Envoy(agent, name, *flags, token=token)
    envoy.place = place
    until("the gateway's kind", lambda: agent.get(f"/v1/agent/service/{name}")["Kind"], f"{kind}-gateway", START)
    return envoy


def nothing_rejected():
    """The last step of every scenario in which Envoys run."""
    envoys = [program for program in Run.supervised if isinstance(program, Envoy)]
    if envoys:
        with step("no Envoy rejected an update or waited in vain for one"):
            for envoy in envoys:
                envoy.record()
                bad = envoy.counters(r"\.(update_rejected|init_fetch_timeout|listener_create_failure)$")
                expect(envoy.name, {name: count for name, count in bad.items() if count}, {})
                until(f"resources warming at {envoy.name}", lambda envoy=envoy: envoy.count(r"_warming$|\.warming_clusters$"), 0)


# ---------------------------------------------------------------- requests

class Reply(collections.namedtuple("Reply", "status headers body")):
    @property
    def outcome(self):
        """The ID of the instance that answered, or else the status, or else CUT."""
        return self.headers.get("x-instance") if self.status == 200 else self.status

    @property
    def seen(self):
        """What the instance saw of the request: path, headers, sha256 of the body."""
        expect("status", self.status, 200)
        return json.loads(self.body)


def connect(place, tls=None, sni=None, timeout=5.0):
    """`place` is an address with a port, or the path of a Unix socket."""
    plain = socket.socket(socket.AF_UNIX if isinstance(place, str) else socket.AF_INET)
    try:
        plain.settimeout(timeout)
        if plain.family == socket.AF_INET:  # or a request after a TLS handshake waits 40 ms for a delayed ACK
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.connect(place)
        return tls.wrap_socket(plain, server_hostname=sni) if tls else plain
    except OSError:
        plain.close()
        raise


def ask(place, path="/", method="GET", headers=None, body=None, **how):
    """One request on a connection of its own."""
    with contextlib.closing(http.client.HTTPConnection("mesh.test")) as connection:
        try:
            connection.sock = connect(place, **how)
            reply = exchange(connection, method, path, body, headers)
            return Reply(reply.status, {name.lower(): text for name, text in reply.headers.items()}, reply.body)
        except TimeoutError:
            return Reply("silence", {}, b"")
        except NO_REPLY as problem:
            return Reply(CUT, {}, repr(problem).encode())


def tally(count, place, path="/", **options):
    """How often each outcome came. Silence ends the series, as it takes long."""
    outcomes = collections.Counter()
    while sum(outcomes.values()) < count and "silence" not in outcomes:
        outcomes[ask(place, path, **options).outcome] += 1
    return outcomes


def leads(place, *wanted, path="/", within=15.0, **options):
    """Waits until a series of requests has all of these outcomes and no other."""
    until(f"outcomes of {path}", lambda: set(tally(20, place, path, **options)), set(wanted), within)


def shares(place, percents, **options):
    """Waits until 400 requests are shared so, give or take 10 points (which chance misses once in 10,000 times)."""
    def measured():
        came = {outcome: count / 4 for outcome, count in tally(400, place, **options).items()}
        near = came.keys() == percents.keys() and all(abs(came[key] - percents[key]) <= 10 for key in came)
        return percents if near else came
    until("shares in percent", measured, percents, 20)


def trusting(roots, identity=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # certificates of the mesh name a URI
    context.load_verify_locations(cadata=roots)
    if identity:
        context.load_cert_chain(identity)
    return context


def names_shown(place, tls, sni=None):
    """The alternative names in the certificate of a server that `tls` trusts."""
    try:
        with connect(place, tls, sni) as connection:
            return [name for _, name in connection.getpeercert()["subjectAltName"]]
    except OSError as problem:
        raise Failure(f"TLS with {place}: {problem}") from None


Certificate = collections.namedtuple("Certificate", "certificate key file")


def self_signed(name, alternative_name, key=("ec", "-pkeyopt", "ec_paramgen_curve:P-256")):
    """A certificate that the mesh did not issue, its key, and a file with both."""
    certificate, private = Run.folder / f"{name}.crt", Run.folder / f"{name}.key"
    run("openssl", "req", "-x509", "-nodes", "-newkey", *key, "-subj", f"/CN={name}", "-days", "2",
        "-addext", f"subjectAltName={alternative_name}", "-keyout", str(private), "-out", str(certificate))
    texts = certificate.read_text(), private.read_text()
    return Certificate(*texts, write(f"{name}.pem", "".join(texts)))


class Traffic:
    """Requests without end to each of these places, until judge()."""

    def __init__(self, *places):
        self.over, self.good, self.bad = threading.Event(), dict.fromkeys(places, 0), []
        self.threads = [threading.Thread(target=self.send, args=[place]) for place in places]
        Run.cleanup.callback(self.stop)
        for thread in self.threads:
            thread.start()

    def send(self, place):
        while not self.over.wait(0.02):
            reply = ask(place)
            if reply.status == 200:
                self.good[place] += 1
            else:
                self.bad.append(f"{time.strftime('%X')} {place}: {reply.status} {reply.body[:120]}")

    def wait_for(self, count):
        wanted = {place: good + count for place, good in self.good.items()}
        until(f"{count} more answers", lambda: all(self.good[place] >= wanted[place] for place in wanted), within=30)

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def judge(self):
        self.wait_for(30)
        self.stop()
        expect(f"{len(self.bad)} failed requests", self.bad[:4], [])
        return f"{sum(self.good.values())} requests"


# ---------------------------------------------------------------- services

class Backend(http.server.ThreadingHTTPServer):
    """Tells who it is and what it was asked. /slow takes 3 s, and /flaky/N/KEY fails the first N times."""

    request_queue_size = 64

    def __init__(self, name, place, tls=None):
        super().__init__(place, BackendHandler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.name, self.hits, self.status = name, collections.Counter(), 200
        threading.Thread(target=self.serve_forever, args=[0.1], daemon=True).start()
        Run.cleanup.callback(self.server_close)
        Run.cleanup.callback(self.shutdown)

    def server_bind(self):
        self.socket.bind(self.server_address)  # without asking for the name of the host

    def handle_error(self, *_):
        """Proxies that hang up are no news."""


class BackendHandler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.hits[self.path] += 1
        flaky = re.match(r"/flaky/(\d+)/", self.path)
        if self.path.startswith("/slow"):
            time.sleep(3)
        seen = json.dumps({"path": self.path, "sha256": hashlib.sha256(body).hexdigest(),
                           "headers": {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers}})
        body = body if self.path == "/echo" else seen.encode()
        self.send_response(503 if flaky and self.server.hits[self.path] <= int(flaky[1]) else self.server.status)
        for header in ("X-Instance", self.server.name), ("X-Internal", "yes"), ("Content-Length", len(body)):
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_DELETE = answer

    def log_message(self, *_):
        pass


GRPC_PEER = [sys.executable, f"{ROOT}/tests/mesh/grpc_peer.py"]


def grpc_backend(name, place):
    return Supervised(f"grpc-{name}", [*GRPC_PEER, "serve", name, f"{place[0]}:{place[1]}"])


def grpc_calls(target, count=20, **variables):
    """How many calls each instance answered; a failed call counts under its status code."""
    return json.loads(run(*GRPC_PEER, "call", target, str(count), **variables))


class Instance:
    """An instance (`db-2` is one of the service `db`) with its backend, a TTL check and a registered sidecar.

    `upstreams` are names or whole definitions; `to[NAME]` is where the application reaches one, and `public` is
    the sidecar's own listener. `proxy` and `fields` go into the registrations of the sidecar and of the service.
    """

    def __init__(self, agent, id, upstreams=(), proxy=None, token="", backend=Backend, address=None, **fields):
        self.agent, self.id, self.token, self.proxy, self.fields = agent, id, token, proxy or {}, fields
        self.service, self.port = id.rpartition("-")[0], new_port()
        self.public = (address or new_address(), new_port())
        self.to = collections.defaultdict(lambda: (LOCAL, new_port()))
        self.backend = backend(id, (LOCAL, self.port))
        self.register(upstreams)

    def register(self, upstreams):
        upstreams = [{"DestinationName": entry} if isinstance(entry, str) else entry for entry in upstreams]
        upstreams = [entry if "LocalBindSocketPath" in entry else
                     {"LocalBindPort": self.to[entry["DestinationName"]][1], **entry} for entry in upstreams]
        checks = [{"Name": "listens", "TCP": host_port(self.public), "Interval": "1s"},  # the default takes 10 s
                  {"Name": "follows", "AliasService": self.id}]
        self.agent.put("/v1/agent/service/register", {
            "ID": self.id, "Name": self.service, "Address": self.public[0], "Port": self.port,
            "Check": {"CheckID": self.id, "TTL": "1h", "Status": "passing"},
            "Connect": {"SidecarService": {"Port": self.public[1], "Checks": checks,
                                           "Proxy": {"Upstreams": upstreams, **self.proxy}}},
            **self.fields}, token=self.token or None)

    def envoy(self, kind=Envoy):
        self.sidecar = kind(self.agent, self.id, "-sidecar-for", self.id, token=self.token)
        return self

    def builtin(self):
        self.sidecar = Supervised(f"proxy-{self.id}", [Run.agent, "connect", "proxy", "-sidecar-for", self.id],
                                  **self.agent.variables_for(self.token))
        return self

    def turn(self, status):
        """`pass`, `warn` or `fail`."""
        self.agent.put(f"/v1/agent/check/{status}/{self.id}")

    def deregister(self):
        self.agent.put(f"/v1/agent/service/deregister/{self.id}")


def native_service(agent, name, upstream, token=""):
    """Starts examples/mesh_service.cc, and returns where it listens."""
    place = (new_address(), new_port())
    example = str(pathlib.Path(Run.agent).parent / "tests/mesh_service")
    Supervised(name, [example, name, place[0], str(place[1]), upstream], **agent.variables_for(token))
    return place


def healthy(*instances):
    """Waits until their sidecars listen and the catalog knows it."""
    for one in instances:
        until(f"{one.id}'s sidecar is healthy", lambda one=one: f"{one.id}-sidecar-proxy" in [
            row["Service"]["ID"] for row in one.agent.get(f"/v1/health/connect/{one.service}?passing")], within=START)


def route(match, **destination):
    return {"Match": {"HTTP": match}, "Destination": destination}
