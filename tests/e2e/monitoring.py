#!/usr/bin/env python3
"""A server exports every series that the alert rules and docs/reference/metrics.md name, with plausible values."""

import pathlib
import re
import subprocess

from harness.agent import DAEMON, ROOT
from harness.cluster import DEFAULT_DENY, ROOT_TOKEN, call, healthy_leader, run, start_server

ADDRESS = "127.0.0.1"
CONFIG = """-hcl=
telemetry { prometheus_retention_time = "10m" disable_hostname = true }
snapshot_dir = "backups"
audit { enabled = true sink "file" { type = "file" format = "json" path = "audit.json" } }
tls { defaults {
  ca_file = "consul-agent-ca.pem"
  cert_file = "dc1-server-consul-0.pem"
  key_file = "dc1-server-consul-0-key.pem"
} }"""
DAY = 86400


def scenario():
    subprocess.check_output([DAEMON, "tls", "ca", "create"])
    subprocess.check_output([DAEMON, "tls", "cert", "create", "-server", "-days=10"])
    start_server(ADDRESS, CONFIG, DEFAULT_DENY, peers=[ADDRESS])
    healthy_leader([ADDRESS])
    assert call(ADDRESS, "connect/ca/roots")
    assert call(ADDRESS, "kv-history/policy/a", {})
    assert call(ADDRESS, "protection/web", {"Threshold": 1})
    for status in ("passing", "critical"):
        entity = {"Node": "n", "Address": ADDRESS, "Service": {"Service": "web"}, "Check": {"Name": "c", "Status": status}}
        assert call(ADDRESS, "catalog/register", entity)
    assert call(ADDRESS, "kv/a", 1)
    assert call(ADDRESS, "kv-history/policy/b", {"MaxBytes": 1024})
    assert call(ADDRESS, "txn", [{"KV": {"Verb": "set", "Key": f"b{number}"}} for number in range(10)])
    subprocess.check_output([DAEMON, "peering", "generate-token", "-name=other", f"-token={ROOT_TOKEN}"])
    for question in (["consul.service.consul"], ["+tcp", "consul.service.consul"], ["-x", ADDRESS]):
        subprocess.check_output(["dig", f"@{ADDRESS}", "-p8600", "+tries=1", "+time=20", *question])

    text = call(ADDRESS, "agent/metrics?format=prometheus")
    values = {name: float(value) for name, value in re.findall(r"^consul_(\w+).* (\S+)$", text, re.M)}
    alerted = re.findall(r"consul_(\w+)", pathlib.Path(ROOT, "packaging/prometheus-alerts.yml").read_text())
    cells = re.findall(r"^\| (`.*?) \|", pathlib.Path(ROOT, "docs/reference/metrics.md").read_text(), re.M)
    documented = [re.sub(r"\W", "_", name) for name in re.findall(r"`(.*?)`", " ".join(cells))]
    assert alerted and documented
    missing = {*alerted, *documented} - values.keys()
    assert not missing, missing

    expected = {"server_isLeader": 1, "kvs_apply_count": 1, "dns_domain_query_count": 2, "dns_ptr_query_count": 1}
    assert {name: values[name] for name in expected} == expected, text
    assert values["protection_active"] == values["protection_instances"] == 1
    assert values["kv_history_bytes"] > 0
    assert values["kv_history_evicted"] == 7  # three versions fit
    assert values["acl_ResolveToken_count"] > 0
    assert 9 * DAY < values["agent_tls_cert_expiry"] <= 10 * DAY
    assert values["mesh_active_root_ca_expiry"] > 3600 * DAY
    assert values["mesh_active_signing_ca_expiry"] > 3600 * DAY


if __name__ == "__main__":
    run(scenario)
