#!/usr/bin/python3
"""Installs a client outside the checkout with the commands of clients.md, and follows the tutorial with it.

usage: installed.py BUILD python|typescript

The commands use a clone, so they test the last commit. The tutorial's programs get no copy of the client file.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import types

from etcd_compat.programs import install
from system.docs import examples, first_hour

ROOT = pathlib.Path(__file__).resolve().parents[3]
MANUAL = (ROOT / "deploy/docs/clients.md").read_text()
BUILD, LANGUAGE = os.path.abspath(sys.argv[1]), sys.argv[2]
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
    variables = f"HOME={home}", f"PATH={home}/venv/bin:{BUILD}:{os.environ['PATH']}"
    terminal = first_hour.Terminal(types.SimpleNamespace(disk=pathlib.Path(home), enter=["env", *variables]))
    for prompt, command, lines in examples.split(ROOT / first_hour.TUTORIAL):
        steps = [(command, lines)] if prompt else []
        if prompt and command.startswith("TOKEN="):
            steps.append(("cp lab/admin/ca.pem . && TOKEN=$TOKEN env -u REQUESTS_CA_BUNDLE -u NODE_EXTRA_CA_CERTS "
                          "python3 connect.py", ["yes"]))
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
    shutil.copytree(home / "conuredb/deploy/docs/examples", folder, ignore=shutil.ignore_patterns("conuredb.*"))
    for path in folder.glob("*.ts"):
        path.write_text(path.read_text().replace("'./conuredb.ts'", "'conuredb'"))
    (folder / name).write_text(text)
    if code := subprocess.call([sys.executable, __file__, BUILD, LANGUAGE, home]):
        sys.exit(code)
    for made in folder, home / "conuredb-tutorial":
        shutil.rmtree(made)


def python(home):
    """Debian's packages stand in for PyPI. pip inverts the meaning of the second variable."""
    install.provide(BUILD, [lambda folder: install.debian(folder, "pip")])
    enter = f"{sys.executable} -m venv --clear --system-site-packages --without-pip venv; . venv/bin/activate"
    from_wheel = "python3 -m pip wheel --no-deps ~/conuredb/deploy/clients; python3 -m pip install conuredb-*.whl"
    for command in *commands("pip"), from_wheel:
        sh(f"{enter}; {command}", home, HOME=str(home), PIP_NO_INDEX="1", PIP_NO_BUILD_ISOLATION="0")
        follow_tutorial(home, "connect.py", "import os\ntoken = os.environ['TOKEN']\n" + block("python"))
    shutil.copy(home / "conuredb/deploy/docs/examples/service.py", home)
    sh("mypy --strict --python-executable venv/bin/python3 service.py", home)


def typescript(home):
    """In the other home folder, npm keeps its settings and its cache."""
    own = {"npm_config_userconfig": os.path.expanduser("~/.npmrc"), "npm_config_cache": os.path.expanduser("~/.npm")}
    for version in "nodejs=22", "nodejs":
        install.provide(BUILD, [install.conda(version, "node")])
        for command in commands("npm"):
            (home / "package.json").write_text('{"type": "module"}')
            sh(f"rm -rf node_modules package-lock.json; node --version; {command}", home, HOME=str(home), **own)
            follow_tutorial(home, "connect.ts", "const token = process.env.TOKEN;\n" + block("ts"))
    sh("sed s,./conuredb.ts,conuredb, conuredb/deploy/docs/examples/service.ts > service.ts; "
       "npm install typescript@5.9.3 @types/node@22; npx tsc --noEmit --strict --module nodenext service.ts", home)


if __name__ == "__main__":
    if sys.argv[3:]:
        sys.exit(tutorial(sys.argv[3]) if "CONURE_EXAMPLES" in os.environ else examples.run_inside())
    with tempfile.TemporaryDirectory(prefix="conure-installed-") as temporary:
        subprocess.run(["git", "clone", "--quiet", ROOT, f"{temporary}/conuredb"], check=True)
        {"python": python, "typescript": typescript}[LANGUAGE](pathlib.Path(temporary))
