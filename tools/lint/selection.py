"""Chooses the files to lint by comparing the working tree with a fixed commit."""

import re
import subprocess
from pathlib import Path

# Files of this commit predate the linters, except that clang-tidy already covered PRODUCT.
BASELINE = "245e1ebfe1171d06c8c6f77fc9508d6627b925a7"
PRODUCT = ("include/", "lib/", "daemon/")
TIDY_SETTINGS = {".clang-tidy", "tools/lint/tidy.py", "tools/lint/accepted.txt"}


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", "-c", "safe.directory=*", *arguments], text=True)


def records(command: str, *arguments: str) -> list[str]:
    return git(command, "-z", *arguments).split("\0")[:-1]


def language(path: str) -> str | None:
    file = Path(path)
    if "corpus" in file.parts or not file.is_file():
        return None
    if file.suffix in (".js", ".mjs", ".ts", ".tsx"):
        return "javascript"
    if file.suffix:
        return {".cc": "c++", ".h": "c++", ".py": "python", ".sh": "shell"}.get(file.suffix)
    interpreter = re.match(rb"#!.*\b(python3|bash|sh)\b", file.read_bytes())
    if interpreter is None:
        return None
    return "python" if interpreter[1] == b"python3" else "shell"


def baseline_paths(baseline: str) -> dict[str, str]:
    """Maps the current path of each baseline file to its path there.

    Renames are followed commit by commit, so a moved file is recognised however much it changes later.
    """
    paths = {path: path for path in records("ls-tree", "-r", "--name-only", baseline)}
    options = ("--name-status", "--find-renames", "-l0", "--diff-filter=DR")
    committed = records("log", "--reverse", "--topo-order", "--format=", *options, f"{baseline}..HEAD")
    changes = iter(committed + records("diff", *options, "HEAD"))
    for status in changes:
        original = paths.pop(next(changes), None)
        if status.startswith("R"):
            renamed = next(changes)
            if original is not None:
                paths[renamed] = original
    return paths


def code_lines(text: str) -> list[str]:
    """Leaves out includes, which change whenever a header moves."""
    return [line for line in text.splitlines() if line and not line.startswith("#include")]


def changed_since(commit: str) -> set[str]:
    return {*records("diff", "--name-only", "--no-renames", commit, "--"), *records("ls-files", "--others", "--exclude-standard")}


def needing_tidy(paths: list[str], passed_at: str) -> list[str]:
    """Leaves out the files that clang-tidy has passed at that commit, with the same content and settings."""
    changed = changed_since(passed_at)
    return paths if changed & TIDY_SETTINGS else [path for path in paths if path in changed]


def select(baseline: str = BASELINE) -> list[str]:
    """Returns the files added since the baseline, and the product's C++ files whose code differs from it."""
    originals = baseline_paths(baseline)

    def is_covered(path: str) -> bool:
        if path not in originals:
            return True
        if not path.startswith(PRODUCT) or language(path) != "c++":
            return False
        return code_lines(git("show", f"{baseline}:{originals[path]}")) != code_lines(Path(path).read_text())

    return sorted(path for path in changed_since(baseline) if language(path) and is_covered(path))
