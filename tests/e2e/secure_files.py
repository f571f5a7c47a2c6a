#!/usr/bin/env python3
"""The files that `discoveryd secure` creates, extends and renews, and the input that it refuses. Needs root."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from harness import process
from harness.check import expect
from harness.cluster import call, run, start_agent, wait_for
from key_material import cli, names

VALID = (0, "Configuration is valid!\n")


def secure(*arguments):
    status, text = cli("secure", *arguments)
    expect(f"secure {arguments}", status == 0, seen=text)
    return text


def refused(cause, *arguments):
    def files():
        return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}

    before = files()
    status, text = cli("secure", *arguments)
    expect(f"{arguments} is refused with {cause!r}", status == 1 and cause in text, seen=text)
    expect("nothing is written", files() == before)


def check_hosts():
    for pair in ("10.0.0.1", "10.0.0.1"), ("fd00::1", "FD00:0::1"), ("a.test", "10.0.0.1"), ("x.test", "X.test."):
        refused("duplicate address", "c", *pair)
    for host, cause in (("10.0.0.256", "not an IP"), ("a.test:8301", "not an IP"), ('a"b', "not an IP"),
                        ("0.0.0.0", "one machine"), ("../x=a.test", "a name has"), ("client=a.test", "in use"),
                        ("-dc=east", "options go before")):
        refused(cause, "c", host)
    expect("an unknown name is warned of", "does not resolve" in secure("unknown", "x.test"))
    secure("debian", "self.test", "a.test")
    expect("no bind to loopback", "bind_addr" not in Path("debian/server-1/agent.hcl").read_text())
    for root in "c", 'odd ${ "\\ é':
        secure("-dc=east", root, "a.test", "two=10.0.0.2", "fd00::3")
        for name in "server-1", "two", "server-2", "client":
            expect(f"validate {name}", cli("validate", f"{root}/{name}"), VALID)
    expect("the host is certified", b"DNS:a.test" in names("c/server-1") and b"10.0.0.1" in names("c/server-1"))
    refused("already exists", "c", "10.0.0.9")
    refused("duplicate address", "-add-server", "c", "10.0.0.9", "10.0.0.1")
    refused("reserved", "-add-client", "c", "server.east.consul")
    refused("Start the servers first", "-add-client", "c", "10.0.0.9")


def check_renewal():
    first_names, first_key = names("c/two"), Path("c/two/agent-key.pem").read_text()
    os.chown("c/two/agent-key.pem", 990, 990)
    secure("-renew", "c")
    secure("-renew", "c", "two")
    expect("the names stay", names("c/two"), first_names)
    expect("the first key is kept", Path("c/two/agent-previous/1-key.pem").read_text(), first_key)
    expect("the owner stays", os.stat("c/two/agent-key.pem").st_uid, 990)
    expect("validate", cli("validate", "c/two"), VALID)
    refused("not the directory of an agent", "-renew", "c", "two", "typo")
    os.remove("c/ca-key.pem")
    refused("key is needed", "-renew", "c")
    shutil.copy("debian/ca-key.pem", "c")
    refused("does not belong", "-renew", "c")
    shutil.copy("debian/ca.pem", "c")
    refused("would refuse", "-renew", "c")


def check_single_use_jwt():
    for value, warns in ("false", True), ("true", False):
        Path("jwt.hcl").write_text(f'auto_config {{ authorization {{ enabled = true static {{ jwks_url = "https://localhost" '
                                   f"allow_reuse = {value} }} }} }}")
        status, text = cli("validate", "debian/server-2", "jwt.hcl")
        expect(f"allow_reuse = {value}", status == 0 and ("allow_reuse" in text) == warns, seen=text)


def check_full_disk():
    os.mkdir("small")
    process.run("mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", "small")
    Path("small/notes").write_text("not from secure")
    for root in "small", "small/c":
        refused("space", root, "10.0.0.1", "10.0.0.2", "10.0.0.3")


def check_wrong_key():
    secure("wrong", "10.0.0.1")
    shutil.copy("wrong/server-1/agent-key.pem", "wrong/client")
    status, text = cli("validate", "wrong/client")
    expect("validate refuses a client that cannot start", status == 1 and "agent-key.pem" in text, seen=text)


def check_own_data_dir():
    secure("own", "10.0.0.1")
    Path("base.hcl").write_text('data_dir = "/dev/null"')
    for earlier in "base.hcl", "-data-dir=/dev/null":
        expect(f"{earlier} sets data_dir", "not a directory" in cli("validate", earlier, "own/server-1")[1])


def check_dns_token():
    server, client = "127.0.0.31", "127.0.0.32"
    secure("dns", server)
    secure("-add-server", "dns", "127.0.0.33")
    management = Path("dns/management.token").read_text().strip()
    first = start_agent("dns-server", server, "-config-dir=dns/server-1", join=())
    start_agent("dns-client", client, "-config-dir=dns/client", join=())
    for address in server, client:
        wait_for(f"DNS at {address}", lambda at=address: subprocess.getoutput(
            f"dig @{at} -p 8600 +short consul.service.consul") == server)
    [token] = {re.search(r'dns = "(.*)"', path.read_text())[1] for path in Path("dns").glob("*/agent.hcl")}
    at_server = f"-http-addr={server}:8500"
    for command, *rest in ("kv get", "a"), ("acl token list",), ("services register", "-name=a"):
        expect(f"the DNS token may not {command}", "403" in cli(*command.split(), at_server, f"-token={token}", *rest)[1])
    accessor = call(server, "acl/token/self", token=token)["AccessorID"]
    expect("delete", cli("acl", "token", "delete", at_server, f"-token={management}", f"-accessor-id={accessor}")[0], 0)
    wait_for("advice on the revoked token",
             lambda: "acl.tokens.dns" in cli("doctor", "-advice", at_server, f"-token={management}")[1])
    first.kill()
    first.wait()
    start_agent("dns-server", server, "-config-dir=dns/server-1", '-hcl=acl { tokens { initial_management = "new" } }', join=())
    wait_for("the new management token", lambda: call(server, "acl/token/self", token="new"))
    expect("the DNS token stays deleted", call(server, "acl/token/self", token=token) is None)
    wait_for("the warning", lambda: "initial_dns is ignored" in Path("dns-server.log").read_text())


def check_directory_of_0_3():
    secure("-dc=east", "old", "127.0.0.11")
    for path in Path("old").glob("*/agent.hcl"):
        path.write_text(re.sub(r"(node_name|production|initial_dns|dns) = .*", "", path.read_text()))
    os.remove("old/server-1/management.token")
    expect("validate takes -data-dir", cli("validate", "-data-dir=data", "old/server-1")[0], 0)
    secure("-renew", "old")
    secure("-add-server", "old", "127.0.0.12")
    expect("the second server founds no cluster", "bootstrap" not in Path("old/server-2/agent.hcl").read_text())
    start_agent("server-1", "127.0.0.11", "-config-dir=old/server-1", join=())
    secure("-add-client", "-http-addr=127.0.0.11:8500", "old", "127.0.0.21")
    start_agent("server-2", "127.0.0.12", "-config-dir=old/server-2", '-hcl=snapshot_dir = "" audit { enabled = false }', join=())
    start_agent("client-1", "127.0.0.21", "-config-dir=old/client-1", join=())
    token = Path("old/management.token").read_text().strip()
    wait_for("three nodes", lambda: len(call("127.0.0.21", "catalog/nodes", token=token) or []) == 3)
    expect("the audit log follows -data-dir", os.path.exists("client-1/audit/audit.json"))
    expect("own settings win", {"audit", "backups"} & set(os.listdir("server-2")), set())
    check_client_without_files(token)


def check_client_without_files(token):
    process.run("mount", "--bind", "-o", "ro", "old", "old")
    before = len(call("127.0.0.11", "acl/tokens", token=token))
    expect("the status", cli("secure", "-add-client", "-http-addr=127.0.0.11:8500", "old", "127.0.0.22")[0], 1)
    expect("no token is left behind", len(call("127.0.0.11", "acl/tokens", token=token)), before)
    process.run("umount", "-l", "old")


def scenario():
    Path("hosts").write_text("10.0.0.1 a.test\n127.0.1.1 self.test\n")
    process.run("mount", "--bind", "hosts", "/etc/hosts")
    check_hosts()
    check_renewal()
    check_single_use_jwt()
    check_full_disk()
    check_wrong_key()
    check_own_data_dir()
    check_dns_token()
    check_directory_of_0_3()


if __name__ == "__main__":
    run(scenario)
