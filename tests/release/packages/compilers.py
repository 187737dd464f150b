#!/usr/bin/env python3
"""Builds without warnings with a given GCC, and tests HTTP/2 with a libnghttp2 that limits no floods.
The same build must also work with the later libnghttp2 of this machine.

usage: compilers.py BUILD VERSION_OF_GCC [VERSION_OF_LIBNGHTTP2]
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


def main(build, gcc, nghttp2=None):
    installed, path = pathlib.Path(build, "installed").resolve(), os.environ["PATH"]
    install.require("micromamba")
    install.provide(build, [install.conda(f"gcc_impl_linux-64={gcc}", GCC)])
    os.environ.update(CC=f"{installed}/gcc_impl_linux-64-{gcc}/bin/{GCC} {SYSTEM}", PATH=path,
                      LDFLAGS="-Wl,-rpath-link,/usr/lib/x86_64-linux-gnu")
    if nghttp2:
        prefix = installed / f"libnghttp2-{nghttp2}"
        if not prefix.exists():
            install.run("libnghttp2", "micromamba", "create", "--yes", "--quiet", "--prefix", prefix, "--no-deps",
                        "--override-channels", "--channel", "conda-forge", f"libnghttp2={nghttp2}")
        os.environ["PKG_CONFIG_PATH"] = f"{prefix}/lib/pkgconfig"
    folder = installed / f"build-gcc-{gcc}"
    if not (folder / "build.ninja").exists():
        subprocess.run(["meson", "setup", folder, ROOT, "-Dwerror=true"], check=True)
    subprocess.run(["ninja", "-C", folder, "-k", "0", "programs"], check=True)
    if nghttp2:
        old = prefix / "lib/libnghttp2.so.14"
        assert b"nghttp2_option_set_stream_reset_rate_limit" not in old.read_bytes()
        for test in [f"tests/unit/httpd/test_{name}" for name in ("http2", "goaway", "floods")]:
            subprocess.run(["ninja", "-C", folder, test], check=True)
            for library in old, "/usr/lib/x86_64-linux-gnu/libnghttp2.so.14":
                subprocess.run([folder / test], check=True,
                               env={**os.environ, "CK_TIMEOUT_MULTIPLIER": "5", "LD_PRELOAD": str(library)})


if __name__ == "__main__":
    main(*sys.argv[1:])
