#!/usr/bin/python3
"""Runs etcd 3.4's end-to-end tests for auth, users, roles, snapshots and members. usage: e2e.py BUILD [TEST_PROGRAM]

Each test has its own network and PID namespaces, so this needs root. Only those in e2e_failures.txt may fail."""
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from etcd_compat.programs import install

HERE = pathlib.Path(__file__).resolve().parent

SOURCES = pathlib.Path("/usr/share/gocode/src/go.etcd.io/etcd")
NAMES = "^TestCtlV3(Auth|User|Role|Snapshot|Member)|^TestV3CurlAuth|^TestIssue6361"
SANDBOX = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
           "sh", "-c", 'ip link set lo up; "$@"; exit $?', "sh"]


def compile_tests(build):
    install.debian(build, "quick go")
    if not (SOURCES / "integration/fixtures").exists():
        install.skip("the installed sources are not those of etcd 3.4")
    subprocess.run(["go", "test", "-c", "-o", build / "e2e.test", "go.etcd.io/etcd/tests/e2e"], check=True,
                   env={**os.environ, "GOPATH": "/usr/share/gocode", "GO111MODULE": "off"})
    return build / "e2e.test"


def passes(build, program, name):
    with tempfile.TemporaryDirectory() as folder:
        top = pathlib.Path(folder)
        (top / "tests/e2e").mkdir(parents=True)
        for link, target in (("integration", SOURCES / "integration"), ("etcdctl", "/usr/bin/etcdctl"),
                             ("etcd", build / "tests/etcd_compat/etcd")):
            (top / link).symlink_to(target)
        output = subprocess.run([*SANDBOX, program, "-test.v", f"-test.run=^{name}$", "-test.timeout=180s",
                                 f"-bin-dir={top}"], cwd=top / "tests/e2e", stdout=subprocess.PIPE, errors="replace",
                                stderr=subprocess.STDOUT, env={"PATH": os.environ["PATH"], "TMPDIR": folder}).stdout
    has_passed = f"--- PASS: {name} " in output
    causes = [] if has_passed else re.findall(r"^\s+\w+\.go:\d+: .*|^panic: .*", output, re.M)[-2:]
    print("PASS" if has_passed else "FAIL", name, *causes, flush=True)
    return has_passed


def main():
    if subprocess.run([*SANDBOX, "true"]).returncode:
        install.skip("cannot create namespaces")
    build = pathlib.Path(sys.argv[1]).resolve()
    program = sys.argv[2] if sys.argv[2:] else compile_tests(build)
    names = subprocess.check_output([program, "-test.list", NAMES], text=True).split()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        results = pool.map(lambda name: passes(build, program, name), names)
        failed = {name for name, has_passed in zip(names, results) if not has_passed}
    unexpected = failed - set(re.findall(r"\bTest\w+", (HERE / "e2e_failures.txt").read_text()))
    print(f"{len(names) - len(failed)} of {len(names)} passed; unexpected failures: {sorted(unexpected)}")
    sys.exit(bool(unexpected))


main()
