"""The scenarios of tests/dataplane/run."""

import contextlib
import json
import signal
import socket
import sys
import threading

import grpc
import public_api as api
from google.protobuf import struct_pb2
from harness import mesh
from harness.check import expect, step, until
from harness.mesh import LOCAL, START, Agent, Run, main
from public_api import Client, decode

NODE_ID = "11111111-2222-4333-8444-555555555555"


def register(agent, **service):
    agent.put("/v1/catalog/register", {"Node": "pods", "ID": NODE_ID, "Address": "192.0.2.1", "Service": service})


def register_proxy(agent, name, port, **proxy):
    register(agent, ID=f"{name}-proxy", Service=f"{name}-sidecar-proxy", Kind="connect-proxy", Address=LOCAL, Port=port,
             Proxy={"DestinationServiceName": name, **proxy})


def csr(uri):
    return mesh.run("openssl", "req", "-new", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                       "-keyout", str(Run.folder / "leaf.key"), "-subj", "/", "-addext", f"subjectAltName=URI:{uri}")


def check_statuses(client, *rows):
    expect("statuses", [client.status(*row[1:]) for row in rows], [row[0] for row in rows])


def check_writes(agent, client, issuer, where):
    with step(f"login {where}", needed=True):
        login = client.call(api.LOGIN, {1: "pods", 2: issuer.bearer("web"), 3: api.encode({1: "pod", 2: "a"})}, "")
        accessor, token = (decode(login[1][0])[number][0].decode() for number in (1, 2))
        stored = agent.get(f"/v1/acl/token/{accessor}")
        expect("token", (stored["SecretID"], stored["Description"]), (token, 'token created via login: {"pod":"a"}'))
        check_statuses(client, ("INVALID_ARGUMENT", api.LOGIN, {1: "unknown", 2: "x"}),
                       ("UNAUTHENTICATED", api.LOGIN, {1: "pods", 2: "x"}),
                       ("UNAUTHENTICATED", api.LOGIN, {1: "pods"}),
                       ("PERMISSION_DENIED", api.LOGIN, {1: "pods", 2: issuer.bearer("nobody")}))
    with step(f"signing {where}"):
        request = {1: csr(agent.spiffe("web"))}
        leaf = mesh.write("leaf.pem", client.call(api.SIGN, request, token)[2][0].decode())
        root = mesh.write("root.pem", agent.get("/v1/connect/ca/roots")["Roots"][0]["RootCert"])
        mesh.run("openssl", "verify", "-CAfile", root, leaf)
        check_statuses(client, ("PERMISSION_DENIED", api.SIGN, request, ""), ("UNAUTHENTICATED", api.SIGN, request, "x"),
                       ("PERMISSION_DENIED", api.SIGN, {1: csr(agent.spiffe("db"))}, token),
                       *(("INVALID_ARGUMENT", api.SIGN, {1: csr(agent.spiffe("web").replace(*change))}, token) for change in (
                           ("web", "%77eb"), ("web", "web?x"), ("ns/default", "ns/other"), ("/ns/", "/ap/default/ns/"),
                           (".consul", ".CONSUL"))),
                       ("INVALID_ARGUMENT", api.SIGN, {1: csr(agent.spiffe("web").replace("/dc1/", "/dc2/"))}),
                       ("INVALID_ARGUMENT", api.SIGN, {1: "x"}), ("INVALID_ARGUMENT", api.SIGN))
    with step(f"logout {where} ends the token's streams"):
        until("the token is replicated", lambda: Client(agent).status(api.FEATURES, token=token), "OK")
        streams = [Client(agent).stream(method, token=token) for method in (api.ROOTS, api.SERVERS)]
        expect("before", [api.next_status(stream) for stream in streams], ["OK"] * 2)
        check_statuses(client, ("OK", api.LOGOUT, {1: token}), ("OK", api.LOGOUT, {1: token}),
                       ("PERMISSION_DENIED", api.LOGOUT, {1: agent.token}), ("INVALID_ARGUMENT", api.LOGOUT))
        for stream in streams:
            until("after", lambda stream=stream: api.next_status(stream), "UNAUTHENTICATED")


def check_reads(agent):
    client = Client(agent)
    with step("features, and tokens of reads"):
        expect("features", client.call(api.FEATURES)[1], [b"\x08\1\x10\1", b"\x08\2\x10\1", b"\x08\3\x10\1", b"\x08\4"])
        plain = agent.put("/v1/acl/token", {})["SecretID"]
        for method in api.FEATURES, api.SERVERS, api.ROOTS:
            until("a token without permissions", lambda method=method: client.status(method, token=plain), "OK")
            check_statuses(client, ("UNAUTHENTICATED", method, {}, ""), ("UNAUTHENTICATED", method, {}, "x"))
    with step("the roots are those of the HTTP API"):
        roots, listed = client.call(api.ROOTS), agent.get("/v1/connect/ca/roots")
        root = listed["Roots"][0]
        fields = {1: root["ID"], 2: root["Name"], 3: root["SerialNumber"], 4: root["SigningKeyID"], 5: root["RootCert"],
                  7: 1, 8: api.encode({1: 2**64 - 62135596800})}  # Go's zero time
        expect("roots", roots, decode(api.encode({1: root["ID"], 2: listed["TrustDomain"], 3: api.encode(fields)})))
    with step("bootstrap parameters include central configuration"):
        agent.configure("proxy-defaults", "global", Config={"a": [1, True], "b": "central"}, AccessLogs={"Enabled": True})
        register_proxy(agent, "web", 20000, Config={"b": "own"})
        register(agent, Service="edge", Kind="mesh-gateway", Port=1)
        until("a gateway's kind", lambda: client.call(api.BOOTSTRAP, {2: "pods", 3: "edge"})[1], [3])
        for node in {1: NODE_ID}, {2: "pods"}:
            found = client.call(api.BOOTSTRAP, {**node, 3: "web-proxy"})
            config = struct_pb2.Struct.FromString(found.pop(6)[0])
            expect("config", (sorted(config), list(config["a"]), config["b"]), (["a", "b"], [1, True], "own"))
            expect("logger", json.loads(found.pop(9)[0])["name"], "Consul Listener Filter Log")
            expect("others", found,
                   decode(api.encode({1: 2, 2: "web", 3: "default", 4: "default", 5: "dc1", 7: NODE_ID, 8: "pods"})))
        check_statuses(client, ("PERMISSION_DENIED", api.BOOTSTRAP, {2: "pods", 3: "edge"}, ""),
                       ("NOT_FOUND", api.BOOTSTRAP, {2: "pods", 3: "x"}), ("NOT_FOUND", api.BOOTSTRAP, {2: "x", 3: "edge"}),
                       ("INVALID_ARGUMENT", api.BOOTSTRAP, {3: "edge"}))


def check_dns(agent):
    with step(f"DNS at {agent.name} uses the agent's token"):
        client, query = Client(agent), b"\0\1\1\0\0\1\0\0\0\0\0\0\4pods\4node\6consul\0\0\1\0\1"
        expect("response code", client.call(api.DNS, {1: query, 2: 2})[1][0][3] & 15, 3)
        agent.put("/v1/agent/token/default", {"Token": agent.token})
        for protocol in 1, 2:
            expect("address", client.call(api.DNS, {1: query, 2: protocol}, "")[1][0][-4:], bytes([192, 0, 2, 1]))
        expect("no protocol", client.status(api.DNS, {1: query}), "INVALID_ARGUMENT")


def server_port_client(agent):
    """Calls the server port as Consul servers do: the connection starts with the byte 8."""
    listener = Run.cleanup.enter_context(socket.create_server((LOCAL, 0)))

    def copy(source, target):
        with contextlib.suppress(ConnectionError):
            while data := source.recv(65536):
                target.sendall(data)

    def relay():
        inner, outer = listener.accept()[0], socket.create_connection((agent.address, 8300))
        outer.sendall(b"\x08")
        threading.Thread(target=copy, args=[inner, outer], daemon=True).start()
        copy(outer, inner)

    threading.Thread(target=relay, daemon=True).start()
    return Client(agent, grpc.insecure_channel(mesh.host_port(listener.getsockname())))


def methods():
    leader = Agent(acl=True, advertise_addr_wan="192.0.2.7")
    issuer = api.Issuer(leader)
    check_reads(leader)
    check_writes(leader, Client(leader), issuer, "at the leader")
    check_writes(leader, server_port_client(leader), issuer, "at the server port")
    with step("a server's ID, addresses and version"):
        own = leader.get("/v1/agent/self")["Config"]
        expect("servers", Client(leader).call(api.SERVERS)[1], [api.encode({1: own["NodeID"], 2: leader.address, 3: "1.16.4"})])
        until("WAN", lambda: api.addresses(Client(leader).call(api.SERVERS, {1: 1})), ["192.0.2.7"])
    watch = Client(leader).stream(api.SERVERS)
    follower = api.add_server(leader, program=Run.other, leave_on_terminate=True)
    with step("both servers report the new one"):
        both = [leader.address, follower.address]
        until("at the leader", lambda: api.addresses(next(watch)), both)
        until("at the follower", lambda: api.addresses(Client(follower).call(api.SERVERS)), both, START)
    check_reads(follower)
    check_writes(follower, Client(follower), issuer, "at a follower")
    with step("a server that leaves is removed"):
        follower.stop(signal.SIGTERM)
        until("servers", lambda: api.addresses(next(watch)), [leader.address])
    agent = Agent(leader, acl=True)
    with step("a client agent lacks the servers' methods"):
        check_statuses(Client(agent), *(("UNIMPLEMENTED", method) for method in (api.FEATURES, api.LOGIN, api.ROOTS)))
    check_dns(agent)
    check_dns(leader)


def tls_and_limits():
    own = mesh.self_signed("agent", "IP:127.0.0.1")
    agent = Agent(ports={"grpc": 8502, "grpc_tls": 8503}, tls={"grpc": {"cert_file": own.file, "key_file": own.file}},
                  limits={"request_limits": {"mode": "enforcing", "read_rate": 5, "write_rate": 100}})
    if mesh.beyond_consul("its TLS port lacks ALPN, which grpcio requires"):
        with step("over TLS"):
            channel = grpc.secure_channel("127.0.0.1:8503", grpc.ssl_channel_credentials(own.certificate.encode()))
            expect("TLS", Client(agent, channel).status(api.FEATURES), "OK")
            expect("plain text", Client(agent, grpc.insecure_channel("127.0.0.1:8503")).status(api.FEATURES), "UNAVAILABLE")
    client = Client(agent)
    with step("without ACLs"):
        until("servers", lambda: api.addresses(client.call(api.SERVERS)), [agent.address])
        check_statuses(client, ("FAILED_PRECONDITION", api.LOGIN, {1: "x"}), ("FAILED_PRECONDITION", api.LOGOUT, {1: "x"}))
    with step("reads are rate limited"):
        until("a refusal", lambda: "RESOURCE_EXHAUSTED" in [client.status(api.FEATURES) for _ in range(50)])


def catalog_envoy(agent, name):
    return mesh.Envoy(agent, name, "-proxy-id", f"{name}-proxy", "-node-name", "pods", token=agent.token_for(name))


def proxies(start_proxy=catalog_envoy):
    agent = Agent(acl=True)
    upstream = (LOCAL, 9000)
    with step("traffic flows between proxies that are only in the catalog", needed=True):
        mesh.Backend("db-1", (LOCAL, 8001))
        register_proxy(agent, "db", 20001, LocalServicePort=8001)
        register_proxy(agent, "web", 20000, Upstreams=[{"DestinationName": "db", "LocalBindPort": upstream[1]}])
        agent.intend("db", web="allow")
        for name in "db", "web":
            start_proxy(agent, name)
        mesh.leads(upstream, "db-1", within=START)
    with step("intentions and central configuration apply"):
        agent.intend("db", web="deny")
        mesh.leads(upstream, mesh.CUT)
        agent.speak("http")
        mesh.leads(upstream, 403)
        agent.intend("db", web="allow")
    with step("a proxy follows its registration"):
        mesh.Backend("db-2", (LOCAL, 8002))
        register_proxy(agent, "db", 20002, LocalServicePort=8002)
        mesh.leads(upstream, "db-2", within=START)
        agent.put("/v1/catalog/deregister", {"Node": "pods", "ServiceID": "db-proxy"})
        mesh.leads(upstream, 503)
    with step("proxies reconnect to a restarted server"):
        agent.stop()
        agent.start()
        agent.wait()
        register_proxy(agent, "db", 20003, LocalServicePort=8001)
        mesh.leads(upstream, "db-1", within=START)
    with step("a gateway that is only in the catalog"):
        register(agent, ID="edge-proxy", Service="edge", Kind="ingress-gateway", Address=LOCAL, Port=20004)
        agent.configure("ingress-gateway", "edge", Listeners=[{"Port": 9001, "Protocol": "http", "Services": [{"Name": "db"}]}])
        agent.intend("db", others="allow")
        start_proxy(agent, "edge")
        mesh.leads((LOCAL, 9001), "db-1", headers={"Host": "db.ingress.consul"}, within=START)
    with step("a restored snapshot brings back the earlier registration"):
        snapshot = str(Run.folder / "backup.snap")
        agent.cli("snapshot", "save", snapshot, token=agent.token)
        register_proxy(agent, "db", 20003, LocalServicePort=8002)
        mesh.leads(upstream, "db-2")
        agent.cli("snapshot", "restore", snapshot, token=agent.token)
        mesh.leads(upstream, "db-1")


def audit():
    log = Run.folder / "audit.json"

    def recorded(*wanted):
        until(f"a line with {wanted}", lambda: sum(
            (row["interface"], row["operation"], row["target"], row["result"]) == ("grpc", *wanted)
            for row in map(json.loads, log.read_text().splitlines())), 1)

    with step("logins and refusals are recorded", needed=True):
        agent = Agent(acl=True, audit={"enabled": True, "sink": {"main": {"path": str(log)}}})
        client, bearer = Client(agent), api.Issuer(agent).bearer("web")
        token = decode(client.call(api.LOGIN, {1: "pods", 2: bearer}, "")[1][0])[2][0].decode()
        recorded("acl.login", "pods", "ok")
        client.status(api.SIGN, {1: csr(agent.spiffe("db"))}, token)
        recorded("ca.sign", "db", "denied")
        client.status(api.FEATURES, token="unknown-token")
        recorded("read", "", "denied")
    with step("a proxy's stream is recorded"):
        mesh.Instance(agent, "web-1", token=token).envoy()
        recorded("xds.stream", "web-1-sidecar-proxy", "ok")
        expect("secrets in the log", [text for text in (token, bearer, "unknown-token") if text in log.read_text()], [])


if __name__ == "__main__":
    sys.exit(main({"methods": methods, "tls": tls_and_limits, "proxies": proxies, "audit": audit}))
