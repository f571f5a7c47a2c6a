#!/usr/bin/env python3
"""Follows the security guide's procedures for certificates and the management token, on the hosts of guides.py. Needs jq."""

import json
import pathlib
import re
import textwrap

from guides import CLIENT, GUIDE, SERVERS, SETUP, follow, kill, make_hosts, outcome, shell
from harness.cluster import run, wait_for

CLUSTER = pathlib.Path("cluster")
FIRST = SERVERS[0]


def section(title):
    return re.search(rf"^##+ {title}\n(.*?)^##+ ", GUIDE, re.M | re.S)[1]


def blocks(title):
    return [textwrap.dedent(block) for block in re.findall(r"```sh\n(.*?) *```", section(title), re.S)]


def restart(host):
    """Forces new connections, and so new handshakes."""
    kill(host)
    shell(host, "systemctl start discoveryd")


def await_health(host):
    wait_for(f"a write at {host}", lambda: "Success" in outcome(host, "discoveryd kv put a b"))
    wait_for(f"a silent doctor at {host}", lambda: outcome(host, "discoveryd doctor") == "")


def restart_all():
    for host in (*SERVERS, CLIENT):
        restart(host)
        await_health(host)


def reload_all():
    follow("\n".join(f"```sh\n{block}```" for block in blocks("Agent and CLI certificates")[1:]))


def renew_after_expiry():
    shell(CLIENT, "discoveryd tls cert create -client -days=-1 -ca=cluster/ca.pem -key=cluster/ca-key.pem"
                  " -output=/etc/discoveryd/agent")
    restart(CLIENT)
    wait_for("the expiry to be reported", lambda: "critical: certificate: app-1: " in outcome(FIRST, "discoveryd doctor"))
    refusal = outcome(CLIENT, "discoveryd reload")
    assert "cannot verify the ACL token" in refusal and refusal.endswith("failed\n"), refusal
    follow(section("Agent and CLI certificates"))
    await_health(CLIENT)


def keep_ca():
    """-output overwrites neither the CA's certificate nor its key."""
    for ca, key in (("x.pem", "other-key.pem"), ("other.pem", "x-key.pem")):
        shell(FIRST, f"cp cluster/ca.pem {ca}; cp cluster/ca-key.pem {key}")
        refusal = outcome(FIRST, f"discoveryd tls cert create -client -ca={ca} -key={key} -output=x")
        assert "would replace the CA" in refusal, refusal
        shell(FIRST, f"cmp cluster/ca.pem {ca}; cmp cluster/ca-key.pem {key}; rm {ca} {key}")


def replace_agent_ca():
    add, remove = blocks("The agents' CA")
    old = (CLUSTER / "ca.pem").read_text()
    shell(FIRST, add)
    reload_all()
    follow(section("Agent and CLI certificates"))
    shell(FIRST, remove)
    reload_all()
    assert not any(old in path.read_text() for path in CLUSTER.rglob("ca.pem"))
    restart_all()


def rotate_mesh_root():
    def roots():
        return json.loads(shell(FIRST, "curl -fsS localhost:8500/v1/connect/ca/roots"))

    old = roots()["ActiveRootID"]
    shell(FIRST, *blocks("The mesh CA"))
    wait_for("a new root", lambda: roots()["ActiveRootID"] != old)
    assert next(root for root in roots()["Roots"] if root["Active"])["IntermediateCerts"]


def replace_management_token():
    create, reconfigure, delete = blocks("Replacing the management token")
    shell(FIRST, create)
    for host in SERVERS:
        shell(host, reconfigure)
    restart_all()
    shell(FIRST, delete)
    shell(FIRST, "discoveryd operator raft transfer-leader")
    await_health(FIRST)
    assert "ACL not found" in outcome(FIRST, "discoveryd kv put -token-file=old.token a b")


def recover_management_token():
    leader = json.loads(shell(FIRST, "curl -fsS localhost:8500/v1/status/leader")).split(":")[0]
    secret = re.search(r"^SecretID: +(\S+)", shell(leader, *blocks("Recovering from a lost management token")), re.M)[1]
    assert "global-management" in shell(leader, f"discoveryd acl token read -self -token={secret}")
    assert "no longer allowed" in outcome(leader, "discoveryd acl bootstrap")


def scenario():
    make_hosts()
    follow(SETUP)
    for host in (*SERVERS, CLIENT):
        shell(host, "export CONSUL_HTTP_TOKEN_FILE=cluster/management.token")
    await_health(FIRST)
    for procedure in (keep_ca, renew_after_expiry, replace_agent_ca, rotate_mesh_root, replace_management_token,
                      recover_management_token):
        procedure()
        print(f"ok: {procedure.__name__}", flush=True)


if __name__ == "__main__":
    run(scenario)
