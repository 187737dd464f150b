#!/usr/bin/env python3
"""deploy/run.sh on a system without apt, which is a PATH without it. old_system.sh lets it build there."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
TOOLS = {"sh", "dirname", "cc", "meson", "ninja", "pkg-config", "python3"}


def run(script, tools, **environment):
    with tempfile.TemporaryDirectory() as folder:
        for tool in tools:
            os.symlink(shutil.which(tool, path=os.defpath) or shutil.which(tool), f"{folder}/{tool}")
        return subprocess.run([f"{folder}/sh", ROOT / "deploy" / script], env={"PATH": folder, **environment},
                              capture_output=True, text=True, timeout=60)


class Requirements(unittest.TestCase):
    def test_nothing_is_missing(self):
        result = run("requirements.sh", TOOLS)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_only_the_missing_are_named(self):
        result = run("run.sh", TOOLS - {"meson", "ninja"})
        self.assertEqual(result.returncode, 1)
        self.assertRegex(result.stderr, r"\Amissing: meson ninja\n.* dnf install meson ninja-build\n\Z")

    def test_every_library_of_the_build_is_named(self):
        needed = set(re.findall(r"= dependency\('(.*?)'", (ROOT / "meson.build").read_text())) - {"threads", "check"}
        result = run("run.sh", TOOLS, PKG_CONFIG_LIBDIR="/nonexistent")
        self.assertEqual(result.returncode, 1)
        self.assertEqual(set(result.stderr.splitlines()[0].split()[1:]), needed)


if __name__ == "__main__":
    unittest.main()
