#!/usr/bin/env python3
"""Gives an installed node's files a wrong owner or mode, and runs the commands that the doctor, or the failed start,
then prints. After that one round, the node must serve, and other users must have gained no access to its files.

usage: permissions.py BUILD [CASE...]
"""
import os
import sys
from pathlib import Path

from support.lib.timing import wait_for
from system.docs import examples, procedures
from system.docs.hosts import Host
from system.mistakes.advice import COMMAND, START, STOP
from system.mistakes.oracle import open_files
from system.mistakes.run import pack

DOCTOR, READY = "conure-launch doctor", "conure-launch ready --wait --timeout 100s"
RESET = (f"{STOP} && rm -rf /etc/conuredb /var/lib/conuredb /var/disk /var/log/conuredb.log && "
         "cp -a cluster/node1 /etc/conuredb && chown -R conuredb: /etc/conuredb && cd /etc/conuredb")
DISK = "mkdir /var/disk && sed -i 's|{state_dir}|/var/disk/my data|' conuredb.yaml && cd /var/disk"
DATA = f"{DISK} && install -d -m 700 -o conuredb 'my data'"
KEY = "mkdir /var/disk && mv tls/node.key /var/disk && sed -i '/^tls_key/s|{config_dir}/tls|/var/disk|' conuredb.yaml"
# The mistake, and which commands must print its remedy.
CASES = {
    "copied_by_root": ("chown -R root: . && chmod 755 .", DOCTOR, START),
    "copied_with_its_folder": ("chown -R root: .", DOCTOR, START),
    "copied_with_its_owner": ("chown -R 4242:4242 .", DOCTOR),
    **{f"owner_of_{path}": (f"chown -R root: {path}", DOCTOR, START)
       for path in ("conuredb.yaml", "secrets", "secrets/cluster.key", "tls", "tls/node.key", "tls/node.pem")},
    "open_key": ("chmod 644 secrets/cluster.key", DOCTOR, START),
    "open_key_of_root": ("chown root: tls/node.key && chmod 644 tls/node.key", DOCTOR, START),
    "folders_with_the_mode_of_files": ("chmod -R 600 *", DOCTOR),
    "missing_data_dir": (DISK, DOCTOR),
    "data_dir_of_root": (f"{DISK} && mkdir 'my data'", DOCTOR, START),
    "store_of_root": (f"{DATA} && {START} && {READY} && {STOP} && chown -R root: */store", DOCTOR, START),
    "closed_parent_of_data_dir": (f"{DATA} && chmod 700 .", DOCTOR),
    "closed_parent_of_key": (f"{KEY} && chmod 700 /var/disk", DOCTOR),
}
# A chown or chmod would take the key from another program, or expose its other keys.
SHARED = {
    "key_of_another_user": f"{KEY} && chown 4242 /var/disk/node.key",
    "key_of_another_group": f"{KEY} && chown 0:4242 /var/disk/node.key && chmod 640 /var/disk/node.key",
    "folder_of_another_group": f"{KEY} && chown 0:4242 /var/disk && chmod 710 /var/disk",
}


def follow(site: procedures.Site, host: Host, adviser: str) -> None:
    was_open, printed = open_files(host), host.run(adviser)[1]
    commands = COMMAND.findall(printed) if adviser == DOCTOR else wait_for(
        "a command in the log", lambda: COMMAND.findall(host.log().rpartition("\n")[0]))
    assert commands, printed
    for command in dict.fromkeys(commands):
        print(f"    {command}", flush=True)
        site.type_on(host, command)
    assert open_files(host) <= was_open, open_files(host) - was_open
    site.type_on(host, f"{STOP}; {START} && {READY}")


def main(build: str, *names: str) -> int:
    if not (folder := os.environ.get("CONURE_EXAMPLES")):
        return examples.run_inside()
    with procedures.Site(folder, build, pack(Path(build), Path(folder))) as site:
        site.install(["node1"])
        host = site.hosts["node1"]
        site.type_on(host, f"conure-launch init cluster node1={host.address}")
        for name in names or CASES | SHARED:
            mistake, *advisers = CASES.get(name) or (SHARED[name], DOCTOR)
            for adviser in advisers:
                print(f"{name}: {adviser}", flush=True)
                site.type_on(host, f"{RESET} && {mistake}")
                if name in SHARED:
                    printed = host.run(adviser)[1]
                    assert "Give the node a copy" in printed and not COMMAND.search(printed), printed
                else:
                    follow(site, host, adviser)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
