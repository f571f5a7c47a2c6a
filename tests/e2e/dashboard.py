#!/usr/bin/env python3
"""The alert rules pass their tests, and every query of the dashboard returns data from a Prometheus that scrapes a cluster.

    tests/e2e/dashboard.py DIRECTORY      which holds prometheus and promtool
"""

import json
import math
import os
import pathlib
import subprocess
import sys
import urllib.parse

from harness.agent import DAEMON, ROOT
from harness.check import until
from harness.cluster import SERVERS, call, healthy_leader, run, spawn, start_server
from harness.network import attempt

PROGRAMS = os.path.abspath(sys.argv[1])
CONFIG = """-hcl=
telemetry { prometheus_retention_time = "10m" disable_hostname = true }
snapshot_dir = "backups"
snapshot_interval = "5s"
tls { defaults {
  ca_file = "consul-agent-ca.pem"
  cert_file = "dc1-server-consul-0.pem"
  key_file = "dc1-server-consul-0-key.pem"
} }"""
AUDIT = '-hcl=audit {{ enabled = true sink "file" {{ type = "file" format = "json" path = "audit-{}.json" }} }}'


def start_prometheus():
    job = {"job_name": "dc1", "metrics_path": "/v1/agent/metrics", "params": {"format": ["prometheus"]},
           "static_configs": [{"targets": [f"{address}:8500" for address in SERVERS]}]}
    pathlib.Path("prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [f"{ROOT}/packaging/prometheus-alerts.yml"], "scrape_configs": [job]}))
    spawn("prometheus", f"{PROGRAMS}/prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
          "--web.listen-address=127.0.0.1:9090")


def ask(path):
    reply = attempt("127.0.0.1", "GET", f"/api/v1/{path}", port=9090)
    return reply.value["data"] if reply.status == 200 else {}


def has_data(query):
    query = query.replace("$job", "dc1").replace("$__rate_interval", "1m")
    return any(math.isfinite(float(row["value"][1])) for row in ask(f"query?query={urllib.parse.quote(query)}").get("result", []))


def scenario():
    subprocess.check_call([f"{PROGRAMS}/promtool", "test", "rules", f"{ROOT}/tests/e2e/alerts.yml"])
    subprocess.check_output([DAEMON, "tls", "ca", "create"])
    subprocess.check_output([DAEMON, "tls", "cert", "create", "-server"])
    for address in SERVERS:
        start_server(address, CONFIG, AUDIT.format(address))
    leader = healthy_leader()
    start_prometheus()
    assert call(leader, "connect/ca/roots") and call(leader, "kv/a", 1)

    dashboard = json.loads(pathlib.Path(ROOT, "packaging/grafana-dashboard.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    assert len(queries) > 20
    until("queries without data", lambda: [query for query in queries if not has_data(query)], [], within=60)
    [variable] = [each["query"] for each in dashboard["templating"]["list"] if each["name"] == "job"]
    metric = variable.removeprefix("label_values(").removesuffix(", job)")
    assert ask(f"label/job/values?match[]={metric}") == ["dc1"]
    until("rules that fail", lambda: [rule for rule in ask("rules")["groups"][0]["rules"] if rule["health"] != "ok"], [])
    assert not [alert for alert in ask("alerts")["alerts"] if alert["state"] == "firing"]


if __name__ == "__main__":
    run(scenario)
