#!/usr/bin/env python3
"""No program defines a function of the C library, which would replace it for all libraries in the process.

usage: c_library.py PROGRAM...
"""
import re
import subprocess
import sys


def functions_of(path, *flags):
    lines = subprocess.check_output(["nm", "--defined-only", "--extern-only", *flags, path], text=True)
    return set(re.findall(r"^\S+ [TWi] ([^@\s]+)", lines, re.MULTILINE))


def replaced_by(program):
    library, = re.findall(r"libc\.so\.6 => (\S+)", subprocess.check_output(["ldd", program], text=True))
    own, standard = functions_of(program), functions_of(library, "--dynamic")
    assert "main" in own and "getaddrinfo" in standard, f"the symbols of {program} or {library} are missing"
    return own & standard


assert sys.argv[1:], __doc__
findings = [f"{program} defines {name}" for program in sys.argv[1:] for name in sorted(replaced_by(program))]
sys.exit("\n".join(findings) or None)
