#!/usr/bin/env python3
"""Finds expressions that a reader who has not seen the code cannot understand.

usage: english.py SOURCE_ROOT [FOLDER...]

Searches the comments and string literals of the C sources, and the other text files completely. The writing rules are in
.github/CONTRIBUTING.md. An expression belongs in BANNED if it almost always breaks them and the better word is known.
"""

import os
import re
import sys

BANNED = [
    # pattern (a space also matches a line break), better
    (r"makes? no sense", "say what is wrong and what is allowed: invalid X: ..."),
    (r"want an?\b(?! to\b)", "say what is wrong and what is allowed: missing X, X must be ..."),
    (r"rooms?", "space, buffer, module"),
    (r"behind (?:it|its|them|that|those|the (?:last|flags|command|header|head|name|key))", "after"),
    (r"anew", "again, new, recreate"),
    (r"stand(?:s|ing)? (?:for (?:election|leader)|again|at once)", "start an election"),
    (r"(?:take|took|taking|taken|takes) (?:in\b(?! order| turn| the order)|others in)", "add, read, receive"),
    (r"cuts? off", "truncate, disconnect, partition"),
    (r"but for", "except"),
    (r"had ahead", "preallocated, read in advance"),
    (r"is had", "is available, exists"),
    (r"(?:to|of|by|from|hears?|reach(?:es)?) nobody|nobody's", "name what is missing: no node, no client, no process"),
    (r"whoever", "name the subject: the caller, the client, the leader"),
    (r"ma(?:ke|kes|king|de) good", "repair, correct"),
    (r"(?:make|makes|making|made|give|gives|giving|gave) way", "step down, transfer leadership, yield"),
    (r"(?:stop|stops|stopped|end|ends|ended|closes|closed) in order(?! to)", "cleanly"),
    (r"for good(?! reason)", "permanently"),
    (r"in vain", "without success"),
    (r"at a glance|glances?", "short scan, borrow"),
    (r"with room", "once space is free"),
    (r"nothing to wonder at|wonders? about", "this is expected"),
    (r"blows?", "fault"),
    (r"all is well", "say what works again"),
    (r"at (?:its|their) worst", "faulty"),
    (r"for want of", "because there is no ..."),
]
SUFFIXES = (".c", ".h", ".def", ".md", ".json", ".py", ".sh", ".yaml", ".yml", ".build", ".1", ".5", ".8")
# For text in lower case, which is much faster to search than with re.I. The same is true of beginning with a letter.
PATTERN = re.compile(r"\b(?=[a-z])(?<!-)(?:" + "|".join(f"({banned.replace(' ', chr(92) + 's+')})" for banned, _ in BANNED) +
                     r")(?![\w-])")
COMMENT_OR_LITERAL = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.S)


def blank(text):
    """As many characters and lines, but nothing that a pattern matches."""
    return re.sub(r"[^\n]", "\0", text)


def prose_of_c(text):
    """The comments and string literals, each in its line. Literals that the compiler joins are joined."""
    prose, end, was_string = "", 0, False
    for match in COMMENT_OR_LITERAL.finditer(text):
        between, found = text[end:match.start()], match.group()
        is_string = found[0] == '"'
        prose += between if was_string and is_string and not between.strip() else blank(between)
        if is_string:
            prose += " " + re.sub(r"\\.", "  ", found[1:-1]) + " "
        else:
            prose += blank(found) if found[0] == "'" else re.sub(r"^ \*", "  ", found, flags=re.M)
        end, was_string = match.end(), is_string
    return prose


def files(root, folders):
    for top in folders or ["."]:
        for folder, folders_below, names in os.walk(os.path.join(root, top)):
            folders_below[:] = sorted(name for name in folders_below if not name.startswith(("build", ".git")) or name == ".github")
            yield from (os.path.join(folder, name) for name in sorted(names) if name.endswith(SUFFIXES))


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    count = 0
    for path in files(sys.argv[1], sys.argv[2:]):
        if os.path.samefile(path, __file__):
            continue
        with open(path, encoding="utf-8") as file:
            text = file.read()
        if path.endswith((".c", ".h", ".def")):
            text = prose_of_c(text)
        for match in PATTERN.finditer(text.lower()):
            line, better = text.count("\n", 0, match.start()) + 1, BANNED[match.lastindex - 1][1]
            print(f"{os.path.relpath(path, sys.argv[1])}:{line}: {' '.join(match.group().split())} (better: {better})")
            count += 1
    print(f"{count} expressions to replace")
    sys.exit(1 if count else 0)


main()
