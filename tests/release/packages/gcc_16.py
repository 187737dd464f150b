#!/usr/bin/env python3
"""Builds without warnings with GCC 16, which a bare Debian lacks, and tests HTTP/2 with the oldest supported
libnghttp2. Without Debian's patches, that limits no floods. The same build must also work with this machine's library.

usage: gcc_16.py BUILD
"""
import os
import pathlib
import subprocess
import sys

from etcd_compat.programs import install

ROOT = pathlib.Path(__file__).resolve().parents[3]

GCC = "x86_64-conda-linux-gnu-gcc"
# The headers and libraries of this machine, instead of those of conda-forge.
SYSTEM = "--sysroot=/ -idirafter /usr/include/x86_64-linux-gnu -B/usr/lib/x86_64-linux-gnu"


def main(build):
    installed, path = pathlib.Path(build, "installed").resolve(), os.environ["PATH"]
    install.require("micromamba")
    install.provide(build, [install.conda("gcc_impl_linux-64=16", GCC)])
    prefix, folder = installed / "libnghttp2-1.52", installed / "build-gcc-16"
    os.environ.update(CC=f"{installed}/gcc_impl_linux-64-16/bin/{GCC} {SYSTEM}", PATH=path,
                      LDFLAGS="-Wl,-rpath-link,/usr/lib/x86_64-linux-gnu", PKG_CONFIG_PATH=f"{prefix}/lib/pkgconfig")
    if not prefix.exists():
        install.run("libnghttp2", "micromamba", "create", "--yes", "--quiet", "--prefix", prefix, "--no-deps",
                    "--override-channels", "--channel", "conda-forge", "libnghttp2=1.52")
    if not (folder / "build.ninja").exists():
        subprocess.run(["meson", "setup", folder, ROOT, "-Dwerror=true"], check=True)
    subprocess.run(["ninja", "-C", folder, "-k", "0", "programs"], check=True)
    old = prefix / "lib/libnghttp2.so.14"
    assert b"nghttp2_option_set_stream_reset_rate_limit" not in old.read_bytes()
    for test in [f"tests/unit/httpd/test_{name}" for name in ("http2", "goaway", "floods")]:
        subprocess.run(["ninja", "-C", folder, test], check=True)
        for library in old, "/usr/lib/x86_64-linux-gnu/libnghttp2.so.14":
            subprocess.run([folder / test], check=True,
                           env={**os.environ, "CK_TIMEOUT_MULTIPLIER": "5", "LD_PRELOAD": str(library)})


if __name__ == "__main__":
    main(sys.argv[1])
