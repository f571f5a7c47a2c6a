"""What is particular to etcd. Each case takes a directory, and starts its own servers."""

import json
import pathlib
import shutil
import signal
import socket
import subprocess
import time

from actor import Actor, addresses, values
from contract import ONE, THREE, TWO
from faults import Relay
from harness.check import eventually, expect, until
from harness.network import free_ports
from harness.process import Piped, environment
from servers import Etcd


def shares_locks_with_etcdctl(folder):
    etcd = Etcd(folder)
    actor = Actor(etcd.url)
    actor("session")
    actor("leader", "leader", "boss")
    theirs = Piped("etcdctl", etcd.command("elect", "app/boss", "them"), env=environment())
    theirs.await_line("them")
    until("we see their leader", lambda: (actor.view("leader")["value"] or {}).get("value"), "them")
    actor.fails("conflict", "", "try", "boss")
    actor.send("lock", "boss", "us")
    eventually("we are in the queue", lambda: len(etcd.entries("app/boss/")) == 2)
    waiter = Piped("etcdctl", etcd.command("lock", "app/boss"), env=environment())
    eventually("they are behind us", lambda: len(etcd.entries("app/boss/")) == 3)
    theirs.kill(signal.SIGINT)
    expect("the queue is fair", actor.reply()["code"], "ok")
    Piped("etcdctl", etcd.command("elect", "--listen", "app/boss"), env=environment()).await_line("us\n", str.__eq__)
    expect("they wait", waiter.said, [])
    actor("unlock", "boss")
    waiter.await_line("app/boss/")

    session = actor("session")
    actor("lock", "revoked")
    etcd.ctl("lease", "revoke", session)
    until("a revoked lease", lambda: actor.ask("holds", "revoked"), {"alive": False, "lost": True})


def resumes_after_compaction_and_restore(folder):
    etcd = Etcd(folder)
    etcd.set_instances("web", [ONE])
    etcd.stop()
    shutil.copytree(f"{folder}/etcd0", f"{folder}/backup")
    etcd.start()
    actor = Actor(etcd.url)
    actor("watch", "web", "web")
    actor("watch_prefix", "keys", "k/")
    actor.pause()
    etcd.stop()
    etcd.start()
    etcd.set_instances("web", [TWO, THREE])
    etcd.set_key("k/a", "1")
    etcd.ctl("compact", str(json.loads(etcd.ctl("put", "other", "1", "-w", "json"))["header"]["revision"]))
    actor.resume()
    actor.await_addresses("web", [TWO, THREE])
    until("the keys", lambda: values(actor.view("keys")), {"k/a": "1"})

    epoch = actor.view("web")["epoch"]
    etcd.stop()
    shutil.rmtree(f"{folder}/etcd0")
    shutil.copytree(f"{folder}/backup", f"{folder}/etcd0")
    etcd.start()
    actor.await_addresses("web", [ONE])
    expect("a lower revision begins an epoch", actor.view("web")["epoch"], epoch + 1)


def pages_and_skips_bad_records(folder):
    etcd = Etcd(folder)
    actor = Actor(etcd.url)
    for batch in range(25):
        actor("commit", *(f"put:many/{batch:02}{number:02}:v" for number in range(100)))
    expect("several pages", len(actor("list", "many/")["value"]), 2500)
    expect("a limit across pages", len(actor("keys", "many/", "", limit=1200)["value"]), 1200)

    etcd.ctl("put", "app/_services/web/broken", '{"Addr": 7}')
    actor.fails("invalid_argument", "app/_services/web/broken", "find", "web")
    etcd.ctl("put", "app/_services/web/plain", TWO)
    etcd.ctl("put", "app/_services/web/go", json.dumps({"Op": 0, "Addr": ONE, "Metadata": {"zone": "b", "n": 1}}))
    view = actor("watch", "web", "web")
    expect("the good records", (addresses(view), view["value"][0]["meta"]), ([ONE, TWO], {"zone": "b"}))
    actor.await_log("app/_services/web/broken")
    etcd.ctl("put", "app/_services/web/plain", "no address")
    actor.await_addresses("web", [ONE])
    etcd.ctl("put", "app/_services/web.\u00e9/1", THREE)
    expect("a longer name is another service", actor.found("web", all=1), [ONE])
    etcd.ctl("put", "/elsewhere/web/1", THREE)
    expect("another root", Actor(etcd.url + "?services=/elsewhere").found("web"), [THREE])

    actor.fails("failed_precondition", "the etcd backend does not support Put::flags", "put", "a", "1", flags=1)
    actor.fails("failed_precondition", "the etcd backend", "commit", "put:a:1", "require:a::5")
    actor.fails("failed_precondition", "the etcd backend", "add", "a", name="a", native=1)
    actor.fails("failed_precondition", "expected_body", "add", "a", name="a", http="http://127.0.0.1/", body="ok")
    actor.fails("invalid_argument", "a/b", "add", "a", name="a/b")


def keeps_registrations(folder):
    etcd = Etcd(folder)
    actor, successor = Actor(etcd.url), Actor(etcd.url)
    [port] = free_ports(1)
    with socket.create_server(("127.0.0.1", port)):
        actor("add", "api", name="api", port=port, tcp=f"127.0.0.1:{port}", lease=2000)
        until("its own address, once the check passes", lambda: actor.found("api"), [f"127.0.0.1:{port}"])
    until("the check fails", lambda: list(etcd.entries("app/")), ["app/_services/api.~down/127.0.0.1/api"])
    actor("add", "api", name="api", port=80, lease=2000)
    etcd.ctl("del", "--prefix", "app/")
    until("a deleted record returns", lambda: actor.found("api"), ["127.0.0.1:80"])
    actor.pause()
    until("the lease expires", lambda: successor.found("api"), [])
    actor.resume()
    until("it registers again", lambda: actor.found("api"), ["127.0.0.1:80"])

    successor("add", "api", name="api", port=81)
    actor("maintain", "api", "on")
    actor("deregister", "api")
    expect("a successor keeps the ID", actor.found("api"), ["127.0.0.1:81"])
    successor("keep", "api")
    successor.exit()
    expect("a released record has no lease", ["lease" in entry for entry in etcd.entries("app/").values()], [False])
    actor("add", "brief", name="brief", ttl=60000, remove_after=300)
    time.sleep(1)
    expect("a critical instance stays for at least a minute", len(actor.found("brief", all=1)), 1)

    etcd.stop()
    actor.fails("unavailable", etcd.hosts[0], "add", "late", name="late")
    actor.send("add", "patient", name="patient", port=80, timeout=60000)
    etcd.start()
    expect("a timeout waits for etcd", actor.reply()["code"], "ok")
    expect("only that one is there", (actor.found("patient"), actor.found("late", all=1)), (["127.0.0.1:80"], []))


def reports_failures_while_full(folder):
    etcd = Etcd(folder, flags=["--quota-backend-bytes=1000000"])
    actor = Actor(etcd.url)
    actor("add", "leased", name="web", port=80, function=1)
    actor("add", "unleased", name="web", port=81, function=1, lease=0)
    until("both pass", lambda: len(actor.found("web")), 2)
    eventually("etcd is full", lambda: actor.ask("put", "large", size=400_000)["code"] == "resource_exhausted")
    actor.ask("function", "fails")
    until("both leave", lambda: actor.found("web"), [], 10)


def reads_over_a_slow_link(folder):
    etcd = Etcd(folder)
    for number in range(3):
        Actor(etcd.url).run_once("put", f"large/{number}", "size=1000000")
    actor = Actor(f"etcd://{Relay(etcd.hosts[0], seconds_per_byte=2.5e-6).address}/app")
    expect("the keys", len(actor("list", "large/", timeout=18000)["value"]), 3)


def removes_critical_instances(folder):
    actor = Actor(Etcd(folder).url)
    actor("add", "brief", name="brief", ttl=60000, remove_after=300)
    until("the instance is removed", lambda: actor.found("brief", all=1), [], 90)
    actor.await_log("critical for too long")


def uses_tls_and_passwords(folder):
    etcd = Etcd(folder, tls=True)
    for words in ("user add root:secret", "role add root", "user grant-role root root", "user add app:p@ss/word", "role add app",
                  "user grant-role app app", "role grant-permission app --prefix readwrite app/open/",
                  "role grant-permission app --prefix readwrite app/_services/web/",
                  "role grant-permission app --prefix readwrite app/_services/web.~down/", "auth enable"):
        etcd.ctl(*words.split())
    etcd.flags.append("--user=root:secret")
    tls = f"?ca_file={etcd.certificate}&cert_file={etcd.certificate}&key_file={etcd.key}"
    with_user = etcd.url.replace("//", "//{}@").format

    Actor(etcd.url).fails("unavailable", "", "get", "open/a")
    Actor(etcd.url + "?tls=true").fails("unavailable", "certificate", "get", "open/a")
    Actor(with_user("app:wrong") + tls).fails("unauthenticated", "logging in as app", "get", "open/a")
    refused = Actor(with_user("app:p@ss/word") + tls, starts=False).started
    expect(
        "the error hides the password",
        "percent-encode" in refused["message"] and "word" not in refused["message"].replace("password", ""),
        seen=refused,
    )
    Actor(with_user("app:p%40ss%2Fword") + tls)("put", "open/a", "1")

    password = pathlib.Path(folder, "password")
    password.write_text("p@ss/word\n")
    actor = Actor(f"{with_user('app')}{tls}&password_file={password}", f"{folder}/views")
    actor("watch_key", "key", "open/a")
    actor.fails("permission_denied", "app/closed", "get", "closed")
    actor.fails("permission_denied", "app/closed", "put", "closed", "1")
    actor("session")
    actor.fails("permission_denied", "app/closed", "lock", "closed")
    actor("lock", "open/lock")
    actor("add", "web", name="web", port=80)
    actor.fails("permission_denied", "app/_services/db", "add_two", "web", "db", name="web", second_name="db", port=81)
    until("the batch is rolled back to the earlier registration", lambda: actor.found("web"), ["127.0.0.1:80"])

    subprocess.run(etcd.command("user", "passwd", "app", "--interactive=false"), input="new\n", text=True, check=True,
                   capture_output=True, env=environment())
    key = pathlib.Path(etcd.key)
    key.rename(f"{key}.away")  # must not hold back the password
    password.write_text("new")
    eventually("a refused login rereads the file", lambda: actor.ask("put", "open/a", "2")["code"] == "ok")
    pathlib.Path(f"{key}.away").rename(key)
    actor("reload")

    actor("add", "web", name="web", port=80, function=1, lease=2000)
    until("the instance", lambda: actor.found("web"), ["127.0.0.1:80"])
    etcd.ctl("role", "grant-permission", "app", "--prefix", "read", "app/_services/web/")
    actor.ask("function", "fails")
    until("a failed instance leaves without the permission to write", lambda: actor.found("web"), [])
    etcd.stop()
    etcd.start()
    actor("put", "open/a", "3")
    until("the watch logs in again", lambda: actor.view("key")["value"]["value"], "3")

    etcd.ctl("role", "revoke-permission", "app", "--prefix", "app/open/")
    etcd.stop()
    etcd.start()
    eventually(
        "the watch is refused",
        lambda: any(error["code"] == "permission_denied" for error in actor.ask("latest", "key")["errors"]),
    )
    actor.exit()
    etcd.stop()
    Actor(f"{with_user('app')}{tls}&password_file={password}", f"{folder}/views").fails(
        "unavailable", "", "watch_key", "k", "open/a"
    )


def moves_between_members(folder):
    etcd = Etcd(folder, members=3)
    etcd.set_instances("web", [ONE])
    actor = Actor(etcd.url)
    actor("watch", "web", "web")
    actor("session", ttl=12000)
    actor("lock", "job")
    etcd.processes[0].process.send_signal(signal.SIGSTOP)
    eventually(
        "the others write",
        lambda: (
            subprocess.run(
                etcd.command("put", "app/_services/web/2", TWO, hosts=etcd.hosts[1:]), capture_output=True, env=environment()
            ).returncode
            == 0
        ),
    )
    actor.await_addresses("web", [ONE, TWO])
    etcd.processes[0].process.send_signal(signal.SIGCONT)
    time.sleep(5)
    expect("the lock outlives its member", actor.ask("holds", "job")["alive"])

    etcd.processes[0].kill()
    etcd.processes[2].kill()
    expect("a member without a quorum", actor.await_stale("web", 30)["code"], "unavailable")
    expect("a write", actor.ask("put", "a", "1", timeout=2000)["code"] in ("unavailable", "unknown_outcome"))
    etcd.processes[2].start()
    actor.await_addresses("web", [ONE, TWO], 30)


def shares_records_with_the_go_client(folder):
    etcd = Etcd(folder)
    actor = Actor(etcd.url)
    actor("add", "web-1", name="web", address="192.0.2.1", port=80, zone="a")
    actor("add", "web-2", name="web", address="2001:db8::2", port=80)
    resolver = Piped(
        "etcd_peer", ["etcd_peer", etcd.hosts[0], "resolve", "app/_services/web"], stdin=subprocess.PIPE, env=environment()
    )
    resolver.await_line(f"resolved {ONE},[2001:db8::2]:80\n")
    actor("maintain", "web-2", "on")
    resolver.await_line(f"resolved {ONE}\n")
    subprocess.run(["etcd_peer", etcd.hosts[0], "register", "app/_services/web/go", THREE], check=True, env=environment())
    expect("its registration", actor.found("web"), [ONE, THREE])


CASES = [shares_locks_with_etcdctl, resumes_after_compaction_and_restore, pages_and_skips_bad_records, keeps_registrations,
         reports_failures_while_full, reads_over_a_slow_link]
CLUSTERS = [uses_tls_and_passwords, moves_between_members]
LONG = [shares_records_with_the_go_client, removes_critical_instances]
