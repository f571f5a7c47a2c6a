"""What every backend does alike, and what it refuses otherwise. Each case takes a running server and a directory."""

import time

from actor import Actor, addresses, values
from harness.agent import BUILD
from harness.check import eventually, expect, until
from harness.process import Piped, environment

ONE, TWO, THREE = "192.0.2.1:80", "192.0.2.2:80", "192.0.2.3:80"


def refuses(actor, server, *words, **options):
    actor.fails("failed_precondition", f"the {server.name} backend", *words, **options)


def finds_and_watches(server, _):
    actor = Actor(server.url)
    actor("ready")
    expect("an unknown service", actor.found("web"), [])
    first = actor("watch", "web", "web")
    expect("the first view", (first["live"], first["value"]), (True, []))
    index = first["index"]
    for wanted in [ONE, TWO], [TWO, THREE], []:
        server.set_instances("web", wanted)
        actor.await_addresses("web", wanted)
        expect("a lookup", actor.found("web"), wanted)
        before, index = index, actor.view("web")["index"]
        expect("the index rises", index > before, seen=(before, index))
    server.set_instances("web", [ONE, TWO])
    server.set_instances("webs", [THREE])
    until("the resolver's picks", lambda: sorted(actor("resolve", "web")), [ONE] * 6 + [TWO] * 6)
    expect("the watch's errors", actor.ask("latest", "web")["errors"], [])
    if server.name == "dns":
        refuses(actor, server, "services")
    else:
        expect("the services", {"web", "webs"} <= actor("services")["value"].keys())
    actor.exit()


def serves_stale_and_saved_views(server, folder):
    server.set_instances("db", [ONE, TWO])
    actor = Actor(server.url, f"{folder}/views")
    expect("the first view", addresses(actor("watch", "db", "db")), [ONE, TWO])
    began = time.time()
    server.stop()
    expect("the error", actor.await_stale("db")["code"], "unavailable")
    stale = actor.view("db")
    expect("the last view", addresses(stale), [ONE, TWO])
    expect("when it was confirmed", began - 15 < stale["as_of"] / 1000 < time.time(), seen=(began, stale))
    found = actor("find", "db")
    expect("a lookup", (found["live"], addresses(found)), (False, [ONE, TWO]))
    actor.fails("unavailable", "", "find", "other")
    actor.fails("unavailable", "", "ready")
    actor.exit()

    actor = Actor(server.url, f"{folder}/views")
    saved = actor("watch", "db", "db")
    expect("the saved view", (saved["live"], addresses(saved)), (False, [ONE, TWO]))
    expect("the resolver's picks", set(actor("resolve", "db")), {ONE, TWO})
    server.start()
    server.set_instances("db", [THREE])
    actor.await_addresses("db", [THREE])


def reports_state_changes(server, _):
    server.set_instances("db", [ONE])
    actor = Actor(server.url, PRINT_CHANGES="1")
    actor("watch", "db", "db")
    pairs = [("watch_failed", "watch_recovered")]
    if "locks" in server.can:
        pairs.append(("disconnected", "connected"))
    if "registration" in server.can:
        actor("add", "observed", name="observed", address="192.0.2.1", port=80, lease=3000)
        pairs.append(("renewal_failed", "renewal_recovered"))
    elif "locks" in server.can:
        actor("session", ttl=6000)
        actor("lock", "observed")
        pairs.append(("renewal_failed",))  # the Lease may expire before the server is back
    server.stop()
    for pair in pairs:
        actor.await_changes(pair[0])
    server.start()
    for pair in pairs:
        actor.await_changes(*pair)
    actor.exit()


def reads_keys(server, _):
    actor = Actor(server.url)
    if "keys" not in server.can:
        for words in ("get", "config/a"), ("list", "config/"), ("watch_key", "w", "config/a"), ("watch_prefix", "w", "config/"):
            refuses(actor, server, *words)
        return
    expect("an absent key", actor("watch_key", "key", "config/a")["value"], None)
    actor("watch_prefix", "prefix", "config/")
    for key, value in ("config/a", "1"), ("config/b", "2"), ("config/c", "3"), ("configs/a", "4"):
        server.set_key(key, value)
    until("the prefix", lambda: values(actor.view("prefix")), {"config/a": "1", "config/b": "2", "config/c": "3"})
    before = actor("get", "config/a")["value"]
    server.set_key("config/a", "5")
    server.set_key("config/b", None)
    until("the key", lambda: (actor.view("key")["value"] or {}).get("value"), "5")
    until("the prefix", lambda: values(actor.view("prefix")), {"config/a": "5", "config/c": "3"})
    expect("the index rises", actor("get", "config/a")["value"]["modified"] > before["modified"])
    expect("a page", values(actor("list", "config", after="config/a", limit=1)), {"config/c": "3"})
    expect("the last page", values(actor("list", "config", after="configs/a", limit=1)), {})
    expect("a page beyond the prefix", values(actor("list", "config", after="z", limit=1)), {})
    expect("names", actor("keys", "config", "/")["value"], ["config/", "configs/"])
    expect("a page of names", actor("keys", "config", "/", after="config/", limit=1)["value"], ["configs/"])
    actor.exit()


def starts_further_watches_with_a_read(server, _):
    actor = Actor(server.url)

    def check(command, argument, change, shown, **options):
        """`change(turn)` changes the subject, and returns what `shown(view)` must then be."""
        first = f"{command}{options}"
        actor(command, first, argument, **options)
        live = 0
        for turn in range(10):
            actor.pause()  # keeps the change from the equal watches that are open
            wanted = change(turn)
            actor.send(command, f"{first}-{turn}", argument, **options)
            actor.resume()
            view = actor.reply()["result"]
            live += view["live"]  # after a slow read it is the last view, as not live
            expect(f"the first view of a further {first}", not view["live"] or shown(view) == wanted, seen=(view, wanted))
            until("the first watch", lambda: shown(actor.view(first)), wanted)
        expect("most first views are live", live > 5, seen=live)
        before = actor.ask("latest", first)
        actor(command, f"{first}-last", argument, **options)
        eventually("the last watch is live", lambda: actor.view(f"{first}-last")["live"])
        expect("an open watch after a further one was added", actor.ask("latest", first), before)

    def set_instances(turn):
        server.set_instances("further", wanted := [f"192.0.2.{turn + 1}:80"])
        return wanted

    def set_key(turn):
        server.set_key("further/a", str(turn))
        return str(turn)

    def lead(turn):
        if turn > 0:
            holder("unlock", "further")
        holder("lock", "further", str(turn))
        return str(turn)

    def value(view):
        return (view["value"] or {}).get("value")

    check("watch", "further", set_instances, addresses)
    if "keys" in server.can:
        check("watch_key", "further/a", set_key, value)
        check("watch_key", "further/a", set_key, value, consistent=1)
    if "locks" in server.can:
        holder = Actor(server.url)
        holder("session")
        check("leader", "further", lead, value)
        holder.exit()
    actor.exit()


def writes_keys(server, _):
    actor = Actor(server.url)
    if "writes" not in server.can:
        for words in ("put", "w/a", "1"), ("erase", "w/a"), ("commit", "put:w/a:1"):
            refuses(actor, server, *words)
        return
    index = actor("put", "w/a", "1", index=0)
    expect("the index of the write", actor("get", "w/a")["value"]["modified"], index)
    actor.fails("conflict", "w/a", "put", "w/a", "2", index=0)
    actor.fails("conflict", "w/a", "erase", "w/a", index=index + 1000)
    index = actor("put", "w/a", "2", index=index)
    actor.fails("conflict", "operation 1", "commit", "put:w/b:1", f"require:w/a::{index - 1}")
    expect("nothing was changed", values(actor("list", "w/")), {"w/a": "2"})
    actor("commit", f"require:w/a::{index}", "require:w/none::0", "put:w/b:1", "put:w/b:2", "put:w/c:3", "erase:w/none::7")
    actor("commit", "put:w/e:1", "tree:w/", "put:w/b:4", "put:w/d:5")
    expect("operations apply in order", values(actor("list", "w/")), {"w/b": "4", "w/d": "5"})
    actor("erase", "w/", prefix=1)
    expect("all are deleted", actor("list", "w/")["value"], [])
    actor.fails("invalid_argument", "", "put", "", "1")
    actor.fails("resource_exhausted", "", "put", "w/large", size=3 << 20)
    actor.fails("resource_exhausted", "", "commit", *(f"put:w/{number}:1" for number in range(200)))


def expires_keys(server, _):
    actor = Actor(server.url)
    if "writes" not in server.can:
        refuses(actor, server, "put", "e/a", "1", expire_after=2500)
        return
    actor.fails("invalid_argument", "Put::expire_after", "put", "e/a", "1", expire_after=0)
    for key in "e/permanent", "e/renewed":
        actor("put", key, "1", expire_after=2500)
    actor("put", "e/permanent", "1")
    actor("put", "e/renewed", "1", expire_after=600_000)
    actor.fails("conflict", "e/permanent", "put", "e/permanent", "2", index=0, expire_after=2500)
    began = time.monotonic()
    actor("put", "e/a", "1", expire_after=2500)
    until("one key expires", lambda: values(actor("list", "e/")), {"e/permanent": "1", "e/renewed": "1"})
    expect("it is not early", time.monotonic() - began >= 2.5)
    actor("session", ttl=10_000)
    actor("try", "e")  # a key that expires does not contend for the lock above it
    actor("erase", "e/renewed")
    actor("erase", "e/permanent")
    actor.exit()


def registers(server, _):
    actor, other = Actor(server.url), Actor(server.url)
    if "registration" not in server.can:
        return refuses(actor, server, "add", "api-1", name="api", port=80)
    other("watch", "api", "api")
    actor("add", "api-1", name="api", address="192.0.2.1", port=80, tag="blue", zone="a", weight=5)
    [instance] = other("find", "api", tag="blue")["value"]
    expect("the instance", [instance[key] for key in ("id", "at", "weight", "tags")], ["api-1", ONE, 5, ["blue"]])
    expect("its metadata", instance["meta"]["zone"], "a")
    expect("another tag", other.found("api", tag="green"), [])

    actor("add", "api-2", name="api", address="192.0.2.2", port=80, ttl=1500)
    expect("a check begins as critical", (other.found("api"), other.found("api", all=1)), ([ONE], [ONE, TWO]))
    actor("report", "api-2", health=0)
    other.await_addresses("api", [ONE, TWO])
    other.await_addresses("api", [ONE])
    actor("add", "api-2", name="api", address="192.0.2.3", port=80, function=1)
    other.await_addresses("api", [ONE, THREE])
    actor.ask("function", "fails")
    other.await_addresses("api", [ONE])
    actor("deregister", "api-2")

    actor("maintain", "api-1", "on")
    until("maintenance", lambda: [each["health"] for each in other("find", "api", all=1)["value"]], ["maintenance"])
    actor("maintain", "api-1", "off")
    other.await_addresses("api", [ONE])
    actor.exit()
    until("an exit deregisters", lambda: other.found("api", all=1), [])

    actor = Actor(server.url)
    actor("add", "api-3", name="api", address="192.0.2.3", port=80, lease=2000)
    time.sleep(3)
    expect("the lease is renewed", other.found("api"), [THREE])
    actor.kill()
    return other.await_addresses("api", [])


def excludes_other_holders(server, _):
    first, second = Actor(server.url), Actor(server.url)
    if "locks" not in server.can:
        refuses(first, server, "session")
        return refuses(first, server, "leader", "w", "jobs/Nightly_1")
    key = "jobs/Nightly_1"
    expect("no leader", second("leader", "leader", key)["value"], None)
    session = first("session")
    second("session")
    fence = first("lock", key, "alice")
    first.fails("failed_precondition", "already", "try", key)
    second.fails("conflict", "", "try", key)
    second.fails("deadline_exceeded", "", "lock", key, timeout=300)
    until("the leader", lambda: second.view("leader")["value"], {"value": "alice", "session": session, "fence": fence})
    second("try", "jobs")
    if "writes" in server.can:
        first("commit", f"require:{key}:{session}", "put:guarded:1")

    second.send("lock", key, "bob")
    time.sleep(0.3)
    first("unlock", key)
    fences = [fence, second.reply()["result"]]
    if "writes" in server.can:
        first.fails("conflict", "operation 0", "commit", f"require:{key}:{session}", "put:guarded:2")
    second("close")
    until("closing loses the lock", lambda: second.ask("holds", key), {"alive": False, "lost": True})
    second.fails("failed_precondition", "session", "try", "other")
    for _ in range(3):
        fences.append(first("lock", key))
        first("unlock", key)
    expect("the fences rise", fences, sorted(set(fences)))
    until("the leader is gone", lambda: second.view("leader")["value"], None)
    return first.exit()


def replaces_a_paused_holder(server, _):
    if "locks" not in server.can:
        return
    first, second = Actor(server.url), Actor(server.url)
    first("session", ttl=3000)
    second("session", ttl=3000)
    fence = first("lock", "paused")
    second.send("lock", "paused")
    time.sleep(4.5)
    expect("renewals keep the lock", (first.ask("holds", "paused")["alive"], second.arrived.empty()), (True, True))
    first.pause()
    expect("the fence rises", second.reply()["result"] > fence)
    first.send("holds", "paused")
    first.resume()
    expect("the first thing that it sees", first.reply()["alive"], False)
    first.fails("not_found", "", "unlock", "paused")
    expect("the successor keeps the lock", second.ask("holds", "paused")["alive"])

    server.pause()
    paused = time.monotonic()
    eventually("a holder without a server gives up", lambda: second.ask("holds", "paused")["lost"])
    expect("within its TTL", not second.ask("holds", "paused")["alive"], seen=time.monotonic() - paused)
    server.resume()


def runs_the_election_example(server, _):
    if "locks" not in server.can:
        return
    candidates = [Piped(name, [f"{BUILD}/tests/backend_leader_election", name, server.url], env=environment())
                  for name in ("alice", "bob")]
    [leader] = eventually("one leads", lambda: [each for each in candidates if any("leads with" in line for line in each.said)])
    for each in candidates:
        eventually("both see it", lambda each=each: f"leader: {leader.name}" in each.said)


def runs_the_leader_loop(server, _):
    first, second = Actor(server.url), Actor(server.url)
    first("lead", "loop")
    if "locks" not in server.can:
        return refuses(first, server, "finished")
    fence = first.await_term()
    second("lead", "loop")
    time.sleep(0.5)
    expect("the second waits", [line for line in second.said if line.startswith("term ")], [])
    first.exit()
    expect("the fence rises", second.await_term() > fence)
    if server.name != "discoveryd":
        second("lead", "other", fast=1)
        refuses(second, server, "finished")
    return second.exit()


def follows_configuration_and_shards(server, _):
    actor = Actor(server.url)
    if "keys" in server.can:
        server.set_key("typed/limit", "5")
        expect("the parsed value", actor("config", "limit", "typed/limit")["value"], 5)
        server.set_key("typed/limit", "many")
        eventually("the invalid change is reported", lambda: actor.ask("latest", "limit")["errors"])
        expect("and not applied", actor.view("limit")["value"], 5)
    server.set_instances("workers", [ONE, TWO])
    until("the workers", lambda: actor.found("workers"), [ONE, TWO])
    workers = actor("find", "workers")["value"]
    owned = [actor("shards", "mine", "workers", id=each["id"], node=each["node"])["value"] for each in workers]
    expect("each shard has one owner", sum(owned) == 64 and min(owned) > 0, seen=owned)
    if server.name == "file":
        actor.fails("invalid_argument", "ShardOptions::node", "shards", "mine", "workers", id=workers[0]["id"])
    elif server.name != "discoveryd":
        expect("a unique ID needs no node", actor("shards", "mine", "workers", id=workers[0]["id"])["value"], owned[0])
    actor.exit()


def refuses_what_only_consul_has(server, _):
    if server.name == "discoveryd":
        return
    actor = Actor(server.url, CONSUL_HTTP_TOKEN="not for this server", CONSUL_CACERT="/missing")
    for call, reply in actor.ask("consul_only").items():
        expect(call, reply["code"] == "failed_precondition" and f"the {server.name} backend" in reply["message"], seen=reply)
    for option in "filter", "near", "peer", "connect", "datacenter", "token":
        refuses(actor, server, "find", "web", **{option: "x"})
        refuses(actor, server, "watch", "w", "web", **{option: "x"})
    if "locks" in server.can:
        refuses(actor, server, "session", node="elsewhere")
        actor.fails("invalid_argument", "SessionSpec::ttl", "session", ttl=100)
        actor("session")
        refuses(actor, server, "permit", "pool")
        refuses(actor, server, "lock", "key", datacenter="dc2")
    actor.exit()


CASES = [finds_and_watches, reads_keys, writes_keys, expires_keys, registers, excludes_other_holders, replaces_a_paused_holder,
         runs_the_election_example, runs_the_leader_loop, follows_configuration_and_shards, refuses_what_only_consul_has,
         starts_further_watches_with_a_read, serves_stale_and_saved_views, reports_state_changes]
