#!/usr/bin/python3
"""Installs a client outside the checkout with the commands of clients.md, and follows the tutorial with it.

usage: installed.py BUILD python|typescript

It does the same with the package that the language's usual command builds, and for Python with a git URL.
The commands use a clone, so they test the last commit. The tutorial's programs get no copy of the client file.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import types
import zipfile

from etcd_compat.programs import install
from system.docs import examples, first_hour
from system.libraries import languages

ROOT = pathlib.Path(__file__).resolve().parents[3]
MANUAL = (ROOT / "deploy/docs/clients.md").read_text()
BUILD, LANGUAGE = os.path.abspath(sys.argv[1]), sys.argv[2]
SOURCE = "conuredb/deploy/clients"  # in the home folder
COPY = "cp deploy/clients/conuredb.* ~/conuredb-tutorial && "  # the step of the tutorial that a package replaces
SERVERS = "https://10.0.0.1:8081", "https://10.0.0.2:8081"


def block(language):
    return re.search(rf"```{language}\n(.*?)```", MANUAL, re.S)[1]


def commands(program):
    found = [line for line in block("sh").splitlines() if f"{program} install" in line]
    assert found
    return found


def sh(command, home, **variables):
    print("$", command, flush=True)
    subprocess.run(["bash", "-ec", command], cwd=home, env=os.environ | variables, check=True)


def tutorial(home):
    """Runs in a network of its own, and adds the manual's first program while the cluster runs."""
    variables = ["-u", "REQUESTS_CA_BUNDLE", "-u", "NODE_EXTRA_CA_CERTS",  # they would override CONURE_CACERT
                 f"HOME={home}", f"PATH={home}/venv/bin:{BUILD}:{os.environ['PATH']}"]
    terminal = first_hour.Terminal(types.SimpleNamespace(disk=pathlib.Path(home), enter=["env", *variables]))
    for prompt, command, lines in examples.split(ROOT / first_hour.TUTORIAL):
        steps = [(command.removeprefix(COPY), lines)] if prompt else []
        if prompt and command.startswith("TOKEN="):
            steps.append(("cp lab/admin/ca.pem . && TOKEN=$TOKEN env -u CONURE_CACERT python3 connect.py", ["yes"]))
        for step, expected in steps:
            if LANGUAGE == "typescript":
                step = re.sub(r"python3 (\w+)\.py", r"node \1.ts", step)
            print("$", step, flush=True)
            first_hour.check_in_background(terminal, step, expected)


def follow_tutorial(home, name, text):
    """`text` is the manual's first program."""
    folder = home / "deploy/docs/examples"
    for number, server in enumerate(SERVERS):
        text = text.replace(server, f"https://127.0.0.1:{8181 + number}")
    shutil.copytree(home / "conuredb/deploy/docs/examples", folder)
    for path in folder.glob("*.ts"):
        path.write_text(path.read_text().replace("'./conuredb.ts'", "'conuredb'"))
    (folder / name).write_text(text)
    if code := subprocess.call([sys.executable, __file__, BUILD, LANGUAGE, home]):
        sys.exit(code)
    for made in folder, home / "conuredb-tutorial":
        shutil.rmtree(made)


def from_git_url(clone):
    """The commands that install from it. For a shallow clone, git 2.39 would start thousands of processes."""
    if subprocess.check_output(["git", "-C", clone, "rev-parse", "--is-shallow-repository"]).strip() != b"false":
        print("skipped: pip cannot install from the git URL of a shallow clone", flush=True)
        return []
    return [f"python3 -m pip install 'git+file://{clone}#subdirectory=deploy/clients'"]


def check_archives(folder):
    """Hatchling adds .gitignore to every source archive."""
    with tarfile.open(*folder.glob("*.tar.gz")) as source, zipfile.ZipFile(*folder.glob("*.whl")) as wheel:
        names = {name.split("/", 1)[1] for name in source.getnames()} - {".gitignore"}
        assert names == {"PKG-INFO", "pyproject.toml", "conuredb.py", "py.typed"}, names
        names = {name for name in wheel.namelist() if ".dist-info/" not in name}
        assert names == {"conuredb/__init__.py", "conuredb/py.typed"}, names


def python(home):
    """Debian's packages stand in for PyPI. pip inverts the meaning of the second variable."""
    install.provide(BUILD, [lambda folder: install.debian(folder, "pip")])
    enter = f"{sys.executable} -m venv --clear --system-site-packages --without-pip venv; . venv/bin/activate"
    sh(f"{sys.executable} -m build --no-isolation --skip-dependency-check", home / SOURCE)
    check_archives(home / SOURCE / "dist")
    from_wheel = f"python3 -m pip install ~/{SOURCE}/dist/*.whl"
    for command in *commands("pip"), *from_git_url(home / "conuredb"), from_wheel:
        sh(f"{enter}; {command}", home, HOME=str(home), PIP_NO_INDEX="1", PIP_NO_BUILD_ISOLATION="0")
        follow_tutorial(home, "connect.py", "import os\ntoken = os.environ['TOKEN']\n" + block("python"))
    shutil.copy(home / "conuredb/deploy/docs/examples/service.py", home)
    sh("mypy --strict --python-executable venv/bin/python3 service.py", home)


def typescript(home):
    """In the other home folder, npm keeps its settings and its cache."""
    own = {"npm_config_userconfig": os.path.expanduser("~/.npmrc"), "npm_config_cache": os.path.expanduser("~/.npm")}
    from_archive = f"(cd ~/{SOURCE}; npm pack); npm install ~/{SOURCE}/conuredb-*.tgz"
    clean = f"rm -rf node_modules package-lock.json {SOURCE}/build"
    languages.require_node()
    for command in *commands("npm"), from_archive:
        (home / "package.json").write_text('{"type": "module"}')
        sh(f"{clean}; {command}", home, HOME=str(home), **own)
        follow_tutorial(home, "connect.ts", "const token = process.env.TOKEN;\n" + block("ts"))
    sh("sed s,./conuredb.ts,conuredb, conuredb/deploy/docs/examples/service.ts > service.ts", home)
    subprocess.run([*languages.tsc(BUILD), "--module", "nodenext", "--types", "node", "service.ts"], cwd=home,
                   check=True)


if __name__ == "__main__":
    if sys.argv[3:]:
        sys.exit(tutorial(sys.argv[3]) if "CONURE_EXAMPLES" in os.environ else examples.run_inside())
    with tempfile.TemporaryDirectory(prefix="conure-installed-") as temporary:
        subprocess.run(["git", "clone", "--quiet", ROOT, f"{temporary}/conuredb"], check=True)
        {"python": python, "typescript": typescript}[LANGUAGE](pathlib.Path(temporary))
