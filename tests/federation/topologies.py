"""Peering with several servers, client agents and peers; a restart in a WAN partition; the upgrade of a secondary datacenter."""

import signal

import sites
from agents import Agent, agree, all_vote, everywhere, instances, make_leader
from harness.check import expect, step, until
from sites import AGAIN, SOON, Server, active, found, imports, offer, withdraw


def several_peers(role, other_role):
    """A mixed cluster of three servers dials one peer and is dialed by another."""
    with step("three servers, two client agents and two peers start", needed=True):
        first, north, south = found(role, "hub"), found(other_role, "north"), found(role, "south")
        servers = [first] + [Server(each, "hub", first.token, join=first) for each in (other_role, role)]
        clients = [Server(each, "hub", first.token, join=first, server=False) for each in (role, other_role)]
        all_vote(servers)
    with step("peerings are made through a client agent and a follower", needed=True):
        sites.peer_with(north, clients[1])
        token = clients[0].post("/v1/peering/token", {"PeerName": "south"})["PeeringToken"]
        make_leader(servers[2], servers)
        until("establish", lambda: sites.establish(south, "hub", token) or None, None, SOON)
        for agent in servers + clients:
            active(agent, south)
    with step("services of one name stay apart", needed=True):
        first.put("/v1/config", {"Kind": "exported-services", "Name": "default", "Services": [
            {"Name": "shop", "Consumers": [{"Peer": "north"}, {"Peer": "south"}]}]})
        for peer, number in (north, 101), (south, 102):
            offer(peer, "shop", number)
            sites.export(peer, first, "shop", "mail")
            for agent in servers + clients:
                imports(agent, peer, "shop", [number])
            imports(peer, first, "shop", [])
    with step("blocking queries at client agents wake"):
        for client, status, wanted in (clients[0], "critical", []), (clients[1], "passing", ["shop-101"]):
            imports(client, north, "shop", [] if wanted else [101])
            sites.wakes(client, "/v1/health/service/shop?passing&peer=north",
                        lambda status=status: offer(north, "shop", 101, status), instances, wanted)

    def changes_flow(server, number):
        until("a write", lambda: server.put("/v1/kv/probe", "1"), within=SOON)
        for exporter, service in (server, "shop"), (north, "mail"), (south, "mail"):
            offer(exporter, service, number)
            if number > 1:
                withdraw(exporter, service, number - 1)
        for peer in north, south:
            imports(peer, server, "shop", [number], AGAIN)
            imports(server, peer, "mail", [number], AGAIN)

    for number, victim in enumerate(servers, 1):
        with step(f"{victim.name} is killed as the leader", needed=True):
            make_leader(victim, servers)
            for peer in north, south:
                active(victim, peer, AGAIN)
            victim.kill()
            changes_flow(servers[number % 3], number)
            victim.start()
            all_vote(servers)
            until("cluster health", lambda: first.get("/v1/operator/autopilot/health")["FailureTolerance"], 1, SOON)
    with step("the leader is paused", needed=True):
        make_leader(first, servers)
        active(first, south, AGAIN)
        first.process.send_signal(signal.SIGSTOP)
        everywhere(servers[1:], "another leader", lambda agent: agent.leader() not in ("", first.address))
        changes_flow(servers[1], 4)
        first.process.send_signal(signal.SIGCONT)
        all_vote(servers)
    with step("all servers hold the same imports, at the same indexes"):
        agree(servers, "imports", lambda server: [server.call("GET", f"/v1/health/service/{name}?stale&peer={peer}")
                                                  for name in ("shop", "mail") for peer in ("north", "south")])
    with step("deleting one peering leaves the other, and local nodes of the same names"):
        # A Consul acceptor reports FAILING once the paused leader's stream closes, although its successor's works.
        changes_flow(first, 5)
        if Agent.programs[other_role] == Agent.programs["other"]:
            active(first, north, AGAIN)
        clients[1].delete("/v1/peering/north")
        until("states", lambda: sites.states(first), {"south": "ACTIVE"}, SOON)
        for peer, service, wanted in ("north", "mail", []), ("south", "mail", ["mail-5"]), ("", "shop", ["shop-5"]):
            path = f"/v1/health/service/{service}?stale&peer={peer}"
            everywhere(servers, path, lambda server, path=path: instances(server.get(path)), wanted)


def restart_in_partition():
    """Resolvers cache NXDOMAIN, so it must not stand for a datacenter that is only unreachable."""
    with step("a lookup in another datacenter succeeds", needed=True):
        primary = found("other", "dc1")
        secondary = sites.federate("other", "dc2", primary)
        until("dc2", lambda: primary.dns("consul.service.dc2.consul"), [secondary.address], SOON)
    with sites.cut(primary, secondary), step("after a restart in a partition, only an unknown datacenter is denied"):
        primary.kill(signal.SIGTERM)
        primary.start()
        primary.wait_until_it_leads()
        sites.stays("dc2", lambda: primary.dns_code("consul.service.dc2.consul"), "SERVFAIL")
        expect("dc3", primary.dns_code("consul.service.dc3.consul"), "NXDOMAIN")
    with step("the lookup succeeds again after the partition"):
        until("dc2", lambda: primary.dns("consul.service.dc2.consul"), [secondary.address], AGAIN)


def upgrade():
    """The reference is release 245e1eb, whose secondaries have their own root and entries."""
    def replace(server):
        server.kill()
        server.command[server.command.index(Agent.programs["real"])] = Agent.programs["other"]
        server.start()
        server.wait_until_it_leads()

    with step("two datacenters of the old release diverge", needed=True):
        primary = found("real", "dc1")
        secondary = sites.federate("real", "dc2", primary)
        sites.set_protocol(primary, "shared", "http")
        sites.set_protocol(secondary, "own", "grpc")
        expect("one root", primary.active_root() == secondary.active_root(), False)
        expect("at the primary", sites.protocol(primary, "own"), None)
    with step("after the upgrade the secondary follows the primary", needed=True):
        replace(primary)
        replace(secondary)
        sites.replicated(primary, secondary, AGAIN)
        until("root", secondary.active_root, primary.active_root(), AGAIN)
        sites.signs(secondary, primary, "web")
    with step("its own entry is saved and named in the log"):
        saved, = secondary.data.glob("replaced-*")
        expect("saved", '"own"' in saved.read_text() and "grpc" in saved.read_text(), True)
        expect("logged", "service-defaults/own" in secondary.log.read_text(), True)


SCENARIOS = {
    "several-peers": lambda: several_peers("other", "real"),
    "several-peers-back": lambda: several_peers("real", "other"),
    "restart-in-partition": restart_in_partition,
    "upgrade": upgrade,
}
