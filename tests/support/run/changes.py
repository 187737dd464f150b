"""Finds the base of a change: a commit that is known to be good, so that only what differs from it needs every check.

For each part, that is the newest ancestor on which it has passed on this machine, or else the last release. A clone
cannot tell which of its commits are new, so no branch counts as good.
"""
import contextlib
import os
import pathlib
import re
import subprocess

PASSED = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "conuredb/passed-parts")


def git(*arguments):
    """The lines of the output, or None without git, a clone or the commit."""
    try:
        return subprocess.check_output(["git", "-c", "core.quotePath=false", *arguments], text=True,
                                       stderr=subprocess.DEVNULL).splitlines()
    except (OSError, subprocess.CalledProcessError):
        return None


def commit_of(name):
    return (git("rev-parse", "--verify", f"{name}^{{commit}}") or [None])[0]


def find_base(part):
    """None if no good commit is known."""
    releases = re.findall(r"^## .*, ([0-9a-f]{7,})\)", pathlib.Path("deploy/CHANGELOG.md").read_text(), re.MULTILINE)
    good = (*releases, *(path.name for path in PASSED.glob(f"{part}/*")))
    return next((commit for commit in git("rev-list", "HEAD") or [] if commit.startswith(good)), None)


def touches(base, prefixes):
    """Whether such a path may differ from the base. Uncommitted and deleted files count."""
    patterns = [f"{prefix}*" for prefix in prefixes]
    return (not base or git("diff", "--name-only", base, "--", *patterns) != []
            or git("ls-files", "--others", "--exclude-standard", "--", *patterns) != [])


def clean_head():
    """The commit that the files are, or None if they have changes."""
    return commit_of("HEAD") if git("status", "--porcelain") == [] else None


def note_passed(part, commit):
    with contextlib.suppress(OSError):  # without the note, the next run only checks more
        (PASSED / part).mkdir(parents=True, exist_ok=True)
        (PASSED / part / commit).touch()
