"""Real servers on loopback, each with the same methods for the contract."""

import base64
import json
import os
import pathlib
import signal
import ssl
import subprocess

from harness.agent import DAEMON, choose_ports, port_flags
from harness.check import eventually, expect
from harness.network import attempt, free_ports, request
from harness.process import Process, environment, run


class Server:
    """`can` lists what its backend supports: keys, writes, registration, locks."""

    can = frozenset()
    processes = ()

    def stop(self):
        for process in self.processes:
            process.kill()

    def start(self):
        for process in self.processes:
            process.start()
        self.await_ready()

    def pause(self):
        for process in self.processes:
            process.process.send_signal(signal.SIGSTOP)

    def resume(self):
        for process in self.processes:
            process.process.send_signal(signal.SIGCONT)

    def await_ready(self):
        eventually(f"{self.name} is ready", self.is_ready, 120, interval=0.1)


def make_certificate(folder, name="server"):
    """Self-signed, for 127.0.0.1 and both uses. Returns the paths of the certificate and its key."""
    paths = f"{folder}/{name}.crt", f"{folder}/{name}.key"
    run(*f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -out {paths[0]} -keyout {paths[1]}".split(),
        "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1")
    return paths


class Discoveryd(Server):
    """The reference for the contract."""

    name, can = "discoveryd", {"keys", "writes", "registration", "locks"}

    def __init__(self, folder):
        self.ports = choose_ports()
        self.url = f"http://127.0.0.1:{self.ports['http']}"
        command = [DAEMON, "agent", "-server", "-bootstrap", "-bind=127.0.0.1", f"-data-dir={folder}/discoveryd",
                   '-hcl=session_ttl_min = "1s"', *port_flags(self.ports)]
        self.processes = [Process(self.name, command, f"{folder}/discoveryd.log", env=environment())]
        self.await_ready()

    def is_ready(self):
        return b"serfHealth" in attempt("127.0.0.1", "GET", "/v1/health/state/any", port=self.ports["http"]).body

    def call(self, method, path, body=None):
        reply = request("127.0.0.1", method, "/v1/" + path, body, port=self.ports["http"])
        expect(path, reply.status, 200, seen=reply.text)
        return reply.value

    def set_instances(self, service, addresses):
        for old in self.call("GET", f"catalog/service/{service}"):
            if f"{old['Address']}:{old['ServicePort']}" not in addresses:
                self.call("PUT", "catalog/deregister", {"Node": old["Node"]})
        for address in addresses:
            host, port = address.split(":")
            self.call("PUT", "catalog/register", {"Node": f"{service}-{host.replace('.', '-')}", "Address": host,
                                                  "Service": {"Service": service, "Port": int(port)}})

    def set_key(self, key, value):
        self.call("DELETE" if value is None else "PUT", f"kv/{key}", value)


class Dns(Discoveryd):
    name, can = "dns", frozenset()

    def __init__(self, folder):
        super().__init__(folder)
        self.url = f"dns://127.0.0.1:{self.ports['dns']}/service.consul"


class Files(Server):
    name = "file"

    def __init__(self, folder):
        self.folder = pathlib.Path(folder, "services.d")
        self.folder.mkdir()
        self.url = f"file://{self.folder}"

    def stop(self):
        self.folder.rename(f"{self.folder}.away")

    def start(self):
        os.rename(f"{self.folder}.away", self.folder)

    def set_instances(self, service, addresses):
        services = [{"name": service, "address": each.split(":")[0], "port": int(each.split(":")[1])} for each in addresses]
        (self.folder / f"{service}.json").write_text(json.dumps({"services": services}))


class Etcd(Server):
    """The programs `etcd` and `etcdctl` come from the PATH."""

    name, can = "etcd", {"keys", "writes", "registration", "locks"}

    def __init__(self, folder, members=1, tls=False, flags=()):
        ports = free_ports(2 * members)
        self.hosts = [f"127.0.0.1:{port}" for port in ports[:members]]
        self.url = f"etcd://{','.join(self.hosts)}/app"
        self.scheme, self.flags, flags = "https" if tls else "http", [], list(flags)
        if tls:
            self.certificate, self.key = make_certificate(folder)
            flags += [f"--cert-file={self.certificate}", f"--key-file={self.key}", f"--trusted-ca-file={self.certificate}",
                      "--client-cert-auth"]
            self.flags = [f"--cacert={self.certificate}", f"--cert={self.certificate}", f"--key={self.key}"]
        peers = [f"http://127.0.0.1:{port}" for port in ports[members:]]
        cluster = ",".join(f"m{number}={peer}" for number, peer in enumerate(peers))
        self.processes = [
            Process(f"etcd {number}", [
                "etcd", f"--name=m{number}", f"--data-dir={folder}/etcd{number}", f"--initial-cluster={cluster}",
                f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                f"--listen-client-urls={self.scheme}://{host}", f"--advertise-client-urls={self.scheme}://{host}", *flags,
            ], f"{folder}/etcd{number}.log", env=environment())
            for number, (host, peer) in enumerate(zip(self.hosts, peers, strict=True))]
        self.await_ready()

    def command(self, *words, hosts=None):
        endpoints = ",".join(f"{self.scheme}://{host}" for host in hosts or self.hosts)
        return ["etcdctl", f"--endpoints={endpoints}", *self.flags, *words]

    def ctl(self, *words, **options):
        return run(*self.command(*words, **options))

    def is_ready(self):
        return subprocess.run(self.command("get", "ready"), capture_output=True, env=environment(), timeout=30).returncode == 0

    def enable_auth(self):
        """Returns the URL with the user root."""
        for words in "user add root:r", "user grant-role root root", "auth enable":
            self.ctl(*words.split())
        self.flags.append("--user=root:r")
        return self.url.replace("//", "//root:r@")

    def served(self, method):
        """How many calls of a gRPC method have succeeded at the first member."""
        metrics = request("127.0.0.1", "GET", "/metrics", port=int(self.hosts[0].split(":")[1])).text
        name = f'grpc_server_handled_total{{grpc_code="OK",grpc_method="{method}"'
        return next(int(line.split()[-1]) for line in metrics.splitlines() if line.startswith(name))

    def entries(self, prefix):
        found = json.loads(self.ctl("get", "--prefix", prefix, "-w", "json")).get("kvs", [])
        return {base64.b64decode(entry["key"]).decode(): entry for entry in found}

    def set_instances(self, service, addresses):
        wanted = {f"app/_services/{service}/{address}": address for address in addresses}
        for key in self.entries(f"app/_services/{service}/").keys() - wanted.keys():
            self.ctl("del", key)
        for key, address in wanted.items():
            self.ctl("put", key, json.dumps({"Op": 0, "Addr": address, "Metadata": None}))

    def set_key(self, key, value):
        self.ctl(*(("del", f"app/{key}") if value is None else ("put", f"app/{key}", value)))


class EtcdProxy(Etcd):
    """etcd behind its gRPC proxy."""

    def __init__(self, folder):
        super().__init__(folder)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        command = ["etcd", "grpc-proxy", "start", f"--endpoints={self.hosts[0]}", f"--listen-addr={address}",
                   f"--data-dir={folder}/proxy"]
        self.processes.append(Process("the proxy", command, f"{folder}/proxy.log", env=environment()))
        self.hosts, self.url = [address], f"etcd://{address}/app"
        self.await_ready()


class NarrowEtcd(Etcd):
    """etcd that allows few streams on a connection."""

    def __init__(self, folder):
        super().__init__(folder, flags=["--max-concurrent-streams=4"])


SLICES = "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/shop/leases"
SERVICES = "/api/v1/namespaces/shop/services"
CONFIG_MAPS = "/api/v1/namespaces/shop/configmaps"
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop"
ROLE_FILE = pathlib.Path(__file__).resolve().parents[2] / "packaging/kubernetes/library/role.yaml"


def endpoint_slice(name, service, endpoints, ports, family="IPv4"):
    """`endpoints` are addresses or whole objects; `ports` maps names to numbers."""
    return {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": family,
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": service}},
            "endpoints": [each if isinstance(each, dict) else {"addresses": [each]} for each in endpoints],
            "ports": [{"name": label, "port": number} for label, number in ports.items()]}


def write_kubeconfig(path, server, user, **cluster):
    pathlib.Path(path).write_text(json.dumps({
        "clusters": [{"name": "test", "cluster": {"server": server, **cluster}}], "users": [{"name": "test", "user": user}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}], "current-context": "test"}))
    return f"kubernetes:///shop?kubeconfig={path}"


class Kubernetes(Server):
    """kube-apiserver with RBAC. The library's user has exactly the role of the guide."""

    name, can = "kubernetes", {"keys", "locks"}

    def __init__(self, folder, flags=()):
        self.folder, self.storage = folder, Etcd(folder)
        [self.port] = free_ports(1)
        self.certificate, key = make_certificate(folder)
        self.tls = ssl.create_default_context(cafile=self.certificate)
        run("openssl", "genrsa", "-out", f"{folder}/accounts.key", "2048")
        pathlib.Path(folder, "tokens.csv").write_text(
            "admin,admin,1,system:masters\nshop,system:serviceaccount:shop:default,2\nnobody,nobody,3\n")
        command = f"""kube-apiserver --etcd-servers=http://{self.storage.hosts[0]} --bind-address=127.0.0.1
            --secure-port={self.port} --token-auth-file={folder}/tokens.csv
            --advertise-address=192.0.2.1 --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/24
            --tls-cert-file={self.certificate} --tls-private-key-file={key} --cert-dir={folder}
            --authorization-mode=RBAC --service-account-issuer=test --service-account-key-file={folder}/accounts.key
            --service-account-signing-key-file={folder}/accounts.key"""
        self.processes = [Process(self.name, [*command.split(), *flags], f"{folder}/apiserver.log", env=environment())]
        self.await_ready()
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        self.url_of("admin")
        run(
            "kubectl",
            "apply",
            "--validate=false",
            "--namespace=shop",
            "-f",
            str(ROLE_FILE),
            KUBECONFIG=f"{folder}/admin.kubeconfig",
        )
        self.url = self.url_of("shop")
        eventually("the role applies", lambda: self.send("GET", LEASES, token="shop").status == 200)

    def url_of(self, name, user=None):
        return write_kubeconfig(f"{self.folder}/{name}.kubeconfig", f"https://127.0.0.1:{self.port}", user or {"token": name},
                                **{"certificate-authority": self.certificate})

    def send(self, method, path, body=None, token="admin"):
        headers = {"Authorization": f"Bearer {token}",
                   "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        return attempt("127.0.0.1", method, path, body, headers, port=self.port, tls=self.tls)

    def call(self, method, path, body=None):
        reply = self.send(method, path, body)
        expect(f"{method} {path}", 200 <= reply.status < 300, seen=reply.text)
        return reply.value

    def is_ready(self):
        return self.send("GET", "/readyz").status == 200

    def apply(self, collection, body):
        if self.send("PATCH", f"{collection}/{body['metadata']['name']}", body).status == 404:
            self.call("POST", collection, body)

    def set_instances(self, service, addresses):
        port = int(addresses[0].split(":")[1]) if addresses else 80
        self.apply(SLICES, endpoint_slice(service, service, [each.split(":")[0] for each in addresses], {"": port}))

    def set_key(self, key, value):
        name, entry = key.split("/")
        self.apply(CONFIG_MAPS, {"metadata": {"name": name}, "data": {entry: value}})
