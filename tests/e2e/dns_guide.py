#!/usr/bin/env python3
"""Checks the names, TTLs and forwarding recipes of docs/operators/dns.md, each in an empty network namespace. Needs root.

    tests/e2e/dns_guide.py [SCENARIO...]      of: names systemd-resolved dnsmasq Unbound CoreDNS

The resolvers must be on the PATH; `.ci/long dns-guide` provides them. They see a private /etc, and their upstream for
other names is a second agent in the namespace, which serves the domain example.org.
"""

import os
import pathlib
import re
import shutil
import sys

from harness.agent import DAEMON, ROOT, Agent
from harness.check import Run, expect, step, until
from harness.cluster import run_scenarios
from harness.network import ip
from harness.process import Supervised, run

PAGE = pathlib.Path(ROOT, "docs/operators/dns.md").read_text()
UPSTREAM, UPSTREAM_PORT = "10.0.0.53", 5300
NODE = {"Node": "app-1", "Address": "10.0.0.17", "NodeMeta": {"rack": "a"}}


def block(heading):
    """The first code block of a section."""
    return re.search(rf"^#+ {heading}\n.*?^```\w+\n(.*?)^```", PAGE, re.M | re.S)[1]


def write(path, text):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_text(text)


def start_agent(name, *flags, **ports):
    with open(Run.folder / f"{name}.log", "wb") as log:
        return Agent(["-dev", f"-node={name}", *flags], log, **ports)


def register(agent, name, address, status="passing", **fields):
    agent.put("/v1/catalog/register", {
        **NODE, "Service": {"Service": name, "ID": address, "Address": address, "Port": 8080, **fields},
        "Check": {"Name": address, "ServiceID": address, "Status": status}})


def dig(*query):
    return run("dig", "@127.0.0.1", "-p", "8600", *query)


def ttls():
    names = ("web.service", "db.service", "app-1.node", "absent.service")
    return [int(dig("+noall", "+answer", "+authority", f"{name}.consul").split()[1]) for name in names]


def check_names():
    config = Run.folder / "agent.hcl"
    write(config, "")
    agent = start_agent("agent", f"-config-file={config}", dns=8600, http=8500)
    for address in ("10.0.0.5", "fd00::5"):
        register(agent, "web", address, Tags=["v2"], Connect={"Native": True})
    register(agent, "web", "10.0.0.7", Port=0, Ports=[{"Name": "metrics", "Port": 9090, "Default": True}])
    for number in range(5):
        register(agent, "db", f"10.0.1.{number}", "warning")
    register(agent, "gate", "10.0.0.6", Kind="ingress-gateway")
    agent.put("/v1/config", {"Kind": "ingress-gateway", "Name": "gate",
                             "Listeners": [{"Port": 80, "Services": [{"Name": "web"}]}]})
    agent.ask("POST", "/v1/query", {"Name": "nearest-web", "Service": {"Service": "web"}})
    with step("the first example"):
        expect("the address", "10.0.0.5" in run("bash", "-ec", block("DNS")))
    with step("each form of name has records of its types"):
        rows = re.findall(r"^\| `(\S+)` \| ([A-Z, ]+) \|", PAGE, re.M)
        expect("the table has rows", rows)
        for name, kinds in rows:
            for kind in kinds.split(", "):
                expect(f"{name} {kind}", kind in dig("+noall", "+answer", name.upper(), kind).split())
    with step("TTLs"):
        expect("by default", ttls(), [0, 0, 0, 0])
        write(config, block("TTLs"))
        run(DAEMON, "reload")
        until("after a reload", ttls, [30, 5, 60, 2])
    with step("troubleshooting"):
        counts = [len(dig("+short", "db.service.consul", option).split()) for option in ("+noedns", "+edns", "+tcp")]
        expect("instances per answer", counts, [3, 5, 5])
        write(config, "dns_config { only_passing = true }")
        run(DAEMON, "reload")
        until("warnings are left out", lambda: "NXDOMAIN" in dig("db.service.consul"))
        expect("another domain", re.search(r"status: (\w+)", dig("example.org"))[1], "REFUSED")


def start_resolved():
    # The state that systemd-networkd writes for an interface with a DNS server.
    index = run("ip", "-o", "link", "show", "eth0").split(":")[0]
    write(f"/run/systemd/netif/links/{index}", f"ADMIN_STATE=configured\nOPER_STATE=routable\nDNS={UPSTREAM}:{UPSTREAM_PORT}\n")
    write("/etc/systemd/resolved.conf", "[Resolve]\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n")
    write("/etc/resolv.conf", "nameserver 127.0.0.53\n")
    launch("systemd-resolved")


def start_dnsmasq():
    launch("dnsmasq", "--no-daemon", "--conf-dir=/etc/dnsmasq.d", "--no-resolv", f"--server={UPSTREAM}#{UPSTREAM_PORT}",
           "--stop-dns-rebind", "--bind-interfaces", "--listen-address=127.0.0.1")


def start_unbound():
    # With a trust anchor, Unbound rejects every unsigned domain that is not exempt.
    write("/etc/unbound/unbound.conf", f"""
include-toplevel: "/etc/unbound/unbound.conf.d/*.conf"
server:
  username: ""
  use-syslog: no
  private-address: 10.0.0.0/8
  trust-anchor: ". DS 1 8 2 {'0' * 64}"
  domain-insecure: "example.org"
forward-zone:
  name: "."
  forward-addr: {UPSTREAM}@{UPSTREAM_PORT}
""")
    launch("unbound", "-d")


def start_coredns():
    write("/etc/Corefile", f".:53 {{\n  forward . {UPSTREAM}:{UPSTREAM_PORT}\n}}\n{block('CoreDNS')}")
    launch("coredns", "-conf", "/etc/Corefile")


def launch(program, *arguments):
    expect(f"{program} is on the PATH", shutil.which(program))
    Supervised(program, [program, *arguments], LD_LIBRARY_PATH=os.environ.get("LD_LIBRARY_PATH", ""))


RESOLVERS = {"systemd-resolved": start_resolved, "dnsmasq": start_dnsmasq, "Unbound": start_unbound, "CoreDNS": start_coredns}


def check_forwarding(resolver):
    expect("the test has its own namespaces", os.getpid(), 1)
    run("mount", "-t", "tmpfs", "tmpfs", "/etc")
    write("/etc/passwd", "root:x:0:0::/:/bin/sh\nsystemd-resolve:x:990:990::/:/bin/false\nnobody:x:65534:65534::/:/bin/false\n")
    write("/etc/machine-id", "1" * 32 + "\n")
    write("/etc/nsswitch.conf", "hosts: dns\n")
    write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    ip("link add eth0 up type veth peer eth1", "link set eth1 up", f"address add {UPSTREAM}/24 dev eth0")
    upstream = start_agent("upstream", "-domain=example.org", f'-hcl=addresses {{ dns = "{UPSTREAM}" }}', dns=UPSTREAM_PORT)
    register(upstream, "www", "198.18.0.1")
    agent = start_agent("agent", dns=8600)
    if path := re.search(rf"### {resolver}\n\nIn `(/etc/\S+)`", PAGE):
        write(path[1], block(resolver))
    RESOLVERS[resolver]()

    def addresses(command):
        return run("bash", "-c", f"{command.strip()} || true").split()[::2]

    with step("programs find the service", needed=True):
        register(agent, "web", "10.0.0.5")
        until("the address", lambda: addresses(block("Forwarding")), ["10.0.0.5"])
        expect("the port", "8080" in run("dig", "+short", "web.service.consul", "SRV"))
    with step("other names resolve as before"):
        until("the address", lambda: addresses("getent hosts www.service.example.org"), ["198.18.0.1"])
    with step("answers follow the health of the instance"):
        for status, wanted in (("critical", []), ("passing", ["10.0.0.5"])):
            register(agent, "web", "10.0.0.5", status)
            until(status, lambda: addresses(block("Forwarding")), wanted)


def play(name):
    if name == "names":
        check_names()
    else:
        check_forwarding(name)


if __name__ == "__main__":
    sys.exit(run_scenarios(sys.argv[1:] or ["names", *RESOLVERS], play, keep=False))
