#!/usr/bin/env python3
"""deploy/run.sh on a system without apt, which is a PATH without it. old_system.sh lets it build there.
Also the arguments of deploy/release.sh."""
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

    def test_nng_2_is_refused(self):
        with tempfile.TemporaryDirectory() as folder:
            os.mkdir(f"{folder}/nng")
            pathlib.Path(folder, "nng/nng.h").write_text("#define NNG_MAJOR_VERSION 2\n")
            result = subprocess.run(["meson", "setup", f"{folder}/build", ROOT, f"-Dc_args=-I{folder}"],
                                    capture_output=True, text=True)
        self.assertEqual(result.returncode, 1)
        self.assertIn("nng 2 is not supported", result.stdout)


class Release(unittest.TestCase):
    def test_wrong_arguments_are_refused_before_any_work(self):
        with tempfile.TemporaryDirectory() as folder:
            os.mkdir(f"{folder}/deploy")
            for name in "meson.build", "deploy/CHANGELOG.md", "deploy/version.sh", "deploy/release.sh":
                shutil.copy(ROOT / name, f"{folder}/{name}")
            for words in "--help", "--tag", "--tag=v0.1.0", "--tag v0.1.0", "v0.1.0", "0.1.0 --tag v1":
                result = subprocess.run(f"sh deploy/release.sh {words}", shell=True, cwd=folder, capture_output=True)
                self.assertEqual(result.returncode, 1 if words == "--tag v0.1.0" else 2, words)
                self.assertFalse(os.path.exists(f"{folder}/build-release"), words)


if __name__ == "__main__":
    unittest.main()
