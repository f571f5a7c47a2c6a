#!/usr/bin/env python3
"""The portable daemon in roots that hold nothing else, or the files of another distribution. Needs root.

    tests/systems/portable.py [DISCOVERYD...]      default: those of build/portable and build/portable-arm64

A program for another architecture must start and serve under qemu-user.
"""

import contextlib
import functools
import json
import os
import pathlib
import platform
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import threading

from harness.agent import ROOT
from harness.check import Run, expect, run_cases
from harness.cluster import SERVERS, agent_flags, call, healthy_leader, wait_for
from harness.network import enter_new_network, enter_own_namespaces, request
from harness.process import Process, run

NAMES = {f"s{number}.cluster.test": address for number, address in enumerate(SERVERS)}
CA_BUNDLES = ("etc/ssl/certs/ca-certificates.crt", "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
              "etc/pki/tls/certs/ca-bundle.crt", "etc/ssl/ca-bundle.pem", "etc/ssl/cert.pem")
TLS = """-hcl=ports { https = 8501 }
tls {
  defaults { ca_file = "ca.pem" cert_file = "server.pem" key_file = "server-key.pem" verify_outgoing = true }
  internal_rpc { verify_incoming = true verify_server_hostname = true }
}"""


class Root:
    """A directory with the daemon and certificates that it made there, in a network of its own."""

    def __init__(self, folder, program):
        enter_new_network()
        self.folder, self.path = folder, pathlib.Path(folder, "root")
        self.path.mkdir()
        shutil.copy(program, self.path / "discoveryd")
        self.command = ["chroot", str(self.path), "/discoveryd"]
        run(*self.command, "tls", "ca", "create")
        run(*self.command, "tls", "cert", "create", "-server")
        for pattern, name in (("*-ca.pem", "ca.pem"), ("*-server-*-key.pem", "server-key.pem"), ("*-server-*.pem", "server.pem")):
            next(self.path.glob(pattern)).rename(self.path / name)

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def start(self, name, address, *flags):
        return Process(name, [*self.command, "agent", *agent_flags(name, address, name), *flags], f"{self.folder}/{name}.log")

    def start_alone(self, *flags):
        self.start("alone", "127.0.0.1", "-server", "-bootstrap", TLS, *flags)
        wait_for("a leader", lambda: call("127.0.0.1", "status/leader"))

    def ask_over_tls(self, host, **variables):
        return subprocess.run([*self.command, "members", f"-http-addr=https://{host}:8501", "-tls-server-name=localhost"],
                              env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True, timeout=30)


def serve_names():
    """Answers for NAMES at 127.0.0.1:53, which glibc asks when there is no resolv.conf."""
    server = Run.cleanup.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    server.bind(("127.0.0.1", 53))

    def answer():
        with contextlib.suppress(OSError):
            while True:
                query, peer = server.recvfrom(512)
                labels, at = [], 12
                while query[at]:
                    labels.append(query[at + 1:at + 1 + query[at]].decode())
                    at += query[at] + 1
                address, record = NAMES.get(".".join(labels)), b""
                if address and query[at + 1:at + 3] == b"\0\1":
                    record = struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
                header = struct.pack(">5H", 0x8580 if address else 0x8583, 1, bool(record), 0, 0)
                server.sendto(query[:2] + header + query[12:at + 5] + record, peer)

    threading.Thread(target=answer, daemon=True).start()


def is_static_and_hardened(_folder, program):
    elf = run("readelf", "-W", "--program-headers", "--dynamic", program)
    expect("needs no loader or library", "INTERP" not in elf and "NEEDED" not in elf)
    expect("is position-independent, with RELRO", " PIE" in elf and "GNU_RELRO" in elf)
    expect("has no executable stack", "GNU_STACK" in elf and " RWE " not in elf)


def forms_a_tls_cluster_by_names(folder, program):
    root = Root(folder, program)
    serve_names()
    for number, address in enumerate(SERVERS):
        root.start(f"s{number}", address, "-server", "-bootstrap-expect=3", TLS, *(f"-retry-join={name}" for name in NAMES))
    leader = healthy_leader()
    first, second = (address for address in SERVERS if address != leader)
    expect("a follower forwards a write", call(first, "kv/color", "blue"), True)
    trust = ssl.create_default_context(cafile=root.path / "ca.pem")
    trust.check_hostname = False
    reply = request(second, "GET", "/v1/kv/color?raw&consistent", port=8501, tls=trust)
    expect("the other reads it over HTTPS", json.loads(reply.body), "blue")
    asked = root.ask_over_tls("s0.cluster.test", CONSUL_CACERT="ca.pem")
    expect("a command finds its agent by name", asked.stdout.count("alive") == 3, seen=asked.stderr)


def resolves_localhost_and_finds_ca_bundles(folder, program):
    root = Root(folder, program)
    root.start_alone()
    asked = root.ask_over_tls("localhost")
    expect("without a bundle nothing is trusted", asked.returncode == 1 and "certificate" in asked.stderr, seen=asked.stderr)
    expect("SSL_CERT_FILE names a bundle", root.ask_over_tls("localhost", SSL_CERT_FILE="/ca.pem").returncode, 0)
    for bundle in CA_BUNDLES:
        root.write(bundle, (root.path / "ca.pem").read_text())
        asked = root.ask_over_tls("localhost")
        expect(f"{bundle} is trusted", asked.returncode, 0, seen=asked.stderr)
        (root.path / bundle).unlink()


def ignores_the_modules_of_the_host(folder, program):
    root = Root(folder, program)
    root.write("etc/nsswitch.conf", "hosts: other [UNAVAIL=return] files\npasswd: other files\ngroup: other files\n")
    root.write("etc/hosts", "127.0.0.1 agent.test\n")
    root.write("etc/passwd", "app:x:1234:1234::/:/bin/false\n")
    root.write("etc/group", "app:x:4321:\n")
    # Opening a named pipe blocks, so the test fails if any of these is read.
    for name in ("lib/libnss_other.so.2", "usr/lib/ssl/openssl.cnf", "etc/ssl/openssl.cnf"):
        (root.path / name).parent.mkdir(parents=True, exist_ok=True)
        os.mkfifo(root.path / name)
    root.start_alone('-hcl=addresses { http = "127.0.0.1 unix:///http.sock" } unix_sockets { user = "app" group = "app" }')
    owner = (root.path / "http.sock").stat()
    expect("users and groups come from the files", (owner.st_uid, owner.st_gid), (1234, 4321))
    asked = root.ask_over_tls("agent.test", CONSUL_CACERT="ca.pem")
    expect("names come from /etc/hosts", asked.returncode, 0, seen=asked.stderr)
    refused = root.start("other", "127.0.0.2", "-dev", '-hcl=addresses { http = "unix:///s" } unix_sockets { user = "ghost" }')
    expect("an unknown user is an error", refused.wait_for_exit(), 1)
    expect("that names the user", "ghost" in refused.last_words(), seen=refused.last_words())


def serves_under_emulation(folder, program):
    enter_new_network()
    os.chdir(folder)
    command = [f"qemu-{machine_of(program)}", program]
    run(*command, "tls", "ca", "create")
    Process("agent", [*command, "agent", "-dev", "-bind=127.0.0.1"], f"{folder}/agent.log")
    wait_for("a write", lambda: call("127.0.0.1", "kv/color", "blue"))
    expect("a command reads it", json.loads(run(*command, "kv", "get", "-http-addr=localhost:8500", "color")), "blue")
    os.chdir("/")


def machine_of(program):
    return "aarch64" if "AArch64" in run("readelf", "-h", program) else "x86_64"


def main():
    programs = sys.argv[1:] or [f"{ROOT}/build/{preset}/discoveryd" for preset in ("portable", "portable-arm64")]
    native = (forms_a_tls_cluster_by_names, resolves_localhost_and_finds_ca_bundles, ignores_the_modules_of_the_host)
    cases = {}
    for program in map(os.path.abspath, programs):
        machine = machine_of(program)
        for case in (is_static_and_hardened, *(native if machine == platform.machine() else [serves_under_emulation])):
            cases[f"{machine} {case.__name__.replace('_', ' ')}"] = functools.partial(case, program=program)
    enter_own_namespaces()
    run_cases("portable", cases)


if __name__ == "__main__":
    main()
