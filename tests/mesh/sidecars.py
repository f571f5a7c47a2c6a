"""Scenarios for sidecars: routing, intentions, certificates, tokens and restarts."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import signal
import socket

from harness.check import Failure, expect, step, until
from harness.mesh import (
    CUT,
    LOCAL,
    REISSUE,
    START,
    Agent,
    EnvoyFromFile,
    Instance,
    Run,
    Traffic,
    ask,
    beyond_consul,
    healthy,
    host_port,
    leads,
    names_shown,
    new_port,
    route,
    self_signed,
    shares,
    trusting,
)
from harness.process import Supervised, run

# ---------------------------------------------------------------- scenarios: sidecars

def layer_4(sidecar):
    """What both kinds of sidecar must do. `sidecar` is Instance.builtin or Instance.envoy."""
    with step("a request passes two sidecars", needed=True):
        agent = Agent()
        web, first = sidecar(Instance(agent, "web-1", ["db"])), sidecar(Instance(agent, "db-1"))
        healthy(web, first)
        db = web.to["db"]
        leads(db, "db-1")
    with step("4 MB pass unchanged in both directions"):
        body = os.urandom(4 << 20)
        expect("the echo is the same", ask(db, "/echo", "POST", body=body).body == body, True)

    with step("the public listener shows the service's identity and serves a peer of the mesh"):
        member = agent.tls(agent.leaf("web"))
        expect("names", names_shown(first.public, member), [agent.spiffe("db")])
        leads(first.public, "db-1", tls=member)
    for peer, make in (("without TLS", lambda: None), ("without a certificate", agent.tls),
                       ("with the right name in a foreign certificate",
                        lambda: agent.tls(self_signed("foreign", "URI:" + agent.spiffe("web")).file))):
        with step(f"a peer {peer} is refused"):
            expect("outcome", ask(first.public, "/refused", tls=make()).outcome, CUT)
            expect("requests that arrived", first.backend.hits.pop("/refused", 0), 0)

    with step("an intention denies, and only its source"):
        agent.intend("db", web="deny")
        leads(db, CUT)
        leads(first.public, "db-1", tls=agent.tls(agent.leaf("web2")))
    with step("an exact allow comes before a wildcard's deny"):
        agent.intend("db", web="allow", others="deny")
        leads(db, "db-1")
        leads(first.public, CUT, tls=agent.tls(agent.leaf("web2")))
    with step("an intention for all destinations holds until it is deleted"):
        agent.unconfigure("service-intentions", "db")
        agent.intend("*", others="deny")
        leads(db, CUT)
        agent.unconfigure("service-intentions", "*")
        leads(db, "db-1")

    with step("a new instance gets its share", needed=True):
        second = sidecar(Instance(agent, "db-2"))
        leads(db, "db-1", "db-2", within=START)
    with step("a critical instance gets nothing, even if all are critical"):
        first.turn("fail")
        leads(db, "db-2")
        second.turn("fail")
        leads(db, CUT)
    with step("instances that recover are used again"):
        first.turn("pass")
        second.turn("pass")
        leads(db, "db-1", "db-2")
    with step("a deregistered instance gets nothing"):
        second.sidecar.stop()
        second.deregister()
        leads(db, "db-1")
    with step("an upstream is added to a running sidecar"):
        sidecar(Instance(agent, "cache-1"))
        web.register(["db", "cache"])
        leads(web.to["cache"], "cache-1", within=START)
        leads(db, "db-1")
    with step("a server with another service's certificate is not trusted"):
        agent.put("/v1/agent/service/register", {
            "Kind": "connect-proxy", "Name": "misplaced", "Address": first.public[0], "Port": first.public[1],
            "Proxy": {"DestinationServiceName": "cache"}})
        leads(web.to["cache"], "cache-1", CUT, path="/misplaced")
        expect("requests that arrived at db", first.backend.hits["/misplaced"], 0)
        agent.put("/v1/agent/service/deregister/misplaced")
    return agent, web


def builtin_proxies():
    agent, _ = layer_4(Instance.builtin)
    with step("a proxy that is given only flags reaches an upstream"):
        port = new_port()
        Supervised("proxy-tool", [Run.agent, "connect", "proxy", "-service", "tool", "-upstream", f"db:{port}"])
        leads((LOCAL, port), "db-1", within=START)


def envoy_sidecars():
    agent, web = layer_4(Instance.envoy)
    with step("an upstream that is removed loses its listener and its cluster; names are Consul's"):
        web.register(["db"])
        until("listeners", web.sidecar.listeners, ["db:" + host_port(web.to["db"]), "public_listener:" + host_port(web.public)])
        until("clusters", web.sidecar.clusters,
              [f"db.default.dc1.internal.{agent.trust_domain()}", "local_agent", "local_app"])
        leads(web.to["db"], "db-1")


def bootstrap():
    with step("-bootstrap prints a file from which Envoy starts", needed=True):
        agent = Agent()
        web, db = Instance(agent, "web-1", ["db"]).envoy(EnvoyFromFile), Instance(agent, "db-1").envoy(EnvoyFromFile)
        leads(web.to["db"], "db-1", within=START)
    with step("it names the proxy and asks for incremental ADS"):
        printed = json.loads(web.sidecar.bootstrap)
        expect("node", [printed["node"]["id"], printed["node"]["cluster"]], ["web-1-sidecar-proxy", "web"])
        expect("api_type", printed["dynamic_resources"]["ads_config"]["api_type"], "DELTA_GRPC")
    with step("Envoy's metrics are tagged with source and destination"):
        lines = web.sidecar.tells("/stats/prometheus?usedonly").splitlines()
        expect("a line with both tags", any('consul_source_service="web"' in line and
                                            'consul_destination_service="db"' in line for line in lines), True)
    with step("the tags remove a passthrough cluster's whole name from its metrics"):
        metric = "cluster.passthrough~db.default.dc1.internal.td.consul.upstream_cx_total"
        found = [re.match(tag["regex"], metric) for tag in printed["stats_config"]["stats_tags"] if "regex" in tag]
        expect("what precedes the name", metric[:min(match.start(1) for match in found if match)], "cluster.")
    with step("Envoy may pick its admin port"):
        text = agent.cli("connect", "envoy", "-sidecar-for", "web-1", "-admin-bind", "localhost:0", "-bootstrap")
        expect("address", json.loads(text)["admin"]["address"], {"socket_address": {"address": "127.0.0.1", "port_value": 0}})
    with step("a service that is not registered is an error"):
        try:
            agent.cli("connect", "envoy", "-sidecar-for", "nobody-1", "-bootstrap")
        except Failure as failure:
            expect(f"status 1 and the name in '{failure}'", bool(re.search("status 1:.*nobody-1", str(failure))), True)
        else:
            raise Failure("expected status 1, came 0")
    with step("an Envoy that comes before its registration is served after it"):
        db.sidecar.stop()
        db.deregister()
        db.sidecar.start()
        until("connected", db.sidecar.connected, within=START)
        leads(web.to["db"], CUT)
        db.register([])
        leads(web.to["db"], "db-1", within=START)


def mixed_proxies():
    with step("a built-in proxy reaches an Envoy on another node", needed=True):
        server = Agent()
        client = Agent(server)
        web, api = Instance(server, "web-1", ["api"]).builtin(), Instance(client, "api-1", ["db"]).envoy()
        leads(web.to["api"], "api-1", within=START)
    with step("an Envoy reaches a built-in proxy whose sidecar is registered with nothing but defaults", needed=True):
        db = Instance(server, "db-1", Connect={"SidecarService": {}}).builtin()
        leads(api.to["db"], "db-1", within=START)
        expect("port", server.get("/v1/agent/service/db-1-sidecar-proxy")["Port"], 21000)
    with step("the Envoy enforces an intention on the built-in proxy"):
        client.intend("api", web="deny")
        leads(web.to["api"], CUT)
    if beyond_consul("Consul's built-in proxy checks no intention when a client resumes a TLS session, as Envoy does"):
        with step("the built-in proxy enforces an intention on an Envoy that it has served before"):
            client.intend("db", api="deny")
            leads(api.to["db"], CUT)
            client.intend("db", api="allow")
            leads(api.to["db"], "db-1")
    with step("an Envoy at a client agent learns of health on another node"):
        db.turn("fail")
        leads(api.to["db"], CUT)
        db.turn("pass")
        leads(api.to["db"], "db-1")


# ---------------------------------------------------------------- scenarios: HTTP

def routing():
    with step("a request passes as HTTP", needed=True):
        agent = Agent()
        agent.speak("http")
        web = Instance(agent, "web-1", ["api"]).envoy()
        main, admin = Instance(agent, "api-1").envoy(), Instance(agent, "admin-1").envoy()
        healthy(web, main, admin)
        api = web.to["api"]
        leads(api, "api-1")
    with step("a router matches by prefix; the rest goes to the service itself", needed=True):
        agent.configure("service-router", "api", Routes=[
            route({"PathExact": "/admin/public"}, Service="api"),
            route({"PathPrefix": "/admin/"}, Service="admin", PrefixRewrite="/v2/"),
            route({"PathRegex": "/users/[0-9]+"}, Service="admin"),
            route({"Header": [{"Name": "x-role", "Exact": "admin"}]}, Service="admin"),
            route({"QueryParam": [{"Name": "debug", "Exact": "1"}]}, Service="admin"),
            route({"PathPrefix": "/items", "Methods": ["DELETE"]}, Service="admin"),
            route({"PathPrefix": "/flaky/"}, NumRetries=2, RetryOnStatusCodes=[503]),
            route({"PathPrefix": "/slow/limited"}, RequestTimeout="500ms")])
        leads(api, "admin-1", path="/admin/x")
        leads(api, "api-1", path="/other")
        web.sidecar.record("router")
    with step("the first route that matches wins"):
        leads(api, "api-1", path="/admin/public")
    with step("a prefix is rewritten"):
        expect("path", ask(api, "/admin/users?a=1").seen["path"], "/v2/users?a=1")
    for what, hit, miss in (("regular expression", {"path": "/users/12"}, {"path": "/users/12/x"}),
                            ("header", {"headers": {"X-Role": "admin"}}, {"headers": {"X-Role": "admins"}}),
                            ("query parameter", {"path": "/?debug=1"}, {"path": "/?debug=0"}),
                            ("method", {"path": "/items", "method": "DELETE"}, {"path": "/items"})):
        with step(f"a router matches by {what}"):
            expect("outcomes", [ask(api, **hit).outcome, ask(api, **miss).outcome], ["admin-1", "api-1"])
    with step("a request is tried again as often as the route says"):
        expect("after two failures", ask(api, "/flaky/2/a").outcome, "api-1")
        expect("after three failures", ask(api, "/flaky/3/b").outcome, 503)
        expect("tries", main.backend.hits["/flaky/3/b"], 3)
    with step("a route's timeout holds for that route only"):
        expect("outcomes", [ask(api, path, timeout=10).outcome for path in ("/slow/limited", "/slow")], [504, "api-1"])
    with step("without the router all goes to the service again"):
        agent.unconfigure("service-router", "api")
        leads(api, "api-1", path="/admin/x")


def resolving():
    with step("all instances are used", needed=True):
        agent = Agent()
        agent.speak("http")
        web = Instance(agent, "web-1", ["api", "legacy"]).envoy()
        old, new = (Instance(agent, f"api-{version}", Meta={"version": version}).envoy() for version in ("v1", "v2"))
        healthy(web, old, new, Instance(agent, "spare-1").envoy())
        api = web.to["api"]
        leads(api, "api-v1", "api-v2")
    subsets = {"v1": {"Filter": "Service.Meta.version == v1"},
               "v2": {"Filter": "Service.Meta.version == v2", "OnlyPassing": True}}
    with step("the default subset gets all", needed=True):
        agent.configure("service-resolver", "api", DefaultSubset="v1", Subsets=subsets)
        leads(api, "api-v1")
    with step("a splitter shares by weight"):
        def split(percent):
            agent.configure("service-splitter", "api", Splits=[
                {"Weight": percent, "ServiceSubset": "v1"}, {"Weight": 100 - percent, "ServiceSubset": "v2"}])
        split(80)
        shares(api, {"api-v1": 80, "api-v2": 20})
        web.sidecar.record("splitter")
    with step("weights change and no request fails") as note:
        traffic = Traffic(api)
        split(25)
        shares(api, {"api-v1": 25, "api-v2": 75})
        split(0)
        leads(api, "api-v2")
        note(traffic.judge())
    with step("a redirect leads to a subset of another service"):
        leads(web.to["legacy"], 503)
        agent.configure("service-resolver", "legacy", Redirect={"Service": "api", "ServiceSubset": "v2"})
        leads(web.to["legacy"], "api-v2")
    with step("an instance with a warning is used, unless its subset is OnlyPassing"):
        agent.unconfigure("service-splitter", "api")
        old.turn("warn")
        new.turn("warn")
        leads(web.to["legacy"], 503)
        leads(api, "api-v1")
        old.turn("pass")
        new.turn("pass")
    with step("failover takes its targets in order, and comes back"):
        agent.configure("service-resolver", "api", DefaultSubset="v1", Subsets=subsets, Failover={
            "v1": {"Targets": [{"Service": "api", "ServiceSubset": "v2"}, {"Service": "spare"}]}})
        old.turn("fail")
        leads(api, "api-v2")
        new.turn("fail")
        leads(api, "spare-1")
        old.turn("pass")
        leads(api, "api-v1")


def layer_7_intentions():
    with step("a request passes as HTTP", needed=True):
        agent = Agent()
        agent.speak("http")
        web, target = Instance(agent, "web-1", ["api"]).envoy(), Instance(agent, "api-1").envoy()
        api = web.to["api"]
        leads(api, "api-1", within=START)
    with step("a denied request gets status 403"):
        agent.intend("api", web="deny")
        leads(api, 403)
    with step("permissions allow and deny by path, in order", needed=True):
        permissions = [
            {"Action": "allow", "HTTP": {"PathExact": "/private/open"}},
            {"Action": "allow", "HTTP": {"PathPrefix": "/private", "Header": [{"Name": "x-key", "Exact": "right"}]}},
            {"Action": "deny", "HTTP": {"PathPrefix": "/private"}},
            {"Action": "deny", "HTTP": {"PathRegex": "/items/[0-9]+", "Methods": ["DELETE", "POST"]}}]
        agent.configure("service-intentions", "api", Sources=[
            {"Name": "*", "Action": "deny"}, {"Name": "web", "Permissions": permissions}])
        leads(api, "api-1", path="/private/open")
        leads(api, 403, path="/private/closed")
    with step("by header"):
        expect("outcomes", [ask(api, "/private/x", headers={"X-Key": key}).outcome for key in ("right", "wrong")],
               ["api-1", 403])
    with step("by method; what no permission matches gets the default, not the wildcard's action"):
        expect("outcomes", [ask(api, "/items/7", method).outcome for method in ("DELETE", "GET")], [403, "api-1"])
    with step("other sources get the wildcard's action"):
        leads(target.public, 403, path="/private/open", tls=agent.tls(agent.leaf("other")))
    with step("the application is told who calls, whatever the caller claims"):
        claim = {"X-Forwarded-Client-Cert": "URI=" + agent.spiffe("admin")}
        told = ask(api, headers=claim).seen["headers"]["x-forwarded-client-cert"]
        expect("callers", re.findall(r"URI=([^;,]*)", told), [agent.spiffe("web")])


def central_configuration():
    def as_http():
        """By the source's and by the destination's sidecar. Pooled connections outlive a change, so these are new."""
        return ["x-envoy-upstream-service-time" in ask(web.to["api"]).headers,
                "x-forwarded-client-cert" in ask(api.public, tls=member).seen["headers"]]

    with step("the protocol is TCP by default", needed=True):
        agent = Agent()
        web, api = Instance(agent, "web-1", ["api"]).envoy(), Instance(agent, "api-1").envoy()
        leads(web.to["api"], "api-1", within=START)
        member = agent.tls(agent.leaf("web"))
        expect("handled as HTTP", as_http(), [False, False])
    with step("proxy-defaults make running proxies speak HTTP"):
        agent.speak("http")
        until("handled as HTTP", as_http, [True, True])
        leads(web.to["api"], "api-1")
    with step("service-defaults come before proxy-defaults"):
        agent.configure("service-defaults", "api", Protocol="tcp")
        until("handled as HTTP", as_http, [False, False])
    with step("service-defaults limit the time of a request at the destination"):
        agent.configure("service-defaults", "api", Protocol="http", LocalRequestTimeoutMs=500)
        until("outcome", lambda: ask(api.public, "/slow", tls=member).outcome, 504)
    with step("service-defaults set limits for an upstream"):
        agent.configure("service-defaults", "web", UpstreamConfig={"Defaults": {"Limits": {"MaxConnections": 77}}})
        until("limit", lambda: re.findall(r"(?m)^api\..*::default_priority::max_connections::(\d+)",
                                          web.sidecar.tells("/clusters")), ["77"])
    with step("proxy-defaults give a new Envoy a listener for Prometheus"):
        place = (LOCAL, new_port())
        agent.configure("proxy-defaults", "global",
                        Config={"protocol": "http", "envoy_prometheus_bind_addr": host_port(place)})
        Instance(agent, "watched-1").envoy()
        until("metrics", lambda: b"envoy_server_live" in ask(place, "/metrics").body, within=START)
        expect("the rest of the admin interface", ask(place, "/config_dump").status, 404)


def exposed_paths():
    with step("an exposed path is served without TLS, and no other", needed=True):
        agent = Agent()
        api, port = Instance(agent, "api-1"), new_port()
        api.proxy = {"Expose": {"Paths": [{"Path": "/metrics", "LocalPathPort": api.port, "ListenerPort": port}]}}
        api.register([])
        api.envoy()
        leads((api.public[0], port), "api-1", path="/metrics", within=START)
        leads((api.public[0], port), 404, path="/metrics/more")
    with step("an exposed check passes through Envoy to an application that listens on localhost only", needed=True):
        def check():
            found = agent.get("/v1/agent/checks")["health"]
            return found["Status"], found["ExposedPort"]
        db = Instance(agent, "db-1", proxy={"Expose": {"Checks": True}}, address=agent.address)
        agent.put("/v1/agent/check/register", {"ID": "health", "Name": "health", "ServiceID": "db-1", "Interval": "1s",
                                               "HTTP": f"http://{db.public[0]}:{db.port}/health"})
        db.envoy()
        until("status and port", check, ("passing", 21500), START)
    with step("only the agent's own host may use that listener"):
        with socket.create_connection((agent.address, 21500), 5, (api.public[0], 0)) as stranger:
            with contextlib.suppress(ConnectionError):
                stranger.sendall(b"GET /health HTTP/1.1\r\nHost: mesh.test\r\n\r\n")
                expect("answer", stranger.recv(100), b"")
    with step("the check fails when the application does"):
        db.backend.status = 500
        until("status and port", check, ("critical", 21500))


# ---------------------------------------------------------------- scenarios: certificates, tokens, restarts

def rotation():
    with step("requests pass as TCP and HTTP between both kinds of sidecar", needed=True):
        agent = Agent()
        agent.configure("service-defaults", "api", Protocol="http")
        web, job = Instance(agent, "web-1", ["api", "db"]).envoy(), Instance(agent, "job-1", ["api", "db"]).builtin()
        api, db = Instance(agent, "api-1").envoy(), Instance(agent, "db-1").builtin()
        healthy(web, job, api, db)
        for source, name in itertools.product((web, job), ("api", "db")):
            leads(source.to[name], name + "-1")
    traffic = Traffic(*web.to.values(), *job.to.values())
    with step("the authority gets a new root", needed=True):
        traffic.wait_for(10)
        before = agent.get("/v1/connect/ca/roots")["ActiveRootID"]
        key = run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout")
        agent.put("/v1/connect/ca/configuration", {"Provider": "consul", "Config": {
            "PrivateKey": key, "LeafCertTTL": "72h", "IntermediateCertTTL": "8760h"}})
        until("another active root", lambda: agent.get("/v1/connect/ca/roots")["ActiveRootID"] != before)
    with step("every sidecar shows a certificate of the new root"):
        root, = (root["RootCert"] for root in agent.get("/v1/connect/ca/roots")["Roots"] if root["Active"])
        only_new = trusting(root, agent.leaf("probe"))
        for one in web, job, api, db:
            until(f"names of {one.id}", lambda one=one: names_shown(one.public, only_new),
                  [agent.spiffe(one.service)], REISSUE)
    with step("no request failed") as note:
        note(traffic.judge())


def access_control():
    with step("sidecars at a client agent start with their services' tokens", needed=True):
        server = Agent(acl=True)
        client = Agent(server, acl=True)
        web = Instance(client, "web-1", ["api", "db"], token=server.token_for("web")).envoy()
        api = Instance(client, "api-1", token=server.token_for("api")).envoy()
        db = Instance(client, "db-1", token=server.token_for("db")).builtin()
        healthy(web, api, db)
    for target, kind in (api, "an Envoy"), (db, "a built-in proxy"):
        with step(f"{kind} lets in only what an intention allows"):
            expect("outcome", ask(target.public, tls=server.tls(server.leaf("web"))).outcome, CUT)
            server.intend(target.service, web="allow")
            leads(web.to[target.service], target.id)
            leads(target.public, CUT, tls=server.tls(server.leaf("other")))

    def leaf_statuses(service, *tokens):
        return [client.call("GET", f"/v1/agent/connect/ca/leaf/{service}", token=token).status for token in tokens]

    with step("a certificate is issued only for its service's token"):
        expect("statuses", [leaf_statuses("one", web.token), leaf_statuses("two", ""),
                            leaf_statuses("three", server.token_for("three"))], [[403], [403], [200]])
    if beyond_consul("Consul gives a certificate that its agent already holds, with the key, to any token and to none"):
        with step("a certificate that the agent already holds is given only to its service's token"):
            expect("statuses", leaf_statuses("api", api.token, web.token, ""), [200, 403, 403])

    class WithToken(EnvoyFromFile):
        """Has the bootstrap of api-1's sidecar, but another token in it."""

        def __init__(self, name, token):
            self.token = token
            super().__init__(client, name, "-sidecar-for", api.id, token=api.token)

        def command_for(self, *arguments):
            command = super().command_for(*arguments)
            expect("the token is in the bootstrap", api.token in self.bootstrap, True)
            pathlib.Path(command[2]).write_text(self.bootstrap.replace(api.token, self.token))
            return command

    for name, token, status in (("another service's", web.token, 7), ("no", "", 7),
                                ("an unknown", "00000000-0000-4000-8000-000000000002", 16)):
        with step(f"an Envoy with {name} token gets gRPC status {status} and no certificate"):
            envoy = WithToken(name.split()[-1].rstrip("'s"), token)
            with contextlib.ExitStack() as afterwards:
                afterwards.callback(envoy.stop)
                until("statuses in its log",
                      lambda envoy=envoy: set(re.findall(r"closed[^:]*: (\d+),", envoy.log.read_text())),
                      {str(status)}, START)
                expect("certificates", json.loads(envoy.tells("/certs"))["certificates"], [])
                expect("clusters", envoy.clusters(), ["local_agent"])


def restarts():
    with step("a request passes two Envoys at a client agent", needed=True):
        server = Agent()
        server.speak("http")
        client = Agent(server)
        web, api = Instance(client, "web-1", ["api"]).envoy(), Instance(client, "api-1").envoy()
        for one in web, api:
            one.turn("pass")  # only a status that was reported outlives a restart
        healthy(web, api)
        leads(web.to["api"], "api-1")
    for agent, role in (server, "server"), (client, "client agent"):
        with step(f"requests go on while the {role} is killed", needed=True) as note:
            traffic = Traffic(web.to["api"])
            agent.stop()
            note(traffic.judge())
        with step(f"the {role} comes back and Envoy follows changes again", needed=True):
            agent.start()
            agent.wait()
            until("a router", lambda agent=agent: server.configure("service-router", "api", Routes=[
                route({"PathPrefix": "/x"}, PrefixRewrite=f"/{agent.name}")]), None, START)
            until("path", lambda: ask(web.to["api"], "/x").seen["path"], f"/{agent.name}", 60)
    with step("what was removed while an Envoy was cut off is removed when it is back"):
        web.register(["api", "gone"])
        until("listeners", lambda: len(web.sidecar.listeners()), 3)
        web.sidecar.process.send_signal(signal.SIGSTOP)
        try:
            client.stop()
            client.start()
            client.wait()
            web.register(["api"])
        finally:
            web.sidecar.process.send_signal(signal.SIGCONT)
        until("listeners and clusters", lambda: (len(web.sidecar.listeners()), len(web.sidecar.clusters())), (2, 3), 60)
    with step("an Envoy that is killed and started again serves again"):
        api.sidecar.stop()
        leads(web.to["api"], 503)
        api.sidecar.start()
        leads(web.to["api"], "api-1", within=60)


def protection():
    with step("both kinds of sidecar reach two instances", needed=True):
        agent = Agent()
        callers = [Instance(agent, "web-1", ["db"]).builtin(), Instance(agent, "web-2", ["db"]).envoy()]
        first, second, spare = (Instance(agent, name).builtin() for name in ("db-1", "db-2", "spare-1"))
        healthy(*callers, first, second, spare)

    def all_lead_to(*outcomes):
        for caller in callers:
            leads(caller.to["db"], *outcomes)

    with step("a protected instance gets traffic"):
        all_lead_to("db-1", "db-2")
        agent.put("/v1/protection/db", {"Threshold": 0.5})
        first.turn("fail")
        all_lead_to("db-2")
        second.turn("fail")
        until("the protected sidecar", lambda: [(row["Service"]["ID"], row.get("Protected")) for row in agent.get(
            "/v1/health/connect/db?passing")], [("db-2-sidecar-proxy", True)])
        agent.put("/v1/protection/db", {"Threshold": 1})
        all_lead_to("db-1", "db-2")
    with step("a healthy failover target comes first"):
        agent.configure("service-resolver", "db", Failover={"*": {"Service": "spare"}})
        all_lead_to("spare-1")
        spare.turn("fail")
        all_lead_to("db-1", "db-2")
        agent.unconfigure("service-resolver", "db")
    with step("a sidecar that is down itself is not protected"):
        first.sidecar.stop()
        all_lead_to("db-2")
    with step("deleting the threshold ends it"):
        agent.value("DELETE", "/v1/protection/db")
        all_lead_to(CUT)
