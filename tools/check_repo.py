#!/usr/bin/env python3
"""Checks rules of the house that a machine can see (CONTRIBUTING.md). Prints each offence; exit status 1 if there is one.

    check_repo.py [ROOT]
    check_repo.py --self-test
"""
import os
import re
import sys

CODE = ("include/", "lib/", "daemon/")
MAX_LINES = 800
MAX_PUBLIC_LINES = 300

# (which files, what must not be there, why); the files by the beginning of their path from the root
PATTERNS = [
    (CODE + ("tests/", "examples/", "bench/", "tools/", "scripts/", "cmake/"),
     re.compile(r"(?://|/\*|#).*\b(?:TODO|FIXME|XXX|HACK)\b"), "what is in the tree is finished"),
    (("include/", "lib/"), re.compile(r"\b(?:std::|secure_)?getenv\s*\("), "the library does not read the environment"),
    (("include/", "lib/"), re.compile(r"(?<![\w.>])(?:std::|::)?(?:abort|exit|_exit|_Exit|quick_exit)\s*\(|\bstd::terminate\s*\("),
     "the library never ends its host's process"),
    (("include/", "lib/"), re.compile(r"(?<![\w.>:])(?:std::|::)?(?:signal|sigaction)\s*\("),
     "the library sets no signal handlers"),
    (("include/", "lib/"), re.compile(r"\bstd::c(?:out|err|log)\b|(?<![\w.>])(?:std::)?(?:printf|puts)\s*\("),
     "the library writes to its log sink only"),
    (CODE + ("tests/", "examples/", "bench/", "tools/", "scripts/", "cmake/"), re.compile(r"^(?:<<<<<<<|>>>>>>>) "),
     "a merge that was not finished"),
    (("tests/",), re.compile(r"\[!(?:mayfail|shouldfail|hide)\]|\"\[\.\w*\]"), "a test outside the run is dead"),
]
# What the patterns would find, and may be there: who uses the value of a failed Result has no way to go on.
# Cloud auto-join gets its endpoints and credentials from the platform's variables (docs/operators/cloud-join.md).
ALLOWED = {("lib/foundation/base/status.cc", "std::abort("), ("lib/agent/cloud/variables.cc", "std::getenv("),
           ("lib/foundation/os/plain/posix.cc", "::sigaction(")}  # only reads a disposition
COMMENT = re.compile(r"^\s*(?://|\*|/\*)")
EXEMPT = ("tools/check_repo.py", "bench/side_by_side/", "tests/conformance/")
TEXT = (".h", ".cc", ".py", ".sh", ".cmake", ".txt", "run", "setup", "test", "lint", "build", "format")

# An agent's file that starts timers and logs failures reports to an env::BackgroundTask, or is listed here.
AGENT_CODE = ("lib/node/", "lib/cluster/", "lib/agent/local/", "lib/agent/proxycfg/", "lib/agent/cloud/", "lib/audit/",
              "lib/foundation/", "lib/frontend/", "daemon/")
NEEDS_NO_TASK = {
    "doctor finds its failures by a rule for the cluster, or by polling": """
        backup/backups cluster/cluster_bootstrap telemetry/doctor ca/vault_authority ca/vault_client gossip/retry_join
        local/anti_entropy peering/stream raft/membership raft/node raft/node_recovery raft/tcp_transport
        leader/autopilot server/server_apply local/definition_store cloud/lookup_runner""",
    "it logs single events": """
        cluster/cluster_leave cluster/cluster_member serving/listeners leader/protection_reporter local/local_agent local/node_events
        log/log_clock log/raft_log server/server dns/udp_server http/process_monitors""",
    "it serves one caller, or runs outside the agent": """
        proxycfg/catalog_proxy xds/stream proxy/proxy proxy/self_registration proxy/sidecar""",
}

# Only these files may depend on the system (docs/contributors/platforms.md).
PLATFORM_FILES = ("lib/foundation/os/linux", "lib/foundation/os/darwin.cc", "lib/foundation/os/windows/",
                  "lib/foundation/env/windows/", "daemon/portable/")
PLATFORM_HEADERS = r"""(?:linux|asm|mach|mach-o)/\S+ malloc link elf endian byteswap nss features libproc windows winsock2
    sys/(?:auxv|epoll|event|eventfd|inotify|prctl|sendfile|signalfd|statfs|syscall|sysctl|sysinfo|timerfd|vfs)"""
# macOS has fsync and sem_init, but the first is not durable and the second always fails.
PLATFORM_CALLS = r"""accept4 pipe2 dup3 ppoll (?:recv|send)mmsg fsync fdatasync syncfs sync_file_range (?:posix_)?fallocate
    posix_fadvise f?statfs statx renameat2 copy_file_range close_range memfd_create mremap eventfd\w* signalfd epoll_\w+
    timerfd_\w+ inotify_\w+ pidfd_\w+ syscall prctl gettid getrandom getauxval sysinfo get_nprocs sched_[gs]et\w+ \w+_np
    mallinfo2? mallopt malloc_\w+ dl_iterate_phdr getservby\w+_r sem_init sigtimedwait sigwaitinfo execvpe memrchr
    [gs]etres[ug]id"""
PLATFORM_NAMES = r"""SOCK_(?:NONBLOCK|CLOEXEC) TCP_(?:QUICKACK|KEEPIDLE|CORK|USER_TIMEOUT) SO_PEERCRED MSG_MORE POLLRDHUP
    CLOCK_BOOTTIME MADV_\w+ O_(?:PATH|TMPFILE|DIRECT) F_(?:SETLEASE|SETSIG|FULLFSYNC) SIGPWR SIGRTM(?:IN|AX) environ
    st_[acm]tim(?:espec)? __(?:linux|unix|APPLE|MACH|ELF|GLIBC|FreeBSD)\w* _WIN(?:32|64)"""
PLATFORM_SPECIFIC = re.compile(r'<(?:%s)\.h>|(?<![\w.>])(?:%s)\(|\b(?:%s)\b|"/(?:proc|sys)[/"]'
                               % tuple("|".join(words.split()) for words in (PLATFORM_HEADERS, PLATFORM_CALLS, PLATFORM_NAMES)))
PLATFORM_ALLOWED = {
    ("lib/foundation/base/cgroup.cc", '"/proc/'),  # a parser without I/O; a missing file means no quota
    ("lib/foundation/os/plain/posix.cc", "fsync("),
    ("lib/foundation/env/reactor.h", "_WIN32"),  # selects the platform's header
    ("include/discovery/httplib.h", "_WIN32"),  # a header-only adapter cannot use lib/foundation
}


def check_portable(path, lines):
    """Yields each header, call, constant, path and conditional that belongs to one system."""
    if not path.startswith(CODE) or not path.endswith((".h", ".cc")) or path.startswith(PLATFORM_FILES):
        return
    for number, line in enumerate(lines, 1):
        for found in PLATFORM_SPECIFIC.findall(re.sub(r"(?:^|\s)//.*", "", line)):
            if (path, found) not in PLATFORM_ALLOWED:
                yield number, "%s: not portable; use or extend lib/foundation/os" % found


def lacks_task(path, text):
    listed = tuple(f"/{name}.cc" for names in NEEDS_NO_TASK.values() for name in names.split())
    return (path.startswith(AGENT_CODE) and not path.endswith(listed) and re.search(r"->start\(|run_after\(", text)
            and re.search("Level::k(Warn|Error)", text) and ".report(" not in text)


def check_file(path, text):
    """Yields (line number, what is wrong); the path is given from the root."""
    lines = text.splitlines()
    if path.startswith(CODE) and path.endswith((".h", ".cc")):
        if len(lines) > MAX_LINES:
            yield 1, "%d lines; the limit is %d, split it by meaning" % (len(lines), MAX_LINES)
        if path.startswith("include/") and len(lines) >= MAX_PUBLIC_LINES:
            yield 1, "%d lines; a public header has less than %d" % (len(lines), MAX_PUBLIC_LINES)
        if path.endswith(".h") and not any(line.strip() == "#pragma once" for line in lines):
            yield 1, "no #pragma once"
    yield from check_portable(path, lines)
    if lacks_task(path, text):
        yield 1, "recurring work that logs failures must report them to an env::BackgroundTask"
    for places, pattern, why in PATTERNS:
        if not path.startswith(places):
            continue
        about_comments = "TODO" in pattern.pattern
        for number, line in enumerate(lines, 1):
            if not about_comments and COMMENT.match(line):
                continue
            found = pattern.search(line)
            if found and (path, found.group(0).strip()) not in ALLOWED:
                yield number, "%s: %s" % (found.group(0).strip(), why)


ANONYMOUS = re.compile(r"^namespace \{\n(.*?)^\}  // namespace\n", re.MULTILINE | re.DOTALL)
DEFINED = re.compile(r"^(?:(?:struct|class|enum class) (\w+)(?: final)?(?: :| \{|$)"
                     r"|(?:\[\[.*\]\] )?(?:constexpr|const|constinit)\s[\w:<>, *&]*?\s[*&]?(\w+)\s*(?:[={\[;]|$))", re.MULTILINE)


def check_names(sources):
    """Yields each type and constant of an anonymous namespace that another file of its folder has too: some builds compile
    several files together (DISCOVERY_BATCH)."""
    seen = {}
    for path, text in sources:
        if not path.endswith(".cc") or not path.startswith(("lib/", "daemon/", "tests/")) or path.startswith("tests/fuzz/"):
            continue
        namespace = re.search(r"^namespace ([\w:]+) \{", text, re.MULTILINE)
        where = os.path.dirname(path), namespace and namespace.group(1)
        for block in ANONYMOUS.findall(text):
            for names in DEFINED.findall(block):
                name = names[0] or names[1]
                first = seen.setdefault((where, name), path)
                if first != path:
                    yield "%s: %s is also the name of something in %s" % (path, name, first)


def check_tree(root):
    """Returns (number of files, offences as printable lines)."""
    sources, offences = [], []
    for top in ("include", "lib", "daemon", "tests", "examples", "bench", "tools", "scripts", "cmake"):
        for folder, folders, files in os.walk(os.path.join(root, top)):
            folders[:] = sorted(f for f in folders if f not in ("corpus", "__pycache__"))
            for name in sorted(files):
                path = os.path.relpath(os.path.join(folder, name), root).replace(os.sep, "/")
                if path.startswith(EXEMPT) or not name.endswith(TEXT):
                    continue
                with open(os.path.join(root, path), encoding="utf-8") as source:
                    text = source.read()
                sources.append((path, text))
                offences += ["%s:%d: %s" % (path, number, problem) for number, problem in check_file(path, text)]
    return len(sources), offences + list(check_names(sources))


def check_packages(setup, page):
    """Yields each package that scripts/setup installs and docs/contributors/dependencies.md does not name."""
    apt_column = re.findall(r"^(?:daemon|ui|tests|optional) +\S+ +(\w\S*)", setup, re.MULTILINE)
    for packages in apt_column + re.findall(r"packages\+?=\((.*?)\n?\)", setup, re.DOTALL):
        for package in re.sub(r"#.*|\"[^\"]*\"", "", packages).split():
            if "`%s`" % package not in page:
                yield "docs/contributors/dependencies.md: does not name %s, which scripts/setup installs" % package


SELF_TEST = [  # (path, text, number of offences)
    ("lib/foundation/base/a.cc", "int x;\n", 0),
    ("lib/foundation/base/a.cc", "int x;  // TODO: more\n", 1),
    ("scripts/setup", "<<<<<<< HEAD\n=======\n>>>>>>> 1234567 (subject)\n", 2),
    ("lib/foundation/base/a.cc", "\n" * 801, 1),
    ("lib/foundation/base/a.cc", 'auto p = std::getenv("X");\nabort();\nstd::exit(1);\nstd::cerr << 1;\n', 4),
    ("lib/foundation/base/status.cc", "std::abort();\nstd::exit(1);\n", 1),
    ("lib/foundation/base/a.cc", "// never calls abort(); nor exit()\nconnection.abort();\ntimer->exit();\nonce_exit();\n", 0),
    ("lib/foundation/base/a.cc", "std::snprintf(buffer, 3, \"\");\nslots.signal(3);\n", 0),
    ("daemon/main.cc", 'std::getenv("X"); std::exit(1); std::puts("");\n', 0),
    ("include/discovery/a.h", "#pragma once\n" + "\n" * 299, 1),
    ("daemon/a.cc", '#include <sys/eventfd.h>\n#ifdef __APPLE__\n::fsync(open("/proc/self"));\nfile.st_mtim;\n', 5),
    ("daemon/a.cc", '#include <sys/stat.h>\nos::sync_file(fd);  // not fsync()\nget("/v1/sys/mounts");\n', 0),
    ("lib/foundation/os/linux.cc", "::gettid();\n", 0),
    ("lib/foundation/os/plain/posix.cc", "::gettid();\n", 1),
    ("include/discovery/a.h", "int x;\n", 1),
    ("lib/node/a.cc", "timer_->start(pause, retry);\nlog(Level::kWarn, cause);\n", 1),
    ("tests/unit/foundation/base/a_test.cc", 'TEST_CASE("a", "[!mayfail]") {}\nTEST_CASE("b", "[.]") {}\n', 2),
]


def self_test():
    failed = 0
    for path, text, expected in SELF_TEST:
        got = list(check_file(path, text))
        if len(got) != expected:
            failed += 1
            print("%s\n%s  expected %d offences, got %d: %s" % (path, text[:200], expected, len(got), got))
    got = list(check_packages('ui <b.h> b e\nui f - f\npackages=(\n  a # one\n)\n  x || ci_packages+=(c d)\npackages+=("${ci[@]}")\n',
                              "`a`, `c` and b"))
    if len(got) != 2 or "name b," not in got[0] or "name d," not in got[1]:
        failed += 1
        print("check_packages: %s" % got)
    hidden = "namespace a {\nnamespace {\nstruct X {\n  int y;\n};\nconstexpr int kY = 1;\n}  // namespace\n}  // namespace a\n"
    got = list(check_names([("lib/a/a.cc", hidden), ("lib/a/b.cc", hidden), ("lib/b/a.cc", hidden)]))
    if len(got) != 2:
        failed += 1
        print("check_names: %s" % got)
    print("check_repo: self-test: %d of %d failed" % (failed, len(SELF_TEST) + 2))
    return 1 if failed else 0


def main():
    if sys.argv[1:] == ["--self-test"]:
        return self_test()
    root = sys.argv[1] if len(sys.argv) > 1 else os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
    count, offences = check_tree(root)
    offences += check_packages(*(open(os.path.join(root, path), encoding="utf-8").read()
                                 for path in ("scripts/setup", "docs/contributors/dependencies.md")))
    for offence in offences:
        print(offence)
    print("check_repo: %d files, %d offences" % (count, len(offences)))
    return 1 if offences or not count else 0


if __name__ == "__main__":
    sys.exit(main())
