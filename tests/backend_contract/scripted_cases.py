"""Responses that real servers rarely give, from scripted ones; and files and URLs. Each case takes a directory."""

import http.server
import json
import pathlib
import queue
import socket
import ssl
import struct
import threading
import time
import urllib.parse

from actor import Actor, addresses
from contract import ONE, THREE, TWO
from faults import in_background
from harness.check import Run, eventually, expect, until
from harness.network import free_ports
from servers import Dns, Files, endpoint_slice, make_certificate, write_kubeconfig


class ScriptedApi(http.server.ThreadingHTTPServer):
    """An API server that speaks JSON. The test takes each request with next(), and answers it."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            if self.path == "/readyz":
                return self.answer(*self.server.readiness)
            if "/services?" in self.path:
                return self.answer(*self.server.services) if self.server.services else time.sleep(60)
            self.query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
            self.finished = threading.Event()
            self.server.requests.put(self)
            return self.finished.wait(60)

        def do_PATCH(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.answer(*(self.server.write_results or [(200, {})]).pop(0))

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.do_GET()

        def answer(self, status, body=None, **headers):
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name.replace("_", "-"), value)
            self.end_headers()
            if body is not None:
                self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())
                getattr(self, "finished", threading.Event()).set()

        def event(self, kind, body):
            line = json.dumps({"type": kind, "object": body}).encode() + b"\n"
            for piece in line[:10], line[10:]:
                self.wfile.write(piece)

        def log_message(self, *_):
            pass

    def __init__(self, folder, user=None, client_ca=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.requests, self.readiness, self.write_results = queue.Queue(), (200, {}), []
        self.services = 403, {}  # None: no response
        server, cluster = f"http{'s' if client_ca else ''}://127.0.0.1:{self.server_port}", {}
        if client_ca:
            certificate, key = make_certificate(folder)
            tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=client_ca)
            tls.load_cert_chain(certificate, key)
            tls.verify_mode = ssl.CERT_REQUIRED
            self.socket, cluster = tls.wrap_socket(self.socket, server_side=True), {"certificate-authority": certificate}
        self.url = write_kubeconfig(f"{folder}/kubeconfig", server, user or {"token": "t"}, **cluster)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        Run.cleanup.callback(self.shutdown)

    def next(self, **wanted):
        eventually("a request", lambda: not self.requests.empty(), interval=0.005)
        request = self.requests.get()
        expect("the request", {name: request.query.get(name) for name in wanted}, wanted)
        return request


def versioned(name, version, *endpoints):
    made = endpoint_slice(name, "web", endpoints, {"": 80})
    made["metadata"]["resourceVersion"] = str(version)
    return made


def listing(version, *items, token=""):
    return {"metadata": {"resourceVersion": str(version), "continue": token}, "items": items}


def kubernetes_lists_again_after_410(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor.send("watch", "web", "web")
    api.next(watch=None).answer(429, {}, Retry_After="1")
    api.next(watch=None).answer(200, listing(5, versioned("stale", 4, "192.0.2.9"), token="a b"))
    api.next(**{"continue": "a b"}).answer(410, {"message": "the token has expired"})
    api.next(**{"continue": None}).answer(200, listing(10, versioned("a", 9, "192.0.2.1"), token="next"))
    api.next(**{"continue": "next"}).answer(200, listing(10, versioned("b", 10, "192.0.2.2")))
    actor.reply()
    actor.await_addresses("web", [ONE, TWO])

    watch = api.next(watch="true", resourceVersion="10")
    watch.answer(200)
    watch.event("DELETED", versioned("b", 11, "192.0.2.2"))
    watch.event("BOOKMARK", {"metadata": {"resourceVersion": "20"}})
    actor.await_addresses("web", [ONE])
    time.sleep(1.1)
    watch.finished.set()
    watch = api.next(watch="true", resourceVersion="20")
    watch.answer(200)
    watch.event("ERROR", {"kind": "Status", "code": 410, "message": "too old resource version"})
    api.next(watch=None).answer(200, listing(30, versioned("c", 29, "192.0.2.3")))
    actor.await_addresses("web", [THREE])
    expect("none of this is an error", actor.ask("latest", "web")["errors"], [])


def kubernetes_skips_bad_records_and_bounds_responses(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    mixed = versioned(
        "mixed", 2, "not an address", {"addresses": "192.0.2.8"}, {"addresses": ["192.0.2.9"], "zone": 5}, "192.0.2.1"
    )
    actor.send("find", "web")
    api.next().answer(200, listing(3, mixed, {**versioned("broken", 3), "endpoints": 7}, 12, versioned("good", 3, "192.0.2.2")))
    expect("the good ones", [each["at"] for each in actor.reply()["result"]["value"]], [ONE, TWO])
    actor.await_log('"mixed"')
    actor.await_log('"broken"')
    for body, code, text in ((b"<html>", "unavailable", "not a list"), (b"{" + b" " * (65 << 20), "resource_exhausted", "64 MiB"),
                             (listing(3, versioned("only", 3, "nonsense")), "invalid_argument", '"only"')):
        actor.send("find", "web")
        try:
            api.next().answer(200, body)
        except ConnectionError:
            expect("only an oversized response is cut off", code, "resource_exhausted")
        reply = actor.reply()
        expect(text, reply["code"] == code and text in reply["message"], seen=reply)


def counting_plugin(folder):
    """A user whose tokens are t1, t2, ..."""
    plugin = pathlib.Path(folder, "plugin")
    plugin.write_text(f"""#!/bin/sh
        echo >>{folder}/runs
        echo '{{"apiVersion": "client.authentication.k8s.io/v1", "status": {{"token": "t'$(wc -l <{folder}/runs)'"}}}}'""")
    plugin.chmod(0o755)
    return {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": str(plugin)}}


def kubernetes_runs_a_plugin_again_after_401(folder):
    api = ScriptedApi(folder, counting_plugin(folder))
    actor = Actor(api.url)
    for steps in [("t1", 200)], [("t1", 401), ("t2", 200)]:
        actor.send("find", "web")
        for token, status in steps:
            request = api.next()
            expect("the token", request.headers["Authorization"], f"Bearer {token}")
            request.answer(status, listing(1))
        expect("the lookup", actor.reply()["code"], "ok")


def kubernetes_reports_a_failing_second_page(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor.send("watch", "web", "web")
    listings = 0
    while actor.arrived.empty():
        api.next(watch=None).answer(200, listing(5, token="more"))
        api.next(watch=None).answer(500, {"message": "storage is down"})
        listings += 1
        expect("it backs off, and then reports", listings < 12)
    expect("the cause", "storage is down" in actor.reply()["message"])


def kubernetes_renews_beside_slow_lookups(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session", ttl=3000)
    actor.send("lock", "job")
    api.next().answer(200, listing(5, {"metadata": {"name": "job", "resourceVersion": "5"}, "spec": {}}))
    expect("the lock", actor.reply()["code"], "ok")
    for _ in range(40):
        actor.fails("deadline_exceeded", "", "find", "web", timeout=10)
    time.sleep(4)
    expect("the lock is kept", actor.ask("holds", "job")["alive"])


def kubernetes_stays_with_its_cluster(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url, f"{folder}/views")
    actor.send("find", "web")
    api.next().answer(200, listing(5, versioned("a", 4, "192.0.2.1")))
    actor.reply()
    write_kubeconfig(f"{folder}/kubeconfig", f"http://127.0.0.1:{free_ports(1)[0]}", {"token": "other"})
    actor.send("find", "db")
    api.next().answer(401, {})
    expect("the lookup", actor.reply()["code"], "unauthenticated")
    actor.await_log("this agent stays with")
    actor.exit()
    Actor(api.url, f"{folder}/views").fails("unavailable", "", "find", "web")


def wire_name(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".") if label) + b"\0"


class ScriptedDns:
    """Answers over UDP from `zone`, which maps (name, type) to a response code, to records (owner, type, TTL, data), or to
    None for no response."""

    def __init__(self, address=("127.0.0.1", 0), family=socket.AF_INET):
        self.socket = Run.cleanup.enter_context(socket.socket(family, socket.SOCK_DGRAM))
        self.socket.bind(address)
        self.address, self.zone, self.asked = f"127.0.0.1:{self.socket.getsockname()[1]}", {}, []
        self.flags, self.delay = 0x8180, 0
        in_background(self.serve)

    def serve(self):
        while True:
            query, peer = self.socket.recvfrom(512)
            labels, at = [], 12
            while query[at]:
                labels.append(query[at + 1:at + 1 + query[at]].decode())
                at += query[at] + 1
            question = (".".join(labels), int.from_bytes(query[at + 1:at + 3], "big"))
            self.asked.append(question)
            found = self.zone.get(question, [])
            if found is None:
                continue
            code, records = (found, []) if isinstance(found, int) else (0, found)
            body = b"".join(
                wire_name(owner) + struct.pack(">HHIH", kind, 1, ttl, len(data)) + data for owner, kind, ttl, data in records
            )
            response = struct.pack(">HHHHH", self.flags | code, 1, len(records), 0, 0) + query[12:at + 5] + body
            for sent in b"junk", bytes([query[0] ^ 1, query[1]]) + response[:1] + b"\x82" + response[2:]:
                self.socket.sendto(sent, peer)
            in_background(self.send_later, query[:2] + response, peer)

    def send_later(self, response, peer):
        time.sleep(self.delay)
        self.socket.sendto(response, peer)


A, CNAME, AAAA, SRV = 1, 5, 28, 33


def host(name, address, ttl=1):
    return {(name, A): [(name, A, ttl, socket.inet_aton(address))]}


def service(name, *targets):
    return {(name, SRV): [(name, SRV, 1, struct.pack(">HHH", priority, weight, 80) + wire_name(target))
                          for priority, weight, target in targets]}


def dns_follows_records_and_ttls(_):
    dns = ScriptedDns()
    dns.zone = {
        **service(
            "_web._tcp.test", (1, 5, "a.test"), (1, 0, "b.test"), (2, 9, "c.test"), (1, 1, "gone.test"), (1, 1, "bad.test")
        ),
        **host("a.test", "192.0.2.1"),
        **host("b.test", "192.0.2.2"),
        **host("c.test", "192.0.2.3"),
        ("bad.test", A): 2,
        **service("none.test", (0, 0, ".")),
        **host("none.test", "192.0.2.9"),
        **host("slow.test", "192.0.2.1", 600),
        ("db.test", A): [
            ("db.test", CNAME, 1, wire_name("real.test")),
            ("real.test", A, 60, socket.inet_aton("192.0.2.1")),
            ("stray.test", A, 60, socket.inet_aton("192.0.2.9")),
        ],
        ("db.test", AAAA): [("db.test", AAAA, 60, socket.inet_pton(socket.AF_INET6, "2001:db8::1"))],
    }
    [closed] = free_ports(1)
    actor = Actor(f"dns://127.0.0.1:{closed},{dns.address}/test?port=5432")
    actor("watch", "slow", "slow")
    view = actor("watch", "web", "web")
    expect(
        "weights, and none for a backup",
        [(each["at"], each["weight"]) for each in view["value"]],
        [(ONE, 5), (TWO, 1), (THREE, 0)],
    )
    actor.await_log("gone.test")
    actor.await_log("SERVFAIL")
    expect("address records", actor.found("db"), ["192.0.2.1:5432", "2001:db8::1:5432"])
    expect("a port and a family", Actor(f"dns://{dns.address}/test?family=ipv4").found("db:80"), [ONE])
    expect("a service that is declared absent", actor.found("none"), [])
    actor.fails("invalid_argument", "DNS name", "find", "a..b")

    dns.zone.update({**host("old.test", "192.0.2.1"), ("old.test", AAAA): 2, ("old.test", SRV): 4, ("_old._tcp.test", SRV): 4})
    expect("a server without SRV and AAAA", actor.found("old"), ["192.0.2.1:5432"])
    Actor(f"dns://{dns.address}/test").fails("invalid_argument", "port=", "find", "db")

    dns.zone[("_web._tcp.test", SRV)] = 2
    expect("a server failure is no empty result", "SERVFAIL" in actor.await_stale("web")["message"])
    dns.zone.update(service("_web._tcp.test", (1, 1, "c.test")))
    actor.await_addresses("web", [THREE])
    expect("a long TTL is respected", dns.asked.count(("slow.test", A)), 1)
    dns.zone, dns.flags = {}, 0x8100
    eventually("a referral is no empty result", lambda: not actor.view("web")["live"])
    expect("the last view", addresses(actor.view("web")), [THREE])


def dns_reads_large_services_over_tcp(folder):
    server = Dns(folder)
    server.set_instances("big", [f"192.0.2.{number}:80" for number in range(1, 151)])
    expect("all instances", len(Actor(server.url).found("big")), 150)


def files_survive_mistakes(folder):
    files = Files(folder)
    web, other = files.folder / "web.hcl", files.folder / "other.json"
    web.write_text("""
        datacenter = "dc1"
        service { name = "web" address = "192.0.2.1" port = 80 tags = ["blue"] meta { zone = "a" }
                  weights { passing = 3 warning = 1 } }
        service { name = "web" address = "192.0.2.2" port = "80" check { tcp = "192.0.2.2:80" interval = "1s" } }
        service { name = "web" address = "192.0.2.9" prot = 80 }""")
    other.write_bytes(json.dumps({"Service": {"Name": "db", "Port": 5432}}).encode("utf-16"))
    (files.folder / "notes.txt").write_text("not a definition")
    actor = Actor(files.url)
    view = actor("watch", "web", "web")
    expect(
        "the good ones",
        [(each["at"], each["weight"], each["meta"]) for each in view["value"]],
        [(ONE, 3, {"zone": "a"}), (TWO, 1, {})],
    )
    actor.await_log('web.hcl: line 6: unknown key "prot"')
    actor.await_log("does not support health checks")
    expect("a tag", actor.found("web", tag="blue"), [ONE])
    expect("one file", Actor(f"file://{other}").found("db"), ["127.0.0.1:5432"])

    actor("watch", "db", "db")
    web.write_text('service { name = "web"')
    eventually("the error", lambda: "web.hcl: At 1:" in actor.await_stale("web")["message"])
    expect("the last valid content stays", len(actor.view("web")["value"]), 2)
    expect("other files are not affected", actor.view("db")["live"])
    Actor(files.url).fails("unavailable", "web.hcl", "find", "web")
    web.unlink()
    actor.await_addresses("web", [])
    until("the services", lambda: list(actor("services")["value"]), ["db"])


def files_keep_instances_after_bad_edits(folder):
    files = Files(folder)
    valid = 'service { name = "NAME" address = "192.0.2.1" port = 80 }'
    edits = [valid.replace("port", "prot"), valid.replace("service", "servcie"), "\n", "# nothing\n", valid.replace(".1", ".256"),
             valid.replace("NAME", " NAME "), 'service { name = "db" }\n' + valid.replace("service", "sevrice")]
    names = [f"s{number}" for number in range(len(edits))]

    def write(texts):
        for name, text in zip(names, texts, strict=True):
            (files.folder / f"{name}.hcl").write_text(text.replace("NAME", name))

    write([valid] * len(names))
    (files.folder / "web.yaml").touch()
    (files.folder / "odd.hcl").write_text(valid.replace("NAME", "web."))
    actor = Actor(files.url)
    for name in names:
        actor("watch", name, name)
    write(edits)
    for name, edit in zip(names, edits, strict=True):
        expect(edit, (f"{name}.hcl" in actor.await_stale(name)["message"], addresses(actor.view(name))), (True, [ONE]))
    write(["services = []"] * len(names))
    for name in names:
        actor.await_addresses(name, [])
    actor.await_log("web.yaml")
    actor.await_log("unusual characters")


def files_refuse_a_repair_that_breaks_another_instance(folder):
    web = pathlib.Path(folder, "web.hcl")
    for second in '"192.0.2.2" %s = 80', '"192.0.2.1" %s = 81':
        text = f'service {{ name = "web" address = "192.0.2.1" %s = 80 }}\nservice {{ name = "web" address = {second} }}'
        web.write_text(text % ("port", "prot"))
        actor = Actor(f"file://{web}")
        actor("watch", "web", "web")
        web.write_text(text % ("prot", "port"))
        actor.await_log("line 1")
        view = actor("find", "web")
        expect("the view", (view["live"], addresses(view)), (False, [ONE]))


def files_give_no_partial_view_as_live(folder):
    files, views = Files(folder), f"{folder}/views"
    first, second = files.folder / "a.hcl", files.folder / "b.hcl"
    one, two, three = (f'service {{ name = "web" address = "192.0.2.{number}" port = 80 }}\n' for number in (1, 2, 3))
    (files.folder / "agent.hcl").write_text('datacenter = "dc1"')
    (files.folder / "example.hcl").write_text("# nothing")
    first.write_text(one)
    second.write_text(two)
    expect("valid files", Actor(files.url, views).run_once("find", "web")["live"])
    first.write_text(one + three)
    for text in "", "services = [", two.replace("name", "nmae"), two.replace("port", "prot"):
        second.write_text(text)
        for data_dir in None, views:
            view = Actor(files.url, data_dir).run_once("find", "web")
            expect(f"a start with {text!r}", (view["live"], addresses(view)), (False, [ONE, THREE]))
    actor = Actor(files.url, views)
    expect("another service", actor("find", "db")["live"])
    actor("watch", "web", "web")
    expect("the error", "b.hcl" in actor.await_stale("web")["message"])
    second.write_text("services = []")
    actor.await_addresses("web", [ONE, THREE])
    first.rename(files.folder / "c.json")
    actor.await_stale("web")
    expect("a file that its new name breaks", addresses(actor.view("web")), [ONE, THREE])
    for name in "agent", "example":
        Actor(f"file://{files.folder}/{name}.hcl").fails("unavailable", "defines no services", "find", "web")


def files_apply_edits_beside_an_invalid_file(folder):
    files, views = Files(folder), f"{folder}/views"
    files.set_instances("web", [ONE, TWO])
    actor = Actor(files.url, views)
    actor("watch", "web", "web")
    (files.folder / "new.hcl").touch()
    actor.await_stale("web")
    for wanted in [THREE], []:
        files.set_instances("web", wanted)
        until("the instances", lambda: addresses(actor.view("web")), wanted)
    actor.exit()
    view = Actor(files.url, views).run_once("watch", "web", "web")
    expect("after a restart", (view["live"], addresses(view)), (False, []))


def files_keep_a_partial_view_at_a_second_mistake(folder):
    files = Files(folder)
    web = files.folder / "web.hcl"
    web.write_text('service { name = "web" address = "192.0.2.1" port = 80 }')
    (files.folder / "new.hcl").touch()
    actor = Actor(files.url)
    actor("watch", "web", "web")
    web.rename(files.folder / "web.json")
    eventually("the error", lambda: "web.json" in actor.await_stale("web")["message"])
    expect("the instances", addresses(actor.view("web")), [ONE])


def files_keep_saved_views_while_invalid(folder):
    files = Files(folder)
    web = files.folder / "web.hcl"
    web.write_text('service { name = "web" address = "192.0.2.1" port = 80 }')
    Actor(files.url, f"{folder}/views").run_once("find", "web")
    for text in "", "service {", 'name = "web"', 'service { name = "web" prot = 80 }':
        web.write_text(text)
        view = Actor(files.url, f"{folder}/views").run_once("watch", "web", "web")
        expect(f"a start with {text!r}", (view["live"], addresses(view)), (False, [ONE]))
    for setting, named in (('address = "192.0.2.1:80"', "without a port"), ('socket_path = "/s"', "socket_path"),
                           ('namespace = "a"', "namespace"), ("weights { pasing = 2 }", "pasing")):
        web.write_text(f'service {{ name = "web" {setting} }}')
        Actor(files.url).fails("invalid_argument", named, "find", "web")
    files.stop()
    expect("the saved view is intact", Actor(files.url, f"{folder}/views").found("web"), [ONE])


def wrong_urls_are_named(_):
    for url, text in (
        ("etcd:///app", "a member is required"),
        ("etcd://host:99999/app", "HOST:PORT"),
        ("etcd://host/app?tsl=true", '"tsl"'),
        ("etcd://me@host/app", "needs a password"),
        ("etcd://host/app?ca_file=/missing", "/missing"),
        ("etcd://me:hunter2@host:x/", "HOST:PORT"),
        ("etcd://me@host/?password=hunter2", '"password"'),
        ("kubernetes://shop", "three slashes"),
        ("kubernetes:///", "namespace is required"),
        ("kubernetes:///Shop", "not a valid namespace"),
        ("kubernetes:///shop", "no kubeconfig"),
        ("kubernetes:///shop?kubeconfig=/missing", "/missing"),
        ("dns:///a..b", "not a domain"),
        ("dns:///test?family=6", "ipv4 or ipv6"),
        ("file://relative/path", "absolute"),
        ("file:/etc", "SCHEME://"),
        ("k8s:///shop", '"k8s"; use http'),
        ("etcds://me:hunter2@host/app", '"etcds"'),
        (" etcd://me:hunter2@host/app", '" etcd"'),
        ("etcd://me:hunter2/app", "HOST:PORT"),
        ("etcd://me@host/app?Password=hunter2", '"Password"'),
        ("etcd://one/app,etcd://two/app", "several hosts"),
        ("etcd://host/app ", "spaces"),
        ("etcd://host/app?tls=false&ca_file=/ca", "contradicts"),
        ("kubernetes:///shop?kubeconfig=~/typo", "kubeconfig: "),
    ):
        started = Actor(url, starts=False).started
        expect(url, started["code"] != "ok" and text in started["message"] and "hunter2" not in started["message"], seen=started)


CASES = [
    kubernetes_lists_again_after_410,
    kubernetes_skips_bad_records_and_bounds_responses,
    kubernetes_runs_a_plugin_again_after_401,
    kubernetes_reports_a_failing_second_page,
    kubernetes_renews_beside_slow_lookups,
    kubernetes_stays_with_its_cluster,
    dns_follows_records_and_ttls,
    dns_reads_large_services_over_tcp,
    files_survive_mistakes,
    files_keep_instances_after_bad_edits,
    files_keep_saved_views_while_invalid,
    files_give_no_partial_view_as_live,
    files_refuse_a_repair_that_breaks_another_instance,
    wrong_urls_are_named,
]
LONG = [files_apply_edits_beside_an_invalid_file, files_keep_a_partial_view_at_a_second_mistake]
