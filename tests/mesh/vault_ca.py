"""The mesh with Vault as its CA. See `run-vault`."""

import concurrent.futures
import itertools
import json
import re
import signal
import sys
import tarfile
import time

from harness.check import expect, step, until
from harness.mesh import (
    REISSUE,
    START,
    Agent,
    Instance,
    Run,
    Traffic,
    ask,
    contains,
    failure_of,
    gateway,
    healthy,
    is_consul,
    leads,
    main,
    names_shown,
    new_port,
    self_signed,
    trusting,
    write,
)
from harness.process import run
from users import ROOT
from vault_server import Vault, own_paths, service_account

PROBES = itertools.count()


class Unready(Agent):
    """Does not wait for a root."""

    def wait(self):
        until("the API", lambda: self.call("GET", "/v1/status/leader").status, 200, START)


def uses(settings):
    return {"enabled": True, "ca_provider": "vault", "ca_config": settings}


def switch(agent, provider, settings, **more):
    agent.put("/v1/connect/ca/configuration", {"Provider": provider, "Config": settings, **more})


def refusal(agent, provider, settings):
    reply = agent.call("PUT", "/v1/connect/ca/configuration", {"Provider": provider, "Config": settings})
    expect(f"status with {reply.body}", reply.status, 500)
    return reply.body.decode()


def active_root(agent):
    roots = agent.get("/v1/connect/ca/roots")["Roots"]
    expect("distinct roots", len({root["ID"] for root in roots}), len(roots))
    root, = (root for root in roots if root["Active"])
    return root


def new_leaf(agent, **options):
    return agent.call("GET", f"/v1/agent/connect/ca/leaf/probe-{next(PROBES)}", **options)


def signs(agent, root=None):
    """Whether a new leaf, with its chain, is valid under this root or the active one."""
    reply = new_leaf(agent)
    expect(f"status with {reply.body[:400]}", reply.status, 200)
    chain = write("chain.pem", json.loads(reply.body)["CertPEM"])
    anchor = write("anchor.pem", root or active_root(agent)["RootCert"])
    return run("openssl", "verify", "-CAfile", anchor, "-untrusted", chain, chain).endswith("OK\n")


def mesh(callers, callees):
    """Traffic as TCP and HTTP between both kinds of sidecar."""
    callers.configure("service-defaults", "api", Protocol="http")
    place = {"Datacenter": callees.get("/v1/agent/self")["Config"]["Datacenter"]}
    upstreams = [{"DestinationName": name, **place} for name in ("api", "db")]
    web, job = Instance(callers, "web-1", upstreams).envoy(), Instance(callers, "job-1", upstreams).builtin()
    api, db = Instance(callees, "api-1").envoy(), Instance(callees, "db-1").builtin()
    healthy(web, job, api, db)
    for source, name in itertools.product((web, job), ("api", "db")):
        leads(source.to[name], name + "-1", within=START)
    return (web, job, api, db), Traffic(*web.to.values(), *job.to.values())


def reissued(instances):
    """Waits until each sidecar shows a certificate of its datacenter's active root."""
    for one in instances:
        only_new = trusting(active_root(one.agent)["RootCert"], one.agent.leaf(f"probe-{next(PROBES)}"))
        until(f"certificate of {one.id}", lambda one=one, tls=only_new: len(names_shown(one.public, tls)), 1, REISSUE)


def no_secret_in(vault, *texts):
    logs = [path.read_text() for path in Run.folder.glob("*.log") if path.name != "vault.log"]
    expect("known secrets", bool(vault.secrets), True)
    for text in (*texts, *logs):
        expect(f"secrets in {text[:60]!r}", [secret for secret in vault.secrets if secret in text], [])
        expect(f"Vault tokens in {text[:60]!r}", re.findall(r"\bhv[sb]\.[\w-]{20}", text), [])


def rotation():
    with step("requests pass under the built-in CA", needed=True):
        vault, agent = Vault(), Agent()
        vault.allow(own_paths("root", "leaves", "second/root"))
        instances, traffic = mesh(agent, agent)
    for name, provider, settings in (("to Vault", "vault", vault.settings()),
                                     ("to another root in Vault", "vault", vault.settings("second/root")),
                                     ("back to the built-in CA", "consul", {})):
        with step(f"the root rotates {name}, with cross-signing", needed=True):
            before = active_root(agent)
            file = write("ca.json", json.dumps({"Provider": provider, "Config": settings}))
            agent.cli("connect", "ca", "set-config", "-config-file", file)
            after = active_root(agent)
            expect("a new root", after["ID"] != before["ID"], True)
            if settings:
                expect("root", after["RootCert"].strip(), vault.certificate(settings["RootPKIPath"]))
            expect("valid under both roots", [signs(agent, root["RootCert"]) for root in (before, after)], [True, True])
            agent.cli("snapshot", "save", str(Run.folder / "state.snap"))
            with tarfile.open(Run.folder / "state.snap") as archive:
                expect("a key in the state", b"PRIVATE KEY" in archive.extractfile("state.bin").read(), provider == "consul")
            reissued(instances)
    with step("the intermediate path is unmounted, and the roots stay"):
        expect("mounts", {"root/", "second/root/", "leaves/"} & vault.read("sys/mounts").keys(), {"root/", "second/root/"})
    with step("no request failed") as note:
        note(traffic.judge())
        no_secret_in(vault)


def outages():
    with step("a server starts while Vault is sealed, and gets its root later", needed=True):
        vault = Vault()
        policy = (ROOT / "docs/operators/vault.md").read_text().split("```hcl\n")[1].split("```")[0]
        vault.write("sys/policies/acl/mesh", policy=policy.replace("mesh-root", "root").replace("mesh-dc1", "leaves"))
        settings = vault.settings()
        vault.write("sys/seal")
        spelled = dict(zip(("address", "ca_file", "tls_server_name", "root_pki_path", "intermediate_pki_path", "token"),
                           settings.values(), strict=True))
        agent = Unready(connect=uses(spelled), log_level="trace")
        until("a write", lambda: agent.put("/v1/kv/key", 1), within=START)
        contains(agent.call("GET", "/v1/connect/ca/roots").body.decode(), "Vault at ", "sealed")
        vault.unseal()
        until("a leaf", lambda: signs(agent))
        instances, traffic = mesh(agent, agent)
        root = active_root(agent)
    errors = []
    for name, fault, cure, cause in (
            ("is down", vault.stop, lambda: (vault.start(), vault.unseal()), "connection refused"),
            ("is sealed", lambda: vault.write("sys/seal"), vault.unseal, "sealed"),
            ("hangs", lambda: vault.process.send_signal(signal.SIGSTOP), lambda: vault.process.send_signal(signal.SIGCONT), "")):
        with step(f"while Vault {name}, only new certificates fail"), concurrent.futures.ThreadPoolExecutor() as pool:
            fault()
            asked = [pool.submit(new_leaf, agent) for _ in range(3)]
            while not all(reply.done() for reply in asked):
                expect("a write", ask((agent.api, 8500), "/v1/kv/key", "PUT", timeout=4).status, 200)
                traffic.wait_for(2)
            for reply in asked:
                errors.append(reply.result().body.decode())
                expect("status", reply.result().status, 500)
                contains(errors[-1], "Vault at ", cause)
            expect("a leaf that was issued", agent.get("/v1/agent/connect/ca/leaf/web")["Service"], "web")
        with step("signing recovers by itself, with the same root and intermediate", needed=True):
            cure()
            until("a leaf", lambda: signs(agent))
            expect("root", active_root(agent), root)
    with step("an intermediate path that was deleted in Vault is replaced"):
        vault.call("DELETE", "sys/mounts/leaves")
        until("a leaf", lambda: signs(agent), within=START)
        expect("root", active_root(agent)["ID"], root["ID"])
    with step("an ingress gateway gets a certificate with its host names"):
        edge, port = gateway(agent, "ingress", "edge"), new_port()
        agent.configure("ingress-gateway", "edge", TLS={"Enabled": True},
                        Listeners=[{"Port": port, "Protocol": "http", "Services": [{"Name": "api"}]}])
        leads((edge.place[0], port), instances[2].id, tls=agent.tls(), headers={"Host": "api.ingress.consul"}, within=START)
    with step("no request failed") as note:
        note(traffic.judge())
    with step("without Vault, only a forced rotation leads back to the built-in CA"):
        vault.stop()
        contains(refusal(agent, "consul", {}), "Vault at ", "ForceWithoutCrossSigning")
        switch(agent, "consul", {}, ForceWithoutCrossSigning=True)
        expect("a leaf", signs(agent), True)
        no_secret_in(vault, *errors)


def logins():
    with step("a server with ACLs starts with Vault, and a client agent enrolls", needed=True):
        vault = Vault()
        vault.allow(own_paths("root", "leaves"))
        identity = self_signed("server.dc1.consul", "DNS:server.dc1.consul")
        trust = {"ca_file": write("ca.pem", identity.certificate), "verify_outgoing": True}
        agent = Agent(acl=True, connect=uses(vault.settings()), log_level="trace", auto_encrypt={"allow_tls": True},
                      tls={"internal_rpc": {"cert_file": identity.file, "key_file": identity.file, "verify_incoming": True,
                                            **trust}})
        client = Agent(agent, acl=True, log_level="trace", auto_encrypt={"tls": True}, tls={"internal_rpc": trust})
        expect("a leaf", signs(client), True)

    def keeps_signing(seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            expect("a leaf", signs(client), True)
            time.sleep(0.5)

    with step("a token is renewed beyond its TTL"):
        switch(client, "vault", vault.settings(Token=vault.new_token(ttl="5s")))
        keeps_signing(12)
    with step("AppRole logs in again at the maximum TTL, with the current file"):
        vault.write("sys/auth/approle", type="approle")
        vault.write("auth/approle/role/mesh", token_policies="mesh", token_ttl="4s", token_max_ttl="8s")
        role = vault.secret(vault.read("auth/approle/role/mesh/role-id")["role_id"])
        first, second = (vault.secret(vault.write("auth/approle/role/mesh/secret-id")["secret_id"]) for _ in range(2))
        files = {"role_id_file_path": write("role", role + "\n"), "secret_id_file_path": write("secret", first)}
        switch(client, "vault", vault.settings(AuthMethod={"Type": "approle", "Params": files}))
        write("secret", second)
        vault.write("auth/approle/role/mesh/secret-id/destroy", secret_id=first)
        keeps_signing(12)
    with step("Kubernetes logs in, and again after its token is revoked"):
        params = {"role": "mesh", "token_path": write("jwt", service_account(vault))}
        switch(client, "vault", vault.settings(AuthMethod={"type": "kubernetes", "mount_path": "cluster-1", "params": params}))
        vault.write("sys/leases/revoke-prefix/auth/cluster-1")
        expect("a leaf", signs(client), True)
    with step("a client certificate and a password log in"):
        mine = self_signed("mesh", "DNS:mesh")
        vault.write("sys/auth/cert", type="cert")
        vault.write("auth/cert/certs/mesh", certificate=mine.certificate, token_policies="mesh")
        vault.write("sys/auth/userpass", type="userpass")
        user = {"username": "mesh", "password": vault.secret("a password for Vault")}
        vault.write("auth/userpass/users/mesh", password=user["password"], token_policies="mesh")
        for settings in (vault.settings(AuthMethod={"Type": "cert"}, CertFile=mine.file, KeyFile=mine.file),
                         vault.settings(AuthMethod={"Type": "userpass", "Params": user})):
            switch(client, "vault", settings)
            expect("a leaf", signs(client), True)
    texts = []
    with step("a bad configuration is refused with its cause, and changes nothing"):
        wrong = vault.secret("not-a-credential")
        for cause, settings in (("permission denied", vault.settings(Token=wrong)),
                                ("invalid role or secret", vault.settings(
                                    AuthMethod={"Type": "approle", "Params": {"role_id": role, "secret_id": wrong}})),
                                ("certificate", vault.settings(TLSServerName="other.test")),
                                ("certificate", vault.settings(CAFile="")),
                                ("forbidden/ca/pem: status 403", vault.settings(intermediate="forbidden")),
                                ('"aws" is not supported', vault.settings(AuthMethod={"Type": "aws"}))):
            texts.append(refusal(client, "vault", settings))
            contains(texts[-1], "Vault", cause)
        expect("a leaf", signs(client), True)
        switch(client, "vault", vault.settings(CAFile="", TLSSkipVerify=True))
    with step("only operator:write reads the credentials"):
        contains(client.cli("connect", "ca", "get-config", token=agent.token), vault.secrets[-1])
        rules = 'operator = "read"\nmesh = "write"\nacl = "read"\nagent_prefix "" { policy = "write" }'
        agent.put("/v1/acl/policy", {"Name": "reader", "Rules": rules})
        reader = agent.put("/v1/acl/token", {"Policies": [{"Name": "reader"}]})["SecretID"]
        for at, query in itertools.product((agent, client), ("", "?cached", "?stale")):
            at.call("GET", f"/v1/connect/ca/configuration{query}")
            for token in reader, "":
                expect("status", at.call("GET", f"/v1/connect/ca/configuration{query}", token=token).status, 403)
        expect("a leaf without permission", new_leaf(client, token=reader).status, 403)
        texts += [json.dumps(agent.get(f"/v1/{path}")) for path in ("agent/self", "connect/ca/roots", "agent/metrics")]
        bundle = str(Run.folder / "debug")
        agent.cli("debug", "-duration=10s", "-interval=5s", "-output", bundle, token=agent.token)
        with tarfile.open(bundle + ".tar.gz") as archive:
            texts += [archive.extractfile(member).read().decode(errors="replace") for member in archive if member.isfile()]
        for broken in f'token = {wrong}', f'token = ["{wrong}"]', f'token = "{wrong}" "{wrong}" = ':
            file = write("broken.hcl", f'server = true\ndata_dir = "x"\nconnect {{ ca_provider = "vault"\n'
                                       f'ca_config {{ {broken} }} }}')
            texts.append(failure_of(agent, "validate", file))
        no_secret_in(vault, *texts)


def external_root():
    with step("the root path holds a CA that an external root signed, and Vault's operator owns the mounts", needed=True):
        vault = Vault()
        for path in "company", "root", "leaves":
            vault.write(f"sys/mounts/{path}", type="pki", config={"max_lease_ttl": "87600h"})
        company = vault.write("company/root/generate/internal", common_name="company", ttl="87600h")["certificate"]
        request = vault.write("root/intermediate/generate/internal", common_name="mesh")["csr"]
        issued = vault.write("company/root/sign-intermediate", csr=request, ttl="43800h")["certificate"]
        vault.write("root/intermediate/set-signed", certificate=f"{issued}\n{company}")
        foreign = vault.write("leaves/keys/generate/internal")["key_id"]
        vault.allow({"root/root/sign-intermediate": ["update"], "leaves/*": ["create", "read", "update", "delete", "list"]})
        agent = Agent()
        instances, traffic = mesh(agent, agent)
        built_in = active_root(agent)["RootCert"]
        switch(agent, "vault", vault.settings(SkipValidate=True, IntermediateCertTTL="150s", LeafCertTTL="75s"))
        expect("root", active_root(agent)["RootCert"].split(), f"{issued}\n{company}".split())
        first = active_root(agent)
        reissued(instances)
    with step("the intermediate is renewed at half of its lifetime, and only the former one is deleted"):
        until("another intermediate", lambda: active_root(agent)["SigningKeyID"] != first["SigningKeyID"], within=90)
        expect("root", active_root(agent)["ID"], first["ID"])
        expect("valid", [signs(agent), signs(agent, built_in)], [True, True])
        expect("keys", sorted(key == foreign for key in vault.read("leaves/keys", "LIST")["keys"]), [False, True])
        for one in instances:
            until(f"issuer of {one.id}", lambda one=one: active_root(agent)["IntermediateCerts"][-1] in agent.get(
                f"/v1/agent/connect/ca/leaf/{one.service}")["CertPEM"], within=REISSUE)
    with step("no request failed") as note:
        note(traffic.judge())


def mistakes():
    def mounted(path):
        return f"{path}/" in vault.read("sys/mounts")

    def own_root(path, ttl):
        vault.write(f"sys/mounts/{path}", type="pki", config={"max_lease_ttl": "87600h"})
        return vault.write(f"{path}/root/generate/internal", common_name=path, ttl=ttl)

    with step("a root at the intermediate path is refused and left as it was", needed=True):
        vault, agent = Vault(), Agent(primary_datacenter="dc1")
        vault.allow(own_paths("root", "leaves", "company", "short", "other", "third", "spare"))
        company = own_root("company", "40000h")
        contains(refusal(agent, "vault", vault.settings("spare", "company")), "holds a root CA")
        expect("issuer", vault.certificate("company"), company["certificate"].strip())
        expect("maximum TTL", vault.read("sys/mounts/company/tune")["max_lease_ttl"], 87600 * 3600)
    with step("a root that ends before a leaf is refused; a new cluster shortens its leaves and logs an error"):
        own_root("short", "48h")
        contains(refusal(agent, "vault", vault.settings("short")), "the root expires at")
        other = Agent(connect=uses(vault.settings("short", "other")))
        expect("a leaf", signs(other), True)
        contains(other.log.read_text(), "the root expires at")
    with step("a root path with Vault's default TTLs gets a warning", needed=True):
        vault.write("sys/mounts/root", type="pki")
        switch(agent, "vault", vault.settings())
        until("a warning", lambda: "sooner than RootCertTTL" in agent.log.read_text())
    with step("the path of another cluster or of the primary is refused"):
        signer = vault.certificate("leaves")
        contains(refusal(other, "vault", vault.settings()), "another cluster")
        west = Unready(datacenter="dc2", primary_datacenter="dc1", retry_join_wan=[agent.address], connect=uses(vault.settings()))
        until("an error", lambda: "the intermediate of the primary datacenter" in west.log.read_text(), within=START)
        west.stop()
        expect("intermediate", vault.certificate("leaves"), signer)
    with step("a root that was replaced in Vault becomes active without cross-signing"):
        agent.cli("snapshot", "save", str(Run.folder / "before.snap"))
        vault.write("root/root/replace", default=vault.write("root/root/rotate/internal", common_name="new")["issuer_id"])
        switch(agent, "vault", vault.settings())
        root = active_root(agent)
        expect("root", (root["RootCert"].strip(), len(root["IntermediateCerts"])), (vault.certificate("root"), 1))
    with step("it returns after a restore of the earlier state"):
        agent.cli("snapshot", "restore", str(Run.folder / "before.snap"))
        until("a leaf", lambda: signs(agent, root["RootCert"]), within=START)
    with step("a reissued root is cross-signed, and a former path with another key stays mounted"):
        again = vault.write("company/issuers/generate/root/existing", common_name="company", key_ref=company["key_id"],
                            ttl="80000h")
        vault.write("company/config/issuers", default=again["issuer_id"])
        vault.write("leaves/keys/generate/internal")
        switch(agent, "vault", vault.settings("company", "third"))
        expect("valid under the former root", signs(agent, root["RootCert"]), True)
        expect("mounted", mounted("leaves"), True)
        switch(agent, "consul", {})
        expect("mounted", mounted("third"), False)
    with step("a destroyed secret ID does not lock the role out"):
        vault.write("sys/auth/approle", type="approle")
        vault.write("auth/approle/role/mesh", token_policies="mesh")
        first, second = (vault.write("auth/approle/role/mesh/secret-id")["secret_id"] for _ in range(2))
        files = {"role_id_file_path": write("role", vault.read("auth/approle/role/mesh/role-id")["role_id"]),
                 "secret_id_file_path": write("secret", first)}
        switch(agent, "vault", vault.settings("company", "third", AuthMethod={"Type": "approle", "Params": files}))
        vault.write("auth/approle/role/mesh/secret-id/destroy", secret_id=first)
        vault.write("sys/leases/revoke-prefix/auth/approle")
        expect("statuses", {new_leaf(agent).status for _ in range(6)}, {500})
        write("secret", second)
        until("a leaf", lambda: signs(agent))


def constrained_root(extension):
    """The settings of the built-in provider for a root with this extension."""
    key = run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout")
    basic = [] if extension.startswith("basicConstraints") else ["-addext", "basicConstraints=critical,CA:TRUE"]
    certificate = run("openssl", "req", "-x509", "-config", "/dev/null", "-key", write("root.key", key), "-subj", "/CN=company",
                      "-days", "3650", "-addext", "subjectKeyIdentifier=hash", "-addext", extension, *basic)
    return {"PrivateKey": key, "RootCert": certificate}


def trials():
    vault = Vault()
    rules = own_paths("root", "leaves", "denied", "next", "pending", "orphaned", "one", "two")
    vault.allow({**rules, "denied/sign/*": ["deny"]})
    servers_only = constrained_root("extendedKeyUsage=serverAuth")

    def refuses(agent, provider, settings, cause):
        before = active_root(agent)
        contains(refusal(agent, provider, settings), cause)
        expect("a leaf", signs(agent), True)
        expect("root", active_root(agent), before)

    with step("a Vault whose policy denies leaves is refused"):
        refuses(Agent(), "vault", vault.settings(intermediate="denied"), "sign/leaf-cert: status 403")
    with step("a built-in root whose leaves proxies would refuse is refused"):
        agent = Agent()
        for settings in servers_only, constrained_root("nameConstraints=critical,permitted;URI:.example.com"):
            refuses(agent, "consul", settings, "trial leaf")
    with step("a new cluster refuses such a root, and accepts another configuration"):
        agent = Unready(connect={"enabled": True, "ca_config": servers_only})
        until("the cause", lambda: b"trial leaf" in agent.call("GET", "/v1/connect/ca/roots").body)
        switch(agent, "consul", {})
        expect("a leaf", signs(agent), True)
    with step("a secondary refuses an intermediate that the root's path length forbids"):
        east = Agent(primary_datacenter="dc1")
        switch(east, "consul", constrained_root("basicConstraints=critical,CA:TRUE,pathlen:0"))
        west = Unready(datacenter="dc2", primary_datacenter="dc1", retry_join_wan=[east.address])
        until("the cause", lambda: "path length constraint" in west.log.read_text(), within=START)
    with step("a cross-signature that proxies would refuse needs force"):
        refuses(east, "consul", {}, "ForceWithoutCrossSigning")
        switch(east, "consul", {}, ForceWithoutCrossSigning=True)
    with step("a failed trial in the live intermediate path keeps its key"):
        agent = Agent(connect=uses(vault.settings()))
        keys = vault.read("leaves/keys", "LIST")["keys"]
        vault.write("leaves/config/issuers", default=vault.read("leaves/config/issuers")["default"],
                    default_follows_latest_issuer=True)
        vault.write("sys/policies/acl/deny", policy='path "leaves/sign/*" { capabilities = ["deny"] }')
        token = vault.write("auth/token/create", policies=["mesh", "deny"])["client_token"]
        refuses(agent, "vault", vault.settings("next", Token=token), "sign/leaf-cert: status 403")
        expect("keys", vault.read("leaves/keys", "LIST")["keys"], keys)
    with step("no root is generated beside a key that awaits its certificate"):
        vault.write("sys/mounts/pending", type="pki")
        vault.write("pending/intermediate/generate/internal", common_name="pending")
        refuses(Agent(), "vault", vault.settings("pending", "one"), "is in use")
    with step("no root is generated beside another issuer"):
        vault.write("sys/mounts/orphaned", type="pki")
        vault.write("orphaned/issuers/import/cert", pem_bundle=servers_only["RootCert"])
        refuses(Agent(), "vault", vault.settings("orphaned", "two"), "is in use")


def repairs():
    with step("a server uses Vault, and a client agent enrolls", needed=True):
        vault = Vault()
        vault.allow(own_paths("root", "leaves", "elsewhere"))
        identity = self_signed("server.dc1.consul", "DNS:server.dc1.consul")
        trust = {"ca_file": write("ca.pem", identity.certificate), "verify_outgoing": True}
        agent = Agent(connect=uses(vault.settings()), auto_encrypt={"allow_tls": True},
                      tls={"internal_rpc": {"cert_file": identity.file, "key_file": identity.file, "verify_incoming": True,
                                            **trust}})
        client = Agent(agent, auto_encrypt={"tls": True}, tls={"internal_rpc": trust})
        root = active_root(client)
    with step("the client reaches the server after a restart while Vault is sealed"):
        vault.write("sys/seal")
        client.stop()
        client.start()
        until("a write", lambda: client.put("/v1/kv/key", 1), within=START)
    vault.unseal()
    for name, fault in (("disabled", lambda: vault.write("leaves/issuer/default", usage="read-only")),
                        ("revoked", lambda: vault.write("leaves/issuer/default/revoke")),
                        ("deleted", lambda: vault.call("DELETE", "leaves/issuer/default"))):
        with step(f"a {name} intermediate is replaced"):
            fault()
            until("a leaf", lambda: signs(agent, root["RootCert"]), within=START)
    with step("the key type changes the intermediate, in both directions"):
        for kind, bits in ("rsa", 2048), ("ec", 256):
            switch(agent, "vault", vault.settings(PrivateKeyType=kind, PrivateKeyBits=bits))
            expect("key", vault.read(f"leaves/key/{vault.read('leaves/issuer/default')['key_id']}")["key_type"], kind)
            expect("a leaf", signs(agent, root["RootCert"]), True)
    with step("a root path that has moved is reported, and the root stays"):
        vault.write("sys/remount", **{"from": "root", "to": "elsewhere"})
        until("the move", lambda: "elsewhere/" in vault.read("sys/mounts"))
        agent.stop()
        agent.start()
        until("an error", lambda: "no longer holds the root" in agent.log.read_text(), within=START)
        switch(agent, "vault", vault.settings())  # with a new token
        expect("a leaf", signs(agent, root["RootCert"]), True)
        expect("mounted", "root/" in vault.read("sys/mounts"), False)
        switch(agent, "vault", vault.settings("elsewhere"))
        expect("root", active_root(agent)["ID"], root["ID"])
    with step("a leader whose files differ from the stored configuration says so"):
        contains(agent.log.read_text(), "connect.ca_config is ignored")


def secondaries():
    """With --other, that program is the primary, and then the secondary of a third datacenter."""
    def follows(secondary):
        until("the primary's root", lambda: active_root(secondary)["ID"], active_root(east)["ID"], START)
        expect("a leaf", signs(secondary), True)

    with step("a secondary with Vault gets its intermediate from a built-in primary", needed=True):
        vault = Vault()
        vault.allow(own_paths("root", "east", "west", "west-2", "north", "south"))
        east = Agent(program=Run.other, primary_datacenter="dc1")
        joins = dict(primary_datacenter="dc1", retry_join_wan=[east.address])
        west = Agent(datacenter="dc2", connect=uses(vault.settings(intermediate="west")), **joins)
        follows(west)
        expect("signer", active_root(west)["IntermediateCerts"][-1].strip(), vault.certificate("west"))
        instances, traffic = mesh(east, west)
    with step("it follows the primary to Vault", needed=True):
        switch(east, "vault", vault.settings(intermediate="east"))
        follows(west)
        reissued(instances)
    with step("it refuses the primary's paths"):
        contains(refusal(west, "vault", vault.settings(intermediate="east")), "the primary datacenter")
        contains(refusal(west, "vault", vault.settings("west", "root")), "holds a root CA")
    for provider, settings in ("consul", {}), ("vault", vault.settings(intermediate="west-2")):
        with step(f"the secondary changes its own provider to {provider}"):
            before = active_root(west)
            switch(west, provider, settings)
            expect("a leaf", signs(west), True)
            expect("another signer", active_root(west)["SigningKeyID"] != before["SigningKeyID"], True)
            follows(west)
    with step("no request failed") as note:
        note(traffic.judge())
    with step("it signs without the primary, also after a restart"):
        east.stop()
        west.stop()
        west.start()
        until("a leaf", lambda: signs(west), within=START)
    with step("a primary with Vault signs for secondaries of either provider"):
        first = Agent(datacenter="dc3", primary_datacenter="dc3", connect=uses(vault.settings(intermediate="north")))
        for name, connect in ("dc4", {"enabled": True}), ("dc5", uses(vault.settings(intermediate="south"))):
            secondary = Agent(program=Run.other, datacenter=name, primary_datacenter="dc3", retry_join_wan=[first.address],
                              connect=connect)
            until("a leaf", lambda secondary=secondary: signs(secondary, active_root(first)["RootCert"]), within=START)


def voters(agent):
    servers = agent.get("/v1/operator/raft/configuration")["Servers"]
    return {server["Node"] for server in servers if server["Voter"]}


def add_server(servers, program=None, **settings):
    servers.append(Unready(program=program, bootstrap=False, retry_join=[server.address for server in servers],
                           performance={"raft_multiplier": 3}, **settings))
    return servers[-1]


def leader_of(servers):
    until("a leader", lambda: any(servers[-1].get("/v1/status/leader") == f"{one.address}:8300" for one in servers), within=START)
    address = servers[-1].get("/v1/status/leader")
    return next(server for server in servers if address == f"{server.address}:8300")


def takeover():
    """The first servers run --other. Those that replace them have no CA settings."""
    with step("three servers use Vault, with AppRole", needed=True):
        vault, servers = Vault(), []
        vault.allow(own_paths("root", "leaves"))
        vault.write("sys/auth/approle", type="approle")
        vault.write("auth/approle/role/mesh", token_policies="mesh")
        params = {"role_id": vault.read("auth/approle/role/mesh/role-id")["role_id"],
                  "secret_id": vault.secret(vault.write("auth/approle/role/mesh/secret-id")["secret_id"])}
        settings = vault.settings(AuthMethod={"type": "approle", "params": params})
        settings["auth_method"] = settings.pop("AuthMethod")
        for _ in range(3):
            add_server(servers, Run.other, bootstrap_expect=3, connect=uses(settings), leave_on_terminate=True,
                       autopilot={"server_stabilization_time": "1s"})
        client = Agent(servers[0])
        until("a leaf", lambda: signs(client), within=START)
        root = active_root(client)
        _, traffic = mesh(client, client)
        snapshot = str(Run.folder / "backup.snap")
        client.cli("snapshot", "save", snapshot)
    leader = leader_of(servers)
    for old in [leader, *(server for server in servers if server is not leader)]:
        with step(f"{old.name} is replaced", needed=True):
            new = add_server(servers)
            until("its vote", lambda new=new: new.name in voters(client), within=START)
            servers.remove(old)
            old.stop(signal.SIGTERM)
            until("voters", lambda: voters(client), {server.name for server in servers}, START)
            until("a leaf", lambda: signs(client, root["RootCert"]), within=START)
            for server in servers:
                until("its root", lambda server=server: [each["ID"] for each in server.get(
                    "/v1/connect/ca/roots?stale")["Roots"]], [root["ID"]])
    with step("the next leader signs with the same intermediate"):
        signer, leader = active_root(client)["SigningKeyID"], leader_of(servers)
        servers.remove(leader)
        leader.stop()
        until("a leaf", lambda: signs(client, root["RootCert"]), within=START)
        expect("signer", active_root(client)["SigningKeyID"], signer)
    with step("a new cluster takes over from a snapshot, and the old one keeps signing"):
        fresh = Agent()
        fresh.cli("snapshot", "restore", snapshot)
        until("a leaf", lambda: signs(fresh, root["RootCert"]), within=START)
        fields = "ID", "Name", "SerialNumber", "RootCert", "ExternalTrustDomain"
        expect("root", [active_root(fresh)[name] for name in fields], [root[name] for name in fields])
        expect("a leaf", signs(client), True)
        expect("signers", {active_root(agent)["SigningKeyID"] for agent in (fresh, client)}, {signer})
    with step("no request failed") as note:
        note(traffic.judge())
        no_secret_in(vault)


def consul_server():
    with step("a server of Consul does not block the switch to Vault, and signs once it leads"):
        vault, servers = Vault(), [Agent(autopilot={"server_stabilization_time": "1s"})]
        vault.allow(own_paths("root", "leaves"))
        consul = add_server(servers, Run.other)
        until("its vote", lambda: consul.name in voters(servers[0]), within=START)
        params = {"role": "mesh", "token_path": write("jwt", service_account(vault))}
        settings = vault.settings(AuthMethod={"type": "kubernetes", "mount_path": "cluster-1", "params": params})
        settings["root_pki_path"] = settings.pop("RootPKIPath")
        switch(consul, "vault", settings)
        root = active_root(consul)
        for leader in consul, servers[0]:
            servers[0].cli("operator", "raft", "transfer-leader")
            until("the leader", lambda: leader_of(servers).name, leader.name, START)
            until("a leaf", lambda: signs(servers[0], root["RootCert"]), within=START)


def old_server():
    if Run.other == Run.agent:
        return print("# old-server needs Consul or an earlier release as --other")
    if is_consul(Run.other):
        return consul_server()
    with step("a server of an earlier release blocks the switch to Vault", needed=True):
        vault, servers = Vault(), [Agent(autopilot={"server_stabilization_time": "1s"})]
        vault.allow(own_paths("root", "leaves"))
        old = add_server(servers, Run.other, leave_on_terminate=True)
        until("its vote", lambda: old.name in voters(servers[0]), within=START)
        reply = servers[0].call("PUT", "/v1/connect/ca/configuration", {"Provider": "vault", "Config": vault.settings()})
        contains(reply.body.decode(), "feature level 5", old.address)
        expect("mounted", "root/" in vault.read("sys/mounts"), False)
    with step("once Vault is in use, such a server gets no vote"):
        servers.pop().stop(signal.SIGTERM)
        until("voters", lambda: voters(servers[0]), {servers[0].name}, START)
        switch(servers[0], "vault", vault.settings())
        old, new = add_server(servers, Run.other), add_server(servers)
        until("a warning", lambda: "(the Vault CA provider), so it gets no vote" in servers[0].log.read_text(), within=START)
        until("voters", lambda: voters(servers[0]), {servers[0].name, new.name}, START)
        expect("a leaf", signs(old), True)


if __name__ == "__main__":
    sys.exit(main({"rotation": rotation, "outages": outages, "logins": logins, "external-root": external_root,
                   "mistakes": mistakes, "trials": trials, "repairs": repairs, "secondaries": secondaries,
                   "takeover": takeover, "old-server": old_server}))
