"""Partial, failing and slow DNS responses. Each case takes a directory."""

import socket

from actor import Actor, addresses
from contract import ONE, THREE, TWO
from faults import replace_system_file
from harness.check import eventually, expect
from harness.process import run
from scripted_cases import AAAA, CNAME, SRV, A, ScriptedDns, host, service, wire_name

SERVFAIL, REFUSED = 2, 5


def three_targets():
    dns = ScriptedDns()
    dns.zone = {**service("_web._tcp.test", *((1, 1, f"{name}.test") for name in "abc")),
                **host("a.test", "192.0.2.1"), **host("b.test", "192.0.2.2"), **host("c.test", "192.0.2.3")}
    return dns, Actor(f"dns://{dns.address}/test?port=80")


def calls_the_best_priority_that_works(_):
    dns, actor = three_targets()
    dns.zone.update(service("_web._tcp.test", (10, 1, "a.test"), (20, 1, "b.test"), (30, 1, "c.test")))
    expect("while all work", set(actor("resolve", "web")), {ONE})
    expect("while the first is down", actor("resolve", "web", down="192.0.2.1").count(TWO), 12)


def a_lost_query_hides_no_record(_):
    dns, actor = three_targets()
    dns.zone["b.test", A] = None
    expect("the others", actor.found("web"), [ONE, THREE])


def a_failure_is_no_absence(_):
    dns, actor = three_targets()
    actor("watch", "web", "web")
    dns.zone.update({("b.test", A): SERVFAIL, ("c.test", A): SERVFAIL})
    actor.await_log("SERVFAIL")
    actor.found("other")
    expect("the known addresses", addresses(actor.view("web")), [ONE, TWO, THREE])


def equal_watches_use_the_latest_read(_):
    dns = ScriptedDns()
    dns.zone = host("a.test", "192.0.2.1", 3600)
    actor = Actor(f"dns://{dns.address}/test")
    actor("watch", "first", "a:80")
    dns.zone = host("a.test", "192.0.2.1", 1)
    actor("watch", "second", "a:80")
    dns.zone = host("a.test", "192.0.2.2", 1)
    actor("watch", "brief", "a:80")
    actor.ask("unwatch", "brief")
    for name in "first", "second":
        actor.await_addresses(name, [TWO])
    dns.zone = {("a.test", A): SERVFAIL, ("a.test", AAAA): SERVFAIL}
    actor.await_stale("first")
    for view in actor("find", "a:80"), actor("watch", "third", "a:80"):
        expect("the last view", (view["live"], addresses(view)), (False, [TWO]))


def addresses_serve_if_srv_fails(_):
    dns, actor = three_targets()
    actor.found("web")
    dns.zone.update({(name, SRV): SERVFAIL for name in ("_a._tcp.test", "a.test", "_web._tcp.test")})
    dns.zone.update(host("web.test", "192.0.2.9"))
    expect("the address records", actor.found("a"), [ONE])
    actor.fails("unavailable", "SERVFAIL", "find", "web")


def follows_unresolved_aliases(_):
    dns, actor = three_targets()
    for kind in A, AAAA, SRV:
        dns.zone["lb.example", kind] = REFUSED
        for name, target in ("alias.test", "a.test"), ("foreign.test", "lb.example"), ("loop.test", "loop.test"):
            dns.zone[name, kind] = [(name, CNAME, 1, wire_name(target))]
    expect("the target's address", actor.found("alias"), [ONE])
    actor.fails("unavailable", "lb.example", "find", "foreign")
    actor.fails("unavailable", "too many aliases", "find", "loop")


def asks_in_parallel(_):
    dns, actor = three_targets()
    dns.zone, dns.delay = service("_web._tcp.test", *((1, 1, f"t{number}") for number in range(20))), 0.25
    for number in range(20):
        dns.zone.update(host(f"t{number}", f"192.0.2.{number}"))
    expect("40 queries", len(actor.found("web", timeout=8000)), 20)


def uses_a_link_local_server(folder):
    replace_system_file(folder, "/etc/resolv.conf", "nameserver fe80::53%lo\n")
    run("ip", "address", "add", "fe80::53/64", "dev", "lo", "nodad")
    ScriptedDns(("fe80::53", 53, 0, socket.if_nametoindex("lo")), socket.AF_INET6).zone = host("a.test", "192.0.2.1")
    expect("the address", Actor("dns:///test").found("a:80"), [ONE])


def obeys_the_timeouts_of_resolv_conf(folder):
    config = replace_system_file(folder, "/etc/resolv.conf", "")
    dns, actor = three_targets()
    dns.delay = 2.5
    for options, code in ("", "ok"), ("timeout:1 attempts:1", "unavailable"), ("timeout:1\tattempts:5", "ok"):
        config.write_text(f"options {options}\n")
        expect(f"options {options}", actor.ask("find", "a:80")["code"], code)
    dns.delay = 0
    config.write_text("options timeout:1\n")
    dns.zone.update({("_a._tcp.test", SRV): None, ("a.test", SRV): None})
    eventually("a server that drops SRV queries", lambda: actor.found("a") == [ONE])


def many_lost_queries_hide_no_record(_):
    dns = ScriptedDns()
    actor = Actor(f"dns://{dns.address}/")
    names = [f"t{number:02}" for number in range(40)]
    dns.zone = service("w", *((1, 1, name) for name in names))
    for number, name in enumerate(names):
        dns.zone.update({**host(name, f"192.0.2.{number}"), (name, AAAA): None})
    expect("a server that drops AAAA queries", len(actor.found("w", timeout=8000)), 40)
    dns.zone.update({(name, A): None for name in names[:35]})
    expect("the last targets", len(actor.found("w", timeout=8000)), 5)


def rotation_hides_no_record(folder):
    replace_system_file(folder, "/etc/resolv.conf", "options rotate timeout:3\n")
    dns, dead = three_targets()[0], ScriptedDns()
    dead.zone = dict.fromkeys(dns.zone)
    actor = Actor(f"dns://{dns.address},{dead.address}/test?family=ipv4")
    for _ in range(2):
        expect("with a dead server", actor.found("web"), [ONE, TWO, THREE])
    expect("it has had its turn", bool(dead.asked))


CASES = [a_lost_query_hides_no_record, a_failure_is_no_absence, addresses_serve_if_srv_fails, follows_unresolved_aliases,
         asks_in_parallel, uses_a_link_local_server, calls_the_best_priority_that_works, equal_watches_use_the_latest_read]
LONG = [obeys_the_timeouts_of_resolv_conf, many_lost_queries_hide_no_record, rotation_hides_no_record]
