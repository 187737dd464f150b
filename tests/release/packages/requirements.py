#!/usr/bin/env python3
"""deploy/run.sh on a system without apt, which is a PATH without it. Also the choice of the compiler, and the
arguments of deploy/release.sh."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
TOOLS = {"sh", "dirname", "meson", "ninja", "pkg-config", "python3"}
CC = subprocess.check_output(["sh", ROOT / "deploy/compiler.sh"], text=True).strip()
# The compiler of this machine, and the same with the version of Debian 12's GCC.
NEW = f'#!/bin/sh\nPATH="{os.environ["PATH"]}" exec {CC} "$@"'
OLD = f"{NEW} -w -U__GNUC__ -D__GNUC__=12 -U__clang__ -U__clang_major__"


def run(script, tools, compilers={"cc": NEW}, **environment):
    with tempfile.TemporaryDirectory() as folder:
        for tool in tools:
            os.symlink(shutil.which(tool, path=os.defpath) or shutil.which(tool), f"{folder}/{tool}")
        for name, text in compilers.items():
            pathlib.Path(folder, name).write_text(text)
            pathlib.Path(folder, name).chmod(0o755)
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
                                    capture_output=True, text=True, env=os.environ | {"CC": CC})
        self.assertEqual(result.returncode, 1)
        self.assertIn("nng 2 is not supported", result.stdout)


class Compiler(unittest.TestCase):
    def test_choice(self):
        for compilers, environment, expected in [({"cc": NEW, "gcc-16": NEW}, {}, "cc"),
                                                 ({"cc": OLD, "gcc-16": NEW}, {}, "gcc-16"),
                                                 ({"cc": OLD, "clang": OLD}, {}, "clang-22"),
                                                 ({"cc": NEW, "ccache": ""}, {}, "ccache cc"),
                                                 ({"cc": NEW}, {"CC": "other -m64"}, "other -m64")]:
            self.assertEqual(run("compiler.sh", {"sh"}, compilers, **environment).stdout, expected + "\n")

    def test_old_compiler_is_missing(self):
        self.assertRegex(run("run.sh", TOOLS, {"cc": OLD}).stderr, r"\Amissing: gcc-16\b")

    def test_old_compiler_is_refused(self):
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "cc").write_text(
                f'#!/bin/sh\n[ "$1" = --version ] && echo "gcc 12.2.0 Free Software Foundation" && exit\n{OLD}')
            pathlib.Path(folder, "cc").chmod(0o755)
            result = subprocess.run(["meson", "setup", f"{folder}/build", ROOT], capture_output=True, text=True,
                                    env=os.environ | {"CC": f"{folder}/cc"})
        self.assertRegex(result.stdout, r"gcc 12\S* is too old: .* GCC 16 or clang 22. Remove the folder")

    def test_ccache_notices_a_change_to_the_embedded_file(self):
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy(ROOT / "httpd/api/openapi.c", folder)
            for text in "first text", "second text":
                pathlib.Path(folder, "openapi.json").write_text(text)
                subprocess.run(f"touch -d yesterday *; {CC} -std=gnu23 -iquote '{ROOT}' -c openapi.c", shell=True,
                               check=True, cwd=folder, env=os.environ | {"CCACHE_DIR": f"{folder}/cache"})
                self.assertIn(text.encode(), pathlib.Path(folder, "openapi.o").read_bytes())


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
