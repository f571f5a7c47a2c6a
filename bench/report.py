#!/usr/bin/env python3
"""Measures the tables of docs/reference/performance.md and sizing.md, writes them there, and draws the plot.
Needs root and an otherwise idle machine.

    bench/report.py [SECTION...]      default: all sections, which takes about 30 minutes after the build

`consul` (1.16.4), `go`, `nginx`, `nsd`, `wrk`, `perf` and `gnuplot` must be on the PATH. A section stands between the comments
<!-- NAME --> and <!-- end --> of its page. The exit status is 1 if a benchmark has failed; its section then stays as it was.
A missed target is reported, but is no failure.
"""

import argparse
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
PAGE, PLOT = ROOT / "docs/reference/performance.md", ROOT / "docs/images/performance.svg"
SIZING_PAGE = ROOT / "docs/reference/sizing.md"
DAEMON = "build/release/discoveryd"
WITH_ETCD = ("tests/backend_contract/with_servers", "etcd")
PROGRAMS = ("consul", "go", "nginx", "nsd", "wrk", "perf", "gnuplot")

# The plot shows the last column of these sections: the peer, and how the first two columns name a row.
PLOTTED = {"cluster": ("etcd 3.7", "Three servers: {} ({})"), "writes": ("Consul 1.16.4", "One server: {} ({})")}


def sections(consul: str) -> dict[str, list[str]]:
    beside_consul = ["--agent", DAEMON, "--consul", consul]
    return {
        "library": [*WITH_ETCD, "bench/library_beside_etcd.py", "--seconds=1", "--consul", consul],
        "cluster": [*WITH_ETCD, "bench/beside_etcd.py", "--rounds=5", "--seconds=1.5"],
        "writes": ["bench/single_server.py", "writes", "--rounds=5"],
        "counts": [*WITH_ETCD, "bench/write_cost.py"],
        "reads": ["bench/single_server.py", "reads"],
        "dns": ["bench/single_server.py", "dns"],
        "change": [*WITH_ETCD, "bench/change_cost.py"],
        "fleet": [*WITH_ETCD, "bench/large_fleet.py", "--changes=11", DAEMON, consul],
        "mesh": ["tests/mesh/python", "bench/mesh.py", *beside_consul],
        "peering": [sys.executable, "bench/peering.py", *beside_consul],
        "audit": ["bench/audit.py", "--duration=1.5"],
        "history": ["bench/kv_history.py", "--duration=1.5"],
        "agentless": ["bench/agentless.py", "--large-interval=30"],
        "idle": ["bench/single_server.py", "idle"],
        "scaling": ["bench/scaling.py", "--rounds=3"],
        "memory": ["bench/state_memory.py", "--mb=500"],
    }


def section_pattern(name: str) -> re.Pattern[str]:
    return re.compile(f"<!-- {name} -->(.*?)<!-- end -->", re.DOTALL)


def write_section(name: str, text: str) -> None:
    pattern = section_pattern(name)
    pages = [page for page in (PAGE, SIZING_PAGE) for _ in pattern.findall(page.read_text())]
    if len(pages) != 1:
        sys.exit(f"the pages must have one section <!-- {name} -->, but have {len(pages)}")
    pages[0].write_text(pattern.sub(lambda _: f"<!-- {name} -->\n\n{text}\n\n<!-- end -->", pages[0].read_text()))


def measure(command: list[str]) -> str | None:
    """The tables that a benchmark prints, or None if it has failed. It may exit with 1 after them, for a missed target."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    tables = "\n".join(re.findall(r"(?:^\|.*\n)+", done.stdout, re.MULTILINE)).strip()
    print(tables, flush=True)
    if done.returncode != 0 and (done.stderr or not tables):
        print(done.stdout[-2000:], done.stderr[-4000:], file=sys.stderr)
        return None
    if done.returncode != 0:
        print("A target was missed.")
    return tables


def output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()[0]


def compiler() -> str:
    cache = (ROOT / DAEMON).with_name("CMakeCache.txt").read_text()
    program = re.findall(r"^CMAKE_CXX_COMPILER:\w+=(.*)", cache, re.MULTILINE)[0]
    return f"{pathlib.Path(program).name} {output(program, '-dumpversion')}"


def machine() -> str:
    model = re.findall(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    system = platform.freedesktop_os_release()["PRETTY_NAME"]
    return (f"| Release | Compiler | Processor | Cores | System |\n| --- | --- | --- | --: | --- |\n"
            f"| {output(DAEMON, 'version')} | {compiler()} | {model[0]} | {len(os.sched_getaffinity(0))} | {system} |")


def draw_plot() -> None:
    bars: list[str] = []
    for color, (name, (_, label)) in enumerate(PLOTTED.items()):
        for line in section_pattern(name).findall(PAGE.read_text())[0].strip().splitlines()[2:]:
            cells = [cell.strip() for cell in line.strip("|").split("|")]
            figures = " ".join(re.findall(r"[\d.]+", cells[-1]))
            bars.append(f'{len(bars)} {figures} "{label.format(cells[0].lower(), cells[1])}" {color}')
    boxes = [f'$bars using ($2 / 2):1:($6 == {color} ? $2 / 2 : NaN):(0.34):ytic(5) with boxxyerror lc "{fill}" title "{peer}"'
             for color, ((peer, _), fill) in enumerate(zip(PLOTTED.values(), ("#7fb2dd", "#e8b066"), strict=True))]
    script = ["$bars << END", *bars, "END", 'set terminal svg size 860,420 font "sans-serif,13" background "white"',
              f'set output "{PLOT}"', "set title \"The peer's CPU time per request, as a multiple of discoveryd's\"",
              'set xlabel "Median and range of the rounds; clients in parentheses"', "set style fill solid noborder",
              f"set yrange [{len(bars) - 0.4}:-0.6]", "set xrange [0:*]", "set border 3", "set tics nomirror scale 0",
              "set grid xtics", "set key top right",
              f'plot {", ".join(boxes)}, $bars using 2:1:3:4 with xerrorbars lc "#333333" pt 0 notitle']
    subprocess.run(["gnuplot"], input="\n".join(script), text=True, check=True)


def main() -> int:
    commands = sections(shutil.which("consul") or "consul")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("sections", nargs="*", metavar="SECTION", help=", ".join(commands))
    names = parser.parse_args().sections or list(commands)
    if unknown := [name for name in names if name not in commands]:
        parser.error(f"unknown sections: {', '.join(unknown)}")
    if missing := [program for program in PROGRAMS if not shutil.which(program)]:
        parser.error(f"not on the PATH: {', '.join(missing)}")
    if os.geteuid() != 0:
        parser.error("run it as root: the benchmarks make network namespaces")
    os.chdir(ROOT)
    os.environ["DISCOVERY_PRESET"] = "release"
    subprocess.run(["scripts/build", "release", "discoveryd", "change_cost_bench", "kv_load_bench", "kv_load_client"], check=True)
    subprocess.run(["make", "-s", "-C", "bench/side_by_side"], check=True)
    write_section("machine", machine())
    failed = []
    for name in names:
        print(f"\n=== {name}", flush=True)
        if tables := measure(commands[name]):
            write_section(name, tables)
        else:
            failed.append(name)
    draw_plot()
    if failed:
        print(f"failed: {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
