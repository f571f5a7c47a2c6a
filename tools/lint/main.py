"""Runs each linter on the files of its language."""

import argparse
import subprocess
import sys
from pathlib import Path

import selection
import tidy


def passes(command: list[str], paths: list[str]) -> bool:
    return not paths or subprocess.run([*command, *paths]).returncode == 0


def eslint_passes(paths: list[str]) -> bool:
    if paths and subprocess.run(["ui/install"]).returncode != 0:
        return False
    return passes(["ui/node_modules/.bin/eslint", "--config=ui/eslint.config.mjs", "--max-warnings=0"], paths)


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/lint", description=__doc__)
    parser.add_argument("--cache", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--passed-at", metavar="COMMIT", help="clang-tidy skips the files that are unchanged since then")
    parser.add_argument("files", nargs="*", help="default: every file that is not exempt")
    options = parser.parse_args()
    try:
        paths = options.files or selection.select()
    except subprocess.CalledProcessError:
        parser.error(f"the git history back to {selection.BASELINE[:7]} is needed; try `git fetch --unshallow`")

    files: dict[str, list[str]] = {"c++": [], "python": [], "shell": [], "javascript": []}
    for path in paths:
        language = selection.language(path)
        if language is None:
            parser.error(f"{path} does not exist, or is not C++, Python, shell, JavaScript or TypeScript")
        files[language].append(path)

    # Imported modules may be exempt, so their errors and missing annotations are not reported.
    mypy = ["mypy", "--strict", "--follow-imports=silent", "--allow-untyped-calls", f"--cache-dir={options.cache}/mypy"]
    # These need MinGW's headers; tests/platforms/windows.sh compiles them with warnings as errors.
    files["c++"] = [path for path in files["c++"] if "/windows/" not in path]
    if options.passed_at:
        try:
            pending = selection.needing_tidy(files["c++"], options.passed_at)
        except subprocess.CalledProcessError:
            parser.error(f"{options.passed_at} is not a commit of this repository")
        print(f"lint: clang-tidy skips {len(files['c++']) - len(pending)} files that passed at {options.passed_at}", flush=True)
        files["c++"] = pending
    # Boost.Asio 1.74 cannot share a translation unit with standalone Asio.
    units = [[path for path in files["c++"] if ("boost_asio" in path) == boost] for boost in (False, True)]
    results = {
        "shellcheck": passes(["shellcheck", "--external-sources"], files["shell"]),
        "ruff": passes(["ruff", "check", "--no-cache"], files["python"]),
        "mypy": all([passes(mypy, [path]) for path in files["python"] if not path.startswith("tests/")]),
        "eslint": eslint_passes(files["javascript"]),
        "clang-tidy": all([tidy.check(group, options.cache / "tidy") for group in units]),
    }
    failed = [name for name, passed in results.items() if not passed]
    print(f"lint: {len(paths)} files, " + (f"findings by {', '.join(failed)}" if failed else "no findings"))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
