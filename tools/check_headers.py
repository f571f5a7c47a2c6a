#!/usr/bin/env python3
"""Checks what public headers cost those who include them.

    check_headers.py [HEADER...]      all of include/discovery, if none is named

Each header stays under MAX_LINES lines, and what g++ makes of it takes at most MAX_OWN_MB of memory beyond that of the
standard headers that it stands on, which most programs include anyhow. Memory goes with time, and is the same in every run.
"""
import concurrent.futures
import functools
import os
import re
import subprocess
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "include")
MAX_LINES = 300
MAX_OWN_MB = 35
INCLUDE = re.compile(r"^\s*#\s*include\s*<([^>]+)>", re.M)


def headers():
    for folder, folders, files in os.walk(os.path.join(ROOT, "discovery")):
        folders.sort()
        for name in sorted(files):
            # Those that include Asio are for those who have it already.
            if name.endswith(".h") and name not in ("asio.h", "boost_asio.h", "grpc.h", "grpc_attempt.h", "httplib.h", "openssl.h"):
                yield os.path.relpath(os.path.join(folder, name), ROOT)


def read(header):
    with open(os.path.join(ROOT, header), encoding="utf-8") as source:
        return source.read()


def standard_headers(header, seen):
    """The standard headers that a public one includes, itself and by others."""
    found = set()
    for included in INCLUDE.findall(read(header)):
        if not included.startswith("discovery/"):
            found.add(included)
        elif included not in seen:
            seen.add(included)
            found |= standard_headers(included, seen)
    return found


@functools.cache
def parsed_mb(includes):
    text = "".join("#include <%s>\n" % header for header in includes)
    report = subprocess.run(["g++", "-std=c++20", "-fsyntax-only", "-ftime-report", "-DDISCOVERY_STATIC", "-I" + ROOT, "-x", "c++", "-"],
                            input=text, stderr=subprocess.PIPE, text=True, check=True, env={**os.environ, "LC_ALL": "C"}).stderr
    amount, unit = re.search(r"^ *TOTAL .* (\d+)([kMG])", report, re.M).groups()
    return int(amount) * {"k": 0.001, "M": 1, "G": 1000}[unit]


def cost(header):
    """Its lines, and what it takes by itself and in all."""
    whole = parsed_mb((header,))
    return read(header).count("\n"), whole - parsed_mb(tuple(sorted(standard_headers(header, set())))), whole


def main():
    offences = 0
    print("%-36s %6s %8s %8s" % ("header", "lines", "own, MB", "all, MB"))
    named = sys.argv[1:] or list(headers())
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for header, (lines, own, whole) in zip(named, pool.map(cost, named)):
            wrong = lines >= MAX_LINES or own > MAX_OWN_MB
            offences += wrong
            print("%-36s %6d %8.0f %8.0f%s" % (header, lines, own, whole, "  TOO MUCH" if wrong else ""))
    print("check_headers: %d offences" % offences)
    return 1 if offences else 0


if __name__ == "__main__":
    sys.exit(main())
