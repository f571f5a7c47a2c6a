"""What is particular to Kubernetes. Each case takes a running server and a directory."""

import base64
import os
import pathlib
import shutil
import subprocess
import time

from actor import Actor, addresses, values
from contract import ONE, TWO
from harness.check import eventually, expect, until
from harness.process import Piped, environment
from servers import CONFIG_MAPS, LEASES, RBAC, SERVICES, SLICES, endpoint_slice


def pod(name, address, **conditions):
    return {
        "addresses": [address],
        "targetRef": {"kind": "Pod", "name": name},
        "nodeName": "n1",
        "zone": "a",
        "conditions": conditions,
    }


def reads_endpoint_slices(server, _):
    ports = {"metrics": 9100, "http": 80}
    pods = [
        pod("a", "192.0.2.1"),
        pod("b", "192.0.2.2", ready=False),
        pod("c", "192.0.2.3", ready=False, serving=True, terminating=True),
    ]
    server.apply(SLICES, endpoint_slice("cart-1", "cart", pods, ports))
    server.apply(SLICES, endpoint_slice("cart-2", "cart", [pod("a", "192.0.2.1", ready=True)], ports))
    server.apply(SLICES, endpoint_slice("cart-6", "cart", [pod("a", "2001:db8::1")], ports, "IPv6"))
    actor = Actor(server.url)
    view = actor("watch", "cart", "cart", all=1)
    expect("the instances", [(each["id"], each["at"], each["health"], each["weight"]) for each in view["value"]],
           [("a", ONE, "passing", 1), ("b", TWO, "critical", 0), ("c", "192.0.2.3:80", "maintenance", 0)])
    expect(
        "the first",
        [view["value"][0][key] for key in ("name", "node", "meta", "tagged")],
        ["cart", "n1", {"zone": "a"}, {"http": ONE, "metrics": "192.0.2.1:9100", "lan_ipv4": ONE, "lan_ipv6": "2001:db8::1:80"}],
    )
    expect("a named port", actor.found("cart.shop:metrics"), ["192.0.2.1:9100"])
    expect("the URL's port and family", Actor(server.url + "&port=metrics&family=ipv6").found("cart"), ["2001:db8::1:9100"])
    actor.fails("invalid_argument", 'no port "grpc"', "find", "cart:grpc")
    actor.fails("invalid_argument", "not a Kubernetes service", "find", "cart&watch")
    actor.fails("failed_precondition", "the kubernetes backend", "find", "cart", tag="blue")

    server.call("DELETE", f"{SLICES}/cart-1")
    actor.await_addresses("cart", [ONE])
    server.call("DELETE", f"{SLICES}/cart-2")
    actor.await_addresses("cart", ["2001:db8::1:80"])
    for number in range(60):
        server.apply(SLICES, endpoint_slice(f"paged-{number}", "paged", [f"192.0.2.{number + 1}"], ports))
    expect("several pages", len(actor.found("paged")), 60)

    mixed = endpoint_slice("mixed", "mixed", ["192.0.2.1"], {"dns": 53, "grpc": 80})
    mixed["ports"][0]["protocol"] = "UDP"
    server.apply(SLICES, mixed)
    mistyped = Actor(server.url + "&port=grcp")
    expect("TCP is preferred", mistyped.found("mixed"), [ONE])
    mistyped.await_log('no port "grcp"')


def reads_config_maps(server, _):
    server.apply(CONFIG_MAPS, {"metadata": {"name": "binary"}, "binaryData": {"bytes": base64.b64encode(b"\0\xff").decode()}})
    actor = Actor(server.url)
    expect("binary data", values(actor("watch_prefix", "w", "binary/")), {"binary/bytes": "\0\xff"})
    server.call("DELETE", f"{CONFIG_MAPS}/binary")
    until("a deleted ConfigMap", lambda: values(actor.view("w")), {})
    for key in "flat", "a/b/c", "Upper/key":
        actor.fails("failed_precondition", "CONFIGMAP/ENTRY", "get", key)


def names_missing_permissions(server, folder):
    actor = Actor(server.url_of("nobody"))
    actor.fails("permission_denied", 'cannot list resource "endpointslices"', "find", "web")
    actor.fails("permission_denied", 'cannot list resource "configmaps"', "get", "a/b")
    actor("session")
    actor.fails("permission_denied", 'cannot list resource "leases"', "lock", "job")
    role = {"metadata": {"name": "lister"}, "rules": [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["list"]}]}
    server.apply(f"{RBAC}/roles", role)
    server.apply(f"{RBAC}/rolebindings", {"metadata": {"name": "lister"}, "subjects": [{"kind": "User", "name": "nobody"}],
                                          "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "lister"}})
    eventually("it may list", lambda: actor.ask("watch", "web", "web")["code"] == "ok")
    expect("it may not watch", 'cannot watch resource "endpointslices"' in actor.await_stale("web")["message"])
    role["rules"][0]["verbs"] = ["list", "watch"]
    server.apply(f"{RBAC}/roles", role)
    eventually("it may not create", lambda: 'cannot create resource "leases"' in actor.ask("lock", "job")["message"])

    token = pathlib.Path(folder, "token")
    token.write_text("expired")
    actor = Actor(server.url_of("rotating", {"tokenFile": str(token)}))
    actor.fails("unauthenticated", "401", "find", "web")
    token.write_text("shop\n")
    actor("find", "web")


def runs_in_a_pod(server, folder):
    """The test has a /run of its own."""
    account = pathlib.Path("/var/run/secrets/kubernetes.io/serviceaccount")
    assert os.path.realpath(account).startswith("/run/") and not account.exists()
    account.mkdir(parents=True)
    shutil.copy(server.certificate, account / "ca.crt")
    (account / "token").write_text("shop")
    (account / "namespace").write_text("shop")
    server.set_instances("inside", [ONE])
    actor = Actor("kubernetes:///", KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(server.port))
    expect("the pod's account and namespace", actor.found("inside"), [ONE])
    shutil.rmtree("/run/secrets")


def protects_the_holder_from_edits(server, _):
    """Whoever clears or deletes a Lease does not let another candidate in before its holder has stopped."""
    for name, method, body in (("cleared", "PATCH", {"spec": {"holderIdentity": ""}}), ("emptied", "PATCH", {"spec": None}),
                               ("deleted", "DELETE", None)):
        holder, waiter = Actor(server.url), Actor(server.url)
        holder("session", ttl=3000)
        waiter("session", ttl=3000)
        fence = holder("lock", name)
        server.call("PATCH", f"{LEASES}/{name}", {"metadata": {"labels": {"edited": "yes"}}})
        waiter.send("lock", name)
        time.sleep(1.5)
        expect("a label does no harm", holder.ask("holds", name)["alive"])
        holder.pause()
        server.call(method, f"{LEASES}/{name}", body)
        successor = waiter.reply()["result"]
        holder.send("holds", name)
        holder.resume()
        expect(f"{name}: the old holder and the fence", (holder.reply()["alive"], successor > fence), (False, True))
        server.call(method, f"{LEASES}/{name}", body)
        until(
            "a running holder notices", lambda waiter=waiter, name=name: waiter.ask("holds", name), {"alive": False, "lost": True}
        )

    holder, prober = Actor(server.url), Actor(server.url)
    holder("session", ttl=3000)
    holder("lock", "probed")
    holder.kill()
    prober("session")
    eventually("repeated tries see the Lease expire", lambda: prober.ask("try", "probed")["code"] == "ok", interval=0.3)


def notices_a_paused_server_and_a_410(server, _):
    server.set_instances("quiet", [ONE])
    actor = Actor(server.url)
    actor("watch", "quiet", "quiet")
    server.pause()
    expect("a paused server", actor.await_stale("quiet", 30)["code"], "unavailable")
    server.resume()
    actor.await_addresses("quiet", [ONE])
    actor.pause()
    server.stop()
    server.start()
    server.set_instances("quiet", [TWO])
    actor.resume()
    actor.await_addresses("quiet", [TWO])
    expect("a lookup", addresses(actor("find", "quiet")), [TWO])


def candidates_outlive_restarts(server, _):
    candidates = [Actor(server.url) for _ in range(3)]
    for each in candidates:
        each("lead", "restarts")
    for _ in range(3):
        server.stop()
        server.start()
    while candidates:
        leader = eventually("a term", lambda: next((each for each in candidates if "term " in "".join(each.said)), None), 60)
        leader.exit()
        candidates.remove(leader)


def shares_leases_with_client_go(server, _):
    actor = Actor(server.url)
    actor("session", ttl=3000)
    actor("leader", "leader", "shared")
    actor("lock", "shared", "us")
    peer = Piped("kube_peer", ["kube_peer", "shop", "elect", "shared", "them"], stdin=subprocess.PIPE,
                 env=environment(KUBECONFIG=f"{server.folder}/admin.kubeconfig"))
    time.sleep(6)
    expect("client-go waits", [line for line in peer.said if line.startswith("leads")], [])
    actor("unlock", "shared")
    peer.await_line("leads")
    until("we see it", lambda: actor.view("leader")["value"], {"value": "them", "session": "them", "fence": 0})
    actor.fails("deadline_exceeded", "", "lock", "shared", timeout=6000)
    peer.kill()
    actor("lock", "shared")


def names_an_external_service(server, _):
    actor = Actor(server.url)
    expect("an absent service", addresses(actor("watch", "alias", "alias")), [])
    external = {"metadata": {"name": "alias"}, "spec": {"type": "ExternalName", "externalName": "db.test"}}
    server.apply(SERVICES, external)
    expect("the error", "db.test" in actor.await_stale("alias")["message"])
    actor.fails("failed_precondition", "db.test", "find", "alias")
    server.call("DELETE", f"{SERVICES}/alias")
    actor.await_addresses("alias", [])
    server.set_instances("alias", [ONE])
    actor.await_addresses("alias", [ONE])


def a_periodic_job_recovers_from_a_crash(server, _):
    crashed, later = Actor(server.url), Actor(server.url)
    for each in crashed, later:
        each("session", ttl=3000)
    crashed("try", "periodic")
    crashed.kill()
    duration = server.call("GET", f"{LEASES}/periodic")["spec"]["leaseDurationSeconds"]
    time.sleep(duration + 1)
    began = time.monotonic()
    later("try", "periodic")
    expect("it has watched the Lease for its whole duration", time.monotonic() - began >= duration)


CASES = [reads_endpoint_slices, reads_config_maps, names_missing_permissions, runs_in_a_pod, protects_the_holder_from_edits,
         notices_a_paused_server_and_a_410, candidates_outlive_restarts, shares_leases_with_client_go,
         names_an_external_service, a_periodic_job_recovers_from_a_crash]
