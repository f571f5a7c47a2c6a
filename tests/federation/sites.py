"""Replication and peering between datacenters of one server each."""

import base64
import concurrent.futures
import contextlib
import json
import re
import time
import uuid

from agents import GOSSIP, Agent, all_vote, everywhere, instances, make_leader
from harness.agent import Refused
from harness.check import Failure, Run, expect, step, until
from harness.process import run

SOON = 30.0  # seconds for what travels over a working link
AGAIN = 150.0  # seconds to notice a broken link, or to come back over a healed one: retries wait longer and longer


# ---------------------------------------------------------------- servers


class Server(Agent):
    """A server with ACLs that deny by default. Without `join` it founds its datacenter, alone.

    `token` may do everything, and goes with every request unless another one is named.
    """

    def __init__(self, role, datacenter, token=None, primary=None, join=None, replication_token=None, server=True):
        self.datacenter, self.token = datacenter, token or str(uuid.uuid4())
        tokens = {"agent": self.token}
        self.settings = {
            "datacenter": datacenter, "primary_datacenter": (primary or self).datacenter,
            "ports": {"grpc": -1, "grpc_tls": 8503}, "connect": {"enabled": True}, "peering": {"enabled": True},
            "acl": {"enabled": True, "default_policy": "deny", "tokens": tokens},
            "autopilot": {"server_stabilization_time": "2s"},
            "gossip_wan": {"probe_interval": "2s", "probe_timeout": "1s"},
        }
        if not join:
            self.settings["bootstrap_expect"] = 1
        if primary:
            tokens["replication"] = replication_token
            self.settings["acl"]["enable_token_replication"] = True
            self.settings.update(retry_join_wan=[primary.address], retry_interval_wan="1s")
        elif server:
            tokens["initial_management"] = self.token
        else:
            self.settings["ports"]["grpc_tls"] = -1
        super().__init__(role, join, server=server)
        self.bridge_port = f"to-net{Agent.made}"

    def call(self, method, path, body=None, timeout=20.0, token=None):
        return super().call(method, path, body, timeout, token or self.token)

    def post(self, path, body=None, **options):
        return self.call("POST", path, body, **options).value

    def delete(self, path, **options):
        return self.call("DELETE", path, **options).value

    def wait_until_it_leads(self):
        until(f"leader at {self.name}", self.leader, self.address, SOON)
        until(f"health of {self.name}", lambda: self.health_of(self), ["passing"], SOON)

    def policy(self, rules):
        return {"ID": self.put("/v1/acl/policy", {"Name": f"policy-{uuid.uuid4()}", "Rules": rules})["ID"]}

    def token_for(self, rules):
        return self.put("/v1/acl/token", {"Policies": [self.policy(rules)]})["SecretID"]

    def roots(self):
        """What must be the same in all datacenters of a federation."""
        answer = self.get("/v1/connect/ca/roots")
        return {"domain": answer["TrustDomain"], "active": answer["ActiveRootID"],
                "certificates": {root["ID"]: root["RootCert"].strip() for root in answer["Roots"] or []}}

    def active_root(self):
        roots = self.roots()
        return roots["certificates"].get(roots["active"])


def found(role, datacenter):
    """A cluster of one server that has its CA, and in which DNS, which comes without a token, may read the catalog."""
    server = Server(role, datacenter)
    server.wait_until_it_leads()
    until(f"a root certificate at {server.name}", lambda: bool(server.active_root()), within=SOON)
    reading = server.policy('node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }')
    server.put("/v1/acl/token/00000000-0000-0000-0000-000000000002", {"Policies": [reading]})
    return server


def refused(status, request):
    try:
        came = f"status 200 {request()!r:.200}"
    except Refused as refusal:
        if refusal.status == status:
            return
        came = refusal
    raise Failure(f"expected status {status}, came {came}")


def stays(what, probe, wanted, seconds=3.0):
    """For what must not happen."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        expect(what, probe(), wanted)
        time.sleep(0.2)


def wakes(server, path, change, digest, wanted):
    """A blocking query rests while nothing changes, and ends with the change, long before its time is up."""
    def watch(index):
        while True:
            answer = server.call("GET", f"{path}&index={index}&wait=60s", timeout=70)
            rounds.append(answer.index)
            if digest(answer.value) == wanted or time.monotonic() > began + SOON:
                return digest(answer.value), time.monotonic()
            index = answer.index

    rounds, began = [], time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        woken = pool.submit(watch, server.call("GET", path).index)
        time.sleep(1)
        idle, changed = len(rounds), time.monotonic()
        change()
    seen, ended = woken.result()
    expect(f"answer of {path}", seen, wanted)
    if idle > 3:
        raise Failure(f"{path}: expected to block, came {idle} answers within a second")
    if ended - changed > 10:
        raise Failure(f"{path}: expected to wake within 10 s, took {ended - changed:.0f} s")


@contextlib.contextmanager
def cut(*servers):
    """Packets between these servers vanish without a word. This program still reaches each."""
    def isolate(switch):
        for server in servers:
            run("ip", "link", "set", server.bridge_port, "type", "bridge_slave", "isolated", switch)

    isolate("on")
    try:
        yield
    finally:
        isolate("off")


# ---------------------------------------------------------------- certificates

def as_file(text):
    file = Run.folder / f"{uuid.uuid4()}.pem"
    file.write_text(text + "\n")
    return str(file)


def leaf(server, service):
    """The certificate, followed by its intermediates."""
    return server.get(f"/v1/agent/connect/ca/leaf/{service}")["CertPEM"]


def verifies(chain, root, with_intermediates=True):
    file = as_file(chain)
    try:
        run("openssl", "verify", "-no-CApath", "-CAfile", as_file(root), *["-untrusted", file] * with_intermediates,
            file)
    except Failure:
        return False
    return True


def identity(server, service):
    return f"spiffe://{server.roots()['domain']}/ns/default/dc/{server.datacenter}/svc/{service}"


def signs(secondary, primary, service):
    """A leaf of the secondary leads to the primary's active root, but only by way of an intermediate."""
    chain, root = leaf(secondary, service), primary.active_root()
    names = run("openssl", "x509", "-in", as_file(chain), "-noout", "-ext", "subjectAltName")
    expect("name in the leaf", re.findall(r"URI:([^\s,]+)", names), [identity(secondary, service)])
    expect("leaf verifies against the primary's root", verifies(chain, root), True)
    expect("leaf verifies without intermediates", verifies(chain, root, with_intermediates=False), False)


def follows_root(secondary, primary, within=SOON):
    """It gets the primary's roots, and signs under the active one. Returns such a leaf.

    Each try is for another service: a leaf that is signed in the very moment of the change can get the wrong
    intermediate from the real program, which then keeps it.
    """
    def attempt():
        services.append(f"fresh-{uuid.uuid4().hex[:8]}")
        signs(secondary, primary, services[-1])

    services = []
    until(f"roots at {secondary.name}", secondary.roots, primary.roots(), within)
    until("a leaf under the active root", attempt, None, SOON)
    return leaf(secondary, services[-1])


def rotate_root(server):
    old = server.roots()["active"]
    configuration = server.get("/v1/connect/ca/configuration")
    configuration["Config"]["PrivateKey"] = run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout")
    server.put("/v1/connect/ca/configuration", {"Provider": "consul", "Config": configuration["Config"]})
    until(f"another active root at {server.name}", lambda: server.roots()["active"] != old, within=SOON)


# ---------------------------------------------------------------- a primary and a secondary

REPLICATION_RULES = '''acl = "write"
operator = "write"
service_prefix "" { policy = "read" intentions = "read" }'''

# In an order in which they can be written. In the order of their kinds they cannot: the gateway needs the protocol.
ENTRIES = [
    {"Kind": "proxy-defaults", "Name": "global", "Config": {"local_connect_timeout_ms": 1000, "nested": {"a": ["b"]}}},
    {"Kind": "mesh", "TransparentProxy": {"MeshDestinationsOnly": True}},
    {"Kind": "service-defaults", "Name": "shop", "Protocol": "http", "Meta": {"owner": "sales"}},
    {"Kind": "service-resolver", "Name": "shop", "ConnectTimeout": "3s", "DefaultSubset": "v1",
     "Subsets": {name: {"Filter": f"Service.Meta.version == {name}"} for name in ("v1", "v2")},
     "Failover": {"*": {"Datacenters": ["dc2"]}}},
    {"Kind": "service-splitter", "Name": "shop",
     "Splits": [{"Weight": 87.5, "ServiceSubset": "v1"}, {"Weight": 12.5, "ServiceSubset": "v2"}]},
    {"Kind": "service-router", "Name": "shop",
     "Routes": [{"Match": {"HTTP": {"PathPrefix": "/new"}}, "Destination": {"ServiceSubset": "v2", "NumRetries": 2}}]},
    {"Kind": "service-intentions", "Name": "shop",
     "Sources": [{"Name": "web", "Permissions": [{"Action": "allow", "HTTP": {"Methods": ["GET"]}}]}]},
    {"Kind": "ingress-gateway", "Name": "door",
     "Listeners": [{"Port": 8080, "Protocol": "http", "Services": [{"Name": "shop"}]}]},
    {"Kind": "terminating-gateway", "Name": "exit", "Services": [{"Name": "bank", "SNI": "bank.example"}]},
]


def name_of(entry):
    return f"{entry['Kind']}/{entry.get('Name', 'mesh')}"


def entries(server):
    """KIND/NAME -> entry, without the indexes, which each datacenter has for itself."""
    return {name_of(entry): {key: value for key, value in entry.items() if key not in ("CreateIndex", "ModifyIndex")}
            for kind in sorted({entry["Kind"] for entry in ENTRIES}) for entry in server.get(f"/v1/config/{kind}")}


def replicated(primary, secondary, within=SOON):
    until(f"config entries at {secondary.name}", lambda: entries(secondary), entries(primary), within)


def protocol(server, service):
    return entries(server).get(f"service-defaults/{service}", {}).get("Protocol")


def set_protocol(server, service, value, **options):
    expect("write", server.put("/v1/config", {"Kind": "service-defaults", "Name": service, "Protocol": value},
                               **options), True)


def set_intentions(server, destination, actions):
    server.put("/v1/config", {"Kind": "service-intentions", "Name": destination,
                              "Sources": [{"Name": name, "Action": action} for name, action in actions.items()]})


def decides(server, destination, wanted, within=SOON):
    """Both ways to ask say for each source (name -> True or False) whether it may connect."""
    def answers(source):
        request = {"Target": destination, "ClientCertURI": identity(server, source), "ClientCertSerial": "01"}
        check = server.get(f"/v1/connect/intentions/check?source={source}&destination={destination}")
        return {"check": check["Allowed"],
                "authorize": server.post("/v1/agent/connect/authorize", request)["Authorized"]}

    for source, allowed in wanted.items():
        until(f"{source} to {destination} at {server.name}", lambda source=source: answers(source),
              {"check": allowed, "authorize": allowed}, within)


def gateways(server):
    """Datacenter -> ports of its mesh gateways, by the federation states."""
    return {state["Datacenter"]: sorted(gateway["Service"]["Port"] for gateway in state.get("MeshGateways") or [])
            for state in server.get("/v1/internal/federation-states")}


def add_gateway(server, port):
    server.put("/v1/agent/service/register", {"Kind": "mesh-gateway", "Name": "gateway", "ID": f"gateway-{port}",
                                              "Port": port})


def alive_in_wan(server):
    return sum(member["Status"] == 1 for member in server.get("/v1/agent/members?wan=1"))


def federate(role, datacenter, primary):
    """A secondary whose replication token has no more rights than it needs."""
    secondary = Server(role, datacenter, primary.token, primary, replication_token=primary.token_for(REPLICATION_RULES))
    everywhere([primary, secondary], "datacenters", lambda server: sorted(server.get("/v1/catalog/datacenters")),
               sorted([primary.datacenter, datacenter]), SOON)
    secondary.wait_until_it_leads()
    until("tokens replicated", lambda: secondary.get("/v1/acl/replication")["ReplicatedTokenIndex"] > 0, within=SOON)
    return secondary


def replication(primary_role, secondary_role):
    with step(f"a primary of {primary_role} starts and takes config entries", needed=True):
        primary = found(primary_role, "dc1")
        for entry in ENTRIES:
            primary.put("/v1/config", entry)
        expect("entries", sorted(entries(primary)), sorted(map(name_of, ENTRIES)))
    with step(f"a secondary of {secondary_role} joins and replicates tokens", needed=True):
        secondary = federate(secondary_role, "dc2", primary)
    both = [primary, secondary]

    with step(f"entries of {len(ENTRIES)} kinds that were there before arrive", needed=True):
        replicated(primary, secondary)
    with step("a new entry wakes a blocking query at the secondary", needed=True):
        wakes(secondary, "/v1/config/service-defaults?", lambda: set_protocol(primary, "cart", "grpc"),
              lambda found: sorted(entry["Name"] for entry in found), ["cart", "shop"])
    with step("changed entries change there, and the others keep their index"):
        untouched = secondary.get("/v1/config/service-router/shop")["ModifyIndex"]
        set_protocol(primary, "cart", "http2")
        primary.put("/v1/config", {**ENTRIES[3], "ConnectTimeout": "7s"})
        replicated(primary, secondary)
        expect("index of the router", secondary.get("/v1/config/service-router/shop")["ModifyIndex"], untouched)
    with step("the secondary compiles its discovery chain from them"):
        chain = secondary.get("/v1/discovery-chain/shop")["Chain"]
        kinds = sorted({node["Type"] for node in chain["Nodes"].values()})
        expect("chain", [chain["Datacenter"], chain["Protocol"], kinds],
               ["dc2", "http", ["resolver", "router", "splitter"]])
    with step("entries that depend on each other are deleted there"):
        for entry in reversed(ENTRIES[2:]):
            primary.delete(f"/v1/config/{name_of(entry)}")
        until("entries", lambda: sorted(entries(secondary)),
              ["mesh/mesh", "proxy-defaults/global", "service-defaults/cart"], SOON)
    with step("an entry is written, changed and deleted at the secondary, by way of the primary"):
        for value in "http", "grpc":
            set_protocol(secondary, "stock", value)
            expect("protocol at the primary", protocol(primary, "stock"), value)
            replicated(primary, secondary)
        secondary.delete("/v1/config/service-defaults/stock")
        expect("protocol at the primary", protocol(primary, "stock"), None)
        replicated(primary, secondary)
    with step("a forwarded write has the rights of its own token"):
        token = primary.token_for('service "stock" { policy = "write" }')
        until("token at the secondary", lambda: bool(secondary.get("/v1/acl/token/self", token=token)), within=SOON)
        set_protocol(secondary, "stock", "http", token=token)
        refused(403, lambda: set_protocol(secondary, "cart", "tcp", token=token))
        expect("protocols", [protocol(primary, "stock"), protocol(primary, "cart")], ["http", "http2"])

    with step("the secondary has the trust domain and the roots of the primary", needed=True):
        until("roots", secondary.roots, primary.roots(), SOON)
    with step("its leaf verifies against the primary's root through an intermediate", needed=True):
        follows_root(secondary, primary)
        signs(secondary, primary, "web")

    with step("intentions of the primary allow and deny at the secondary"):
        decides(secondary, "db", {"web": False})
        set_intentions(primary, "db", {"*": "allow", "thief": "deny"})
        decides(secondary, "db", {"web": True, "thief": False})
    with step("an intention that is written or deleted at the secondary holds in both"):
        path = "/v1/connect/intentions/exact?source=web&destination=db"
        secondary.put(path, {"Action": "deny"})
        for server in both:
            decides(server, "db", {"web": False, "cart": True})
        secondary.delete(path)
        for server in both:
            decides(server, "db", {"web": True, "thief": False})

    with step("both know the federation states of both", needed=True):
        everywhere(both, "gateways", gateways, {"dc1": [], "dc2": []}, SOON)
    with step("federation states follow the mesh gateways"):
        add_gateway(primary, 8441)
        add_gateway(secondary, 8442)
        everywhere(both, "gateways", gateways, {"dc1": [8441], "dc2": [8442]}, SOON)
        secondary.put("/v1/agent/service/deregister/gateway-8442")
        everywhere(both, "gateways", gateways, {"dc1": [8441], "dc2": []}, SOON)

    with step("after a root rotation the secondary has both roots and signs under the new one", needed=True):
        old_root = primary.active_root()
        rotate_root(primary)
        expect("roots at the primary", len(primary.roots()["certificates"]), 2)
        fresh = follows_root(secondary, primary)
    with step("who knows only the old root still trusts a new leaf"):
        expect("leaf verifies against the old root", verifies(fresh, old_root), True)
    with step("a leaf from before the rotation is renewed"):
        until("a leaf under the new root", lambda: signs(secondary, primary, "web"), None, 2 * SOON)

    with cut(primary, secondary):
        with step("the primary is cut off, and both notice", needed=True):
            known = entries(secondary)
            everywhere(both, "living members of the WAN", alive_in_wan, 1, GOSSIP)
        with step("the secondary refuses a write that needs the primary"):
            # It would change nothing: a refused write may still arrive when the link is back.
            refused(500, lambda: set_protocol(secondary, "stock", "http", timeout=AGAIN))
        with step("it goes on signing"):
            signs(secondary, primary, "lonely")
        with step("it goes on answering from its own entries, intentions and tokens"):
            expect("entries", entries(secondary), known)
            decides(secondary, "db", {"web": True, "thief": False}, within=0)
        with step("both sides change meanwhile", needed=True):
            set_protocol(primary, "late", "http")
            primary.delete("/v1/config/service-defaults/cart")
            set_intentions(primary, "db", {"*": "allow", "web": "deny"})
            rotate_root(primary)
            add_gateway(secondary, 8443)
            stays("entries at the secondary", lambda: entries(secondary), known)
    with step("the link is healed, and entries and intentions catch up", needed=True) as note:
        healed = time.monotonic()
        replicated(primary, secondary, AGAIN)
        decides(secondary, "db", {"web": False, "thief": True})
        note(f"{time.monotonic() - healed:.0f} s")
    with step("the CA catches up"):
        follows_root(secondary, primary, AGAIN)
    with step("federation states catch up"):
        everywhere(both, "gateways", gateways, {"dc1": [8441], "dc2": [8443]}, AGAIN)


# ---------------------------------------------------------------- peers: each calls the other by its datacenter

def peering_token(acceptor, name):
    """Asks again, since a server needs a moment after its start to get the certificate that peers will see."""
    tokens = []
    until("a peering token", lambda: tokens.append(acceptor.post("/v1/peering/token", {"PeerName": name})), None, SOON)
    return tokens[0]["PeeringToken"]


def establish(dialer, name, token):
    return dialer.post("/v1/peering/establish", {"PeerName": name, "PeeringToken": token}, timeout=60)


def peering(server, peer):
    return server.get(f"/v1/peering/{peer.datacenter}")


def states(server):
    return {found["Name"]: found["State"] for found in server.get("/v1/peerings")}


def active(one, another, within=SOON):
    for server, peer in (one, another), (another, one):
        until(f"state at {server.name}", lambda server=server, peer=peer: peering(server, peer)["State"], "ACTIVE", within)


def peer_with(acceptor, dialer):
    establish(dialer, acceptor.datacenter, peering_token(acceptor, dialer.datacenter))
    active(acceptor, dialer)


def export(exporter, importer, *services):
    exporter.put("/v1/config", {"Kind": "exported-services", "Name": "default", "Services": [
        {"Name": service, "Consumers": [{"Peer": importer.datacenter}]} for service in services]})


def offer(server, service, number, status="passing"):
    """Instance SERVICE-NUMBER, on node NUMBER. No agent runs there, so the instance outlasts any server."""
    server.put("/v1/catalog/register", {
        "Node": f"host-{number}", "Address": f"192.0.2.{number}", "NodeMeta": {"rack": f"r{number}"},
        "Service": {"ID": f"{service}-{number}", "Service": service, "Port": 7000 + number, "Tags": ["v1"],
                    "Meta": {"home": server.datacenter}, "Weights": {"Passing": 3, "Warning": 1}},
        "Check": {"CheckID": f"{service}-alive", "Name": "alive", "ServiceID": f"{service}-{number}", "Status": status,
                  "Output": "for our eyes only"}})


def withdraw(server, service, number):
    server.put("/v1/catalog/deregister", {"Node": f"host-{number}", "ServiceID": f"{service}-{number}"})


def imports(importer, exporter, service, numbers, within=SOON):
    """Exactly these healthy instances are found by HTTP and DNS."""
    peer = exporter.datacenter
    until(f"{service} of {peer} at {importer.name}",
          lambda: instances(importer.get(f"/v1/health/service/{service}?passing&peer={peer}")),
          sorted(f"{service}-{number}" for number in numbers), within)
    until(f"{service} of {peer} by DNS at {importer.name}",
          lambda: importer.dns(f"{service}.service.{peer}.peer.consul"),
          sorted(f"192.0.2.{number}" for number in numbers), SOON)


def imported(importer, exporter):
    """Names of all services, and of all nodes. Only the UI's lists tell: /v1/catalog ignores `peer`."""
    return [sorted(row[name] for row in importer.get(f"/v1/internal/ui/{table}") or []
                   if row.get("PeerName") == exporter.datacenter)
            for table, name in (("services", "Name"), ("nodes", "Node"))]


def trusts(server, peer, within=SOON):
    until(f"roots of {peer.datacenter} at {server.name}",
          lambda: sorted(pem.strip() for pem in peering(server, peer).get("PeerCAPems") or []),
          sorted(peer.roots()["certificates"].values()), within)


def two_peers(acceptor_role, dialer_role):
    """The acceptor is mostly the exporter, and the dialer the importer."""
    with step(f"an acceptor of {acceptor_role} and a dialer of {dialer_role} start", needed=True):
        acceptor, dialer = found(acceptor_role, "east"), found(dialer_role, "west")
        for service, number in ("shop", 1), ("shop", 2), ("vault", 2), ("ledger", 3):
            offer(acceptor, service, number)
    with step("the acceptor makes a token and waits", needed=True):
        outdated, token = peering_token(acceptor, "west"), peering_token(acceptor, "west")
        content = json.loads(base64.b64decode(token))
        expect("addresses in the token", content["ServerAddresses"], [f"{acceptor.address}:8503"])
        expect("roots in the token", [pem.strip() for pem in content["CA"]], [acceptor.active_root()])
        expect("states", states(acceptor), {"west": "PENDING"})
    with step("peering needs the right to write peerings"):
        for server, path, body in ((acceptor, "token", {}), (dialer, "establish", {"PeeringToken": token})):
            reader = server.token_for('peering = "read"')
            refused(403, lambda server=server, path=path, body=body, reader=reader:
                    server.post(f"/v1/peering/{path}", {"PeerName": "x", **body}, token=reader))
        expect("states", [states(acceptor), states(dialer)], [{"west": "PENDING"}, {}])
    with step("tokens that are garbled, outdated or have a wrong secret are refused"):
        mistaken = base64.b64encode(json.dumps({**content, "EstablishmentSecret": str(uuid.uuid4())}).encode()).decode()
        for wrong, status in (token[:40], 500), (outdated, 403), (mistaken, 403):
            refused(status, lambda wrong=wrong: establish(dialer, "east", wrong))
        expect("states at the acceptor", states(acceptor), {"west": "PENDING"})
    with step("the dialer establishes the peering, and both are ACTIVE", needed=True):
        establish(dialer, "east", token)
        active(acceptor, dialer)
    with step("each knows who the other is"):
        expect("ID of the acceptor's peering", peering(dialer, acceptor)["PeerID"], peering(acceptor, dialer)["ID"])
        for server, peer in (acceptor, dialer), (dialer, acceptor):
            until("remote datacenter", lambda server=server, peer=peer:
                  peering(server, peer)["Remote"]["Datacenter"], peer.datacenter, SOON)
    with step("a used token is refused, and the peering goes on"):
        refused(403, lambda: establish(dialer, "east", token))
        active(acceptor, dialer)
    with step("nothing is imported before it is exported"):
        stays("imported", lambda: imported(dialer, acceptor), [[], []])

    with step("an exported service is found by HTTP and DNS", needed=True):
        export(acceptor, dialer, "shop")
        imports(dialer, acceptor, "shop", [1, 2])
        expect("ports", dialer.dns("shop.service.east.peer.consul", "SRV"), [7001, 7002])
    with step("instances come with their data, the peer's name, and one check that sums up the others"):
        entry = min(dialer.get("/v1/health/service/shop?peer=east"), key=lambda entry: entry["Service"]["ID"])
        expect("node", [entry["Node"][key] for key in ("Node", "Address", "Meta", "PeerName")],
               ["host-1", "192.0.2.1", {"rack": "r1"}, "east"])
        expect("service", [entry["Service"][key] for key in ("Port", "Tags", "Meta", "Weights", "PeerName")],
               [7001, ["v1"], {"home": "east"}, {"Passing": 3, "Warning": 1}, "east"])
        expect("checks", [[check[key] for key in ("CheckID", "Status", "Output", "PeerName")]
                          for check in entry["Checks"]], [["shop-1:overall-check", "passing", "", "east"]])
    with step("both list what flows"):
        until("exported", lambda: peering(acceptor, dialer)["StreamStatus"]["ExportedServices"], ["shop"], SOON)
        until("imported", lambda: peering(dialer, acceptor)["StreamStatus"]["ImportedServices"], ["shop"], SOON)
    with step("what is not exported is not seen, though it runs on the same node"):
        stays("imported", lambda: imported(dialer, acceptor), [["shop"], ["host-1", "host-2"]])
        imports(dialer, acceptor, "vault", [], within=0)
        node = dialer.get("/v1/internal/ui/node/host-2?peer=east")
        expect("services of the node", [service["ID"] for service in node["Services"]], ["shop-2"])
    with step("imports stay apart from a local node and service of the same name"):
        expect("local", [dialer.get("/v1/health/service/shop"), dialer.dns("shop.service.consul")], [[], []])
        offer(dialer, "shop", 1, "critical")
        imports(dialer, acceptor, "shop", [1, 2], within=0)
        dialer.put("/v1/catalog/deregister", {"Node": "host-1"})
        imports(dialer, acceptor, "shop", [1, 2], within=0)
    with step("imports are shown to who may read all services or write any"):
        for rules, count in (('service "shop" { policy = "read" }\nnode_prefix "" { policy = "read" }', 0),
                             ('service_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }', 2),
                             ('service "web" { policy = "write" }', 2)):
            seen = dialer.get("/v1/health/service/shop?peer=east", token=dialer.token_for(rules))
            expect(f"instances with {rules!r}", len(seen), count)
    healthy = "/v1/health/service/shop?passing&peer=east"
    with step("a blocking query wakes when an instance fails"):
        wakes(dialer, healthy, lambda: offer(acceptor, "shop", 1, "critical"), instances, ["shop-2"])
        imports(dialer, acceptor, "shop", [2])
        expect("with the sick", instances(dialer.get("/v1/health/service/shop?peer=east")), ["shop-1", "shop-2"])
    with step("it wakes when the instance is back, when one is added, and when one is removed"):
        wakes(dialer, healthy, lambda: offer(acceptor, "shop", 1), instances, ["shop-1", "shop-2"])
        wakes(dialer, healthy, lambda: offer(acceptor, "shop", 4), instances, ["shop-1", "shop-2", "shop-4"])
        wakes(dialer, healthy, lambda: withdraw(acceptor, "shop", 4), instances, ["shop-1", "shop-2"])
        until("imported", lambda: imported(dialer, acceptor), [["shop"], ["host-1", "host-2"]], SOON)
    with step("the dialer exports to the acceptor as well"):
        offer(dialer, "mail", 9)
        export(dialer, acceptor, "mail")
        imports(acceptor, dialer, "mail", [9])
    with step("a prepared query fails over to the peer"):
        def executed():
            answer = dialer.get("/v1/query/buy/execute")
            return [instances(answer["Nodes"]), answer.get("PeerName", ""), answer["Failovers"],
                    dialer.dns("buy.query.consul")]

        offer(dialer, "shop", 8)
        dialer.post("/v1/query", {"Name": "buy", "Service": {"Service": "shop", "OnlyPassing": True,
                                                             "Failover": {"Targets": [{"Peer": "east"}]}}})
        until("answer", executed, [["shop-8"], "", 0, ["192.0.2.8"]], SOON)
        offer(dialer, "shop", 8, "critical")
        until("answer", executed, [["shop-1", "shop-2"], "east", 1, ["192.0.2.1", "192.0.2.2"]], SOON)
    with step("a wildcard exports present and future services, but neither the servers nor imports"):
        export(acceptor, dialer, "*")
        imports(dialer, acceptor, "vault", [2])
        offer(acceptor, "news", 5)
        imports(dialer, acceptor, "news", [5])
        until("services", lambda: imported(dialer, acceptor)[0], ["ledger", "news", "shop", "vault"], SOON)
    with step("what is no longer exported vanishes, with its nodes"):
        export(acceptor, dialer, "shop")
        until("imported", lambda: imported(dialer, acceptor), [["shop"], ["host-1", "host-2"]], SOON)
        acceptor.delete("/v1/config/exported-services/default")
        until("imported", lambda: imported(dialer, acceptor), [[], []], SOON)
    with step("it comes back when it is exported again", needed=True):
        export(acceptor, dialer, "shop")
        imports(dialer, acceptor, "shop", [1, 2])

    with step("each has the other's trust bundle"):
        trusts(dialer, acceptor)
        trusts(acceptor, dialer)
    with step("trust bundles follow root rotations"):
        for server, peer in (dialer, acceptor), (acceptor, dialer):
            rotate_root(peer)
            trusts(server, peer)

    with step("the importer is killed, and resumes with what it missed", needed=True):
        dialer.kill()
        offer(acceptor, "shop", 3)
        withdraw(acceptor, "shop", 1)
        with cut(acceptor, dialer):  # so that what it shows first is what it has stored
            dialer.start()
            imports(dialer, acceptor, "shop", [1, 2])
        imports(dialer, acceptor, "shop", [2, 3], AGAIN)
        active(acceptor, dialer)
    with step("the exporter is killed, and the dialer finds it again", needed=True):
        acceptor.kill()
        until("state", lambda: peering(dialer, acceptor)["State"], "FAILING", SOON)
        acceptor.start()
        acceptor.wait_until_it_leads()
        offer(acceptor, "shop", 1)
        imports(dialer, acceptor, "shop", [1, 2, 3], AGAIN)
        active(acceptor, dialer)
    with step("a restored snapshot of the importer has its imports, and they catch up", needed=True):
        archive = dialer.get("/v1/snapshot")
        withdraw(acceptor, "shop", 3)
        imports(dialer, acceptor, "shop", [1, 2])
        # Without the exporter, what is shown can only be from the snapshot. And the real program sometimes never
        # dials again if it is restored while its stream is up.
        acceptor.kill()
        until("state", lambda: peering(dialer, acceptor)["State"], "FAILING", SOON)
        dialer.put("/v1/snapshot", archive, timeout=60)
        imports(dialer, acceptor, "shop", [1, 2, 3])
        acceptor.start()
        imports(dialer, acceptor, "shop", [1, 2], AGAIN)
        active(acceptor, dialer)
    with cut(acceptor, dialer), step("the link is cut: the dialer says FAILING and keeps its imports") as note:
        began = time.monotonic()
        offer(acceptor, "shop", 2, "critical")
        offer(dialer, "mail", 10)
        until("state", lambda: peering(dialer, acceptor)["State"], "FAILING", AGAIN)
        note(f"{time.monotonic() - began:.0f} s")
        imports(dialer, acceptor, "shop", [1, 2], within=0)
    with step("the link is healed: both catch up", needed=True) as note:
        began = time.monotonic()
        imports(dialer, acceptor, "shop", [1], AGAIN)
        imports(acceptor, dialer, "mail", [9, 10])
        active(acceptor, dialer)
        note(f"{time.monotonic() - began:.0f} s")

    def ended_by(server, peer):
        server.delete(f"/v1/peering/{peer.datacenter}")
        until(f"states at {server.name}", lambda: states(server), {}, SOON)
        until(f"states at {peer.name}", lambda: states(peer), {server.datacenter: "TERMINATED"}, SOON)
        for importer, exporter, service in (dialer, acceptor, "shop"), (acceptor, dialer, "mail"):
            until(f"imported at {importer.name}", lambda importer=importer, exporter=exporter:
                  imported(importer, exporter), [[], []], SOON)
            imports(importer, exporter, service, [])
        expect("own instances", instances(acceptor.get("/v1/health/service/shop")), ["shop-1", "shop-2"])
        peer.delete(f"/v1/peering/{server.datacenter}")
        until(f"states at {peer.name}", lambda: states(peer), {}, SOON)

    with step("the dialer deletes the peering: it ends for both, and imports are removed", needed=True):
        ended_by(dialer, acceptor)
    with step("they peer again under the same names", needed=True):
        peer_with(acceptor, dialer)
        imports(dialer, acceptor, "shop", [1])
        imports(acceptor, dialer, "mail", [9, 10])
    with step("the acceptor deletes the peering: it ends for both, and imports are removed"):
        ended_by(acceptor, dialer)


def peering_takeover(old_role, new_role):
    """Both peers get a server of the new program. Each pairing of leaders is tried, then the old servers leave."""
    numbers = [1]

    def changes_flow(acceptor, dialer):
        """One instance comes and one goes, in both directions."""
        numbers.append(numbers[-1] + 1)
        for exporter, importer, service in (acceptor, dialer, "shop"), (dialer, acceptor, "mail"):
            offer(exporter, service, numbers[-1])
            withdraw(exporter, service, numbers[-2])
            imports(importer, exporter, service, numbers[-1:], AGAIN)
        active(acceptor, dialer)
        expect("IDs of the peering", [peering(acceptor, dialer)["ID"], peering(dialer, acceptor)["ID"]], identities)

    def hand_over(server, cluster):
        make_leader(server, cluster)
        until("a write", lambda: server.put("/v1/kv/leader", server.name), within=SOON)

    with step(f"two clusters of {old_role} peer and export to each other", needed=True):
        old_east, old_west = found(old_role, "east"), found(old_role, "west")
        peer_with(old_east, old_west)
        identities = [peering(old_east, old_west)["ID"], peering(old_west, old_east)["ID"]]
        for exporter, importer, service in (old_east, old_west, "shop"), (old_west, old_east, "mail"):
            offer(exporter, service, 1)
            export(exporter, importer, service)
            imports(importer, exporter, service, [1])
    with step(f"each gets a server of {new_role} as a voter", needed=True):
        new_east, new_west = (Server(new_role, old.datacenter, old.token, join=old) for old in (old_east, old_west))
        east, west = [old_east, new_east], [old_west, new_west]
        all_vote(east)
        all_vote(west)
    with step("the new servers hold the imports, and tell of the peering", needed=True):
        for importer, peer, service in (new_west, "east", "shop"), (new_east, "west", "mail"):
            path = f"/v1/health/service/{service}?peer={peer}&stale"
            until(f"imports at {importer.name}", lambda importer=importer, path=path:
                  instances(importer.get(path)), [f"{service}-1"], SOON)
        active(new_east, new_west)
    with step("the dialer learns the address of the acceptor's new server"):
        until("addresses", lambda: sorted(peering(old_west, old_east)["PeerServerAddresses"]),
              sorted(f"{server.address}:8503" for server in east), SOON)
    with step("the acceptor's new server leads: ACTIVE, and changes flow", needed=True):
        hand_over(new_east, east)
        changes_flow(new_east, old_west)
    with step("both new servers lead: ACTIVE, and changes flow", needed=True):
        hand_over(new_west, west)
        changes_flow(new_east, new_west)
    with step("the acceptor's old server leads again: ACTIVE, and changes flow", needed=True):
        hand_over(old_east, east)
        changes_flow(old_east, new_west)
    with step("the old servers leave: ACTIVE, and changes flow", needed=True):
        hand_over(new_east, east)
        for old, new in east, west:
            old.leave()
            all_vote([new])
        changes_flow(new_east, new_west)
    with step("after a restart the dialer finds the acceptor at an address that was not in the token"):
        until("addresses", lambda: peering(new_west, new_east)["PeerServerAddresses"],
              [f"{new_east.address}:8503"], SOON)
        new_west.kill()
        new_west.start()
        new_west.wait_until_it_leads()
        changes_flow(new_east, new_west)


SCENARIOS = {
    "replication": lambda: replication("real", "other"),
    "replication-back": lambda: replication("other", "real"),
    "peering": lambda: two_peers("real", "other"),
    "peering-back": lambda: two_peers("other", "real"),
    "peering-takeover": lambda: peering_takeover("real", "other"),
    "peering-takeover-back": lambda: peering_takeover("other", "real"),
}
