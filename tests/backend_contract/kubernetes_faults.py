"""A scripted API server that starts, throttles and shuts down. Each case takes a directory."""

import json
import pathlib
import shutil
import time

from actor import Actor, addresses
from contract import ONE, THREE, TWO
from faults import relays_behind_a_name
from harness.check import eventually, expect
from kubernetes_cases import pod
from scripted_cases import ScriptedApi, counting_plugin, listing, versioned
from servers import endpoint_slice, make_certificate, write_kubeconfig


def lease(version, **spec):
    return {"metadata": {"name": "job", "uid": "u", "resourceVersion": str(version)}, "spec": spec}


HELD = lease(5, holderIdentity="other", leaseDurationSeconds=600)
EXTERNAL = {"metadata": {"name": "db"}, "spec": {"type": "ExternalName", "externalName": "db.test"}}


def next_besides_watches(api):
    while "watch" in (request := api.next()).query:
        pass
    return request


def begin_watch(api, actor, *slices):
    """Returns the watch request, without a response."""
    actor.send("watch", "web", "web")
    api.next(watch=None).answer(200, listing(5, *slices or [versioned("a", 4, "192.0.2.1")]))
    actor.reply()
    return api.next(watch="true")


def a_starting_server_is_an_outage(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url, f"{folder}/views")
    watch = begin_watch(api, actor)
    api.readiness = 403, {}
    watch.answer(403, {})
    api.next().answer(403, {})
    expect("the error", actor.await_stale("web")["code"], "unavailable")
    actor.exit()
    expect("the saved view", Actor(api.url, f"{folder}/views").found("web"), [ONE])


def a_waiting_claim_outlives_refusals(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session")
    actor.send("lock", "job")
    api.next().answer(200, listing(5, HELD))
    for status in 403, 403, 401, 401, 400:
        api.next().answer(status, {})
    api.next().answer(200, listing(6, lease(6, leaseDurationSeconds=1)))
    expect("the lock", actor.reply()["code"], "ok")
    for status in "403", "401", "400":
        actor.await_log(status)


def renews_credentials_of_its_first_context(folder):
    for user, renewed in (counting_plugin(folder), counting_plugin(folder)), ({"token": "t1"}, {"token": "t2"}):
        api = ScriptedApi(folder, user)
        actor = Actor(api.url)
        actor.send("find", "web")
        request = api.next()
        path = pathlib.Path(folder, "kubeconfig")
        config = json.loads(path.read_text())
        config["users"][0]["user"] = renewed
        config["clusters"].append({"name": "other", "cluster": {"server": "http://127.0.0.1:1"}})
        config["contexts"].append({"name": "other", "context": {"cluster": "other"}})
        path.write_text(json.dumps({**config, "current-context": "other"}))
        request.answer(401, {})
        request = api.next()
        expect("the token", request.headers["Authorization"], "Bearer t2")
        request.answer(200, listing(1))
        expect("the lookup", actor.reply()["code"], "ok")


def respects_a_deleted_lease_across_calls(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session")
    for found in [HELD], []:
        actor.send("try", "job", timeout=5000)
        next_besides_watches(api).answer(200, listing(6, *found))
        expect(f"with {found}", actor.reply()["code"], "conflict")


def a_status_code_proves_nothing_about_a_lease(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session", ttl=6000)
    actor.send("lock", "job")
    for _ in range(3):
        next_besides_watches(api).answer(200, listing(5))
        next_besides_watches(api).answer(409, {"message": "the quota was modified"})
    actor.await_log("the quota was modified")
    api.write_results = [(200, {}), (422, {"message": "denied by a policy"})]
    next_besides_watches(api).answer(200, listing(6, lease(6)))
    expect("the lock", actor.reply()["code"], "ok")
    actor.await_log("denied by a policy")
    expect("a refused renewal is repeated", actor.ask("holds", "job")["alive"])


def a_throttled_watch_waits_and_resumes(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    watch = begin_watch(api, actor)
    began = time.monotonic()
    watch.answer(429, {}, Retry_After="2")
    watch = api.next(watch="true", resourceVersion="5")
    expect("it has waited, and is not live", (time.monotonic() - began >= 2, actor.view("web")["live"]), (True, False))
    watch.answer(200)
    actor.await_addresses("web", [ONE])

    actor.send("find", "db")
    api.next().answer(429, {}, Retry_After="600")
    expect("the lookup", actor.reply()["code"], "unavailable")
    actor.fails("unavailable", "429", "find", "db")
    expect("the second one sends nothing", api.requests.empty())


def chooses_one_port_for_a_service(folder):
    api = ScriptedApi(folder)
    for parameter in "&port=grpc", "":
        actor = Actor(api.url + parameter)
        begin_watch(api, actor, endpoint_slice("a", "web", ["192.0.2.2"], {"metrics": 9090}),
                    endpoint_slice("b", "web", ["192.0.2.1"], {"grpc": 80, "metrics": 9090}))
        expect("the instances", addresses(actor.view("web")), [ONE])
        actor.await_log('no port "grpc"')
    for other in "prometheus", "health":
        actor.send("find", "web")
        api.next().answer(200, listing(5, endpoint_slice("a", "web", ["192.0.2.3"], {other: 9090}),
                                       endpoint_slice("b", "web", ["192.0.2.1", "192.0.2.2"], {"grpc": 80, other: 9090})))
        expect(f"beside a pod with only {other}", addresses(actor.reply()["result"]), [ONE, TWO])


def a_new_port_keeps_the_ready_pods(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    old = endpoint_slice("old", "web", ["192.0.2.1", "192.0.2.3"], {"web": 80})
    for ports, ready, wanted in (({"admin": 81, "web": 80}, False, [ONE]), ({"admin": 81, "web": 80}, True, [ONE, TWO]),
                                 ({"api": 81}, False, [ONE]), ({"http": 81, "web": 80}, False, [ONE])):
        actor.send("find", "web")
        api.next().answer(200, listing(5, old, endpoint_slice("new", "web", [pod("b", "192.0.2.2", ready=ready)], ports)))
        expect(f"a pod with {ports}, ready: {ready}", addresses(actor.reply()["result"]), [*wanted, THREE])
    watch = begin_watch(api, actor, old, endpoint_slice("new", "web", ["192.0.2.2"], {"admin": 81, "web": 80}))
    expect("the IDs", [each["id"] for each in actor.view("web")["value"]], [ONE, TWO, THREE])
    watch.answer(200)
    watch.event("DELETED", versioned("old", 6))
    actor.await_addresses("web", ["192.0.2.2:81"])


def an_external_name_is_no_empty_service(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    for response, code in (((200, listing(5, EXTERNAL)), "failed_precondition"), ((200, listing(5)), "ok"),
                           ((500, {}), "ok"), ((403, {}), "ok")):
        api.services, api.readiness = response, (403, {})
        actor.send("find", "db")
        api.next().answer(200, listing(5))
        expect(f"with {response}", actor.reply()["code"], code)
    actor.await_log("ExternalName")


def the_last_slice_goes_whatever_the_service_is(folder):
    for response in (200, listing(5, EXTERNAL)), (500, {}), None:
        api = ScriptedApi(folder)
        api.services = response
        actor = Actor(api.url)
        watch = begin_watch(api, actor)
        watch.answer(200)
        watch.event("DELETED", versioned("a", 6))
        eventually(f"an empty view with {response}", lambda actor=actor: not actor.view("web")["value"], 10)
    actor.send("find", "db", timeout=10000)
    api.next().answer(200, listing(6))
    expect("a lookup without a response about the Service", actor.reply()["code"], "ok")


def a_try_trusts_no_clock(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session")
    actor.send("try", "job")
    held = {"holderIdentity": "other", "leaseDurationSeconds": 50}
    api.next().answer(200, listing(5, lease(5, **held, renewTime="2001-01-01T00:00:00.000000Z")))
    watch = api.next(watch="true")
    watch.answer(200)
    watch.event("MODIFIED", lease(6, **held, renewTime="2001-01-01T00:00:02.000000Z"))
    expect("a holder whose clock is behind", actor.reply()["code"], "conflict")


def only_the_first_try_waits_also_after_observing(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session")
    abandoned = lease(5, holderIdentity="other", leaseDurationSeconds=60, renewTime="2001-01-01T00:00:00.000000Z")
    for words, code in (("leader", "leader"), "ok"), (("try",), "deadline_exceeded"), (("try",), "conflict"):
        actor.send(*words, "job", timeout=4000)
        next_besides_watches(api).answer(200, listing(5, abandoned))
        expect(words[0], actor.reply()["code"], code)


def terminating_pods_are_the_last_resort(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    terminating = versioned("a", 4, pod("a", "192.0.2.1", ready=False, serving=True, terminating=True),
                            pod("c", "192.0.2.3", ready=False, serving=False, terminating=True))
    watch = begin_watch(api, actor, terminating)
    actor.send("resolve", "web")
    api.next(watch=None).answer(200, listing(5, terminating))  # for the resolver's watch
    expect("the resolver's picks", set(actor.reply()["result"]), {ONE})
    watch.answer(200)
    for version, kind, wanted in (6, "ADDED", TWO), (7, "DELETED", ONE):
        watch.event(kind, versioned("b", version, "192.0.2.2"))
        actor.await_addresses("web", [wanted])


def a_further_watch_leaves_the_open_one_alone(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    watch = begin_watch(api, actor)
    watch.answer(200)
    first = actor("watch", "further", "web")
    expect("the first view during a slow listing", (first["live"], addresses(first)), (False, [ONE]))
    watch.event("MODIFIED", versioned("a", 6, "192.0.2.2"))
    actor.await_addresses("web", [TWO])
    api.next(watch=None).answer(200, listing(7, versioned("a", 6, "192.0.2.2")))
    actor.await_addresses("further", [TWO])
    api.next(watch="true").answer(200)
    expect("the errors", actor.ask("latest", "web")["errors"], [])


def equal_watches_follow_the_request_that_is_ahead(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    older = begin_watch(api, actor)
    older.answer(200)
    for version, host, older_catches_up in (7, "192.0.2.1", False), (10, "192.0.2.3", True):
        actor.send("watch", "further", "web")
        api.next(watch=None).answer(200, listing(version, versioned("a", version, host)))
        first = actor.reply()["result"]
        expect("the first view", (first["live"], first["index"], addresses(first)), (True, version, [f"{host}:80"]))
        newer = api.next(watch="true")
        newer.answer(200)
        if older_catches_up:
            older.event("MODIFIED", versioned("a", version - 1, host))
            actor.await_addresses("web", [f"{host}:80"])
        newer.event("MODIFIED", versioned("a", version + 1, "192.0.2.2"))
        for name in "web", "further":
            actor.await_addresses(name, [TWO])
        older = newer


def an_open_watch_keeps_its_request_until_the_next_is_accepted(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    older = begin_watch(api, actor)
    older.answer(200)
    older.event("MODIFIED", versioned("a", 6, "192.0.2.2"))
    actor.await_addresses("web", [TWO])
    time.sleep(0.3)  # the client polls for the acceptance
    actor.send("watch", "further", "web")
    api.next(watch=None).answer(200, listing(7, versioned("a", 6, "192.0.2.2")))
    actor.reply()
    unanswered = api.next(watch="true")
    older.event("MODIFIED", versioned("a", 8, "192.0.2.1"))
    actor.await_addresses("web", [ONE])
    unanswered.answer(429, {}, Retry_After="10")
    actor.await_stale("further")
    expect("the errors", actor.ask("latest", "web")["errors"], [])


def a_probe_ends_no_watch_that_works(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    begin_watch(api, actor).answer(200)
    api.readiness = 500, b"[+]etcd ok\n[-]shutdown failed: reason withheld\n"
    time.sleep(7)
    expect("no new request and no error", (api.requests.empty(), actor.ask("latest", "web")["errors"]), (True, []))
    api.readiness = 500, b"[+]ping ok\n[-]etcd failed: reason withheld\n"
    expect("lost storage", "storage" in actor.await_stale("web", 15)["message"])


def tries_each_address_of_the_api_server(folder):
    api = ScriptedApi(folder)
    name, relays = relays_behind_a_name(folder, f"127.0.0.1:{api.server_port}")
    actor = Actor(write_kubeconfig(f"{folder}/named", f"http://{name}", {}))
    begin_watch(api, actor).answer(200)
    next(each for each in relays if each.connections).running.clear()
    eventually("it lists at the other address", lambda: not api.requests.empty(), 30)
    api.next().answer(200, listing(9, versioned("a", 9, "192.0.2.2")))
    actor.await_addresses("web", [TWO])


def uses_renewed_client_certificates(folder):
    files, second, third = (make_certificate(folder, name) for name in ("first", "second", "third"))
    trusted = pathlib.Path(folder, "clients.crt")
    trusted.write_text("".join(pathlib.Path(pair[0]).read_text() for pair in (second, third)))
    api = ScriptedApi(folder, {"client-certificate": files[0], "client-key": files[1]}, trusted)
    actor = Actor(api.url)
    actor.fails("unavailable", "", "watch", "web", "web")
    # A proxy refuses the handshake; kube-apiserver answers 401.
    request = None
    for name, pair in ("second", second), ("third", third):
        for source, target in zip(pair, files, strict=True):
            shutil.copy(source, target)
        if request:
            request.answer(401, {})
        request = api.next()
        expect("the certificate", request.connection.getpeercert()["subject"][0][0][1], name)


def reads_a_repaired_kubeconfig(folder):
    api = ScriptedApi(folder, counting_plugin(folder))
    pathlib.Path(folder, "plugin").write_text("#!/bin/sh\nexit 1")
    actor = Actor(api.url)
    actor.fails("unavailable", "credential plugin", "watch", "web", "web")
    write_kubeconfig(f"{folder}/kubeconfig", f"http://127.0.0.1:{api.server_port}", {"token": "new"})
    expect("the token", api.next().headers["Authorization"], "Bearer new")


def a_holder_without_a_watch_notices_a_deletion(folder):
    api = ScriptedApi(folder)
    actor = Actor(api.url)
    actor("session", ttl=9000)
    api.write_results = [(200, {})] + [(404, {})] * 20
    actor.send("lock", "job")
    api.next().answer(200, listing(6, lease(6)))
    expect("the lock", actor.reply()["code"], "ok")
    api.next(watch="true").answer(429, {}, Retry_After="60")
    api.next(watch=None).answer(200, listing(9))
    eventually("the loss", lambda: actor.ask("holds", "job")["lost"], 3)


CASES = [a_starting_server_is_an_outage, a_waiting_claim_outlives_refusals, renews_credentials_of_its_first_context,
         respects_a_deleted_lease_across_calls, a_status_code_proves_nothing_about_a_lease, a_throttled_watch_waits_and_resumes,
         chooses_one_port_for_a_service, terminating_pods_are_the_last_resort, reads_a_repaired_kubeconfig,
         a_new_port_keeps_the_ready_pods, an_external_name_is_no_empty_service, a_try_trusts_no_clock,
         a_further_watch_leaves_the_open_one_alone, equal_watches_follow_the_request_that_is_ahead,
         an_open_watch_keeps_its_request_until_the_next_is_accepted]
LONG = [a_probe_ends_no_watch_that_works, tries_each_address_of_the_api_server, uses_renewed_client_certificates,
        a_holder_without_a_watch_notices_a_deletion, the_last_slice_goes_whatever_the_service_is,
        only_the_first_try_waits_also_after_observing]
