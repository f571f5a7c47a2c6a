"""Relative links, images and anchors in Markdown resolve, as do the manual's pages that any file names."""

import pathlib
import posixpath
import re
import subprocess
import unittest
import urllib.parse

THIS_FILE = pathlib.Path(__file__).resolve()
ROOT = THIS_FILE.parents[2]

FENCE = re.compile(r"^ *(`{3,}|~{3,}).*?^ *\1 *$", re.M | re.S)
CODE_SPAN = re.compile(r"(`+).+?\1")
HEADING = re.compile(r"^#{1,6} +(.+?)(?: +#+)? *$", re.M)
# Inline links and images, reference definitions, and HTML attributes.
LINK = re.compile(r'(?:\]\(|^ {0,3}\[[^\]^]+\]: +|\b(?:src|href)=")(<[^>]*>|[^\s)"]+)')
EXTERNAL = re.compile(r"[a-zA-Z][\w+.-]*:|//")
URL = re.compile(r"https?://\S+")
MENTION = re.compile(r"\bdocs/[\w/-]+\.md\b(?:#[\w-]+)?")


def without_fences(text):
    """Blanks fenced code and keeps the line numbers."""
    return FENCE.sub(lambda block: "\n" * block[0].count("\n"), text)


def anchors(text):
    """Returns the anchors that GitHub generates for a page."""
    text = without_fences(text)
    found = set(re.findall(r'<a (?:id|name)="(.*?)"', text))
    for heading in HEADING.findall(text):
        slug = re.sub(r"\]\(.*?\)|[^\w -]", "", heading).lower().replace(" ", "-")
        anchor, repeats = slug, 0
        while anchor in found:
            repeats += 1
            anchor = f"{slug}-{repeats}"
        found.add(anchor)
    return found


def references(path, text):
    """Yields the line number of each reference, and its target relative to the root."""
    if "docs/" in text:
        for number, line in enumerate(URL.sub("", text).split("\n"), 1):
            for target in MENTION.findall(line):
                yield number, target
    if not path.endswith(".md"):
        return
    for number, line in enumerate(without_fences(text).split("\n"), 1):
        for link in LINK.findall(CODE_SPAN.sub("", line)):
            target = urllib.parse.unquote(link.strip("<>"))
            if target.startswith("#"):
                yield number, path + target
            elif not EXTERNAL.match(target):
                yield number, posixpath.normpath(posixpath.join(posixpath.dirname(path), target))


def broken_references(files):
    """Checks a map from paths to contents."""
    known = set(files) | {str(folder) for path in files for folder in pathlib.PurePosixPath(path).parents}
    pages = {path: anchors(text) for path, text in files.items() if path.endswith(".md")}
    broken = set()
    for path, text in files.items():
        for number, reference in references(path, text):
            target, _, anchor = reference.partition("#")
            if target not in known or (anchor and target in pages and anchor not in pages[target]):
                broken.add(f"{path}:{number}: {reference}")
    return sorted(broken)


class Links(unittest.TestCase):
    def test_repository(self):
        tracked = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")
        files = {path: (ROOT / path).read_text("utf-8", "ignore") for path in tracked if (ROOT / path).is_file()}
        files[str(THIS_FILE.relative_to(ROOT))] = ""  # its fixtures are broken on purpose
        self.assertIn("README.md", files)
        broken = broken_references(files)
        self.assertFalse(broken, "\n" + "\n".join(broken))

    def test_reports_missing_targets(self):
        for text, target in [
            ("[`a`](b.md)", "docs/b.md"),
            ('![a](b.png "title")', "docs/b.png"),
            ('<img src="b.png">', "docs/b.png"),
            ("[a]: ../b.md", "b.md"),
            ("[a](a.md#b)", "docs/a.md#b"),
            ("[a](#comment)\n```sh\n# comment\n```", "docs/a.md#comment"),
        ]:
            with self.subTest(text):
                self.assertEqual(broken_references({"docs/a.md": text}), [f"docs/a.md:1: {target}"])

    def test_reports_mentions_in_sources(self):
        files = {"docs/a.md": "", "lib/a.h": "// docs/a.md\n// See docs/b.md."}
        self.assertEqual(broken_references(files), ["lib/a.h:2: docs/b.md"])

    def test_accepts_valid_links_and_skips_code(self):
        page = (
            "# Key/value `get_all()`\n## Same\n## Same\n"
            "[a](#keyvalue-get_all) [b](a.md#same-1) [c](../lib/) [d](https://example.com/docs/b.md)\n"
            "`[](int)`\n```cpp\n[](auto) {}\n```\n"
        )
        self.assertEqual(broken_references({"docs/a.md": page, "lib/a.h": ""}), [])
