"""Scenarios for the guide, diagnosis, services without a sidecar, and clusters shared with another implementation."""

import os
import pathlib
import re
import subprocess

from harness.check import expect, step, until
from harness.mesh import (
    CUT,
    START,
    Agent,
    Instance,
    Run,
    ask,
    contains,
    failure_of,
    gateway,
    grpc_backend,
    grpc_calls,
    healthy,
    leads,
    native_service,
    new_address,
    new_port,
    nothing_rejected,
    route,
    write,
)
from harness.process import environment

ROOT = pathlib.Path(__file__).resolve().parents[2]


def guide():
    with step("the commands of docs/operators/mesh.md give a denied and then an allowed call"):
        section = (ROOT / "docs/operators/mesh.md").read_text().split("\n## ")[1]
        script = "".join(re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S))
        log = Run.folder / "guide.log"
        with log.open("w") as output:
            subprocess.run(["bash", "-c", script], cwd=Run.folder, stdout=output, stderr=output, timeout=120,
                           env=environment(PATH=f"{os.path.dirname(Run.agent)}:{os.environ['PATH']}"))
        denied, _, allowed = log.read_text().partition("web cannot reach api")
        contains(denied, "curl: (", "* => *")
        expect("an answer before the intention", "hello from api" in denied, False)
        contains(allowed, "hello from api")


def explain():
    def says(*parts, destination="api"):
        until("the explanation", lambda: contains(failure_of(agent, "connect", "explain", "web", destination), *parts), None)

    with step("a working path is confirmed", needed=True):
        agent = Agent()
        agent.speak("http")
        web, api = Instance(agent, "web-1", ["api"]).envoy(), Instance(agent, "api-1").envoy()
        leads(web.to["api"], "api-1", within=START)
        healthy(web, api)
        contains(agent.cli("connect", "explain", "web", "api"), "web can reach api", str(web.to["api"][1]))
    with step("a gateway without an Envoy is named"):
        agent.put("/v1/agent/service/register", {"Name": "edge", "Kind": "ingress-gateway"})
        agent.configure("ingress-gateway", "edge", Listeners=[{"Port": 80, "Protocol": "http", "Services": [{"Name": "api"}]}])
        contains(failure_of(agent, "connect", "explain", "edge", "api"), "edge has no Envoy", "may not always")
    with step("an extension that is not applied is named, also without an Envoy"):
        Instance(agent, "guarded-1")
        agent.configure("service-defaults", "guarded", EnvoyExtensions=[{"Name": "builtin/lua", "Arguments": {"Script": "--"}}])
        says("builtin/lua of guarded", "not applied", destination="guarded")
    with step("a missing upstream and missing instances are named"):
        says("no upstream", "no instance", destination="apy")
    with step("a failing check is named"):
        api.turn("fail")
        says("follows", "critical")
        api.turn("pass")
    with step("the intention of a redirect's target counts"):
        agent.configure("service-resolver", "old", Redirect={"Service": "api"})
        agent.intend("api", others="deny")
        web.register(["api", "old"])
        says("* => api", "cannot reach", destination="old")
        agent.intend("api", web="allow")
    with step("an update that Envoy rejects is shown"):
        web.register(["api", {"DestinationName": "old", "LocalBindPort": api.port}])
        says("Address already in use", destination="old")
        web.sidecar.stop()


def proxyless():
    def register(id, weight):
        place = (new_address(), new_port())
        grpc_backend(id, place)
        agent.put("/v1/agent/service/register", {
            "ID": id, "Name": id.rpartition("-")[0], "Address": place[0], "Port": place[1],
            "Weights": {"Passing": weight, "Warning": 1}, "Check": {"CheckID": id, "TTL": "1h", "Status": "passing"}})

    def calls(count, token):
        bootstrap = write("grpc.json", agent.cli("connect", "grpc-bootstrap", token=token))
        return grpc_calls("xds:///web", count, GRPC_XDS_BOOTSTRAP=bootstrap)

    def shared(percents):
        def measured():
            came = calls(400, token)
            near = came.keys() == percents.keys() and all(abs(came[key] / 4 - percents[key]) <= 10 for key in came)
            return percents if near else came
        until("shares", measured, percents, START)

    with step("an unmodified gRPC client follows the weights of instances", needed=True):
        agent = Agent(acl=True)
        token = agent.token_for("client")
        for id, weight in ("web-1", 3), ("web-2", 1), ("next-1", 1):
            register(id, weight)
        shared({"web-1": 75, "web-2": 25})
    with step("it avoids a critical instance"):
        agent.put("/v1/agent/check/fail/web-1")
        shared({"web-2": 100})
    with step("it follows a splitter"):
        agent.speak("grpc")
        agent.configure("service-splitter", "web", Splits=[{"Weight": 20}, {"Weight": 80, "Service": "next"}])
        shared({"web-2": 20, "next-1": 80})
    with step("without permission it reaches nothing"):
        expect("answers", set(calls(1, "")) - {"UNAVAILABLE", "DEADLINE_EXCEEDED"}, set())


def native():
    with step("the C++ example is called through Envoy, and calls a service behind Envoy", needed=True):
        agent = Agent(acl=True)
        agent.intend("shop", web="allow")
        agent.intend("web", shop="allow")
        web = Instance(agent, "web-1", ["shop"], token=agent.token_for("web")).envoy()
        native_service(agent, "shop", "web", agent.token_for("shop"))
        shop = web.to["shop"]
        until("greeting", lambda: ask(shop).body.decode(), f"shop greets {agent.spiffe('web')}\n", START)
        until("the call back", lambda: ask(shop, "/call").seen["path"], "/", START)
    with step("intentions hold in both directions"):
        agent.intend("web", shop="deny")
        until("status", lambda: ask(shop, "/call").status, 502)
        agent.intend("shop", web="deny")
        leads(shop, CUT)


def mixed_cluster():
    for name, programs in ("our server", (Run.agent, Run.other)), ("our client agent", (Run.other, Run.agent)):
        with step(f"{name} shares the mesh with the other program"):
            server = Agent(acl=True, program=programs[0])
            client = Agent(server, acl=True, program=programs[1])
            server.speak("http")
            server.configure("service-intentions", "api", Sources=[
                {"Name": "web", "Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/v2"}}]},
                {"Name": "edge", "Action": "allow"}])
            web = Instance(client, "web-1", ["api"], token=server.token_for("web")).envoy()
            near, far = (Instance(at, id, token=server.token_for("api")).envoy()
                         for at, id in ((client, "api-1"), (server, "api-2")))
            leads(web.to["api"], "api-1", "api-2", path="/v2", within=START)
            leads(web.to["api"], 403)
            server.configure("service-router", "api", Routes=[route({"PathPrefix": "/"}, PrefixRewrite="/v2/")])
            far.turn("fail")
            leads(web.to["api"], "api-1")
            server.configure("service-defaults", "web", Mode="transparent")
            until("the outbound listener", lambda web=web: "outbound_listener:127.0.0.1:15001" in web.sidecar.listeners())
            edge, port = gateway(client, "ingress", "edge", server.token_for("edge")), new_port()
            server.configure("ingress-gateway", "edge", TLS={"Enabled": True},
                             Listeners=[{"Port": port, "Protocol": "http", "Services": [{"Name": "*"}]}])
            leads((edge.place[0], port), near.id, tls=server.tls(), headers={"Host": "api.ingress.consul"}, within=START)
            server.configure("service-defaults", "bank", Destination={"Addresses": ["127.0.0.9"], "Port": 443})
            server.configure("terminating-gateway", "egress", Services=[{"Name": "bank"}])
            egress = gateway(client, "terminating", "egress", server.token)
            until("the Destination's cluster", lambda egress=egress: any(
                name.startswith("destination.127-0-0-9.bank.") for name in egress.clusters()), within=START)
        nothing_rejected()
        for program in list(Run.supervised):
            program.stop()
