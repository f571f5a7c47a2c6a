"""Which files are linted, and how clang-tidy's findings are reported."""

import contextlib
import io
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools/lint"))
import selection  # noqa: E402
import tidy  # noqa: E402


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def commit():
    selection.git("add", "-A")
    selection.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-qm", "change")
    return selection.git("rev-parse", "HEAD").strip()


class LintTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        shutil.copy(ROOT / ".clang-tidy", ".")
        selection.git("init", "-q")
        write("old.py", "import os\n")
        write("tests/old_test.cc", "int OldTest;\n")
        write("lib/old.cc", '#include "a.h"\nint old;\n')
        self.baseline = commit()

    def test_every_commit_and_the_working_tree_count(self):
        write("tests/new_test.cc", "int first;\n")
        write("lib/old.cc", "int changed;\n")
        commit()
        write("new script", "#!/usr/bin/env bash\n")
        write("notes.md", "text\n")
        commit()
        write("new.py", "")
        self.assertEqual(selection.select(self.baseline), ["lib/old.cc", "new script", "new.py", "tests/new_test.cc"])

    def test_javascript_and_typescript_count(self):
        paths = ["tests/new.mjs", "ui/new.ts", "ui/new.tsx"]
        for path in paths:
            write(path, "")
        self.assertEqual(selection.select(self.baseline), paths)

    def test_old_files_stay_exempt_after_moves_and_edits(self):
        for source, target in ("old.py", "moved.py"), ("moved.py", "again.py"), ("lib/old.cc", "lib/moved.cc"):
            selection.git("mv", source, target)
            commit()
        write("again.py", "print('rewritten')\n")
        write("lib/moved.cc", '#include "moved/a.h"\nint old;\n')
        write("old.py", "print('a new file with an old name')\n")
        commit()
        selection.git("mv", "tests/old_test.cc", "tests/staged_test.cc")
        self.assertEqual(selection.select(self.baseline), ["old.py"])

    def test_a_passed_commit_spares_only_unchanged_files(self):
        paths = ["lib/committed.cc", "lib/edited.cc", "lib/moved.cc", "lib/same.cc", "lib/untracked.cc"]
        for path in "lib/committed.cc", "lib/edited.cc", "lib/same.cc":
            write(path, f"// {path}\n")
        passed = commit()
        write("lib/committed.cc", "int changed;\n")
        selection.git("mv", "lib/old.cc", "lib/moved.cc")
        commit()
        write("lib/edited.cc", "int changed;\n")
        write("lib/untracked.cc", "")
        self.assertEqual(set(paths) - set(selection.needing_tidy(paths, passed)), {"lib/same.cc"})

    def test_changed_settings_spare_no_file(self):
        for path in sorted(selection.TIDY_SETTINGS):
            self.assertTrue((ROOT / path).exists())
            passed = selection.git("rev-parse", "HEAD").strip()
            write(path, "changed\n")
            commit()
            self.assertEqual(selection.needing_tidy(["lib/old.cc"], passed), ["lib/old.cc"])

    def test_findings_name_their_file_and_only_passes_are_cached(self):
        def check():
            with contextlib.redirect_stdout(io.StringIO()) as output:
                return tidy.check(["lib/a.cc", "lib/b.cc", "lib/c.h"], Path("cache")), output.getvalue()

        write("lib/exempt.h", "void Exempt();\n")
        write("lib/a.cc", '#include "lib/exempt.h"\n')
        write("lib/b.cc", "\nint BadName;\n")
        write("lib/c.h", "void BadFunction();\n")
        for _ in range(2):
            passed, report = check()
            self.assertFalse(passed)
            self.assertIn("lib/b.cc:2:5: error", report)
            self.assertIn("lib/c.h:1:6: error", report)
        write("lib/b.cc", "int good_name;\n")
        write("lib/c.h", "void good_function();\n")
        self.assertTrue(check()[0])
        self.assertEqual(check(), (True, ""))
        write("lib/b.cc", "int BadAgain;\n")
        self.assertFalse(check()[0])


class AcceptedTest(unittest.TestCase):
    def test_only_the_listed_check_of_the_listed_file_is_dropped(self):
        accepted = "./include/discovery/status.h:1:2: error: used [bugprone-use-after-move,-warnings-as-errors]\n  code\n"
        others = accepted.replace("status.h", "other.h") + accepted.replace("use-after-move", "other") + "error: too many\n"
        self.assertEqual(tidy.without_accepted(accepted + others + accepted), others)
