#!/usr/bin/env python3
"""Checks the C++ and shell blocks of README.md and the pages below docs/.

    docs.py INCLUDE_DIR DISCOVERYD

A C++ block with a main() is compiled alone. All other blocks share one translation unit: a block that defines functions
or types gets a namespace, and a block of statements becomes a function body that sees the variables of docs_frame.h.
In shell blocks, the subcommands and flags of discoveryd must appear in its --help.
"""
import glob
import itertools
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.join(HERE, "..", "..")
COMPILE = ["g++", "-std=c++20", "-fsyntax-only", "-Wall", "-Wextra", "-Werror", "-Wno-cpp", "-Wno-unused-variable",
           "-Wno-unused-but-set-variable", "-Wno-unused-function", "-DDISCOVERY_STATIC", "-DASIO_STANDALONE", "-x", "c++"]
BLOCK = re.compile(r"^```(\w+)\n(.*?)^```$", re.M | re.S)
INCLUDE = re.compile(r"^#include .*\n", re.M)
DEFINITION = re.compile(r"^(\w[\w:<>&* ]* \w+\(.*\)|(struct|class) .*) \{$", re.M)
NAMES = ("agent", "registry", "watch", "registration", "kv", "session", "node")


def blocks(language):
    for path in [os.path.join(ROOT, "README.md"), *sorted(glob.glob(os.path.join(ROOT, "docs", "**", "*.md"), recursive=True))]:
        with open(path, encoding="utf-8") as page:
            text = page.read()
        for found in BLOCK.finditer(text):
            if found.group(1) == language:
                yield os.path.relpath(path, ROOT), text[:found.start()].count("\n") + 2, found.group(2)


def compile_text(text, include, what):
    result = subprocess.run([*COMPILE, "-I", include, "-I", HERE, "-"], input=text.encode(), capture_output=True)
    if result.returncode == 0:
        return 0
    print(f"{what} does not compile:\n{result.stderr.decode()}", file=sys.stderr)
    return 1


def fragment(number, path, line, code):
    """A fragment as a function; its lines keep their numbers for messages."""
    place = f'#line {line} "{path}"\n'
    code = INCLUDE.sub("\n", code)
    if DEFINITION.search(code):
        return f"namespace fragment_{number} {{\n{place}{code}}}\n"
    returned = "Coroutine" if "co_await" in code else "void"
    made = "".join(f"[[maybe_unused]] auto& {name} = made.{name};\n" for name in NAMES)
    return f"{returned} fragment_{number}([[maybe_unused]] Made& made) {{\n{made}{{\n{place}{code}}}\n}}\n"


def check_code(include):
    failed = 0
    includes, fragments = set(), []
    for path, line, code in blocks("cpp"):
        if "int main(" in code:
            failed += compile_text(f'#line {line} "{path}"\n{code}', include, f"{path}:{line}")
            continue
        includes.update(INCLUDE.findall(code))
        fragments.append(fragment(len(fragments), path, line, code))
    text = '#include "docs_frame.h"\n' + "".join(sorted(includes)) + "".join(fragments)
    failed += compile_text(text, include, "a fragment")
    print(f"docs: {len(fragments)} fragments and the programs of the pages were compiled")
    return failed


def check_commands(discoveryd):
    failed, seen = 0, 0
    helps = {}
    for path, line, text in blocks("sh"):
        for offset, command in enumerate(text.splitlines()):
            words = command.split("#")[0].split()
            at = next((i for i, word in enumerate(words) if os.path.basename(word) == "discoveryd"), None)
            if at is None or at + 1 == len(words):
                continue
            for end in range(at + 2, len(words) + 1):
                name = " ".join(words[at + 1:end])
                if name not in helps:
                    shown = subprocess.run([discoveryd, *name.split(), "--help"], capture_output=True, text=True)
                    helps[name] = shown.stdout + shown.stderr if shown.returncode == 0 else ""
                if "<subcommand>" not in helps[name]:
                    break
            seen += 1
            arguments = itertools.takewhile(lambda word: word != "|", words[at + 2:])
            flags = {word.lstrip("-").split("=")[0] for word in arguments if word.startswith("-")} - {"help"}
            unknown = sorted(flag for flag in flags if f"-{flag}" not in helps[name])
            if not helps[name] or unknown:
                print(f"{path}:{line + offset}: discoveryd does not know \"{name}\" {unknown}", file=sys.stderr)
                failed += 1
    print(f"docs: {seen} commands of discoveryd are known to it")
    return failed


def main():
    include, discoveryd = sys.argv[1:]
    return 1 if check_code(include) + check_commands(discoveryd) else 0


if __name__ == "__main__":
    sys.exit(main())
