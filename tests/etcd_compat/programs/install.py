"""Installs what a test needs. A need is a function of the folder for the installed programs."""
import fcntl
import importlib
import os
import pathlib
import shutil
import subprocess
import sys

SKIPPED = 77  # the exit code for meson


def skip(reason):
    print(f"skipped: {reason}")
    sys.exit(SKIPPED)


def require(program):
    if not shutil.which(program):
        skip(f"{program} is not on the PATH")


def run(what, *command):
    require(command[0])
    if subprocess.run(command, stdin=subprocess.DEVNULL).returncode:
        sys.exit(f"cannot install {what}")


def debian(_, groups="quick go programs"):
    run("the Debian packages", "sh", pathlib.Path(__file__).parents[3] / "deploy/packages.sh", *groups.split())
    importlib.invalidate_caches()


def conda(package, program):
    """Puts the package in front of the PATH. Without micromamba, a program that is already there will do."""
    def need(folder):
        prefix = folder / package.replace("=", "-")
        os.environ["PATH"] = f"{prefix}/bin:{os.environ['PATH']}"
        if shutil.which("micromamba") and not (prefix / "bin" / program).exists():
            run(package, "micromamba", "create", "--yes", "--quiet", "--prefix", prefix, "--override-channels",
                "--channel", "conda-forge", package)
        if not shutil.which(program):
            skip(f"the PATH has neither {program}, nor micromamba to install it")
        print(f"using {shutil.which(program)}", flush=True)
    return need


def npm(*packages):
    def need(folder):
        prefix = folder / "+".join(packages)
        os.environ["NODE_PATH"] = f"{prefix}/node_modules"
        if not (prefix / "package-lock.json").exists():
            run(" ".join(packages), "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", prefix,
                *packages)
    return need


def provide(build, needs):
    folder = pathlib.Path(build, "installed")
    folder.mkdir(exist_ok=True)
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run in parallel
        for need in needs:
            need(folder)
