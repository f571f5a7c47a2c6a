"""Scenarios for ingress, terminating, API and mesh gateways."""

import re
import ssl

from harness import (
    CUT,
    START,
    Agent,
    Backend,
    Instance,
    ask,
    contains,
    expect,
    gateway,
    healthy,
    leads,
    names_shown,
    new_address,
    new_port,
    route,
    self_signed,
    shares,
    step,
    trusting,
    until,
    write,
)


def ingress_gateway():
    with step("a gateway without listeners registers itself and gets ready", needed=True):
        agent = Agent()
        for service in "api", "shop":
            agent.configure("service-defaults", service, Protocol="http")
        instances = [Instance(agent, id).envoy() for id in ("db-1", "api-1", "shop-1")]
        edge = gateway(agent, "ingress", "edge")
        until("state", lambda: edge.tells("/ready").strip(), "LIVE", START)
        healthy(*instances)
    tcp, web = (edge.place[0], new_port()), (edge.place[0], new_port())
    listeners = [{"Port": web[1], "Protocol": "http",
                  "Services": [{"Name": "api"}, {"Name": "shop", "Hosts": ["shop.test"]}]},
                 {"Port": tcp[1], "Protocol": "tcp", "Services": [{"Name": "db"}]}]
    with step("a TCP listener leads into the mesh", needed=True):
        agent.configure("ingress-gateway", "edge", Listeners=listeners)
        leads(tcp, "db-1")
    with step("an HTTP listener chooses by host"):
        for host, outcome in ("api.ingress.consul", "api-1"), ("shop.test", "shop-1"), ("other.test", 404):
            leads(web, outcome, headers={"Host": host})
    with step("the service's router applies"):
        agent.configure("service-router", "api", Routes=[route({"PathPrefix": "/cart"}, Service="shop")])
        leads(web, "shop-1", path="/cart", headers={"Host": "api.ingress.consul"})
        edge.record("listeners")
    with step("intentions name the gateway as source"):
        agent.intend("shop", edge="deny")
        leads(web, 403, headers={"Host": "shop.test"})
    with step("a listener that is removed closes"):
        agent.configure("ingress-gateway", "edge", Listeners=listeners[:1])
        leads(tcp, CUT)
        leads(web, "api-1", headers={"Host": "api.ingress.consul"})


def outsider(agent, id, **fields):
    """Registers a service without a sidecar, on a node without an agent."""
    place = (new_address(), new_port())
    agent.put("/v1/catalog/register", {"Node": "outside-" + id, "Address": place[0], "Service": {
        "ID": id, "Service": id.rpartition("-")[0], "Port": place[1], **fields}})
    return place


def terminating_gateway():
    with step("a sidecar reaches services outside the mesh", needed=True):
        agent = Agent()
        agent.configure("service-defaults", "billing", Protocol="http")
        for id, tags in ("legacy-1", []), ("billing-1", ["old"]), ("billing-2", []):
            Backend(id, outsider(agent, id, Tags=tags))
        web = Instance(agent, "web-1", ["legacy", "billing"]).envoy()
        agent.configure("terminating-gateway", "exit", Services=[{"Name": "legacy"}, {"Name": "billing"}])
        way_out = gateway(agent, "terminating", "exit")
        leads(web.to["legacy"], "legacy-1", within=START)
        leads(web.to["billing"], "billing-1", "billing-2")
    with step("the gateway shows each service's identity, chosen by SNI"):
        for service in "legacy", "billing":
            sni = f"{service}.default.dc1.internal.{agent.trust_domain()}"
            expect("names", names_shown(way_out.place, agent.tls(agent.leaf("web")), sni), [agent.spiffe(service)])
    with step("it enforces intentions service by service"):
        agent.intend("legacy", web="deny")
        leads(web.to["legacy"], CUT)
        leads(web.to["billing"], "billing-1", "billing-2")
    with step("subsets hold behind it"):
        # Consul applies the filter to the gateway's own registration as well, so it must be one that this passes.
        agent.configure("service-resolver", "billing", DefaultSubset="new",
                        Subsets={"new": {"Filter": "old not in Service.Tags"}})
        until("the subset is in use", lambda: ask(web.to["billing"]).status == 200 and
              web.sidecar.count(r"^cluster\.new\.billing\..*\.upstream_rq_200$") > 0)
        leads(web.to["billing"], "billing-2")
        way_out.record("subsets")
    with step("a service that is taken off the gateway is out of reach"):
        agent.configure("terminating-gateway", "exit", Services=[{"Name": "legacy"}])
        leads(web.to["billing"], 503)


def conditions(agent, kind, name):
    """Type -> status, of those that are not about a single listener of a gateway."""
    found = agent.get(f"/v1/config/{kind}/{name}").get("Status", {}).get("Conditions") or []
    return {condition["Type"]: condition["Status"] for condition in found}


def api_gateway():
    def rule(prefix, *services, **more):
        return {"Matches": [{"Path": {"Match": "prefix", "Value": prefix}}],
                "Services": [{"Name": name, "Weight": weight} for name, weight in services], **more}

    def attach(name, *rules, **fields):
        agent.configure("http-route", name, Parents=[{"Kind": "api-gateway", "Name": "front"}], Rules=rules, **fields)

    with step("an http-route leads into the mesh", needed=True):
        agent = Agent()
        agent.speak("http")
        instances, port = [Instance(agent, id).envoy() for id in ("api-1", "shop-1")], new_port()
        agent.configure("api-gateway", "front", Listeners=[{"Name": "web", "Port": port, "Protocol": "http"}])
        attach("main", rule("/", ("api", 1)))
        envoy = gateway(agent, "api", "front")
        front = (envoy.place[0], port)
        healthy(*instances)
        leads(front, "api-1", within=START)
    with step("the route says that it is accepted and bound"):
        until("conditions", lambda: conditions(agent, "http-route", "main"), {"Accepted": "True", "Bound": "True"})
    with step("the longest prefix wins, and filters change path and headers"):
        attach("main", rule("/", ("api", 1)), rule("/shop", ("shop", 1), Filters={
            "URLRewrite": {"Path": "/store"}, "Headers": [{"Set": {"x-via": "front"}}]}))
        leads(front, "shop-1", path="/shop/cart")
        seen = ask(front, "/shop/cart").seen
        expect("path and header", [seen["path"], seen["headers"].get("x-via")], ["/store/cart", "front"])
    with step("a second route has its own host and shares by weight"):
        attach("canary", rule("/", ("api", 1), ("shop", 3)), Hostnames=["canary.test"])
        shares(front, {"api-1": 25, "shop-1": 75}, headers={"Host": "canary.test"})
        leads(front, "api-1")
        envoy.record("routes")
    with step("intentions name the gateway as source"):
        agent.intend("shop", front="deny")
        leads(front, 403, path="/shop")
    with step("a route that is deleted leads nowhere"):
        agent.unconfigure("http-route", "main")
        leads(front, 404)


def gateway_tls():
    with step("an ingress gateway serves TLS with a mesh certificate for its hosts", needed=True):
        agent = Agent()
        agent.configure("service-defaults", "api", Protocol="http")
        Instance(agent, "api-1").envoy()
        edge = (gateway(agent, "ingress", "edge").place[0], new_port())
        agent.configure("ingress-gateway", "edge", TLS={"Enabled": True}, Listeners=[{
            "Port": edge[1], "Protocol": "http",
            "Services": [{"Name": "api", "Hosts": ["api.test"], "ResponseHeaders": {"Set": {"x-edge": "1"}}}]}])
        how = {"tls": agent.tls(), "headers": {"Host": "api.test"}}
        leads(edge, "api-1", within=START, **how)
        contains(" ".join(names_shown(edge, agent.tls())), "api.test", "*.ingress.consul", "*.ingress.dc1.consul")
        expect("header", ask(edge, **how).headers.get("x-edge"), "1")
        expect("without TLS", ask(edge).outcome, CUT)
    with step("an API gateway serves an inline certificate and a tcp-route"):
        Instance(agent, "db-1").envoy()
        site, ports = self_signed("site", "DNS:site.test", key=("rsa:2048",)), (new_port(), new_port())
        agent.configure("inline-certificate", "site", Certificate=site.certificate, PrivateKey=site.key)
        agent.configure("api-gateway", "front", Listeners=[
            {"Name": "web", "Port": ports[0], "Protocol": "http",
             "TLS": {"Certificates": [{"Kind": "inline-certificate", "Name": "site"}]}},
            {"Name": "raw", "Port": ports[1], "Protocol": "tcp"}])
        parent = {"Kind": "api-gateway", "Name": "front"}
        agent.configure("http-route", "web", Parents=[{**parent, "SectionName": "web"}], Rules=[{"Services": [{"Name": "api"}]}])
        agent.configure("tcp-route", "raw", Parents=[{**parent, "SectionName": "raw"}], Services=[{"Name": "db"}])
        front = gateway(agent, "api", "front").place[0]
        leads((front, ports[0]), "api-1", tls=trusting(site.certificate), sni="site.test", within=START)
        leads((front, ports[1]), "db-1", within=START)
    with step("a terminating gateway originates TLS and verifies the server's name"):
        bank, server = self_signed("bank", "DNS:bank.test"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.load_cert_chain(bank.file)
        Backend("bank-1", outsider(agent, "bank-1"), tls=server)
        linked = {"Name": "bank", "CAFile": write("bank-ca.pem", bank.certificate), "SNI": "bank.test"}
        agent.configure("terminating-gateway", "exit", Services=[linked])
        gateway(agent, "terminating", "exit")
        job = Instance(agent, "job-1", ["bank"]).builtin()
        leads(job.to["bank"], "bank-1", within=START)
        agent.configure("terminating-gateway", "exit", Services=[{**linked, "SNI": "other.test"}])
        leads(job.to["bank"], CUT)


def mesh_gateway():
    def reaches(name, *outcomes, **options):
        leads(place, *outcomes, tls=member, sni=f"{name}.default.dc1.internal.{agent.trust_domain()}", **options)

    with step("it routes by SNI without terminating TLS", needed=True):
        agent = Agent()
        for version in "v1", "v2":
            Instance(agent, f"db-{version}", Meta={"version": version}).builtin()
        near = gateway(agent, "mesh", "border")
        place, member = near.place, agent.tls(agent.leaf("web"))
        reaches("db", "db-v1", "db-v2", within=START)
        reaches("unknown", CUT)
    with step("it follows new subsets and services"):
        agent.configure("service-resolver", "db", Subsets={"v2": {"Filter": "Service.Meta.version == v2"}})
        reaches("v2.db", "db-v2")
        Instance(agent, "cache-1").builtin()
        reaches("cache", "cache-1", within=START)
    with step("the destination enforces intentions on the original caller"):
        agent.intend("db", web="deny")
        reaches("db", CUT)
    with step("it forwards to the gateway of another datacenter"):
        far = Agent(datacenter="dc2", retry_join_wan=[agent.address])
        gateway(far, "mesh", "border-2")
        until("healthy gateways of dc2", lambda: len(re.findall(
            r"(?m)^dc2\.internal\..*::health_flags::healthy", near.tells("/clusters"))), 1, START)
        ask(place, tls=member, sni=f"far.default.dc2.internal.{agent.trust_domain()}")
        expect("connections", near.count(r"^cluster\.dc2\.internal\..*\.upstream_cx_total$"), 1)
