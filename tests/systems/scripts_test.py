#!/usr/bin/env python3
"""Tests scripts/setup, build, run and test on pretended systems. The PATH has only stand-ins and basic tools."""

from __future__ import annotations

import os
import pty
import select
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT = 60
HEADING, *ROWS = (line.split() for line in (ROOT / "scripts/setup").read_text().split("table='\n")[1].split("'")[0].splitlines())
PROGRAMS = ["cmake", "ninja", "pkg-config", "protoc", "esbuild", "gzip", "python3", "npm",
            "ccache", "mold", "git", "ip", "curl", "dig"]

# The file `absent` names a header that is missing until a package is installed.
COMPILER = """[ "$1" != --version ] || { echo 'g++ (Vendor) 16.2.0'; exit; }
read -r line; read -r header <absent || exit 0
[[ $line != *"$header"* ]]"""
MANAGER = """[ "$1" != --prefix ] || exit 0
[[ $* != *mold* ]] && rm -f absent"""
SUDO = """if [ ! -f ticket ]; then
  [ "$1" != -n ] && read -rp Password: word && [ "$word" = secret ] && : >ticket || exit 1
fi
[ "$1" != -n ] || shift
exec "$@" """
CONDA = """mkdir -p build/conda/bin
cp bin/ninja build/conda/bin/cmake"""


class ScriptsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp()).resolve() / "a checkout"
        self.addCleanup(shutil.rmtree, self.root.parent)
        for name in ("scripts/setup", "scripts/build", "scripts/run", "scripts/test", "scripts/environment.sh", "environment.yml",
                     "ui/package.json", "ui/package-lock.json"):
            text = (ROOT / name).read_text().replace("/nodejs/preact", "/nodejs/absent")
            self.write(name, text.replace("/proc/self/cgroup", "own-cgroups").replace("/sys/fs/cgroup", "cgroups"))
        for name in PROGRAMS:
            self.tool(name, "echo version 10.1")
        for name in ("bash", "env", "awk", "sed", "grep", "sort", "cut", "dirname", "mkdir", "cp", "mv", "rm", "true"):
            (self.root / "bin" / name).symlink_to(str(shutil.which(name)))
        self.tool("g++", COMPILER)
        self.tool("apt-get", MANAGER)
        self.tool("id", "echo 0")
        self.tool("uname", "echo Linux")
        self.write("build/quick/discoveryd", '#!/bin/sh\necho "started $*"')
        self.environment = {"PATH": str(self.root / "bin"), "LOG": str(self.root / "log")}

    def write(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text + "\n")
        path.chmod(0o755)

    def tool(self, name: str, body: str = "") -> None:
        self.write(f"bin/{name}", f'#!{shutil.which("bash")}\necho "$0 $*" >>"$LOG"\n{body}')

    def remove(self, *tools: str) -> None:
        for name in tools:
            (self.root / "bin" / name).unlink()

    def script(self, name: str, *arguments: str, status: int = 0) -> str:
        self.write("log", "")
        run = subprocess.run([self.root / "scripts" / name, *arguments], env=self.environment, stdin=subprocess.DEVNULL,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT, check=False)
        self.assertEqual(run.returncode, status, run.stdout)
        return run.stdout

    def calls(self) -> str:
        """The commands of the last script."""
        return (self.root / "log").read_text().replace(f"{self.root}/", "")

    def move(self, name: str) -> None:
        self.root = self.root.rename(self.root.with_name(name))
        self.environment.update(PATH=str(self.root / "bin"), LOG=str(self.root / "log"))

    def create_environment(self) -> None:
        self.move("checkout")
        self.tool("micromamba", CONDA)
        self.script("setup", "--conda")

    def need_password(self) -> None:
        self.write("absent", "re2.h")
        self.tool("id", "echo 1000")
        self.tool("sudo", SUDO)

    def test_the_table_is_complete(self) -> None:
        for row in ROWS:
            self.assertEqual(len(row), len(HEADING), row)
            self.assertIn(row[0], ("daemon", "ui", "tests", "optional"))

    def test_each_manager_installs_only_what_is_missing(self) -> None:
        self.remove("apt-get")
        for manager, arguments in {"apt-get": ".* install -y --no-install-recommends libre2-dev", "dnf": "install -y re2-devel",
                                   "pacman": "-S --needed --noconfirm re2", "apk": "add --update-cache re2-dev",
                                   "brew": "install re2"}.items():
            self.write("absent", "re2.h")
            self.tool(manager, MANAGER)
            self.tool("id", "echo 1000" if manager == "brew" else "echo 0")
            self.script("setup")
            self.assertRegex(self.calls(), f"bin/{manager} {arguments}\n")
            self.remove(manager)

    def test_a_terminal_gets_a_password_prompt(self) -> None:
        self.need_password()
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        with subprocess.Popen([self.root / "scripts/run"], env=self.environment,
                              stdin=terminal, stdout=terminal, stderr=terminal) as run:
            try:
                screen = b""
                for expected, answer in ((b"Password:", b"secret\n"), (b"started agent -dev", b"")):
                    while expected not in screen:
                        self.assertTrue(select.select([keyboard], [], [], TIMEOUT)[0], screen)
                        screen += os.read(keyboard, 4096)
                    os.write(keyboard, answer)
            finally:
                run.kill()
        self.assertRegex(self.calls(), "sudo env .* libre2-dev")

    def test_without_a_terminal_it_stops_and_gives_the_command(self) -> None:
        self.need_password()
        output = self.script("test", status=1)
        self.assertIn("apt-get install -y --no-install-recommends libre2-dev\n", output)
        self.assertTrue(output.endswith("0 passed, 1 failed\n"), output)
        self.assertNotRegex(self.calls(), "apt-get|--preset")

    def test_sudo_without_a_password_needs_no_terminal(self) -> None:
        self.need_password()
        self.write("ticket", "")
        self.script("setup")
        self.assertRegex(self.calls(), "sudo -n env .* libre2-dev")

    def test_optional_tools_never_stop_it(self) -> None:
        self.remove("mold", "dig")
        self.assertIn("optional packages: mold bind9-dnsutils", self.script("run"))
        self.assertNotIn("apt-get", self.calls())
        self.write("absent", "re2.h")
        self.assertIn("started", self.script("run"))
        self.assertIn("recommends bind9-dnsutils\n", self.calls())

    def test_an_unknown_system_needs_only_the_requirements(self) -> None:
        self.remove("apt-get")
        self.write("absent", "httplib.h")
        self.assertIn("started agent -dev -node a", self.script("run", "-node", "a"))
        self.assertIn("<httplib.h>", self.script("test", status=1))

    def test_a_package_that_lacks_its_header_is_reported(self) -> None:
        self.write("absent", "any_invocable.h")
        self.tool("apt-get")
        self.assertIn("any_invocable.h> (package libabsl-dev)", self.script("run", status=1))

    def test_a_failed_installation_recommends_conda(self) -> None:
        self.write("absent", "re2.h")
        for manager, system in (("apt-get", "Ubuntu 22.04"), ("dnf", "RHEL")):
            self.tool(manager, "exit 1")
            self.assertRegex(self.script("setup", status=1), f"{system}.* scripts/setup --conda")
            self.remove(manager)

    def test_macos_without_homebrew_is_told_to_install_it(self) -> None:
        self.remove("apt-get", "ninja")
        self.tool("uname", "echo Darwin")
        self.assertIn("install Homebrew", self.script("run", status=1))

    def test_the_oldest_protobuf(self) -> None:
        self.tool("protoc", "echo libprotoc 3.19.6")
        self.script("setup")
        self.tool("protoc", "echo libprotoc 3.14.0")
        self.assertIn("protoc>=3.19 (found 3.14)", self.script("setup", status=1))

    def test_an_old_tool_is_named_or_replaced(self) -> None:
        self.move("checkout")
        self.tool("cmake", "echo cmake version 3.9.6")
        self.assertIn("cmake>=4.4 (found 3.9)", self.script("run", status=1))
        self.tool("conda", CONDA)
        self.write("build/quick/CMakeCache.txt", "CMAKE_COMMAND:INTERNAL=/usr/bin/cmake")
        self.script("run")
        self.assertIn("build/conda/bin/cmake --build", self.calls())
        self.assertFalse((self.root / "build/quick/CMakeCache.txt").exists())

    def test_without_root_the_environment_follows_its_file(self) -> None:
        self.move("checkout")
        self.need_password()
        self.tool("micromamba", CONDA + "; exit 1")
        self.assertIn("could not create", self.script("setup", status=1))
        self.tool("micromamba", CONDA)
        self.script("setup")
        self.assertIn("env create --yes --prefix build/conda --file environment.yml", self.calls())
        self.script("setup")
        self.assertNotRegex(self.calls(), "micromamba|sudo|npm")
        self.write("environment.yml", "changed")
        self.script("setup")
        self.assertIn("env create", self.calls())

    def test_the_environment_refuses_a_path_with_spaces(self) -> None:
        self.tool("micromamba", CONDA)
        self.assertIn("path with spaces", self.script("setup", "--conda", status=1))
        self.assertNotIn("micromamba", self.calls())

    def test_a_moved_checkout_gets_a_new_environment(self) -> None:
        self.create_environment()
        self.move("elsewhere")
        self.script("setup")
        self.assertIn("env create", self.calls())

    def test_a_failed_update_keeps_the_environment(self) -> None:
        self.create_environment()
        self.write("environment.yml", "changed")
        self.tool("micromamba", "mkdir build/conda; exit 1")
        self.script("setup", status=1)
        self.assertTrue((self.root / "build/conda/bin/cmake").exists())
        self.tool("micromamba", CONDA)
        self.script("setup")
        self.assertIn("env create", self.calls())
        self.assertFalse((self.root / "build/conda.old").exists())

    def test_a_new_environment_rebuilds_everything(self) -> None:
        self.create_environment()
        self.write("build/quick/CMakeCache.txt", f"CMAKE_COMMAND:INTERNAL={self.root}/build/conda/bin/cmake")
        self.write("build/quick/.ninja_log", "")
        self.assertNotIn("from scratch", self.script("build", "quick"))
        os.utime(self.root / "build/quick/CMakeCache.txt", (0, 0))
        self.assertIn("from scratch", self.script("build", "quick"))
        self.assertFalse((self.root / "build/quick/.ninja_log").exists())

    def test_an_interrupt_starts_nothing_else(self) -> None:
        # In a background job SIGINT is ignored, and the script would inherit that.
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self.move("checkout")
        self.need_password()
        self.tool("micromamba", CONDA)
        self.tool("sudo", f"{shutil.which('sleep')} 0.1; kill -INT $PPID; exit 1")
        self.script("setup", status=130)
        self.assertNotIn("micromamba", self.calls())

    def test_apt_provides_preact_even_with_npm(self) -> None:
        self.write("absent", "re2.h")
        self.script("setup")
        self.assertIn("recommends node-preact\n", self.calls())

    def test_missing_tools_of_the_web_interface_name_its_switch(self) -> None:
        self.remove("esbuild", "apt-get")
        self.assertIn("DISCOVERY_BUILD_UI=OFF", self.script("run", status=1))
        self.remove("ninja")
        self.assertNotIn("DISCOVERY_BUILD_UI", self.script("run", status=1))

    def test_the_tests_stop_at_once_on_macos(self) -> None:
        self.tool("uname", "echo Darwin")
        self.assertIn("need Linux", self.script("test", status=1))
        self.assertNotIn("cmake", self.calls())

    def test_the_web_interface_is_left_out_only_on_request(self) -> None:
        self.tool("npm", "exit 1")
        self.assertIn("could not install Preact", self.script("run", status=1))
        self.environment["DISCOVERY_BUILD_UI"] = "OFF"
        self.assertIn("leaving out the web interface", self.script("run"))
        self.assertIn("-DDISCOVERY_BUILD_UI=OFF", self.calls())

    def test_ci_requires_every_package(self) -> None:
        self.tool("dpkg-query", "[[ $* == *mold ]] || echo installed")
        self.tool("node", "echo v26.0.0")
        self.assertIn("installing mold\n", self.script("setup", "--ci", status=1))

    def test_ci_names_a_tool_that_is_missing_or_old(self) -> None:
        self.assertIn("node>=26 on the PATH (found: none)", self.script("setup", "--ci", status=1))
        self.tool("node", "echo v26.0.0")
        self.tool("go", '[ "$1" = version ] && echo go version go1.26.3 linux/amd64')
        self.assertIn("go>=1.27 on the PATH (found: 1.26)", self.script("setup", "--long", status=1))
        self.assertNotIn("apt-get", self.calls())

    @unittest.skipUnless(shutil.which("g++-12"), "needs an old compiler")
    def test_configuring_refuses_an_old_gcc(self) -> None:
        run = subprocess.run(["cmake", "--preset", "quick", "-B", self.root / "old", "-DCMAKE_CXX_COMPILER=g++-12"],
                             cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        self.assertNotEqual(run.returncode, 0)
        self.assertIn("needs GCC 16 or later", run.stderr)

    def test_jobs_without_nproc(self) -> None:
        self.tool("cmake", 'echo "jobs=$CMAKE_BUILD_PARALLEL_LEVEL"')
        self.assertEqual(self.script("build", "quick"), "jobs=1\n")
        self.tool("getconf", '[ "$1" = _NPROCESSORS_ONLN ] && echo 8')
        for gib, jobs in ((6, 3), (64, 8)):
            self.tool("sysctl", f"echo {gib << 30}")
            self.assertEqual(self.script("build", "quick"), f"jobs={jobs}\n")

    def test_jobs_fit_the_lowest_limit_of_the_cgroups(self) -> None:
        self.tool("cmake", 'echo "jobs=$CMAKE_BUILD_PARALLEL_LEVEL"')
        self.tool("nproc", "echo 8")
        self.tool("sysctl", f"echo {64 << 30}")
        for line, path, unlimited in (("0::/a/b", "cgroups{}/memory.max", "max"),
                                      ("4:memory:/a/b", "cgroups/memory{}/memory.limit_in_bytes", 2**63 - 4096)):
            self.write("own-cgroups", f"5:cpu:/other\n{line}")
            for group, limit, jobs in (("/a/b", unlimited, 8), ("", 8 << 30, 4), ("/a", 6 << 30, 3), ("/a/b", 1 << 29, 1)):
                self.write(path.format(group), str(limit))
                self.assertEqual(self.script("build", "quick"), f"jobs={jobs}\n")

    def test_presets_take_the_compiler_from_cxx(self) -> None:
        self.write("stop.cmake", 'message(FATAL_ERROR "chosen: ${CMAKE_CXX_COMPILER}")')
        for compiler, expected in (("absent-compiler", "absent-compiler"), ("", "/g++")):
            run = subprocess.run(["cmake", "--preset", "quick", "-B", self.root / f"with-{len(compiler)}",
                                  "-DCMAKE_CXX_COMPILER_FORCED=ON", f"-DCMAKE_PROJECT_INCLUDE={self.root}/stop.cmake"],
                                 cwd=ROOT, env={**os.environ, "CXX": compiler}, capture_output=True, text=True,
                                 timeout=TIMEOUT, check=False)
            self.assertIn(expected, run.stderr)

    def test_no_common_syntax_of_bash_4(self) -> None:
        for path in (self.root / "scripts").iterdir():
            self.assertNotRegex(path.read_text(),
                                r";&|\|&|&>>|mapfile|readarray|(declare|local) -[Agn]|\$\{\w+[,^@]|\[-1\]|set -\w*u")


if __name__ == "__main__":
    unittest.main()
