#!/usr/bin/env python3
"""Builds the archives for amd64 and arm64, and uses them as an ordinary user in a root without libraries.

usage: archives.py [--built] [CHECK...]

--built uses the archives that are already in build-archive/. The archive of the other architecture runs under qemu,
which has neither Landlock nor seccomp, and keeps this machine's memory ordering and page size.
"""
import os
import pty
import re
import select
import shutil
import subprocess
import sys
import tempfile
import termios
import time
from pathlib import Path

import bare_root
from system.docs import examples

SOURCE = Path(__file__).resolve().parents[3]

SECONDS_MAX = 120
DAEMONS = ["conure-storaged", "conure-raftd", "conure-httpd", "conure-etcdd"]
CA_PATHS = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
            "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"]
CA = "/ca/ca.pem"  # outside of /etc, as on SUSE, so that raftd's sandbox must follow the link


def attempt(command):
    return subprocess.run(["sh", "-c", command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=SECONDS_MAX)


def sh(command):
    result = attempt(command)
    assert result.returncode == 0, f"{command}: exit code {result.returncode}\n{result.stdout}"
    return result.stdout.strip()


def refused(command, reason):
    result = attempt(command)
    assert result.returncode > 0 and reason in result.stdout, f"{command}: {result.returncode}\n{result.stdout}"


def wait_for(command):
    until = time.monotonic() + SECONDS_MAX
    while (result := attempt(command)).returncode:
        assert time.monotonic() < until, f"{command}\n{result.stdout}{attempt('tail -n 20 *.log').stdout}"
        time.sleep(0.2)


def start(command):
    with open("nodes.log", "ab") as log:
        return subprocess.Popen(["sh", "-c", f"exec env {command}"], stdout=log, stderr=log)


def start_node(flags=""):
    node = start(f"conure-launch {flags}")
    wait_for("curl -sf localhost:8081/readyz")
    return node


def top(architecture):
    return Path(f"/home/my programs/{architecture}")


def use(architecture):
    """The PATH has only links to the programs."""
    os.environ["PATH"] = f"/home/bin-{architecture}:/bin"


def is_native(architecture):
    return bare_root.ARCHITECTURES[architecture][0] == os.uname().machine


def check_readme(architecture):
    assert examples.check(top(architecture) / "bin", "/README.md", False, os.getcwd()) == 0


def check_processes(architecture):
    node = start_node("--etcd-addr 127.0.0.1:2379 --http-processes 1 --etcd-processes 1")
    wait_for("curl -sf 127.0.0.1:2379/health")
    children = sh(f"cat /proc/{node.pid}/task/*/children").split()
    processes = {sh(f"cat /proc/{pid}/comm"): pid for pid in [node.pid, *children]}
    assert sorted(processes) == sorted(["conure-launch", *DAEMONS]), processes
    assert "raftd" in sh("conure-launch status")
    assert "the node can read" in attempt("conure-launch doctor").stdout
    if is_native(architecture):
        for name, pid in processes.items():
            assert Path(Path(f"/proc/{pid}/cmdline").read_text().split("\0")[0]).name == name
            assert "ld-linux" not in sh(f"ls -l /proc/{pid}/fd")
        assert "sandbox_incomplete" not in sh("cat nodes.log")
        sh("conure-launch self-test")


def check_programs_of_the_user(architecture):
    start_node()
    inherited = "sh -c 'env | grep -v ^CONURE_ | sort; ls /proc/self/fd | grep -x -e 9 -e 253' 9< /dev/null"
    under_lock, plain = sh(f"conure-repl lock job -- {inherited}"), sh(f"env {inherited}")
    assert under_lock == plain, (under_lock, plain)
    assert "alice" in sh("conure-repl lock job -- conure-repl locks")


def check_errors(architecture):
    sh(f"mkdir bin; cp '{top(architecture)}/bin/conure-repl' bin")
    refused("bin/conure-repl --version", "cannot open the archive's loader")
    refused("ulimit -n 253; conure-repl --version", "file descriptor 253 must be free")
    sh("ulimit -n 254; conure-repl --version")
    os.dup2(0, 253)
    taken = subprocess.run(["conure-repl", "--version"], pass_fds=[253], capture_output=True, text=True)
    assert taken.returncode == 127 and "253 must be free" in taken.stderr, taken
    sh("mkdir other; echo broken > other/libz.so.1; LD_LIBRARY_PATH=other conure-repl --version")


def type_line(line):
    """What the prompt shows until it has run the line."""
    terminal, other_end = pty.openpty()
    shell = subprocess.Popen(["conure-repl"], stdin=other_end, stdout=other_end, stderr=other_end,
                             env={**os.environ, "TERM": "xterm", "LANG": "en_US.UTF-8"})
    until, shown = time.monotonic() + SECONDS_MAX, b""
    while b"OK" not in shown:
        assert time.monotonic() < until, shown
        if line and b"> " in shown and not termios.tcgetattr(terminal)[3] & termios.ICANON:
            os.write(terminal, line.encode())
            line = ""
        if select.select([terminal], [], [], 0.1)[0]:
            shown += os.read(terminal, 4096)
    shell.kill()
    return shown.decode()


def check_prompt(architecture):
    start_node()
    shown = type_line("put plain 1\n")
    assert "dumb terminal" in shown, shown
    for folder in "/etc/terminfo", "/usr/share/terminfo":  # Alpine; Fedora and SUSE
        sh(f"mkdir -p {folder}/x; cp /xterm {folder}/x")
        shown = type_line("put word größ€\x7fe\n")  # the backspace must remove three bytes
        sh(f"rm -r {folder}")
        assert "dumb terminal" not in shown, shown
        assert sh("conure-repl get word") == "größe", shown
        sh("conure-repl delete word")


def check_encodings(architecture):
    start_node()
    for encoding, text, value in ("latin1", r"\344", "ä"), ("cp1252", r"\200", "€"), ("euc-jp", r"\244\242", "あ"):
        sh(f"printf '{encoding}={text}\\n' | conure-repl import --format properties --encoding {encoding}")
        assert sh(f"conure-repl get {encoding}") == value


def check_system_cas(architecture):
    start("conure-launch --tls-cert /tls/node.pem --tls-key /tls/node.key")
    put = "conure-repl --server https://localhost:8081 put a 1"
    wait_for(f"SSL_CERT_FILE={CA} {put}")
    refused(put, "certificate")
    for path in CA_PATHS:
        sh(f"mkdir -p {Path(path).parent}; ln -s {CA} {path}; {put}")
        refused(f"SSL_CERT_FILE=/tls/stranger.pem {put}", "certificate")
        sh("rm -r /etc/ssl /etc/pki || true")


def check_cluster(architecture):
    """The first name is in /etc/hosts, the others in DNS. The third node has the other architecture."""
    names = ["one.test", "two.test", "three"]
    seeds = ",".join(f"https://{name}:8081" for name in names)
    sh(f"conure-launch new-key cluster.key; mkdir /etc/ssl; ln -s {CA} /etc/ssl/ca-bundle.pem")
    for number, name in enumerate(names, 1):
        if number == 3:
            use(next(other for other in bare_root.ARCHITECTURES if other != architecture))
        start(f"{'SSL_CERT_FILE=/tls-ca/ca.pem' if number == 2 else ''} conure-launch --node-id node{number} "
              f"--data-dir data{number} --raft-addr {name}:7001 --http-addr {name}:8081 --seeds {seeds} "
              "--cluster-key-file cluster.key --tls-cert /tls/node.pem --tls-key /tls/node.key")
    use(architecture)
    wait_for(f"[ $(conure-repl --server {seeds} members | grep -cE '(leader|voter) +connected') = 3 ]")
    wait_for("conure-repl --server https://three:8081 put shared value")
    for name in names:
        wait_for(f"[ $(conure-repl --server https://{name}:8081 get shared --stale) = value ]")


def check_data_of_other_architecture(architecture):
    """Once after a stop, and once after a crash, when the last writes are only in the log."""
    other = next(each for each in bare_root.ARCHITECTURES if each != architecture)
    export = "conure-repl export | grep '^..key'"  # without the store's revision, which an election increases
    for stop in "kill {0}", "kill -9 {0} $(cat /proc/{0}/task/*/children)":
        use(other)
        node = start_node()
        sh("head -c 500000 /dev/urandom | conure-repl put large -x")
        sh(f"for i in $(seq 300); do echo put key{node.pid}/$i value$i; done | conure-repl")
        sh(f"{export} > written; [ $(wc -l < written) -gt 300 ]")
        attempt(stop.format(node.pid))
        node.wait()
        use(architecture)
        node = start_node()
        sh(f"{export} > read && cmp written read")
        sh("conure-repl put later value")
        node.terminate()
        assert node.wait() == 0


def check_licences(architecture):
    lines = [line.split() for line in (top(architecture) / "licenses/VERSIONS").read_text().splitlines()[1:]]
    files = [path for path in top(architecture).glob("lib/**/*") if path.is_file() and not path.is_symlink()]
    unlisted = {str(path.relative_to(top(architecture))) for path in files if path.suffix != ".service"}
    unlisted -= {line[0] for line in lines}
    assert len(lines) > 20 and not unlisted, unlisted
    for _, package, _, _ in lines:
        assert (top(architecture) / "licenses" / package).stat().st_size


CHECKS = {name[len("check_"):]: check for name, check in globals().items() if name.startswith("check_")}


def fill(root):
    # The root has no etcdctl, so check_processes asks the etcd port.
    readme = re.sub(r"^\$ etcdctl [^$`]*", "", (SOURCE / "README.md").read_text(encoding="utf-8"), flags=re.MULTILINE)
    (root / "README.md").write_text(readme, encoding="utf-8")
    shutil.copy(next(Path("/").glob("lib/terminfo/x/xterm"), "/usr/share/terminfo/x/xterm"), root)
    for architecture in bare_root.ARCHITECTURES:
        archive, = SOURCE.glob(f"build-archive/conuredb-*-{architecture}.tar.gz")
        print(f"{archive.name}: {archive.stat().st_size} bytes")
        shutil.copy(archive, root / f"{architecture}.tar.gz")
    certificate = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    sh(f"""set -e; cd '{root}'; mkdir -p tls ca tls-ca usr/share
        {certificate} -subj /CN=ca -keyout tls/ca.key -out ca/ca.pem
        {certificate} -subj /CN=stranger -keyout tls/stranger.key -out tls/stranger.pem
        {certificate} -subj /CN=node -keyout tls/node.key -out tls/node.pem -CA ca/ca.pem -CAkey tls/ca.key \\
            -addext subjectAltName=DNS:localhost,DNS:one.test,DNS:two.test,DNS:three
        cp ca/ca.pem tls-ca; chown -R {bare_root.USER} tls etc usr""")


def unpack():
    for architecture in bare_root.ARCHITECTURES:
        sh(f"""set -e; mkdir -p '{top(architecture).parent}' bin-{architecture}
            tar -xzf /{architecture}.tar.gz; mv conuredb-* '{top(architecture)}'
            ln -s '{top(architecture)}'/bin/* bin-{architecture}""")
    return 0


def run_check(check, architecture):
    os.chdir(sh("rm -rf /etc/ssl /etc/pki; mktemp -d"))
    use(architecture)
    check(architecture)
    return 0


def main():
    sys.stdout.reconfigure(line_buffering=True)
    chosen = [each for each in sys.argv[1:] if each != "--built"] or CHECKS
    if set(chosen) - set(CHECKS):
        sys.exit(f"{__doc__}\nchecks: {' '.join(CHECKS)}")
    if os.getuid():
        bare_root.skip("a root folder with another user needs root")
    os.umask(0o022)
    tools = SOURCE / "build-archive/tools"
    if "--built" not in sys.argv:
        for architecture in bare_root.ARCHITECTURES:
            subprocess.run(["sh", SOURCE / "deploy/archive.sh", architecture], check=True)
    if "--built" not in sys.argv or not tools.exists():
        # Installing qemu would register it for the whole machine.
        subprocess.run(["sh", SOURCE / "deploy/archive/sysroot.sh", sh("dpkg --print-architecture"), tools,
                        "busybox-static", "qemu-user-static"], check=True)
    examples.COMMAND_SECONDS_MAX = examples.START_SECONDS_MAX = SECONDS_MAX
    with tempfile.TemporaryDirectory(prefix="conure-archives-") as folder:
        root, failed = Path(folder), 0
        bare_root.create(root, tools)
        fill(root)
        if code := bare_root.run(root, tools, unpack):
            return code
        for architecture in bare_root.ARCHITECTURES:
            for name in chosen:
                code = bare_root.run(root, tools, lambda: run_check(CHECKS[name], architecture))
                print(f"{architecture} {name}: {'FAILED' if code else 'ok'}")
                failed += code != 0
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
