"""The manual's disaster drill: a secured cluster backs up to object storage, is destroyed, and is rebuilt with the same answers.
The audit log and the web interface then show who deleted a key. Needs root, Chromium and ui/install.

    tests/e2e/with_moto.sh tests/e2e/drill.py
"""

import json
import os
import pathlib
import re
import shutil

from harness.agent import DAEMON, ROOT
from harness.check import expect, until
from harness.cluster import SERVERS, call, run, start_agent, wait_for
from harness.process import run as command
from harness.s3 import Bucket

FIRST = SERVERS[0]
ANSWERS = ("kv/?recurse", "kv-history/versions/app/?recurse", "catalog/service/web", "acl/policies", "config/service-defaults",
           "connect/ca/roots", "connect/intentions", "protection")


def example(page, opening):
    """The first HCL block of a page of the manual that starts like this."""
    return re.search(rf"```hcl\n({opening}.*?)```", pathlib.Path(ROOT, "docs/operators", page).read_text(), re.S)[1]


def management_token():
    return pathlib.Path("cluster/management.token").read_text().strip()


def cli(*arguments, token=None):
    return command(DAEMON, *arguments, CONSUL_HTTP_ADDR=f"{FIRST}:8500", CONSUL_HTTP_TOKEN=token or management_token())


def start_servers(bucket):
    storage = example("backup.md", "snapshot_s3").replace("example-backups", bucket.name)
    credentials = json.dumps({"snapshot_s3": bucket.settings(), "snapshot_interval": "1s", "snapshot_retain": 3})
    pathlib.Path("storage.hcl").write_text(storage)
    pathlib.Path("credentials.json").write_text(credentials)
    processes = []
    for number, address in enumerate(SERVERS, 1):
        name = f"server-{number}"
        audit = example("audit.md", "audit").replace("/var/lib/discoveryd", os.path.abspath(name))
        processes.append(start_agent(name, address, f"-config-dir=cluster/{name}", "-config-file=storage.hcl",
                                     "-config-file=credentials.json", f"-hcl={audit}", "-ui"))
    wait_for("a healthy cluster",
             lambda: (call(FIRST, "operator/autopilot/health", token=management_token()) or {}).get("FailureTolerance"))
    return processes


def fill():
    """Returns the token that deletes keys."""
    token = management_token()
    cli("acl", "policy", "create", "-name=app", '-rules=key_prefix "app/" { policy = "write" }')
    cleaner = json.loads(cli("acl", "token", "create", "-description=cleanup-job", "-policy-name=app", "-format=json"))
    until("all servers have reported their feature level", lambda: cli("kv", "history-policy", "set", "app/") is not None)
    for key in ("password", "port", "name"):
        cli("kv", "put", f"app/{key}", f"value of {key}")
    assert call(FIRST, "catalog/register", {"Node": "host", "Address": "192.0.2.1", "Service": {"Service": "web"}}, token=token)
    assert call(FIRST, "config", {"Kind": "service-defaults", "Name": "web", "Protocol": "http"}, token=token)
    cli("intention", "create", "-allow", "web", "db")
    cli("protection", "set", "-threshold=0.5", "web")
    cli("kv", "delete", "app/password", token=cleaner["SecretID"])
    return cleaner


def answers():
    found = {path: call(FIRST, path, token=management_token()) for path in ANSWERS}
    expect("empty answers", [path for path, answer in found.items() if not answer], [])
    return found


def download(bucket):
    """The latest archive, and its index."""
    keys = sorted(bucket.keys("production/"), key=lambda key: key.split("-")[2])
    if not keys:
        return None, 0
    pathlib.Path("backup.snap").write_bytes(bucket.read(keys[-1]))
    return keys[-1], json.loads(command(DAEMON, "snapshot", "inspect", "-format=json", "backup.snap"))["Meta"]["Index"]


def audited_deletions():
    rows = [json.loads(line) for line in pathlib.Path("server-1/audit/audit.json").read_text().splitlines()]
    return [(row["target"], row["accessor"]) for row in rows if row["operation"] == "kv.delete"]


def scenario():
    bucket = Bucket(".")
    command(DAEMON, "secure", "cluster", *SERVERS)
    servers = start_servers(bucket)
    cleaner = fill()
    before = answers()
    deleted_at = call(FIRST, "kv-history/versions/app/password", token=management_token())[0]["Index"]
    wait_for("a backup with the deletion", lambda: download(bucket)[1] >= deleted_at)
    until("the audit log", audited_deletions, [("app/password", cleaner["AccessorID"])])

    for process in servers:
        process.kill()
        process.wait()
    for number in (1, 2, 3):
        shutil.rmtree(f"server-{number}")
    os.remove("backup.snap")
    archives = set(bucket.keys())

    # Even with the old settings, the empty cluster's backups must not displace the old ones.
    download(bucket)
    start_servers(bucket)
    for round_ in range(5):
        known = set(bucket.keys())
        cli("kv", "put", "empty", str(round_))
        wait_for("another backup", lambda known=known: any(key.endswith("server-1.snap") for key in set(bucket.keys()) - known))
    expect("lost archives", archives - set(bucket.keys()), set())
    cli("snapshot", "restore", "backup.snap")
    until("the same answers", answers, before)
    wait_for("a silent doctor", lambda: call(FIRST, "operator/doctor", token=management_token()) and not [
        finding for finding in call(FIRST, "operator/doctor", token=management_token())["Findings"]
        if finding["Severity"] != "advice" and finding["Check"] != "disk"])

    cli("kv", "delete", "app/port", token=cleaner["SecretID"])
    until("the new audit log", audited_deletions, [("app/port", cleaner["AccessorID"])])
    shown = command("node", f"{ROOT}/tests/ui/show_deletion.mjs", f"http://{FIRST}:8500", "app/password", "cleanup-job",
                    CONSUL_HTTP_TOKEN=management_token())
    expect("the web interface", f"Deleted by cleanup-job {cleaner['AccessorID']}" in shown, seen=shown)


if __name__ == "__main__":
    run(scenario)
