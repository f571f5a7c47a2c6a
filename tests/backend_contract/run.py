#!/usr/bin/env python3
"""The contract and the particular cases of each backend. Needs root. Each group runs beside the others, in its own namespaces.

    tests/backend_contract/run.py [GROUP...] [-k PART OF A CASE'S NAME]

Run it through `with_servers`, which provides their programs.
"""

import argparse
import functools
import subprocess
import sys
import tempfile

import competition
import contract
import dns_faults
import etcd_cases
import etcd_faults
import kubernetes_cases
import kubernetes_faults
import scripted_cases
import servers
from harness.check import Run, run_cases
from harness.network import enter_own_namespaces

SHARING = {
    "discoveryd": (servers.Discoveryd, []),
    "dns": (servers.Dns, []),
    "file": (servers.Files, []),
    "etcd": (servers.Etcd, []),
    "etcd-proxy": (servers.EtcdProxy, []),
    "etcd-narrow": (servers.NarrowEtcd, []),
    "kubernetes": (servers.Kubernetes, kubernetes_cases.CASES),
}
ALONE = {"etcd-cases": etcd_cases.CASES, "etcd-clusters": etcd_cases.CLUSTERS, "scripted": scripted_cases.CASES,
         "etcd-faults": etcd_faults.CASES, "scripted-faults": kubernetes_faults.CASES + dns_faults.CASES,
         "slow-faults": etcd_faults.LONG + kubernetes_faults.LONG + dns_faults.LONG + scripted_cases.LONG,
         "etcd-go": etcd_cases.LONG, "etcd-competition": [competition.competes_with_etcdctl],
         "kubernetes-competition": [competition.competes_with_client_go]}
DEFAULT = ["discoveryd", "dns", "file", "etcd", "etcd-cases", "etcd-clusters", "scripted", "etcd-faults", "scripted-faults"]


def with_server(server, case, folder):
    """After a failure, the next case still gets a running server."""
    try:
        case(server, folder)
    finally:
        server.resume()
        if any(process.process.poll() is not None for process in server.processes):
            server.start()


def run_group(group, part):
    enter_own_namespaces()
    if group in ALONE:
        run_cases(group, {case.__name__: case for case in ALONE[group] if part in case.__name__})
    kind, own = SHARING[group]
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        server = kind(folder)
        with Run.cleanup.pop_all():
            run_cases(group, {case.__name__: functools.partial(with_server, server, case)
                              for case in contract.CASES + own if part in case.__name__})


if __name__ == "__main__":
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("groups", nargs="*", default=DEFAULT)
    parser.add_argument("-k", default="")
    arguments = parser.parse_args()
    if unknown := set(arguments.groups) - SHARING.keys() - ALONE.keys():
        parser.error(f"unknown groups {sorted(unknown)}; choose from {[*SHARING, *ALONE]}")
    if len(arguments.groups) == 1:
        run_group(arguments.groups[0], arguments.k)
    children = [subprocess.Popen([sys.executable, __file__, group, "-k", arguments.k]) for group in arguments.groups]
    sys.exit(any([child.wait() for child in children]))
