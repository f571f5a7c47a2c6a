"""Runs clang-tidy on one translation unit per module, and remembers the files that passed."""

import functools
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PROGRAM = "clang-tidy-22"
SYSTEM_HEADERS = Path("/usr/include")
FLAGS = ["-std=c++23", "-I.", "-Iinclude", "-DASIO_STANDALONE", "-DASIO_NO_DEPRECATED", '-DDISCOVERY_VERSION="0"']


def write_patched_headers(folder: Path) -> None:
    """RapidJSON 1.1.0 has an unused operator that assigns to constant members, which this clang rejects."""
    shutil.copytree(SYSTEM_HEADERS / "rapidjson", folder / "rapidjson")
    header = folder / "rapidjson/document.h"
    header.write_text(header.read_text().replace("{ s = rhs.s; length = rhs.length; }", "= delete;"))


@functools.cache
def accepted_checks(path: str) -> list[str]:
    rows = [line.split() for line in Path(__file__).with_name("accepted.txt").read_text().splitlines()]
    return [row[1] for row in rows if row[:1] == [path]]


def without_accepted(report: str) -> str:
    def is_accepted(finding: str) -> bool:
        head = re.match(r"(?:\./)?(\S+?):\d+:\d+: error: .*\[([\w-]+),-warnings-as-errors\]\n", finding)
        return head is not None and head[2] in accepted_checks(head[1])

    return "".join(part for part in re.split(r"(?m)^(?=(?:\S+ )?error: )", report) if not is_accepted(part))


def batches(paths: list[str]) -> list[list[str]]:
    """Groups files as the build does: by module or folder, except for sources that are programs of their own."""
    groups: dict[str, list[str]] = defaultdict(list)
    for path in paths:
        shares_unit = path.startswith(("lib/", "daemon/")) or path.endswith(("_test.cc", ".h"))
        module = re.match(r"(lib|tests)/(model|cluster/\w+)/", path)  # these have subfolders by subject
        folder = module[0] if module else os.path.dirname(path)
        groups[folder if shares_unit else path].append(path)
    return list(groups.values())


def findings(paths: list[str]) -> str:
    """Returns clang-tidy's report on these files; empty if they pass."""
    headers = [path for path in paths if path.endswith(".h")]
    # Sources are concatenated rather than included, because some checks look only at the main file.
    lines = [
        (f"{path}:{number}", line)
        for path in paths
        if path not in headers
        for number, line in enumerate(Path(path).read_text().split("\n"), 1)
    ]
    lines += [(f"{path}:1", f'#include "{path}"') for path in headers]
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as unit, tempfile.TemporaryDirectory() as patched:
        write_patched_headers(Path(patched))
        unit.write("\n".join(line for _, line in lines))
        unit.flush()
        header_filter = "|".join(f"{re.escape(path)}$" for path in headers)
        options = ["--quiet", "--config-file=.clang-tidy", "--warnings-as-errors=*", f"--header-filter={header_filter}"]
        run = subprocess.run([PROGRAM, *options, unit.name, "--", *FLAGS, "-isystem", patched], capture_output=True, text=True)
    if run.returncode == 0:
        return ""
    report = run.stdout or f"{PROGRAM} exited with {run.returncode}\n{run.stderr}"
    return without_accepted(re.sub(re.escape(unit.name) + r":(\d+)", lambda place: lines[int(place[1]) - 1][0], report))


def check(paths: list[str], cache: Path) -> bool:
    """Skips each file that has passed with the same content, configuration and version of clang-tidy."""
    cache.mkdir(parents=True, exist_ok=True)
    settings = subprocess.check_output([PROGRAM, "--version"]) + Path(".clang-tidy").read_bytes() + Path(__file__).read_bytes()
    stamps = {
        path: cache / hashlib.sha256(settings + repr(accepted_checks(path)).encode() + Path(path).read_bytes()).hexdigest()
        for path in paths
    }
    pending = batches([path for path in paths if not stamps[path].exists()])
    passed = True
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for batch, report in zip(pending, pool.map(findings, pending), strict=True):
            print(f"clang-tidy: {' '.join(batch)}\n{report}", end="", flush=True)
            if report:
                passed = False
            else:
                for path in batch:
                    stamps[path].touch()
    return passed
