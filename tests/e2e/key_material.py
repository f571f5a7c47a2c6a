#!/usr/bin/env python3
"""Keys and certificates that cannot work are refused when they are made or loaded. Needs root."""

import os
import shutil
import ssl
import subprocess
from pathlib import Path

from harness.agent import DAEMON
from harness.check import expect
from harness.cluster import run, wait_for
from harness.process import Process, environment

SERVER = "127.0.0.11"
NO_RANDOM = "#include <errno.h>\nlong getrandom() { errno = ENOSYS; return -1; }"


def cli(*arguments, **variables):
    done = subprocess.run([DAEMON, *arguments], capture_output=True, text=True, timeout=60, env=environment(**variables))
    return done.returncode, done.stdout + done.stderr


def issue(folder, *flags, authority="c"):
    status, text = cli("tls", "cert", "create", f"-ca={authority}/ca.pem", f"-key={authority}/ca-key.pem",
                       f"-output={folder}/agent", *flags)
    expect("a certificate", status == 0, seen=text)
    return text


def names(folder):
    return subprocess.check_output(["openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", f"{folder}/agent.pem"])


def refuse_foreign_ca(folder, reload):
    """A new CA and its pair agree with each other, but not with running peers."""
    other = Path("other", Path(folder).name)
    old = {path: path.read_text() for path in Path(folder).glob("*.pem")}

    def attempt(cause):
        for path in old:
            shutil.copy(other / path.name, path)
        status, text = cli(*reload)
        expect(f"the reload names {cause!r}", status == 1 and cause in text, seen=text)
        for path, content in old.items():
            path.write_text(content)

    attempt("CA in use would refuse")
    with open(f"{folder}/ca.pem", "a") as bundle:
        bundle.write((other / "ca.pem").read_text())
    expect("a second CA is accepted", cli(*reload)[0], 0)
    attempt("remove the old CA in a later reload")
    expect("the first files work again", cli(*reload)[0], 0)


def start(folder, role, address):
    """Returns the arguments that reload the agent."""
    Process(role, [DAEMON, "agent", f"-config-dir={folder}", f"-data-dir={role}", f"-node={role}", f"-bind={address}",
                   f"-client={address}"], os.path.abspath(f"{role}.log"))
    reload = ("reload", f"-http-addr={address}:8500", f"-token-file={folder}/recovery.token")
    wait_for("the agent", lambda: cli(*reload)[0] == 0)
    return reload


def judge_rpc_alone():
    cli("secure", "old-https", "127.0.0.31")
    cli("tls", "ca", "create", "-domain=expired", "-days=-1")
    folder = "old-https/server-1"
    Path(folder, "https.hcl").write_text('tls { https { ca_file = "expired-agent-ca.pem" } }')
    reload = start(folder, "third", "127.0.0.31")
    issue(folder, "-server", "-dc=west", authority="old-https")
    expect("an expired HTTPS CA does not excuse the RPC certificate", "hostname" in cli(*reload)[1])


def validate_missing_files():
    cli("secure", "keyless", SERVER)
    for name, expected, message in ("agent-key.pem", 1, "has no key"), ("agent.pem", 0, "cannot check"):
        os.remove(f"keyless/server-1/{name}")
        status, text = cli("validate", "keyless/server-1", "data.hcl")
        expect(f"validate without {name}", status == expected and message in text, seen=text)


def renew(folder, role, address, mistakes):
    reload = start(folder, role, address)
    refuse_foreign_ca(folder, reload)
    served, first_names = ssl.get_server_certificate((address, 8501)), names(folder)
    for flags, authority, cause in mistakes:
        issue(folder, *flags, authority=authority)
        for _ in range(2):
            status, text = cli(*reload)
            expect(f"the reload names {cause!r}", status == 1 and cause in text, seen=text)
        expect("the working certificate stays", ssl.get_server_certificate((address, 8501)), served)
        status, text = cli("validate", folder, "data.hcl")
        expect(f"validate names {cause!r}", cause in text and (status == 1 or role == "client"), seen=text)
    for suffix in ".pem", "-key.pem":
        shutil.copy(f"{folder}/agent-previous/1{suffix}", f"{folder}/agent{suffix}")
    expect("the first pair was kept", cli(*reload)[0], 0)
    issue(folder, f"-{role}")
    expect("a renewal keeps the names", names(folder), first_names)
    expect("the renewal is valid", (cli("validate", folder, "data.hcl")[0], cli(*reload)[0]), (0, 0))
    expect("it is in use", ssl.get_server_certificate((address, 8501)) != served)
    os.mkdir(f"{folder}/https")
    issue(f"{folder}/https", "-cli", "-days=-1")
    Path(folder, "https.hcl").write_text(
        f'tls {{ https {{ cert_file = "{folder}/https/agent.pem" key_file = "{folder}/https/agent-key.pem" }} }}')
    expect("an expired HTTPS certificate is refused", "has expired" in cli(*reload)[1])


def scenario():
    for folder in "c", "other":
        expect("secure", cli("secure", "-dc=east", folder, SERVER)[0], 0)
    Path("data.hcl").write_text('data_dir = "data"\nadvertise_addr = "127.0.0.1"')
    renew("c/server-1", "server", SERVER, [(["-server", "-days=-1"], "c", "expired"), (["-server"], "other", "issuer"),
                                           (["-server", "-dc=dc1"], "c", "hostname"), (["-client", "-dc=east"], "c", "hostname")])
    renew("c/client", "client", "127.0.0.21", [(["-client"], "other", "issuer")])
    judge_rpc_alone()
    validate_missing_files()
    issue(".", "-server", "-additional-dnsname=client.dc1.consul", "-additional-dnsname=first")
    issue(".", "-client")
    expect("a client inherits no server's name", b"first" in names(".") and b"server" not in names("."))
    expect("a warning", 'lacks the name "first"' in issue(".", "-client", "-additional-dnsname=second"))
    expect("given names replace inherited ones", b"first" not in names("."))

    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", "no_random.so", "-"], input=NO_RANDOM, text=True, check=True)
    for command in ["keygen"], ["secure", "weak", SERVER], ["tls", "ca", "create"]:
        status, text = cli(*command, LD_PRELOAD=os.path.abspath("no_random.so"))
        expect(f"{command[0]} fails without random numbers", status == 1 and "random" in text, seen=text)


if __name__ == "__main__":
    run(scenario)
