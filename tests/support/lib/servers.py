"""The servers that deploy/packages.sh unpacks instead of installing them, such as etcd and nginx."""
import os
import pathlib

FOLDER = pathlib.Path(__file__).resolve().parents[3] / "build-servers"


def add_to_path():
    """For a script that is started by hand. Under meson, support/run/clean.sh does the same."""
    os.environ["PATH"] = ":".join(dict.fromkeys([*os.get_exec_path(), f"{FOLDER}/usr/bin", f"{FOLDER}/usr/sbin"]))
