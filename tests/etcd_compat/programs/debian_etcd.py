"""The newest etcd that Debian has. Its programs also run on older releases, so the packages are only unpacked."""
import pathlib
import subprocess
import sys
import tempfile

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def mirror() -> str:
    found = subprocess.check_output(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"], text=True)
    if not found:
        sys.exit("apt knows no Debian mirror: run apt-get update")
    return found.split()[0]


def install(build: pathlib.Path) -> pathlib.Path:
    """Returns the server, which has etcdctl and etcdutl beside it. apt verifies the signature of the index and the
    SHA256 of the packages. It has its own sources and lists here, so the system's stay as they are. Remove the folder
    to get a newer version.
    """
    folder = build / "installed/etcd-unstable"
    if not folder.exists():
        folder.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as name:
            work = pathlib.Path(name)
            (work / "sources.list").write_text(f"deb [signed-by={KEYRING} target=Packages] {mirror()} unstable main\n")
            (work / "lists/partial").mkdir(parents=True)
            work.chmod(0o755)  # apt downloads as another user
            settings = {"Dir::Etc::SourceList": work / "sources.list", "Dir::Etc::SourceParts": "/dev/null",
                        "Dir::Cache": work, "Dir::State::Lists": work / "lists", "Dir::State::Status": "/dev/null"}
            apt = ["apt-get", "-qq", *(f"-o{key}={value}" for key, value in settings.items())]
            subprocess.run([*apt, "update", "--error-on=any"], check=True)
            subprocess.run([*apt, "download", "etcd-server", "etcd-client"], cwd=work, check=True)
            for package in work.glob("*.deb"):
                subprocess.run(["dpkg-deb", "--extract", package, work / "unpacked"], check=True)
            (work / "unpacked").rename(folder)
    return folder / "usr/bin/etcd"


def version(program: pathlib.Path) -> str:
    return subprocess.check_output([program, "--version"], text=True).splitlines()[0].split()[-1]
