"""etcd with limits, proxies, delays and changing credentials. Each case takes a directory, and starts its own servers."""

import functools
import json
import os
import pathlib
import shutil
import subprocess
import time

from actor import Actor, addresses, values
from contract import ONE, THREE, TWO
from faults import Relay, WatchDroppingRelay, relays_behind_a_name
from harness.check import eventually, expect, until
from harness.process import cpu_seconds, environment, run
from servers import Etcd, EtcdProxy, NarrowEtcd, make_certificate


def await_puts(actor):
    eventually("the writes end", lambda: any(line.startswith("puts ended") for line in actor.said), 120)
    expect("none has failed", [line for line in actor.said if line.startswith("put failed")][:3], [])


def value_of(actor, watch):
    return (actor.view(watch)["value"] or {}).get("value")


def watches_share_a_stream(folder):
    etcd = NarrowEtcd(folder)
    actor = Actor(etcd.url)
    for number in range(20):
        actor("watch_key", number, f"k{number}")
    actor.ask("unwatch", 0)
    actor("begin_puts", "k", count=100, size=1)
    await_puts(actor)
    until("all views", lambda: {value_of(actor, number) for number in range(1, 20)}, {"x"})


def leaving_sends_what_has_begun(folder):
    etcd = Etcd(folder)
    relay = Relay(etcd.hosts[0])
    relay.delay = 0.2
    actor = Actor(f"etcd://{relay.address}/app")
    actor("begin_puts", "k", count=300, size=1000)
    actor("leave")
    actor.kill()
    expect("the keys", len(etcd.entries("app/k")), 300)


def one_timeout_harms_no_other_call(folder):
    relay = Relay(Etcd(folder).hosts[0])
    actor = Actor(f"etcd://{relay.address}/app")
    actor("watch_key", "key", "patient0")
    eventually("the watch runs", lambda: actor("put", "patient0", "1") and value_of(actor, "key"))
    relay.delay = 1.5
    time.sleep(0.2)
    actor("begin_puts", "patient", count=1, size=1, timeout=20000)
    actor.fails("unknown_outcome", "timed out", "put", "hasty", "1", timeout=1000)
    await_puts(actor)
    until("the watch", lambda: value_of(actor, "key"), "x")
    expect("its errors, and the connections", (actor.ask("latest", "key")["errors"], relay.connections), ([], 1))


def refuses_a_host_of_another_cluster(folder):
    os.mkdir(f"{folder}/other")
    etcd, other = Etcd(folder), Etcd(f"{folder}/other")
    etcd.set_instances("web", [ONE])
    actor = Actor(f"etcd://{etcd.hosts[0]},{other.hosts[0]}/app")
    actor("watch", "web", "web")
    etcd.stop()
    actor.await_stale("web")
    actor.await_log("belongs to another cluster")
    actor.fails("unavailable", "", "put", "a", "1")
    expect("the view and the other cluster", (addresses(actor.view("web")), other.entries("app/")), ([ONE], {}))


def uses_a_renewed_certificate(folder):
    etcd = Etcd(folder, tls=True)
    certificate, key = make_certificate(folder, "client")
    actor = Actor(f"{etcd.url}?ca_file={etcd.certificate}&cert_file={certificate}&key_file={key}")
    expect("a refused certificate", actor.ask("get", "a")["code"], "unavailable")
    shutil.copy(etcd.certificate, certificate)
    shutil.copy(etcd.key, key)
    actor("put", "a", "1")


def a_watch_reports_each_cause(folder):
    etcd = Etcd(folder, tls=True)
    trusted = shutil.copy(etcd.certificate, f"{folder}/ca.crt")
    actor = Actor(f"{etcd.url}?ca_file={trusted}&cert_file={etcd.certificate}&key_file={etcd.key}")
    actor("watch_key", "key", "a")
    etcd.stop()
    actor.await_stale("key")
    make_certificate(folder)
    etcd.start()
    eventually("the new cause", lambda: any("certificate" in each["message"] for each in actor.ask("latest", "key")["errors"]))
    shutil.copy(etcd.certificate, trusted)
    eventually("the watch uses the new files", lambda: actor.view("key")["live"])


def reads_loose_records_and_warns_of_collisions(folder):
    etcd = Etcd(folder)
    etcd.ctl("put", "app/_services/web/1", f' {{"addr":"{ONE}"}}')
    etcd.ctl("put", "app/_services/web/2", TWO + "\n")
    first, second = Actor(etcd.url), Actor(etcd.url)
    expect("the instances", first.found("web"), [ONE, TWO])
    for actor in first, second:
        actor("add", "api", name="api", port=80, lease=2000)
    first.await_log("loopback address")
    first.await_log("another registration has replaced")
    etcd.stop()
    second.await_log("renewing the registration")


def renews_through_the_proxy(folder):
    actor = Actor(EtcdProxy(folder).url)
    actor("add", "web", name="web", address="192.0.2.1", port=80, lease=4000)
    actor("watch", "web", "web")
    actor("session", ttl=4000)
    actor("lock", "job")
    time.sleep(9)
    expect("the lock and the views", (actor.ask("holds", "job")["alive"], actor.ask("latest", "web")["views"]), (True, 1))


def renews_during_a_flood(folder):
    relay = Relay(NarrowEtcd(folder).hosts[0])
    relay.delay = 0.005
    actor = Actor(f"etcd://{relay.address}/app")
    actor("session", ttl=3000)
    actor("lock", "job")
    actor("begin_puts", "k", count=2000, size=1000, timeout=120000)
    await_puts(actor)
    expect("the lock is kept", actor.ask("holds", "job")["alive"])


def tries_each_address_of_a_name(folder):
    etcd = Etcd(folder)
    name, relays = relays_behind_a_name(folder, etcd.hosts[0])
    actor = Actor(f"etcd://{name}/app")
    actor("watch", "web", "web")
    actor("session", ttl=6000)
    actor("lock", "job")
    next(each for each in relays if each.connections).running.clear()
    etcd.set_instances("web", [ONE])
    actor.await_addresses("web", [ONE], 30)
    expect("the lock is kept", actor.ask("holds", "job")["alive"])


def reads_stale_without_a_leader(folder):
    etcd = Etcd(folder, members=3)
    etcd.set_key("a", "1")
    actor = Actor(f"etcd://{etcd.hosts[0]}/app")
    actor("get", "a")
    for process in etcd.processes[1:]:
        process.kill()
    eventually("there is no leader", lambda: "no leader" in actor.ask("get", "a", timeout=500).get("message", ""))
    expect("a stale read", actor("get", "a", stale=1)["value"]["value"], "1")


def etcd_with_jwt(folder):
    """Each change of a user or role invalidates its tokens. It has the user app, without a role."""
    key = f"{folder}/jwt.key"
    run("openssl", "genrsa", "-out", key, "2048")
    etcd = Etcd(folder, flags=[f"--auth-token=jwt,priv-key={key},sign-method=RS256", "--bcrypt-cost=4"])
    etcd.ctl("user", "add", "app:a")
    etcd.enable_auth()
    return etcd


def outlives_changes_of_roles_and_passwords(folder):
    etcd = etcd_with_jwt(folder)
    etcd.ctl("user", "grant-role", "app", "root")
    password = pathlib.Path(folder, "password")
    password.write_text("a")
    relay = Relay(etcd.hosts[0])
    actor = Actor(f"etcd://app@{relay.address}/app?password_file={password}")
    actor("watch_key", "old", "k0")
    relay.delay = 0.2
    for number in range(8):
        etcd.ctl("role", "add", f"r{number}")
        if number == 0:
            actor("begin_puts", "k", count=1, size=1)
        time.sleep(0.1)
    await_puts(actor)
    relay.delay = 0
    expect("it is applied once", etcd.entries("app/")["app/k0"]["version"], 1)
    actor("watch_key", "new", "k1")
    actor("commit", "put:k0:y", "put:k1:y")
    until("watches from before and after the login", lambda: (value_of(actor, "old"), value_of(actor, "new")), ("y", "y"))

    holder, waiter = (Actor(etcd.url.replace("//", "//root:r@")),
                      Actor(f"{etcd.url.replace('//', '//app@')}?password_file={password}"))
    for each in holder, waiter:
        each("session", ttl=60000)
    holder("lock", "job")
    waiter.send("lock", "job")
    eventually("it waits", lambda: len(etcd.entries("app/job/")) == 2)
    subprocess.run(etcd.command("user", "passwd", "app", "--interactive=false"), input="b\n", text=True, check=True,
                   capture_output=True, env=environment())
    etcd.stop()
    etcd.start()
    waiter.await_log("authentication failed")
    password.write_text("b")
    holder("unlock", "job")
    expect("the wait goes on with the new password", waiter.reply()["code"], "ok")


def a_delayed_report_loses_to_a_later_one(folder):
    etcd = Etcd(folder)
    relay = Relay(etcd.hosts[0])
    actor = Actor(f"etcd://{relay.address}/app")
    actor("add", "web", name="web", address="192.0.2.1", port=80, ttl=600000, lease=600000)
    relay.trap = b'"Addr"'
    actor("report", "web", health=0)
    deliver = eventually("the passing record is under way", lambda: relay.trapped)
    actor("report", "web", health=2)
    actor.await_log("does not respond")
    actor("maintain", "web", "off")  # returns when etcd has the current state
    deliver()
    time.sleep(1)
    expect("the passing instances", actor.found("web"), [])


def rebuild(etcd, folder, token):
    """Replaces the only member with an empty one. Its cluster ID depends on `token`."""
    member = etcd.processes[0]
    member.kill()
    shutil.rmtree(f"{folder}/etcd0")
    member.command.append(f"--initial-cluster-token={token}")
    member.start()
    etcd.await_ready()


def follows_a_rebuilt_cluster(folder):
    etcd = Etcd(folder)
    actor = Actor(etcd.url)
    actor("add", "web", name="web", address="192.0.2.1", port=80, lease=4000)
    actor("watch", "web", "web")
    for token, other in ("second", TWO), ("third", THREE):
        rebuild(etcd, folder, token)
        etcd.set_key("_services/web/other", other)
        actor.await_addresses("web", [ONE, other], 30)
    actor.await_log("using it from now on")


def follows_a_cluster_rebuilt_behind_the_proxy(folder):
    etcd = EtcdProxy(folder)
    actor = Actor(etcd.url)
    actor("watch_key", "key", "a")
    for token in "etcd-cluster", "second":
        for number in range(20):
            actor("put", "a", number)
        until("the watch", lambda: value_of(actor, "key"), "19")
        actor.pause()  # so that no probe sees the outage
        rebuild(etcd, folder, token)
        etcd.set_key("a", token)
        actor.resume()
        until("the watch", lambda: value_of(actor, "key"), token, 20)


def trusts_a_renewed_ca(folder):
    etcd = Etcd(folder, tls=True)
    trusted = make_certificate(folder, "system")[0]
    actor = Actor(f"{etcd.url}?cert_file={etcd.certificate}&key_file={etcd.key}", SSL_CERT_FILE=trusted)
    actor.fails("unavailable", "certificate", "get", "a")
    shutil.copy(etcd.certificate, trusted)
    actor("get", "a")


def many_watches_resume_together(folder):
    etcd = Etcd(folder)
    relay = Relay(etcd.hosts[0])
    actor = Actor(f"etcd://{relay.address}/app")
    for number in range(200):
        actor("watch_key", number, f"k{number}")
    relay.delay = 0.2
    actor.pause()
    etcd.stop()
    etcd.start()
    actor.resume()
    actor("ready", timeout=20000)  # no write goes to the broken connection
    for size in 1, 2:
        actor("begin_puts", "k", count=200, size=size)
        until("all views", lambda: {value_of(actor, number) for number in range(200)}, {"x" * size})


def a_refused_watch_ends_no_other(folder):
    etcd = etcd_with_jwt(folder)
    for words in ("role add app", "role grant-permission app readwrite app/k --prefix", "user grant-role app app",
                  "role grant-permission app read app/secret"):
        etcd.ctl(*words.split())
    actor = Actor(etcd.url.replace("//", "//app:a@"))
    keys = [f"k{number}" for number in range(50)]
    for key in keys[0], "secret", *keys[1:-1]:
        actor("watch_key", key, key)
    etcd.ctl("role", "revoke-permission", "app", "app/secret")
    before = etcd.served("Range")
    actor("watch_key", keys[-1], keys[-1])  # logs in again, which moves all watches to a new stream
    expect("the refused watch", actor.await_stale("secret")["code"], "permission_denied")
    actor("begin_puts", "k", count=len(keys), size=1)
    until("the other views", lambda: {value_of(actor, key) for key in keys}, {"x"})
    reads = etcd.served("Range") - before
    expect("they are not listed again", reads < 10, seen=reads)


def notices_watches_that_miss_changes(folder):
    etcd = Etcd(folder, flags=["--max-txn-ops=20"])
    relay = WatchDroppingRelay(etcd.hosts[0])
    changes = {"created": "new", "updated": "new", "deleted": None}
    actors = {key: Actor(f"etcd://{relay.address}/app") for key in changes}
    for key, actor in actors.items():
        for number in range(100):
            actor("watch_key", number, f"k{number}")
        actor("watch_key", key, key)
        for value in "first", None if key == "created" else "old":
            etcd.set_key(key, value)
            until("the watch runs", functools.partial(value_of, actor, key), value)
    relay.silence()
    for key, value in changes.items():
        etcd.set_key(key, value)
    until("the views", lambda: {key: value_of(actor, key) for key, actor in actors.items()}, changes, 40)
    for key, actor in actors.items():
        actor.await_log("has missed a change")
        etcd.set_key(key, "last")
        until("the new stream works", functools.partial(value_of, actor, key), "last", 10)


def polls_while_new_watches_are_silent_too(folder):
    etcd = Etcd(folder)
    relay = WatchDroppingRelay(etcd.hosts[0])
    relay.stays_silent = True
    etcd.set_key("k", "first")
    actor = Actor(f"etcd://{relay.address}/app")
    actor("watch_key", "k", "k")
    for value, within in ("first", 10), ("noticed", 40), ("polled", 8), ("again", 8):
        if value != "first":
            etcd.set_key("k", value)
        until("the view", lambda: value_of(actor, "k"), value, within)
    for number in range(40):
        etcd.set_key("k", str(number))
        if not actor.view("k")["live"]:
            break
        time.sleep(0.3)
    expect("the view that keeps missing changes reports it", "missed a change" in str(actor.await_stale("k", 5)))


def audit_repairs_busy_ranges(folder):
    etcd = Etcd(folder)
    changes, actors = {"created": "new", "updated": "new", "deleted": None}, {}
    for key, value in changes.items():
        etcd.set_key(f"p/{key}", None if key == "created" else "old")
        relay = WatchDroppingRelay(etcd.hosts[0])
        actor = actors[key] = Actor(f"etcd://{relay.address}/app")
        actor("watch_prefix", "all", "p/")
        etcd.set_key("p/busy", key)
        until("the watch runs", lambda actor=actor: values(actor.view("all")).get("p/busy"), key)
        relay.drop = f"p/{key}".encode()
        etcd.set_key(f"p/{key}", value)
        eventually("the event is lost", lambda relay=relay: not relay.drop)

    def write_and_look():
        etcd.set_key("p/busy", "x")
        return {key: values(actor.view("all")).get(f"p/{key}") for key, actor in actors.items()}

    eventually("the views are repaired", lambda: write_and_look() == changes, 40, interval=0.5)


def audit_accepts_changes_and_compactions(folder):
    etcd = Etcd(folder)
    etcd.set_key("quiet", "x")
    writer, watcher = Actor(etcd.url), Actor(etcd.url)
    watcher("watch_prefix", "busy", "p/")
    watcher("watch_key", "quiet", "quiet")
    end = time.monotonic() + 33  # two rounds
    while time.monotonic() < end:
        for number in range(30):
            writer("commit", f"put:p/a{number % 7}:x", f"put:p/b{number}:x")
            time.sleep(0.02)
        etcd.ctl("compact", str(json.loads(etcd.ctl("del", "--prefix", "app/p/b1", "-w", "json"))["header"]["revision"]))
    expect("the alarms", [line for line in watcher.said if "has missed" in line], [])


def audit_ends_a_revoked_watch_that_is_current(folder):
    etcd = Etcd(folder, flags=["--bcrypt-cost=4"])
    for words in "user add app:a", "role add app", "role grant-permission app read app/open", "user grant-role app app":
        etcd.ctl(*words.split())
    etcd.ctl("role", "grant-permission", "app", "read", "app/secret")
    etcd.enable_auth()
    actor = Actor(etcd.url.replace("//", "//app:a@"))
    for key in "open", "secret":
        actor("watch_key", key, key)
    etcd.set_key("secret", "old")
    until("the watch runs", lambda: value_of(actor, "secret"), "old")
    etcd.ctl("role", "revoke-permission", "app", "app/secret")
    etcd.set_key("secret", "new")
    expect("the error", actor.await_stale("secret", 40)["code"], "permission_denied")
    expect("the other watch", actor.view("open")["live"])


def verifies_working_watches_in_few_requests(folder):
    etcd = Etcd(folder)
    etcd.set_instances("web", [ONE, TWO])
    actor = Actor(etcd.url)
    actor("watch", "web", "web")
    for number in range(300):
        actor("watch_key", number, f"k{number}")
    etcd.set_instances("web", [TWO, THREE])
    etcd.set_key("unwatched", "1")
    before = etcd.served("Range")
    eventually("the watches are verified", lambda: etcd.served("Txn") >= 5, 40, interval=0.5)
    time.sleep(17)
    requests = etcd.served("Range") - before, etcd.served("Txn")
    expect("none is listed again, or verified twice at one revision", requests[0] < 30 and requests[1] < 10, seen=requests)


def a_large_watch_combines_changes(folder):
    etcd = Etcd(folder)
    writer, watcher = Actor(etcd.url), Actor(etcd.url)
    for batch in range(200):
        writer("commit", *(f"put:p/{batch}-{number}:x" for number in range(100)))
    watcher("watch_prefix", "all", "p/")
    watcher("watch_key", "mark", "mark")
    writer("put", "mark", "start")
    until("the watches run", lambda: value_of(watcher, "mark"), "start")
    watcher.pause()
    listing = cpu_seconds(watcher.process.pid)
    writer("begin_puts", "p/k", count=3000, size=1, timeout=120000)
    await_puts(writer)
    writer("put", "mark", "end")
    watcher.resume()
    until("the backlog ends", lambda: value_of(watcher, "mark"), "end")
    backlog = cpu_seconds(watcher.process.pid) - listing
    expect("it costs about as much as a listing", backlog < 3 * listing, seen=(backlog, listing))
    until("the keys", lambda: len(watcher.view("all")["value"]), 23000)


def outlives_a_restart_behind_an_authenticated_proxy(folder):
    """The proxy resumes its watches with tokens that are no longer valid, and does not pass on the refusal."""
    etcd = EtcdProxy(folder)
    url = etcd.enable_auth()
    watcher, holder, waiter = Actor(url), Actor(url), Actor(url)
    watcher("watch_key", "key", "a", stale=1)
    for each in holder, waiter:
        each("session", ttl=300000)
    holder("lock", "job")
    [held] = etcd.entries("app/job/")
    waiter.send("lock", "job")
    eventually("it waits", lambda: len(etcd.entries("app/job/")) == 2)
    etcd.set_key("a", "old")
    until("the watch", lambda: value_of(watcher, "key"), "old")
    for each in watcher, holder, waiter:
        each.pause()  # so that no probe sees the outage
    etcd.processes[0].kill()
    etcd.processes[0].start()
    etcd.await_ready()
    for each in watcher, holder, waiter:
        each.resume()
    etcd.set_key("a", "new")
    etcd.ctl("del", held)
    until("the view and the loss", lambda: (value_of(watcher, "key"), bool(holder.ask("holds", "job")["lost"])),
          ("new", True), 40)
    expect("the waiter's lock", waiter.reply()["code"], "ok")


CASES = [watches_share_a_stream, leaving_sends_what_has_begun, one_timeout_harms_no_other_call, refuses_a_host_of_another_cluster,
         uses_a_renewed_certificate, a_watch_reports_each_cause, reads_loose_records_and_warns_of_collisions, trusts_a_renewed_ca]
LONG = [renews_through_the_proxy, renews_during_a_flood, tries_each_address_of_a_name, reads_stale_without_a_leader,
        outlives_changes_of_roles_and_passwords, a_delayed_report_loses_to_a_later_one, follows_a_rebuilt_cluster,
        follows_a_cluster_rebuilt_behind_the_proxy, many_watches_resume_together, a_refused_watch_ends_no_other,
        notices_watches_that_miss_changes, verifies_working_watches_in_few_requests,
        outlives_a_restart_behind_an_authenticated_proxy, a_large_watch_combines_changes, audit_repairs_busy_ranges,
        audit_accepts_changes_and_compactions, audit_ends_a_revoked_watch_that_is_current,
        polls_while_new_watches_are_silent_too]
