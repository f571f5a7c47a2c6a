#!/usr/bin/env python3
"""Ways into a closed cluster for who has only a proof that somebody else gave: client agents by auto_config and auto_encrypt,
people by OpenID Connect.

    tests/e2e/enrolment.py

Exits with 1, and says what was wrong, if something was.
"""

import base64
import hashlib
import http.server
import json
import pathlib
import re
import socket
import ssl
import subprocess
import threading
import time
import urllib.parse
import urllib.request

from harness.agent import DAEMON
from harness.check import PATIENCE, eventually, expect, workspace
from harness.cluster import ADDRESSES, PATIENT, Server, leader
from harness.network import free_ports
from rpc import pack
from secure_cluster import PING, RAFT, context, logged, run


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Provider(http.server.HTTPServer):
    """Of OpenID Connect, at which everybody is logged in as Ada. `spoilt` goes into the claims of its tokens."""

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Visitor)
        self.url, self.key, self.asked, self.spoilt = f"http://127.0.0.1:{self.server_port}", f"{folder}/provider.pem", {}, {}
        subprocess.run(["openssl", "genrsa", "-out", self.key], check=True)
        modulus = subprocess.check_output(["openssl", "rsa", "-in", self.key, "-noout", "-modulus"], text=True)
        self.keys = {"keys": [{"kty": "RSA", "e": "AQAB", "n": encode(bytes.fromhex(modulus.split("=")[1]))}]}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def sign(self, **claims):
        claims = {"iss": self.url, "iat": int(time.time()), "exp": int(time.time()) + 600, **claims, **self.spoilt}
        text = encode(b'{"alg":"RS256"}') + "." + encode(json.dumps(claims).encode())
        return text + "." + encode(subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", self.key], input=text.encode()))


class Visitor(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body, location=""):
        self.send_response(status)
        self.send_header("Location", location)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        url, (path, _, query) = self.server.url, self.path.partition("?")
        if path == "/authorize":
            asked = self.server.asked = dict(urllib.parse.parse_qsl(query))
            return self.answer(302, {}, f"{asked['redirect_uri']}?code=the-code&state={asked['state']}")
        return self.answer(200, self.server.keys if path == "/keys" else {
            "issuer": url, "authorization_endpoint": url + "/authorize", "token_endpoint": url + "/token", "jwks_uri": url + "/keys"})

    def do_POST(self):
        form, asked = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode())), self.server.asked
        good = (self.headers["Authorization"] == "Basic " + base64.b64encode(b"us:hush").decode() and form.get("code") == "the-code"
                and encode(hashlib.sha256(form["code_verifier"].encode()).digest()) == asked["code_challenge"])
        self.answer(200 if good else 400, {"id_token": self.server.sign(aud="us", sub="Ada", nonce=asked["nonce"])} if good else {})

    def log_message(self, *_):
        pass


def check_oidc(root, agent, provider, token):
    at = f"localhost:{free_ports(1)[0]}"
    redirect = f"http://{at}/oidc/callback"
    method = {"Name": "sso", "Type": "oidc", "Config": {"OIDCDiscoveryURL": provider.url, "OIDCClientID": "us", "OIDCClientSecret": "hush",
                                                        "AllowedRedirectURIs": [redirect], "ClaimMappings": {"sub": "name"}}}
    eventually("all servers have told their level", lambda: agent.ask("PUT", f"/v1/acl/auth-method?token={token}", json.dumps(method))[0] == 200)
    agent.ask("PUT", f"/v1/acl/binding-rule?token={token}", json.dumps({"AuthMethod": "sso", "BindType": "service", "BindName": "${value.name}"}))
    with subprocess.Popen([DAEMON, "login", "-type=oidc", "-method=sso", f"-oidc-callback-listen-addr={at}", f"-token-sink-file={root}/ada",
                           f"-http-addr={agent.address}:{agent.port}"], stdout=subprocess.PIPE, text=True) as login:
        try:
            browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            browser.open(next(line.strip() for line in login.stdout if "http" in line), timeout=PATIENCE).read()
            expect("the command logs in", login.wait(PATIENCE) == 0)
        finally:
            login.kill()
    own = agent.read(f"/v1/acl/token/self?token={(root / 'ada').read_text()}")
    expect(f"as who the provider says: {own}", own["ServiceIdentities"] == [{"ServiceName": "ada"}])

    def post(path, **body):
        return agent.ask("POST", "/v1/acl/" + path, json.dumps({"AuthMethod": "sso", **body}))[2]

    def finish(**wrong):
        return post("oidc/callback", **{"State": provider.asked["state"], "Code": "the-code", "ClientNonce": "mine", **wrong})

    expect("no browser is sent elsewhere", "unauthorized redirect_uri" in post("oidc/auth-url", RedirectURI="http://evil.example.com/"))
    expect("an ID token alone is no proof", "-type=oidc" in post("login", BearerToken=provider.sign(aud="us", sub="Ada")))
    for provider.spoilt, wrong, said in (({"nonce": "x"}, {}, "nonce"), ({"aud": "them"}, {}, "aud"), ({"iss": "x"}, {}, "iss"), ({"exp": 9}, {}, "expired"),
                                         ({}, {"Code": ""}, "exchanging"), ({}, {"ClientNonce": "x"}, "has expired"), ({}, {}, "SecretID")):
        url = json.loads(post("oidc/auth-url", RedirectURI=redirect, ClientNonce="mine"))["AuthURL"]
        provider.asked = dict(urllib.parse.parse_qsl(url.partition("?")[2]))
        answer = finish(**wrong)
        expect(f"{said}: {answer}", said in answer and ("SecretID" in answer) == (said == "SecretID"))
        expect("a login ends once", "has expired or was started on another server" in finish())


def check_port(root, server, port, issued, provider):
    def answer(first, tls, message):
        with socket.create_connection((server.address, port), PATIENCE) as plain:
            plain.sendall(first)
            with tls.wrap_socket(plain, server_hostname="server.dc1.consul") as line:
                line.sendall(message)
                return line.recv(4096)

    def apply(node, proof, uri):
        request = subprocess.check_output(["openssl", "req", "-new", "-key", provider.key, "-subj", "/", "-addext", f"subjectAltName=URI:spiffe://a/{uri}"])
        fields = ((2, node.encode()), (5, proof.encode()), (7, request))
        message = b"".join(bytes([number << 3 | 2, len(text) & 127 | 128, len(text) >> 7]) + text for number, text in fields)
        return answer(b"\x07", context(root), pack({"ServiceMethod": "AutoConfig.InitialConfiguration", "Seq": 1}) + pack(message))

    expect("strangers call nothing else", b"can't find service" in answer(b"\x07", context(root), PING[1:]))
    proof, own = provider.sign(sub="n"), "agent/client/dc/dc1/id/n"
    for node, token, uri, said in (("n", proof, own, b"BEGIN CERTIFICATE"), ("other", proof, own, b"claim assertion"), ("n", proof[:-8] + "A" * 8, own, b"signature"),
                                   ('x" or value.node == "n', proof, own, b"claim assertion"), ("n", proof, "ns/default/dc/dc1/svc/n", b"is not for the agent")):
        expect(f"{node} asks for {uri}: {said}", said in apply(node, token, uri))
    impostor = context(root)
    impostor.load_cert_chain(issued)
    expect("an issued certificate is good for calls", answer(b"\x03", impostor, PING))
    expect("but not for Raft, whatever name it has", not answer(b"\x03", impostor, RAFT))
    logged(server, "with a mesh certificate")


def check(root, agents, ports, https, provider):
    token = (root / "management.token").read_text().strip()
    server, configured, certified = agents[0], agents[3], agents[4]

    def writes(agent):
        eventually(f"s{agent.number} writes", lambda: agent.ask("PUT", f"/v1/kv/a?token={token}", "b")[0] == 200, 2 * PATIENCE)

    eventually("a leader", lambda: leader(agents[:3]), 2 * PATIENCE)
    writes(configured)
    expect("it has been told of ACLs", configured.ask("GET", "/v1/agent/self")[0] == 403)
    expect("it takes a check", configured.ask("PUT", f"/v1/agent/check/register?token={token}", '{"Name": "c", "TTL": "1h"}')[0] == 200)
    expect("and has been told to conceal that", configured.ask("PUT", "/v1/agent/check/pass/c")[0] == 404)
    eventually("and has a token of its own", lambda: ((server.read(f"/v1/catalog/node/s3?token={token}") or {}).get("Node") or {}).get("TaggedAddresses"))
    kept = root.parent / "s3/auto-config"
    expect("only the owner reads it", all(path.stat().st_mode & 0o077 == 0 for path in kept.iterdir()))
    configured.kill()
    (root / "intro").unlink()
    configured.start()
    writes(configured)

    logged(certified, "lacks permission 'node:write'")
    certified.ask("PUT", "/v1/agent/token/agent?token=recovery", json.dumps({"Token": token}))
    writes(certified)
    expect("it stores its certificate privately", (root.parent / "s4/auto-config/auto-encrypt.pem").stat().st_mode & 0o077 == 0)
    mesh = ssl.create_default_context(cadata=server.read("/v1/connect/ca/roots")["Roots"][0]["RootCert"])
    mesh.wrap_socket(socket.create_connection((certified.address, https)), server_hostname="localhost").close()
    check_port(root, server, ports[2], kept / "agent.pem", provider)

    before = (kept / "agent.pem").read_text(), ssl.get_server_certificate((certified.address, https))
    rotation = {"Provider": "consul", "ForceWithoutCrossSigning": True, "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}
    expect("another root", server.ask("PUT", f"/v1/connect/ca/configuration?token={token}", json.dumps(rotation))[0] == 200)
    check_oidc(root, configured, provider, token)
    eventually("the first has a new certificate", lambda: (kept / "agent.pem").read_text() != before[0], 60)
    eventually("and the second", lambda: ssl.get_server_certificate((certified.address, https)) != before[1], 60)
    configured.kill()
    configured.start()
    writes(configured)


def main():
    with workspace() as folder:
        root, provider = pathlib.Path(folder, "cluster"), Provider(folder)
        run(folder, "secure", "cluster", *ADDRESSES[:3])
        (root / "intro").write_text(provider.sign(sub="s3"))
        https, *ports = free_ports(6)
        gives = f"""-hcl=auto_encrypt {{ allow_tls = true }} auto_config {{ authorization {{ enabled = true static {{ jwks_url = "{provider.url}/keys"
                    claim_mappings = {{ sub = "node" }} claim_assertions = ["value.node == \\"${{node}}\\""] }} }} }}"""
        trusts = f'-hcl=tls {{ defaults {{ ca_file = "{root}/ca.pem" verify_outgoing = true }} internal_rpc {{ verify_server_hostname = true }} }}'
        key = re.search('encrypt = "(.*)"', (root / "client/agent.hcl").read_text())[1]
        roles = [[f"-config-dir={root}/server-{number}", gives, PATIENT] for number in (1, 2, 3)] + [
            [trusts, f"""-hcl=auto_config {{ enabled = true intro_token_file = "{root}/intro" dns_sans = ["server.dc1.consul"]
                         server_addresses = ["127.0.0.1:1", "{ADDRESSES[0]}"] }}"""],
            [trusts, f"-encrypt={key}", f"-retry-join={ADDRESSES[1]}", f"-https-port={https}",
             '-hcl=auto_encrypt { tls = true } acl { enabled = true tokens { agent_recovery = "recovery" } }']]
        agents = [Server(folder, number, ports, role) for number, role in enumerate(roles)]
        check(root, agents, ports, https, provider)
    print("enrolment: ok")


if __name__ == "__main__":
    main()
