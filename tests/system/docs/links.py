#!/usr/bin/env python3
"""Checks the links of all Markdown pages, and the size of the README.

usage: links.py SOURCE_ROOT
       links.py --installed FOLDER   checks the pages of an installation, or of an unpacked package

- Each relative link leads to a file, and its anchor to a heading.
- So does each page of the manual that a program, an alert or a man page names, also in an earlier release.
- deploy/OPERATING.md has a link under each heading that released programs and alerts cite.
- So does each link of a released README. A page that was merged into another remains, with a link under each heading.
- The manual's index links to each of its other pages, and a test runs its examples.
- A search for each of TERMS finds a page to which the index links.
"""

import functools
import os
import re
import sys
from pathlib import Path

README_LINES_MAX = 90
README, INDEX = Path("README.md"), Path("deploy/docs/README.md")
TERMS = ("quorum loss", "point-in-time recovery", "mTLS", "compare-and-swap", "memory sizing",
         "differences from etcd", "p99")
# Printed by releases up to 0.3. Never remove one.
RELEASED_HEADINGS = (
    "Access", "Backup and restore", "Configuration", "Encrypt the connections between nodes", "Encryption",
    "If a clock is wrong", "If a daemon does not run", "If a member cannot be reached", "If a port is in use",
    "If memory runs out", "If requests fail or are slow", "If the disk is full", "Install", "Limits", "Log",
    "Most nodes are lost", "Replace a machine or a disk", "Restore an earlier moment", "Use another directory")
# Printed by later releases. If such a section is renamed or moves, an <a id="..."> stays. Never remove one.
RELEASED_ANCHORS = {
    "backup-restore.md": ("point-in-time-recovery",),
    "bootstrap.md": ("how-a-cluster-is-founded", "safeguards-against-a-second-cluster"),
    "clustering.md": ("membership-with-etcdctl", "quorum-loss", "replace-a-node", "replace-only-the-data",
                      "scale-with-a-file"),
    "damage.md": ("members-with-different-data", "repair", "what-needs-an-operator"),
    "install.md": ("data-directory",),
    "log-events.md": ("log-events",),
    "monitoring.md": ("degraded-nodes", "log-events", "prometheus-and-grafana", "sick-nodes"),
    "quota.md": ("set-a-quota", "when-the-quota-is-reached"),
    "rotation.md": ("client-certificates",),
    "security.md": ("after-a-salvage", "authentication", "crypto-policies", "initial-token", "peer-encryption", "tls"),
    "tls.md": ("browser-certificates", "mtls"),
    "troubleshooting.md": ("a-new-node-is-not-ready", "a-snapshot-takes-long", "changes-are-dated-in-the-future",
                           "clock-skew", "daemon-down", "disk-full", "errors-or-high-latency", "history-dropped",
                           "out-of-memory", "port-in-use", "slow-disk", "unreachable-member"),
    "upgrade.md": ("a-skipped-release",),
    **dict.fromkeys(("clients.md", "configuration.md", "containers.md", "etcd.md", "helm.md", "limits.md", "move.md",
                     "point-in-time.md", "quorum-loss.md"), ("",))}
# The further links of released READMEs. Never remove one.
RELEASED_README_LINKS = """
    README.md api.md#compare-and-swap api.md#retries api-cluster.md api-leases.md api-watches.md#watch-guarantees
    application.md by-hand.md#restart-one-daemon by-hand.md#three-nodes-on-a-laptop compatibility.md concepts.md#history
    concepts.md#quorum config-files.md containers.md#compose etcd.md#migration-from-etcd-or-consul
    etcd.md#tested-clients etcd-differences.md incidents.md#what-fills-the-store incidents.md#who-changed-this-key
    limits.md#large-deletes move-back.md move-offline.md performance.md#where-etcd-is-better platforms.md production.md
    performance.md#failover pictures/key.png sizing.md tour.md undo.md undo-kubernetes.md upgrade.md""".split()
# Pages that were merged into others, with their headings. Only links of earlier releases lead to them.
MERGED = {
    "api-sizes.md": ("Over HTTP", "Growth", "Options"),
    "backup-formats.md": ("Export and import", "Other sources for a restore", "etcd snapshots"),
    "clocks.md": ("Changes are dated in the future", "What stays wrong"),
    "etcd-monitoring.md": ("Probes", "Alerts and dashboard"),
    "move-settings.md": ("From files",)}


def files(*suffixes):
    for folder, below, names in os.walk("."):
        below[:] = [name for name in below if name == ".github" or not name.startswith((".", "build", "data", "node_"))]
        yield from (Path(folder, name) for name in sorted(names) if name.endswith(suffixes))


@functools.cache
def read(path):
    return Path(path).read_text(encoding="utf-8")


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", read(page), flags=re.M | re.S)


def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    former = re.findall(r'<a id="([\w-]+)"></a>', prose(page))
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings + former}


def links(page):
    return re.findall(r"\]\((?!https?:)([^)\s]+)\)", prose(page))


def check_link(source, folder, link):
    name, _, anchor = link.partition("#")
    target = Path(folder, name) if name else source
    if not target.exists():
        yield f"{source}: {link}: no such file"
    elif target.name in MERGED:
        yield f"{source}: {link}: this page was merged into another"
    elif anchor and anchor not in anchors(target):
        yield f"{source}: {link}: no such heading"


def check_links():
    for page in files(".md"):
        for link in links(page):
            yield from check_link(page, page.parent, link)


def first_pages():
    """In the order in which the index recommends them."""
    return [README, *(INDEX.with_name(name) for name in re.findall(r"^\d\. .*\((.*)\)", read(INDEX), re.M))]


def check_examples():
    run = [page for page in files(".md") if f"'{page}'" in read("tests/system/docs/meson.build")
           or any(f'"{page}"' in read(f"tests/release/containers/{name}_steps.py") for name in ("undo", "kubeadm"))]
    run += [page.with_name(name) for page in run for name in re.findall(r"<!-- test: follow (\S+) -->", read(page))]
    for page in files(".md"):
        if "```console" in read(page) and page not in run + first_pages():
            yield f"{page}: tests/system/docs/meson.build does not run its examples"


def check_programs():
    for source in files(".c", ".h", ".js", ".yml", ".1", ".5", ".8"):
        # The doctor's strings lack the folder.
        for link in re.findall(r'(?:deploy/docs/|")([a-z-]+\.md\b(?:#[\w-]+)?)', read(source)):
            yield from check_link(source, "deploy/docs", link)
        for heading in re.findall(r'finding_problem\(\s*doctor,\s*"([^".]+)"', read(source)):
            yield f"{source}: '{heading}' is not a page of deploy/docs"
    for page, released in RELEASED_ANCHORS.items():
        for anchor in released:
            yield from check_link("a released program", "deploy/docs", f"{page}#{anchor}")
    for link in RELEASED_README_LINKS:
        yield from check_link("a released README", "deploy/docs", link)
    for page, headings in {"../OPERATING.md": RELEASED_HEADINGS, **MERGED}.items():
        for heading in headings:
            if not re.search(rf"^## {heading}\n+\[.*\]\([\w/-]+\.md", read(INDEX.parent / page), re.M):
                yield f"{INDEX.parent / page}: no link under the heading '{heading}'"


def check_readme():
    if (lines := read(README).count("\n")) > README_LINES_MAX:
        yield f"{README}: {lines} lines, but at most {README_LINES_MAX} are allowed"
    linked = {INDEX.parent / link.partition("#")[0] for link in links(INDEX)}
    for page in Path().glob("deploy/docs/*.md"):
        if page not in linked | {INDEX} and page.name not in MERGED:
            yield f"{INDEX}: no link to {page}"
    for term in TERMS:
        if not any(term in read(page) for page in linked if page.exists()):
            yield f"{INDEX}: no linked page contains '{term}'"


def main():
    if sys.argv[1] == "--installed":
        manual, = Path(sys.argv[2]).glob("**/share/doc/conuredb")
        os.chdir(manual)
        errors = [*check_links(), *check_readme()]
    else:
        os.chdir(sys.argv[1])
        errors = [*check_links(), *check_examples(), *check_programs(), *check_readme()]
    print("\n".join(errors) or "All links and sizes are valid.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
