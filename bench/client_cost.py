#!/usr/bin/env python3
"""What tests/install/client/watch.cc costs with discovery::client and with discovery::discovery, built by FetchContent.

    bench/client_cost.py [--build-type Release] [--jobs 2]

Each is built from nothing, without a compiler cache. The exit status is 1 if the client takes more than a third of the
CPU time or of the stripped size.
"""

import argparse
import os
import pathlib
import resource
import subprocess
import sys
import tempfile

from harness.agent import ROOT

TARGET = 1 / 3


def run(*command: object) -> None:
    subprocess.run(list(map(str, command)), check=True, stdout=subprocess.DEVNULL, env={**os.environ, "CCACHE_DISABLE": "1"})


def children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(folder: pathlib.Path, library: str, build_type: str, jobs: int) -> tuple[float, int]:
    """Returns the CPU seconds of configuring and building, and the bytes of the stripped program."""
    build, before = folder / library, children_seconds()
    run("cmake", "-G", "Ninja", "-S", f"{ROOT}/tests/install/client", "-B", build, f"-DCMAKE_BUILD_TYPE={build_type}",
        f"-DDISCOVERY_URL=file://{folder}/repository", "-DWATCH_PROGRAMS=ON")
    run("cmake", "--build", build, "--parallel", jobs, "--target", f"watch_{library}")
    seconds = children_seconds() - before
    run("strip", build / f"watch_{library}")
    size = (build / f"watch_{library}").stat().st_size
    print(f"discovery::{library:10} {seconds:6.0f} CPU seconds {size / 1e6:6.2f} MB", flush=True)
    return seconds, size


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-type", default="Release", help="CMAKE_BUILD_TYPE; may be empty")
    parser.add_argument("--jobs", type=int, default=2)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        run(f"{ROOT}/tests/install/snapshot_repository.sh", folder)
        client, full = (measure(pathlib.Path(folder), library, options.build_type, options.jobs)
                        for library in ("client", "discovery"))
    time, size = client[0] / full[0], client[1] / full[1]
    print(f"the client takes {time:.2f} of the CPU time and {size:.2f} of the size; the target is {TARGET:.2f}")
    return int(max(time, size) > TARGET)


if __name__ == "__main__":
    sys.exit(main())
