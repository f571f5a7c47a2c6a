"""Scheduled backups to a directory and to moto, also through a proxy that fails, corrupts and refuses.

Run it with backups.sh [CASE...]. All servers listen on loopback in a network namespace of the test's own.
"""

import gzip
import http.server
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import sys
import threading
import time
import urllib.parse

from harness.agent import DAEMON, Agent
from harness.check import Run, eventually, expect, until, workspace
from harness.network import enter_own_namespaces, request
from harness.process import run
from harness.s3 import ACTIONS, REGION, Bucket

MIB = 1 << 20


class Server(Agent):
    """A cluster of one. Starting it again with the same name keeps its data and its log."""

    def __init__(self, name, *flags, node="n1", **settings):
        settings = {"snapshot_interval": "1s", "telemetry": {"prometheus_retention_time": "1s", "disable_hostname": True},
                    **settings}
        pathlib.Path(f"{name}.json").write_text(json.dumps(settings))
        arguments = ["-server", *(flags or ["-bootstrap"]), f"-node={node}", f"-data-dir={name}", f"-config-file={name}.json"]
        super().__init__([*arguments, "-log-level=trace"], pathlib.Path(f"{name}.log"))

    def metric(self, name):
        text = self.ask("GET", "/v1/agent/metrics?format=prometheus").text
        return float(re.search(rf"^consul_snapshot_{name} (\S+)", text, re.M)[1])

    def saved(self):
        return re.findall(r"saved a snapshot to (.*)", self.log.read_text())

    def await_log(self, text):
        eventually(f"{text!r} in {self.log}", lambda: text in self.log.read_text(), 60)

    def change(self):
        return self.ask("PUT", "/v1/kv/clock", time.time())

    def await_backups(self, count=1):
        """Changes the state until there are so many new backups."""
        wanted = len(self.saved()) + count
        eventually("backups", lambda: self.change() and len(self.saved()) >= wanted, 60, 0.2)

    def await_failures(self, count):
        wanted = self.metric("failures") + count
        eventually("failures", lambda: self.change() and self.metric("failures") >= wanted, 60, 0.2)

    def fill(self, mebibytes):
        for at in range(4 * mebibytes):
            expect("put", request("127.0.0.1", "PUT", f"/v1/kv/noise/{at}", os.urandom(MIB // 4), port=self.port).status, 200)

    def cli(self, group, command, *arguments):
        return run(DAEMON, group, command, f"-http-addr=127.0.0.1:{self.port}", *arguments)


class Proxy:
    """Forwards to moto. `fault(method, path, forward)` may return a response of its own: status, headers and body."""

    def __init__(self, bucket, tls=None):
        self.fault, self.seen = None, []
        proxy = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def handle_any(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                proxy.seen.append((self.command, self.path, len(body)))
                path = re.sub(r"^http://[^/]*", "", self.path)

                def forward():
                    reply = request("127.0.0.1", self.command, path, body, dict(self.headers), port=bucket.port)
                    return reply.status, dict(reply.headers), reply.body

                fault = proxy.fault
                status, headers, content = (fault and fault(self.command, path, forward)) or forward()
                self.send_response_only(status)
                for name, value in {**headers, "Content-Length": len(content)}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(content)

            do_GET = do_PUT = do_POST = do_DELETE = handle_any  # noqa: N815

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.handle_error = lambda *_: None  # agents are killed in the middle of requests
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"


def s3_error(status, code, message="refused", **headers):
    return status, headers, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


def reads_object(method, path):
    return method == "GET" and path.endswith(".snap")


def time_of(name):
    return int(re.search(r"dc1-(\d+)-", name)[1])


def settings(_):
    s3 = {"bucket": "backups", "access_key_id": "id", "secret_access_key": "top-SECRET"}
    wrong = [({"snapshot_interval": value}, "snapshot_interval") for value in ("0s", "-1h", "500ms", "9000h", "soon")]
    wrong += [({"snapshot_retain": -1}, "snapshot_retain"), ({"snapshot_s3": s3, "snapshot_dir": "d"}, "snapshot_dir"),
              ({"snapshot_s3": s3, "server": False}, "server = true"), ({"snapshot_s3": {"region": "r"}}, "snapshot_s3.bucket")]
    for key, value in [("bucket", "s3://b"), ("bucket", "a/b"), ("bucket", ".."), ("region", "EU West"), ("endpoint", "ftp://h"),
                       ("endpoint", "https://u:top-SECRET@h"), ("key_prefix", "/a"), ("key_prefix", "a//b"),
                       ("key_prefix", "a/../b"), ("key_prefix", "a\n"), ("key_prefix", "a" * 600), ("access_key_id", ""),
                       ("secret_access_key", ""), ("secret_access_key", ["top-SECRET", "b"]),
                       ("secret_access_key", "top-SECRET\n"),
                       ("server_side_encryption", "rot13"), ("kms_key", "a b"), ("force_path_style", "maybe")]:
        wrong.append(({"snapshot_s3": {**s3, key: value}}, key))
    wrong.append(({"snapshot_s3": {**s3, "endpoint": "http://127.0.0.1", "ca_file": "ca.pem"}}, "ca_file"))

    def validate(config):
        pathlib.Path("check.json").write_text(json.dumps({"server": True, "data_dir": "d", "bind_addr": "127.0.0.1", **config}))
        return subprocess.run([DAEMON, "validate", "check.json"], capture_output=True, text=True)

    for config, name in wrong:
        done = validate(config)
        expect(f"{config} is refused by name", done.returncode == 1 and name in done.stderr, seen=done.stderr)
        expect("no secret is shown", "SECRET" not in done.stderr, seen=done.stderr)
    done = validate({"snapshot_s3": {**s3, "endpoint": "http://s3.test"}})
    expect("plain HTTP gets a warning", done.returncode == 0 and "unencrypted" in done.stderr, seen=done.stderr)


def directory(_):
    server = Server("hourly", snapshot_dir="hourly-backups", snapshot_interval="1h")
    server.await_log("saved a snapshot")
    expect("the interval", server.metric("interval"), 3600)
    server.kill()
    server = Server("hourly", snapshot_dir="hourly-backups", snapshot_interval="1h")
    until("the last success after a restart", lambda: server.metric("last_success"), time_of(server.saved()[0]))
    expect("waiting for the first leader is no failure", server.metric("failures"), 0)
    server.kill()

    def restart():
        server = Server("restless", snapshot_dir="restless-backups", snapshot_interval="4s", snapshot_retain=2)
        time.sleep(2.5)  # the length of one life is the subject of the test
        server.kill(signal.SIGTERM)
        return len(server.saved()) >= 3 and server.saved()

    saved = eventually("backups of a server that restarts more often than the interval", restart, 60)
    expect("restarts do not shorten the interval", time_of(saved[2]) - time_of(saved[1]) >= 4, seen=saved)
    expect("retention", sorted(map(str, pathlib.Path("restless-backups").glob("*.snap")))[-2:], saved[-2:])
    expect("retention", not os.path.exists(saved[0]))


def retention(bucket):
    prefix = "a b+c/é%20&/"
    foreign = [prefix + name for name in ("discovery-dc1-1600000000.snap", "discovery-dc1-1600000000-n1.snap.keep", "notes",
                                          "discovery-dc2-1600000000-n%2B1.snap", "discovery-dc1-old/1600000000-n%2B1.snap",
                                          *(f"discovery-dc1-150000000{at}-other-n%2B1.snap" for at in range(9)))]
    foreign.append("discovery-dc1-1600000000-n%2B1.snap")
    earlier = [f"{prefix}discovery-dc1-160000000{at}-n%2B1.snap" for at in range(7)]
    for key in foreign + earlier:
        bucket.write(key, b"no archive")
    target = bucket.settings(key_prefix=prefix[:-1], kms_key="alias/backups")
    server = Server("rotating", node="n+1", snapshot_s3=target, snapshot_retain=2)
    server.await_backups(3)

    def newest(count):
        return [url.removeprefix("s3://backups/") for url in server.saved()[-count:]]

    def stored_keys():
        return set(bucket.keys("a b") + bucket.keys("discovery"))

    eventually("backups from before the data directory stay", lambda: stored_keys() == {*foreign, *earlier, *newest(2)})
    server.kill(signal.SIGTERM)
    pathlib.Path("rotating/backup-epoch").write_text("1")
    pathlib.Path("rotating/backup-index").unlink()  # as after an upgrade
    foreign.append(earlier.pop())
    for key in earlier:
        bucket.write(key, bucket.read(newest(1)[0]))
    server = Server("rotating", node="n+1", snapshot_s3=target, snapshot_retain=2)
    server.await_backups(2)
    eventually("only this server's old backups are deleted", lambda: stored_keys() == {*foreign, *newest(2)})
    stored = bucket.client.get_object(Bucket=bucket.name, Key=newest(1)[0])
    expect("encryption", (stored["ServerSideEncryption"], stored["SSEKMSKeyId"]), ("aws:kms", "alias/backups"))
    expect("failures", server.metric("failures"), 0)
    shown = server.get("/v1/agent/self")
    expect("the bucket is shown", shown["DebugConfig"]["SnapshotS3"]["Bucket"], "backups")
    expect("the secret is not", bucket.secret_access_key not in json.dumps(shown))


def restart_and_restore(bucket):
    hourly = {"snapshot_s3": bucket.settings(key_prefix="restart", server_side_encryption=True), "snapshot_interval": "1h"}
    server = Server("restarted", **hourly)
    server.await_log("saved a snapshot")
    server.put("/v1/kv/color", "blue")
    server.kill()
    server = Server("restarted", **hourly)
    (first,) = bucket.keys("restart/")
    until("the last success after a restart", lambda: server.metric("last_success"), time_of(first))
    expect("encryption", bucket.client.get_object(Bucket=bucket.name, Key=first)["ServerSideEncryption"], "AES256")
    server.kill()
    bucket.write(first, bucket.read(first)[:-1])
    server = Server("restarted", **hourly)
    server.await_log("the stored archive is damaged")
    until("a damaged backup is replaced at once", lambda: len(server.saved()), 2)
    server.kill()
    pathlib.Path("fetched.snap").write_bytes(bucket.read(bucket.keys("restart/")[-1]))
    fresh = Server("fresh")
    eventually("a leader", lambda: fresh.get("/v1/status/leader"))
    fresh.cli("snapshot", "restore", "fetched.snap")
    expect("the restored value", fresh.cli("kv", "get", "color"), '"blue"\n')


def multipart(bucket):
    proxy = Proxy(bucket)
    server = Server("large")
    server.fill(12)
    server.kill()
    target = {"snapshot_s3": bucket.settings(endpoint=proxy.endpoint, key_prefix="large"), "snapshot_retain": 1}
    foreign = "large/discovery-dc1-1600000000-n2.snap"
    bucket.client.create_multipart_upload(Bucket=bucket.name, Key=foreign)

    reached, release = threading.Event(), threading.Event()
    proxy.fault = lambda _, path, __: "partNumber=2" in path and (reached.set() or release.wait()) and s3_error(500, "Late")
    server = Server("large", **target)
    expect("the second part is sent", reached.wait(60))
    server.put("/v1/kv/while-storage-hangs", 1)
    expect("the agent stops while storage hangs, with the status of one that has not left", server.end(signal.SIGTERM), 1)
    release.set()
    expect("unfinished uploads", len(bucket.uploads()), 2)

    proxy.fault = None
    server = Server("large", **target)
    server.await_log("saved a snapshot")
    until("only this server's unfinished upload is aborted", bucket.uploads, [foreign])
    expect("the largest request", 5 * MIB <= max(size for *_, size in proxy.seen) < 6 * MIB)

    for fault, error in ((lambda _, path, __: "partNumber=2" in path and s3_error(400, "EntityTooLarge"), "UploadPart: HTTP 400"),
                         (lambda method, path, _: method == "POST" and "uploadId" in path and s3_error(200, "InternalError"),
                          "CompleteMultipartUpload: HTTP 200: InternalError")):
        proxy.fault = fault
        server.await_failures(1)
        server.await_log(error)
    proxy.fault = lambda method, path, _: method == "POST" and s3_error(403, "AccessDenied")
    server.await_log("CreateMultipartUpload: HTTP 403")
    expect("failed uploads are aborted", bucket.uploads(), [foreign])
    (kept,) = bucket.keys("large/")
    pathlib.Path("large.snap").write_bytes(bucket.read(kept))
    expect("the archive", json.loads(run(DAEMON, "snapshot", "inspect", "-format=json", "large.snap"))["TotalSize"] > 12 * MIB)


def faulty_storage(bucket):
    proxy = Proxy(bucket)
    server = Server("faulty", snapshot_s3=bucket.settings(endpoint=proxy.endpoint, key_prefix="faulty"), snapshot_retain=1)
    server.await_backups()
    earlier = server.ask("GET", "/v1/snapshot").body

    busy = iter([s3_error(503, "SlowDown")] * 2)
    proxy.fault = lambda method, *_: method == "PUT" and next(busy, None)
    server.await_backups(2)
    expect("a retry hides a brief outage", (next(busy, None), server.metric("failures")), (None, 0))

    def flip(forward):
        status, headers, body = forward()
        return status, headers, body[:200] + bytes([body[200] ^ 1]) + body[201:]

    for error, on_read in (("the stored archive is damaged", flip),
                           ("differs from what was uploaded", lambda _: (200, {}, earlier)),
                           ("not the requested range", lambda _: (206, {"Content-Range": "bytes 5-9/10"}, b"12345")),
                           ("s3:GetObject", lambda _: s3_error(403, "AccessDenied"))):
        proxy.fault = lambda method, path, forward, on_read=on_read: reads_object(method, path) and on_read(forward)
        server.await_failures(1)
        good, succeeded = server.saved()[-1].removeprefix("s3://backups/"), server.metric("last_success")
        server.await_failures(1)
        expect("the cause is logged", error in server.log.read_text(), seen=error)
        if on_read is flip:
            until("the good backup stays, and the damaged one goes", lambda: bucket.keys("faulty/"), [good])
        expect("the good backup stays", good in bucket.keys("faulty/"))
        expect("the last success", server.metric("last_success"), succeeded)

    proxy.fault = lambda method, *_: method == "DELETE" and s3_error(403, "AccessDenied")
    server.await_backups(2)
    server.await_log("s3:DeleteObject")
    proxy.fault = None
    server.await_backups()
    until("retention catches up", lambda: len(bucket.keys("faulty/")), 1)


def unknown_outcomes(bucket):
    proxy = Proxy(bucket)
    proxy.fault = lambda method, path, _: reads_object(method, path) and s3_error(503, "SlowDown")
    server = Server("unsure", snapshot_s3=bucket.settings(endpoint=proxy.endpoint, key_prefix="unsure"), snapshot_interval="1h")
    server.await_log("failed to save")
    keys = bucket.keys("unsure/")
    expect("an upload that cannot be read back stays", len(keys), 1)
    proxy.fault = None
    until("it counts once it is read", lambda: server.metric("last_success"), time_of(keys[0]), within=90)
    expect("it is not uploaded again", bucket.keys("unsure/"), keys)


def answers_to_writes(bucket):
    def lost(forward):
        forward()
        return s3_error(500, "InternalError")

    def padded(forward):
        status, headers, body = forward()
        return status, headers, b" \n " + body

    def check(name, answers):
        proxy, remaining = Proxy(bucket), list(answers)

        def fault(method, path, forward):
            creates = (method == "PUT" and path.endswith(".snap")) or (method == "POST" and "uploadId" in path)
            return creates and remaining and remaining.pop(0)(forward)

        proxy.fault = fault
        server = Server("writer", snapshot_s3=bucket.settings(endpoint=proxy.endpoint, key_prefix=name), snapshot_interval="1h")
        server.await_log(f"saved a snapshot to s3://backups/{name}/")
        expect(name, (remaining, server.metric("failures"), len(bucket.keys(f"{name}/"))), ([], 0, 1))
        server.kill()

    check("lost-put", [lost])
    server = Server("writer")
    server.fill(6)
    server.kill()
    check("late-errors", [lambda _: s3_error(200, "InternalError"), lambda _: (200, {}, b"  "), padded])
    check("lost-completion", [lost, lambda _: s3_error(404, "NoSuchUpload")])
    check("unconditional", [lambda _: s3_error(501, "NotImplemented")])


def shared_target(bucket):
    for kind, target, stored in (("dir", "shared", lambda: [str(path) for path in pathlib.Path("shared").glob("*.snap")]),
                                 ("s3", bucket.settings(key_prefix="shared"),
                                  lambda: [f"s3://backups/{key}" for key in bucket.keys("shared/")])):
        survivor, lost = (Server(f"{kind}-{at}", snapshot_retain=2, **{f"snapshot_{kind}": target}) for at in range(2))
        eventually("both save", lambda a=survivor, b=lost: a.change() and b.change() and len(b.saved()) >= 3, 60, 0.2)
        lost.kill()
        survivor.await_backups(4)
        expect("the lost cluster's last backup stays", lost.saved()[-1] in stored())
        expect("no name is used twice", set(lost.saved()) & set(survivor.saved()), set())
        until("own backups expire", lambda server=survivor, stored=stored: len(set(stored()) & set(server.saved())), 2)
        survivor.await_log("give each cluster its own target")
        archive = survivor.ask("GET", "/v1/snapshot").body
        survivor.kill()

    proxy, taken = Proxy(bucket), []

    def take_name(method, path, _):
        if method == "PUT" and not taken:
            taken.append(path.removeprefix("/backups/"))
            bucket.write(taken[0], archive)

    proxy.fault = take_name
    Server("late", snapshot_s3=bucket.settings(endpoint=proxy.endpoint, key_prefix="race"), snapshot_retain=1).await_backups(2)
    expect("an archive that appears after the listing is not replaced", bucket.read(taken[0]) == archive)


def small_disk(_):
    os.mkdir("small")
    run("mount", "-t", "tmpfs", "-o", "size=240m", "tmpfs", "small")
    run("fallocate", "-l", "185M", "small/other")
    server = Server("small", snapshot_dir="small/backups")
    server.await_backups(2)  # small archives need no quarter of the disk
    server.kill()
    run("umount", "small")
    run("mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", "small")
    server = Server("small", snapshot_dir="small/backups")
    server.fill(4)
    for _ in range(24):
        server.await_backups()
    server.fill(4)
    expect("failures", server.metric("failures"), 0)
    expect("a quarter of the disk is free", shutil.disk_usage("small").free > 24 * MIB)
    server.kill()
    server = Server("small", snapshot_dir="small/backups", snapshot_interval="1h")
    eventually("the schedule resumes", lambda: server.metric("last_success") > 0, 60)
    pathlib.Path("small/backups").rename("small/hidden")
    pathlib.Path("small/other").write_bytes(bytes(shutil.disk_usage("small").free - 16 * MIB))
    time.sleep(3)  # the check must outlast a disk that cannot be measured
    pathlib.Path("small/hidden").rename("small/backups")
    eventually("space is also freed between backups", lambda: shutil.disk_usage("small").free > 24 * MIB, 60)
    server.kill()
    run("umount", "small")


def blocked_directory(_):
    pathlib.Path("blocker").touch()
    server = Server("blocked", snapshot_dir="blocker/backups")
    server.await_log("failed to save a snapshot to snapshot_dir")
    os.remove("blocker")
    server.await_backups()
    server.kill()
    pathlib.Path("blocked/backup-epoch").write_text("damaged")
    Server("blocked", snapshot_dir="blocker/backups").await_backups()
    expect("the epoch is rewritten", pathlib.Path("blocked/backup-epoch").read_text().isdigit())


def rebuild(_):
    old = Server("old")
    old.put("/v1/kv/color", "blue")
    old.cli("snapshot", "save", "old.snap")
    server = Server("rebuilt", snapshot_dir="backups", snapshot_interval="1h", snapshot_retain=1)
    server.await_log("saved a snapshot")
    server.cli("snapshot", "restore", "old.snap")
    until("a backup follows the restore", lambda: len(server.saved()), 2)
    expect("it has the restored state", b"blue" in gzip.decompress(pathlib.Path(server.saved()[1]).read_bytes()))
    server.cli("snapshot", "restore", "old.snap")
    until("the state before both restores stays", lambda: [os.path.exists(path) for path in server.saved()], [True, False, True])
    server.cli("snapshot", "restore", "old.snap")
    server.kill()
    server = Server("rebuilt", snapshot_dir="backups", snapshot_interval="1h", snapshot_retain=1)
    until("a backup follows despite a restart", lambda: len(server.saved()), 4)
    time.sleep(1)
    expect("the protection outlasts the restart", os.path.exists(server.saved()[0]))


def client_agent(_):
    def back_up(server):
        server.put(f"/v1/agent/join/127.0.0.1:{client.get('/v1/agent/self')['Member']['Port']}")
        wanted = client.log.read_text().count("saved a snapshot") + 4
        eventually("backups", lambda: server.change() and client.log.read_text().count("saved a snapshot") >= wanted, 90, 0.2)
        server.kill()

    def start_client():
        return Agent(["-node=c", "-data-dir=c", '-hcl=snapshot_dir="b" snapshot_interval="1s" snapshot_retain=2'],
                     pathlib.Path("c.log"), serf_lan=8301)

    client = start_client()
    back_up(Server("lost"))
    until("its backups expire", lambda: len(os.listdir("b")), 2)
    client.kill()
    client = start_client()
    back_up(Server("new", node="n2"))
    until("those of the lost cluster stay", lambda: len(os.listdir("b")), 4)


def refusals(bucket):
    proxy = Proxy(bucket)
    reader_id, reader_secret = bucket.add_user("reader", [action for action in ACTIONS if action != "s3:PutObject"])
    echo = f"{bucket.secret_access_key} {urllib.parse.quote(bucket.secret_access_key, safe='')}\n[ERROR] forged"
    listing = (b"<ListBucketResult><IsTruncated>true</IsTruncated>"
               b"<NextContinuationToken>t</NextContinuationToken></ListBucketResult>")
    cases = [({"endpoint": "http://127.0.0.1:1"}, None, "connection refused"),
             ({"bucket": "missing"}, None, "create the bucket"),
             ({"access_key_id": "unknown"}, None, "check the access key ID"),
             ({"secret_access_key": "wrong-SECRET"}, None, "check the secret access key"),
             ({"access_key_id": reader_id, "secret_access_key": reader_secret}, None, "need the permission s3:PutObject"),
             ({"access_key_id": "", "secret_access_key": ""}, None, "no credentials are set"),
             ({}, s3_error(301, "PermanentRedirect", **{"x-amz-bucket-region": "us-west-2"}), f"us-west-2, not {REGION}"),
             ({}, s3_error(403, "RequestTimeTooSkewed"), "correct this host's clock"),
             ({}, s3_error(400, "Quoting", echo), "Quoting: *** *** [ERROR] forged"),
             ({}, (200, {}, b"<html>a web server</html>"), "check that the endpoint serves the S3 API"),
             ({}, (200, {}, listing), "no new continuation token")]
    for at, (changes, response, error) in enumerate(cases):
        proxy.fault = lambda *_, response=response: response
        server = Server(f"refused-{at}", snapshot_s3=bucket.settings(endpoint=proxy.endpoint, key_prefix="no") | changes)
        server.await_log(error)
        until("the metrics", lambda server=server: (server.metric("failures") > 0, server.metric("last_success")), (True, 0))
        server.kill()
        expect("no secret is logged", reader_secret not in server.log.read_text())


def transports(bucket):
    run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=s3", "-keyout", "s3.key", "-out", "s3.pem",
        "-addext", "subjectAltName=IP:127.0.0.1")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain("s3.pem", "s3.key")
    target = bucket.settings(endpoint=Proxy(bucket, tls).endpoint, key_prefix="tls")
    Server("trusting", snapshot_s3={**target, "ca_file": "s3.pem"}).await_log("saved a snapshot")
    Server("distrusting", snapshot_s3=target).await_log("failed to verify certificate")

    # The endpoint, region and role come from the environment, and an HTTP proxy shows the bucket in the host name.
    proxy = Proxy(bucket)
    role = {"AccessKeyId": bucket.access_key_id, "SecretAccessKey": bucket.secret_access_key}
    proxy.fault = lambda _, path, __: path == "/role" and (200, {}, json.dumps(role).encode())
    variables = {"AWS_REGION": REGION, "HTTP_PROXY": proxy.endpoint,
                 "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{proxy.endpoint}/role"}
    for name, path_style, url in (("hosted", False, "http://backups.s3.test/"), ("path", True, "http://storage/backups/")):
        variables["AWS_ENDPOINT_URL_S3"] = "http://storage" if path_style else "http://s3.test"  # moto guesses the style
        os.environ.update(variables)
        server = Server(name, snapshot_s3={"bucket": "backups", "key_prefix": name, "force_path_style": path_style})
        for variable in variables:
            del os.environ[variable]
        server.await_log("saved a snapshot")
        expect(f"the URL of {name}", any(path.startswith(url + name) for _, path, _ in proxy.seen), seen=proxy.seen)


def main():
    cases = {case.__name__: case for case in (settings, directory, retention, restart_and_restore, multipart, faulty_storage,
                                              unknown_outcomes, answers_to_writes, shared_target, small_disk,
                                              blocked_directory, rebuild, client_agent, refusals, transports)}
    enter_own_namespaces()
    os.environ["MOTO_S3_DEFAULT_MAX_KEYS"] = "5"  # so that listings have pages
    with workspace() as folder:
        os.chdir(folder)
        bucket = Bucket(folder)
        with Run.cleanup.pop_all():  # moto outlives the cases
            for name in sys.argv[1:] or cases:
                began = time.monotonic()
                with workspace() as own:
                    os.chdir(own)
                    cases[name](bucket)
                    for log in pathlib.Path().glob("*.log"):
                        text = log.read_text()
                        expect(f"no secret in {log}", "SECRET" not in text and bucket.secret_access_key not in text)
                print(f"backups: ok: {name} ({time.monotonic() - began:.0f} s)", flush=True)


if __name__ == "__main__":
    main()
