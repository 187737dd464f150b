#!/usr/bin/env python3
"""ESLint, tsc and mypy, as lint.py runs them, reject bad new files, and accept good ones that import bad old ones."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import lint

OLD = {"app/old.js": "export function old(untyped) { var unused = missing; return untyped; }\n",
       "app/old.py": "wrong: int = ''\ndef old(untyped): return untyped\n"}
GOOD = {"app/good.js": """import {old} from './old.js';
            export class Cache { size = 0n; }
            /** @param {string[]} [names] */
            export async function last(names) {
              document.title ||= names?.at(-1) ?? '';
              return old(await import('./old.js'));
            }""",
        "app/good.py": "from old import old\ndef same(number: int) -> int: return old(number)\n",
        "tests/untyped.mjs": "export const exit = code => process.exit(code);\n",
        "tests/untyped.py": "def same(number): return number\n"}
# The text of each file, and the error that it must get.
BAD = {"app/unused.js": ("const unused = 1;\n", "no-unused-vars"),
       "tests/undefined.mjs": ("missing();\n", "no-undef"),
       "app/untyped.js": ("export const same = value => value;\n", "TS7006"),
       "app/wrong.js": ("import './old.js';\n/** @type {number} */\nexport const count = '';\n", "TS2322"),
       "app/untyped.py": ("def same(number): return number\n", "no-untyped-def"),
       "app/wrong.py": ("import old\ncount: int = ''\n", "assignment")}
CHANGES = """set -e
for name in same.c old.c code.c header.c header.h .clang-tidy; do seq -f "$name %g" 20 > $name; done
for name in inner.h outer.h alone.h unchanged.h old.h; do echo "// $name" > $name; done
echo '#include "inner.h"' >> outer.h
printf '#include "%s"\\n' outer.h generated.h > indirect.c
printf '#include "%s"\\n' unchanged.h old.h >> same.c
git init -q && git add -A && git -c user.name=t -c user.email=t commit -qm t
git mv old.c moved.c && echo '#include "a.h"' >> moved.c
echo 'int a;' | tee -a code.c > new.c
echo '#define A 1' | tee -a header.h inner.h alone.h >> old.h
"""


def findings(new):
    with tempfile.TemporaryDirectory(prefix="conure-lint-") as root:
        shutil.copy(pathlib.Path(__file__).parents[3] / ".eslintrc.json", root)
        for name, text in (OLD | new).items():
            path = pathlib.Path(root, name)
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)
        return "".join(lint.run(root, command) or "" for command in lint.script_commands(list(new)))


class Linters(unittest.TestCase):
    def test_good_files_are_accepted(self):
        found = findings(GOOD)
        self.assertFalse(found, found)

    def test_bad_files_are_rejected(self):
        found = findings({name: text for name, (text, _) in BAD.items()})
        for name, (_, error) in BAD.items():
            self.assertRegex(found, rf"{re.escape(name)}[:(]\d.*{error}")
        self.assertNotIn("app/old", found)

    def changed_clone(self):
        root = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-lint-"))
        subprocess.run(CHANGES, shell=True, cwd=root, check=True, env={"PATH": os.environ["PATH"]})
        return root

    def test_clang_tidy_gets_all_that_a_change_reaches(self):
        root = self.changed_clone()
        checked = ["moved.c", "code.c", "new.c", "indirect.c", "alone.h"]
        files = ["same.c", *checked, "inner.h", "outer.h", "unchanged.h"]
        self.assertEqual(lint.to_check(root, "HEAD", files), checked)
        self.assertEqual(lint.to_check(root, "", files), ["same.c", *checked])
        pathlib.Path(root, ".clang-tidy").write_text("Checks: '*'\n")
        self.assertEqual(lint.to_check(root, "HEAD", files), ["same.c", *checked])

    def test_analyzer_gets_the_changed_code(self):
        root = self.changed_clone()
        files = ["same.c", "moved.c", "code.c", "header.c", "new.c"]
        self.assertEqual(lint.to_analyze(root, "HEAD", files), files[2:])
        self.assertEqual(lint.to_analyze(root, "", files), files)
        pathlib.Path(root, ".clang-tidy").write_text("Checks: '*'\n")
        self.assertEqual(lint.to_analyze(root, "HEAD", files), files)


unittest.main()
