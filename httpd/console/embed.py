#!/usr/bin/env python3
"""Compresses the files of the console, one after the other, into BLOB. TABLE embeds that file, and has a
`struct reply_file` (httpd/http/reply.h) for each part.

usage: embed.py TABLE BLOB FILE=PATH ... [--library FILE=PATH] ...

FILE is served as /console/PATH. The script of a library is loaded when it is needed, and may consist of several files.
If its FILE is empty, it only logs a warning.

A browser needs some milliseconds for each file that it requests. So all modules become one file, main.js, and all style
sheets style.css. There, a module is a function that returns what it exports. This needs the style of this folder: an
import or export stands at the beginning of a line, and nothing is exported that changes later.
"""

import argparse
import gzip
import hashlib
import pathlib
import posixpath
import re
import sys

TYPES = {"html": "text/html; charset=utf-8", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}


def name_of(path):
    """The variable with the exports of a module."""
    return "$" + re.sub(r"\W", "_", path)


def join_modules(sources, first, libraries):
    """The text of one script that does the same as this module with all that it imports."""
    done = {}  # the functions, in the order in which they must run

    def exports_of(module, path):
        """What the module gets when it imports this path."""
        path = posixpath.normpath(posixpath.join(posixpath.dirname(module), path))
        if path not in done:
            add(path)
        if done[path] is None:
            sys.exit(f"{module}: {path} imports this module, too")
        return name_of(path)

    def later(module, path):
        """The same for import('...')."""
        file = posixpath.basename(path)
        return f"import('./{file}')" if file in libraries else f"Promise.resolve({exports_of(module, path)})"

    def add(path):
        done[path] = None
        text = re.sub(r"^import (\{[^}]*\}) from '(.*)';",
                      lambda match: f"const {match[1]} = {exports_of(path, match[2])};", sources[path], flags=re.M)
        text = re.sub(r"\bimport\('(.*?)'\)", lambda match: later(path, match[1]), text)
        exports = re.findall(r"^export (?:async )?(?:function\*?|const|class) (\w+)", text, flags=re.M)
        text = re.sub(r"^export (?=async|function|const|class)", "", text, flags=re.M)
        if re.search(r"^(import|export)\b", text, flags=re.M):
            sys.exit(f"{path}: an import or export is not in the style of the others")
        del done[path]
        done[path] = f"const {name_of(path)} = (() => {{ {text}\nreturn {{{', '.join(exports)}}};\n}})();\n"

    add(first)
    if len(done) < len(sources):
        sys.exit(f"nothing imports {', '.join(set(sources) - set(done))}")
    return "".join(done.values())


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("table", type=pathlib.Path)
    parser.add_argument("blob", type=pathlib.Path)
    parser.add_argument("sources", nargs="+")
    parser.add_argument("--library", action="append", default=[])
    arguments = parser.parse_args()
    libraries = [argument.split("=")[1] for argument in arguments.library]
    files, modules, styles = {}, {}, []
    for argument in arguments.sources + arguments.library:
        file, path = argument.split("=")
        if not file:
            if path.endswith(".js"):
                files[path] = f"console.warn('this node was built without {path}');\n"
            continue
        with open(file, encoding="utf-8") as source:
            text = source.read()
        if path.endswith(".css"):
            styles.append(text)
        elif path in libraries:
            files[path] = files.get(path, "") + text + "\n"
        elif path.endswith(".js"):
            modules[path] = text
        else:
            files[path] = text
    files["main.js"] = join_modules(modules, "main.js", libraries)
    files["style.css"] = "".join(styles)
    blob, rows = b"", ""
    for path, text in files.items():
        content = text.encode()
        # With the tag, the table changes whenever the blob does. ccache needs that, because it overlooks #embed.
        tag = int.from_bytes(hashlib.sha256(content).digest()[:7], "big") + 1
        data = gzip.compress(content, mtime=0)
        kind = TYPES[path.rsplit(".", 1)[1]]
        rows += f'    {{"/console/{path}", "{kind}", blob + {len(blob)}, {len(data)}, {tag}u}},\n'
        blob += data
    arguments.blob.write_bytes(blob)
    arguments.table.write_text(f'static const uint8_t blob[] = {{\n#embed "{arguments.blob.name}"\n}};\n'
                               f"static const struct reply_file files[] = {{\n{rows}}};\n")


main()
