#!/usr/bin/env python3
"""Follows the security and backup guides on four hosts, each a network namespace.

Runs every shell block that starts with "# On HOST", unchanged. Each host has its own /etc and /var/lib as after installation,
and harness/systemctl.py in place of systemd. The hosts share their working directory, which stands for copying files.
"""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

from harness.agent import DAEMON, ROOT
from harness.check import expect, until
from harness.cluster import run, wait_for
from harness.network import Bridge

SERVERS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
CLIENT = "10.0.0.17"
SPARE = "10.0.0.4"
# The first election, and requests that race it and are retried.
BEFORE_ELECTION = "starting election|check=leader|failed to sync .*(No cluster leader|ACL not found)|url=/v1/acl/token"
GUIDE = pathlib.Path(ROOT, "docs/operators/security.md").read_text()
SETUP, OPERATION = GUIDE.split("## Checking the cluster")


def install_package(host):
    etc = pathlib.Path(host, "etc")
    (etc / "discoveryd").mkdir(parents=True)
    pathlib.Path(host, "lib/discoveryd").mkdir(parents=True)
    (etc / "alternatives").mkdir()
    (etc / "alternatives/awk").symlink_to(os.path.realpath(shutil.which("awk")))
    (etc / "passwd").write_text("root:x:0:0::/:/bin/sh\ndiscoveryd:x:990:990::/:/bin/false\n")
    (etc / "group").write_text("root:x:0:\ndiscoveryd:x:990:\n")
    (etc / "hosts").write_text(f"127.0.0.1 localhost\n{SPARE} spare.test\n")
    (etc / "nsswitch.conf").write_text("hosts: files\n")
    shutil.copy(f"{ROOT}/packaging/discoveryd.hcl", etc / "discoveryd")
    shell(host, "chown discoveryd: /var/lib/discoveryd; chgrp discoveryd /etc/discoveryd; chmod 750 /etc/discoveryd")


def make_hosts():
    bridge = Bridge()
    os.umask(0o022)
    os.mkdir("/run/bin")
    pathlib.Path("/run/bin/discoveryd").touch()  # the unit's user may not reach the build directory
    subprocess.check_call(["mount", "--bind", DAEMON, "/run/bin/discoveryd"])
    os.symlink(f"{ROOT}/tests/harness/systemctl.py", "/run/bin/systemctl")
    for number, host in enumerate((*SERVERS, SPARE, CLIENT), 1):
        bridge.add_host(host, host)
        pathlib.Path(f"{host}.env").write_text(f'export N={number} PATH="/run/bin:$PATH" JOURNAL="$PWD/{host}.log"\n')
        install_package(host)


def shell(host, script):
    """Returns the script's output. Exported variables carry over to the host's next script."""
    script = f"mount --bind {host}/etc /etc; mount --bind {host}/lib /var/lib; . ./{host}.env\n{script}\nexport -p >{host}.env"
    command = ["nsenter", f"--net=/run/netns/{host}", "unshare", "--mount", "bash", "-euo", "pipefail", "-c", script]
    return subprocess.check_output(command, text=True, timeout=120)


def outcome(host, command):
    """The command's output and errors, followed by "failed" if it did."""
    return shell(host, f"{command} 2>&1 || echo failed")


def follow(text):
    """Returns the number of lines that it has run."""
    blocks = re.findall(r"^```sh\n# On (.*?)\n(.*?)^```", text, re.M | re.S)
    assert blocks
    count = 0
    for where, script in blocks:
        for host in SERVERS if where.startswith("each server") else [where]:
            shell(host, script)
            count += len(script.splitlines())
    return count


def processes(host):
    return [int(pid) for pid in subprocess.check_output(["ip", "netns", "pids", host]).split()]


def kill(host):
    [pid] = processes(host)
    os.kill(pid, signal.SIGKILL)
    # It leaves processes() with its main thread, while others still hold its ports. A start would then do nothing.
    shell(host, "systemctl stop discoveryd")


def check_agent(host):
    token = '-H "X-Consul-Token: $(cat cluster/management.token)"'
    until(f"DNS at {host}", lambda: shell(host, "dig @127.0.0.1 -p 8600 +short web.service.consul").split(), [CLIENT])
    expect("validate", outcome(host, "discoveryd validate /etc/discoveryd"), "Configuration is valid!\n")
    expect("metrics", "consul_runtime" in shell(host, f"curl -fsS {token} localhost:8500/v1/agent/metrics?format=prometheus"))
    data = pathlib.Path(host, "lib/discoveryd")
    expect("the audit log", (data / "audit/audit.json").exists())
    if host != CLIENT:
        wait_for(f"a backup at {host}", lambda: list(data.glob("backups/*.snap")))


def check_refused_installations():
    host = SERVERS[0]

    def state():
        return processes(host), {path: (path.read_bytes(), path.stat().st_uid)
                                 for path in pathlib.Path(host, "etc").rglob("*") if path.is_file()}

    before = state()
    shell(host, f"""discoveryd secure other {host}
                    cp -r cluster/server-1 foreign; cp other/server-1/*.pem foreign
                    cp -r cluster/server-1 logging; echo 'log_file = "/var/log/a.log"' >logging/log.hcl
                    cp -r cluster/server-1 mixed; cp other/server-1/agent-key.pem mixed""")
    for folder, cause in (("cluster", "one agent's directory"), ("cluster/server-2", "not an address of this machine"),
                          ("cluster/client", "-add-client"), ("other/server-1", "data of another agent"),
                          ("foreign", "CA in use would refuse"), ("mixed", "validation failed"), ("logging", "ReadWritePaths")):
        text = outcome(host, f"discoveryd secure -install {folder}")
        expect(f"{folder} is refused", cause in text and text.endswith("failed\n"), seen=text)
        expect("nothing has changed", state() == before)
    expect("doctor after the refusals", outcome(host, "discoveryd doctor"), "")


def check_unusable_installations():
    """Root could use these files, but the unit cannot."""
    shell(SPARE, f"discoveryd secure unusable {SPARE}")
    installed = pathlib.Path(SPARE, "etc/discoveryd/discoveryd.hcl")
    changed_at = installed.stat().st_ctime_ns
    for mode, setting, cause in (("600", 'log_level = "info"', "own.hcl"), ("644", 'data_dir = "/srv/data"', "ReadWritePaths"),
                                 ("644", 'snapshot_dir = "/tmp/backups"', "ReadWritePaths"),
                                 ("644", 'audit { sink "a" { path = "/var/log/audit.json" } }', "ReadWritePaths")):
        shell(SPARE, f"echo '{setting}' >/etc/discoveryd/own.hcl; chmod {mode} /etc/discoveryd/own.hcl")
        text = outcome(SPARE, "discoveryd secure -install unusable/server-1")
        expect(f"{setting} with mode {mode} is refused", cause in text and text.endswith("failed\n"), seen=text)
        shell(SPARE, "rm /etc/discoveryd/own.hcl; test ! -e /etc/discoveryd/agent.pem")
    text = outcome(SPARE, "flock /etc/discoveryd discoveryd secure -install unusable/server-1")
    expect("a second installation is refused", "another `secure -install` is running" in text, seen=text)
    own = 'data_dir = "/srv/data"\ntls { https { ca_file = "/etc/discoveryd/ca.pem" } }'
    installed.with_name("own.hcl").write_text(own)
    text = outcome(SPARE, "discoveryd secure -install unusable/server-1")
    expect("own files see the new certificates", "ReadWritePaths" in text and "No such file" not in text, seen=text)
    installed.with_name("own.hcl").unlink()
    expect("refused files were never in place", installed.stat().st_ctime_ns, changed_at)


def check_interrupted_installation():
    """The package's data must not meet the new configuration: that server would remain a cluster of its own."""
    shell(SPARE, f"discoveryd secure interrupted {SPARE}; JOURNAL=package.log systemctl start discoveryd")
    os.mkdir("crash")
    pathlib.Path("crash/systemctl").write_text('#!/bin/sh\n[ "$1" != stop ] || kill -KILL $PPID\n')
    os.chmod("crash/systemctl", 0o755)
    outcome(SPARE, "PATH=$PWD/crash:$PATH discoveryd secure -install interrupted/server-1")
    shell(SPARE, f"cmp /etc/discoveryd/discoveryd.hcl {ROOT}/packaging/discoveryd.hcl")


def check_paused_agent():
    [pid] = processes(CLIENT)
    os.kill(pid, signal.SIGSTOP)
    status = shell(CLIENT, "timeout -k 5 0.5 discoveryd secure -install cluster/app-1 >/dev/null || echo $?")
    os.kill(pid, signal.SIGCONT)
    expect("SIGTERM ends the wait for a paused agent", status, "124\n")


def check_foreign_client():
    shell(CLIENT, "discoveryd secure alien 10.0.0.9; cp -r cluster/app-1 stray; cp alien/client/agent*.pem stray")
    text = outcome(CLIENT, "discoveryd secure -install -http-addr=127.0.0.1:1 stray")
    expect("a foreign certificate is refused without the agent's help",
           "would refuse" in text and text.endswith("failed\n"), seen=text)


def check_added_agents():
    first = SERVERS[0]
    shell(first, "discoveryd secure -add-server cluster spare.test; discoveryd secure -add-client cluster 10.0.0.18")
    shell(SPARE, "discoveryd secure -install cluster/server-4")
    check_agent(SPARE)
    shell(first, "discoveryd operator raft list-peers | grep server-4")
    shell(SPARE, "discoveryd leave -token-file=/etc/discoveryd/management.token")
    for name in "agent-key.pem", "recovery.token":
        expect(f"each agent has its own {name}", len({path.read_text() for path in pathlib.Path("cluster").glob(f"*/{name}")}), 7)
    tokens = json.loads(shell(first, "discoveryd acl token list -format=json"))
    expect("all tokens have descriptions", all(token["Description"] for token in tokens))


def scenario():
    make_hosts()
    first = SERVERS[0]
    shell(first, "JOURNAL=package.log systemctl start discoveryd")
    expect("the setup takes at most 11 commands", follow(SETUP) <= 11)
    expect("the package's data is kept", os.path.isdir(f"{first}/lib/discoveryd/previous/1/raft"))
    for host in (*SERVERS, CLIENT):
        check_agent(host)
        until(f"no advice at {host}",
              lambda at=host: outcome(at, "discoveryd doctor -advice -token-file=cluster/management.token"), "")
        warnings = re.findall(r".*\[(?:WARN|ERROR)\].*", pathlib.Path(f"{host}.log").read_text())
        expect(f"warnings at {host}", [line for line in warnings if host == CLIENT or not re.search(BEFORE_ELECTION, line)], [])
    follow(OPERATION)
    assert shell(first, "discoveryd operator raft list-peers").count(":8300") == 3
    lookup = "curl -fsS 127.0.0.1:8500/v1/health/service/web"
    found = json.loads(shell(CLIENT, lookup + ' -H "X-Consul-Token: $(cat web.token)"'))
    assert [(each["Node"]["Node"], each["Service"]["Port"]) for each in found] == [("app-1", 8080)]
    assert json.loads(shell(CLIENT, lookup)) == []
    assert shell(CLIENT, "curl -so /dev/null -w '%{http_code}' -X PUT 127.0.0.1:8500/v1/kv/a") == "403"
    check_refused_installations()
    check_unusable_installations()
    check_interrupted_installation()
    check_paused_agent()
    check_foreign_client()
    check_added_agents()

    # A persisted token survives a reload. This one may read nothing.
    shell(SERVERS[1], "discoveryd acl set-agent-token dns anonymous; discoveryd reload")
    until("DNS after a reload", lambda: shell(SERVERS[1], "dig @127.0.0.1 -p 8600 +short web.service.consul"), "")

    save, restore, recover = re.split(r"\n## (?:Restore|Recover) ", pathlib.Path(ROOT, "docs/operators/backup.md").read_text())
    shell(first, "discoveryd kv put color blue")
    follow(save)
    shell(first, "discoveryd kv put color red")
    wait_for("the write", lambda: shell(first, "discoveryd kv get -stale color") == "red\n")
    follow(restore)
    wait_for("the restored value", lambda: shell(first, "discoveryd kv get -stale color") == "blue\n")

    for host in reversed(SERVERS[1:]):
        kill(host)
    shell(first, "systemctl stop discoveryd")
    follow(recover)
    assert shell(first, "discoveryd kv get color") == "blue\n"
    shell(first, "discoveryd kv put color green")


if __name__ == "__main__":
    run(scenario)
