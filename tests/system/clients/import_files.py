#!/usr/bin/python3
"""conure-repl import with configuration files: JSON, YAML, .env and Java properties.

usage: import_files.py BUILD [CLASS[.TEST] ...]

CONURE_FILES is the number of random files that are compared with an established parser of each format.
"""
import io
import itertools
import json
import os
import random
import re
import resource
import subprocess
import sys
import unittest
from pathlib import Path

import dotenv
import javaproperties
import yaml

from support.lib.node import STABLE_LEADER, Node
from support.lib.testing import run_tests

BUILD = Path(sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)).resolve()
# More keys than one transaction has.
MANY = {"env": "".join(f"K{i}=v\n" for i in range(600)), "yaml": "".join(f"K{i}: v\n" for i in range(600))}

# The format, the file, and its keys. Each one is also imported with a byte order mark and CRLF.
ACCEPTED = [
    ("json",
     '{"a": {"no": false, "v": 1.10, "big": 12345678901234567890e+1,\n'
     '"n": null, "é": "\\ud83d\\ude00\\n\\u0000"}, "e": ""}',
     {"a/no": "false", "a/v": "1.10", "a/big": "12345678901234567890e+1", "a/n": "", "a/é": "😀\n\0", "e": ""}),
    ("json", '{"l": [1, [2], {"a": 3}], "none": [], "nothing": {}, "key": "k"}',
     {"l/0": "1", "l/1/0": "2", "l/2/a": "3", "key": "k"}),
    ("json", '// {"x": 1}\n{"a": /* \n */ "http://b/*c*/", // "d"\n"l": [1/**/,\n],\n} //',
     {"a": "http://b/*c*/", "l/0": "1"}),
    ("properties", "# ---\n#----\n #---\n#--\na=\\\n#---\n", {"a": "#---"}),
    ("properties", "# Licence\n#---\na=1\n#---\n\n# c\n!---", {"a": "1"}),
    ("yaml", "  a: no # c\n  v: 1.10\n  z: 007\n  e:\n  n: ~\n  é: 'it''s'\n  t: !!str 5\n  l: [x, y: \"\\t\"]\n",
     {"a": "no", "v": "1.10", "z": "007", "e": "", "n": "", "é": "it's", "t": "5", "l/0": "x", "l/1/y": "\t"}),
    ("json", '{"null": [null, "null", "~"]}', {"null/0": "", "null/1": "null", "null/2": "~"}),
    ("yaml", "a: [~, null, Null, NULL, !!null '', !!null 'null', &n ~, *n]\nb: !!null\n",
     {f"a/{i}": "" for i in range(8)} | {"b": ""}),
    ("yaml", "a: 'null'\nb: \"~\"\nc: !!str null\nd: ! ~\ne: nULL\nf: ~ null\ng: nul\nh: |-\n  null\n",
     {"a": "null", "b": "~", "c": "null", "d": "~", "e": "nULL", "f": "~ null", "g": "nul", "h": "null"}),
    ("yaml", "null: &n ~\n*n : 1\nb: {<<: {x: 1, y: {z: 1}}, x: ~, y: null}",
     {"null": "", "~": "1", "b/x": "", "b/y": ""}),
    ("yaml", "---\na: |\n  x\n  y\nb: >-\n  x\n  y\n---\n", {"a": "x\ny\n", "b": "x y"}),
    ("yaml", "a: &a {x: 1, d: {p: 1}}\nb: &b {<<: *a, x: 2, y: 2}\nc: {d: {q: 3}, <<: [*b, *a], '<<': 4}\n",
     {"a/x": "1", "a/d/p": "1", "b/x": "2", "b/y": "2", "b/d/p": "1", "c/x": "2", "c/y": "2", "c/d/q": "3",
      "c/<<": "4"}),
    ("yaml", "a: &a {x: 1}\nb:\n  !!merge <<: *a\nc: {!!merge '<<': [*a], y: !!merge <<}\n",
     {"a/x": "1", "b/x": "1", "c/x": "1", "c/y": "<<"}),
    ("yaml", "&n a: &l !!seq [&s ! x, [*s], {*s : *n}, y]\nb: *l\nc: {<<: &m [{p: 1}, {p: 2, q: 2}]}\nd: {<<: *m}",
     {"a/0": "x", "a/1/0": "x", "a/2/x": "a", "a/3": "y", "b/0": "x", "b/1/0": "x", "b/2/x": "a", "b/3": "y",
      "c/p": "1", "c/q": "2", "d/p": "1", "d/q": "2"}),
    ("yaml", "a: " + "[" * 512 + "]" * 512 + '\nb: "x\\0y"', {"b": "x\0y"}),
    ("env", "# c\n\nHOSTS=a,b\n export B = é x # c\nE=\nF= # c\nC=#fff\nP=C:\\new\nQ=a'b\"$\nEXPORTS=1",
     {"HOSTS": "a,b", "B": "é x", "E": "", "F": "", "C": "#fff", "P": "C:\\new", "Q": "a'b\"$", "EXPORTS": "1"}),
    ("env", "A='$x\\n #\nb' # c\nB=\"\\\"\\t\\\\\\$x\\d\\n\ny\"\nC=1\nD=${C}.${C}\nE=\"${D} \"\n",
     {"A": "$x\\n #\nb", "B": "\"\t\\$x\\d\n\ny", "C": "1", "D": "1.1", "E": "1.1 "}),
    ("env", "A='C:\\'\nB=\"C:\\\\\"\nC=C:\\ # c\nD=x # c\\\n#\\\nE=",
     {"A": "C:\\", "B": "C:\\", "C": "C:\\", "D": "x", "E": ""}),
    ("properties",
     "# c\\\n! c\na.b = é \nc:\\u00e9\\ud83d\\ude00\nd  x, \\\n   #y\ne\nf\\ \\:=\\ \\t\\q\\\\\ng==${a} # x\\",
     {"a.b": "é ", "c": "é😀", "d": "x, #y", "e": "", "f :": " \tq\\", "g": "=${a} # x"}),
    ("properties", "[0]=x\n[a.b] = [c]\n[d] e\n\\[db]\nf=\\\n[g]\n#[h]\n[i\nj]",
     {"[0]": "x", "[a.b]": "[c]", "[d]": "e", "[db]": "", "f": "[g]", "[i": "", "j]": ""}),
    ("env", "A='\n[db]\n'\nB=[db]\n# [db]", {"A": "\n[db]\n", "B": "[db]"}),
    ("consul", '[{"key": "a", "value": "w6k="},\n{"key": "e", "value": ""}, {"key": "f/"}]',
     {"a": "é", "e": "", "f/": ""}),
    ("csv", "a,1\n", {"a": "1"}),
]
# The format, the file, and a part of the error.
REFUSED = [
    ("json", '{"a": "\\n\\n",\n"a": 1}', 'line 2: the key of line 1 occurs again: "a"'),
    ("json", '{"a": {"x": 1},\n"a": {"y": 1}}', "line 2: the key of line 1"),
    ("json", '{"a": 1, /*\n*/,}', "line 2: invalid JSON: expected a name"),
    ("json", '{"a": [\n,]}', "line 2: invalid JSON: expected a value"),
    ("json", '{"a": 1\n/*/ }', "line 2: invalid JSON: expected a comma"),
    ("json", '{"a": nul}', "line 1: invalid JSON: expected a value"),
    ("json", '{"a": 007}', "line 1: invalid JSON: expected a comma"),
    ("json", '{"a": "\\ud83d"}', "line 1: invalid JSON: expected a string"),
    ("json", '{"a": 1}\n{"b": 1}', "line 2: expected one JSON object"),
    ("json", '[{"key": "a", "value": "1"}]', "an export needs no --format"),
    ("json", '{"": 1}', "line 1: the key is empty"),
    ("json", '{"a":' + "[" * 100_000, "line 1: the key is too long"),
    ("yaml", "a/b: 1\na:\n  b: 1\n", 'line 3: the key of line 1 occurs again: "a/b"'),
    ("yaml", "a: 1\n'a': {b: 1}\n", "line 2: the key of line 1"),
    ("yaml", "a: 1\n---\nb: 1\n", "line 2: a second document begins: select one with --document N, from 1 to 2\n"),
    ("yaml", "a: 1\nb: !vault x\n", "line 2: this tag"),
    ("yaml", "a: !!binary eA==\n", "line 1: this tag"),
    ("yaml", "a: 1\nb: !!set {x}\n", "line 2: this tag"),
    ("yaml", "a: 1\nb: !reference [x]\n", "line 2: this tag"),
    ("yaml", "a: 1\n!!merge b: {c: 1}\n", "line 2: this tag"),
    ("yaml", "a: 1\n!x <<: {c: 1}\n", "line 2: this tag"),
    ("yaml", "<<: {a: 1}\n!!merge <<: {b: 1}\n", "line 2: << occurs again"),
    ("yaml", "a: &x 1\nb: &x [2]\n", "line 2: this anchor occurs again"),
    ("yaml", "a: *b\nb: &b 1\n", "line 1: invalid YAML: found undefined alias;"),
    ("yaml", "a: " + "[" * 513 + "]" * 513, "line 1: mappings and lists are nested more than 512 levels deep"),
    ("yaml", "a: {{ x }}\n", "line 1: a name must be a scalar"),
    ("yaml", "A=1\n", "line 1: expected a mapping"),
    ("yaml", "a:\n  <<: 1\n", "line 2: expected a mapping"),
    ("yaml", "<<: {a: 1}\n<<: {b: 1}\n", "line 2: << occurs again"),
    ("yaml", "a: 1\n\tb: 2\n", "line 2: invalid YAML"),
    ("yaml", "a: 1\nb: \x01\n", "line 2: invalid YAML"),
    ("yaml", "a: 1\nb: *c\n", "line 2: invalid YAML: found undefined alias"),
    ("yaml", "a: &a [*a]\n", "line 1: the key is too long"),
    ("yaml", "a: &a {<<: *a}\n", "line 1: << is nested more than 64 times"),
    ("yaml", "a0: &a0 []\n" + "".join(f"a{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(50)), "exceed 64 MiB"),
    ("yaml", "a0: &a0 {}\n" + "".join(f"a{i + 1}: &a{i + 1} {{<<: [*a{i}, *a{i}]}}\n" for i in range(50)),
     "exceed 64 MiB"),
    ("yaml", MANY["yaml"] + "z: " + "x" * (1 << 20) + "x", "line 601: "),
    ("env", MANY["env"] + "K0=v\n", "line 601: the key of line 1"),
    ("env", MANY["env"] + "K" * 1025 + "=v\n", "line 601: the key is too long"),
    ("env", "A=x\n" + "".join(f"A{'_' * (i + 1)}=${{A{'_' * i}}}${{A{'_' * i}}}\n" for i in range(50)),
     "line 26: the value is too long"),
    ("env", "#" * (64 << 20) + "\n", "line 1: the file exceeds 64 MiB"),
    ("env", "A='1\n2'\nB\n", "line 3: expected NAME=VALUE"),
    ("env", "A=1\nB=\"x\nC=1\n", "line 2: the file ends before the closing quote"),
    ("env", "A='it\\'s'\n", "line 1: only a comment may follow"),
    ("env", 'A="x\\\ny"\n', "line 1: \\ at the end of a line"),
    *(("env", f"A=1\nB={value}", "line 2: \\ at the end of a line is ambiguous: to continue the value, join the "
       "lines; to keep the \\, put the value in single quotes")
      for value in ("-Xmx1g \\\n  -Dmode=live\n", "x\\ \t\nC=1", "x\\\r\nC=1", "\\\n", "x\\\\\n", "x\\")),
    ("env", " \r\n", "there is nothing in it"),
    ("env", "A=`id`\n", "line 1: ` is ambiguous"),
    *(("env", f"A=1\nB={value}\n", "line 2: $ is ambiguous")
      for value in ("pa$A", "${HOME}", '"${A:-1}"', "$(id)", "$$", "${A", "${B}", "${}", "${a}", "${AA}")),
    ("env", b"A=1\nB=\xe9\n", "line 2: this is not UTF-8"),
    ("env", "A=1\n".encode("utf-16"), "UTF-16"),
    ("properties", "a=1\nb=\0\n", "line 2: there is a NUL byte"),
    ("properties", "a=\\\n  1\n\\u0061 2\n", "line 3: the key of line 1"),
    ("properties", "a=C:\\users\n", "line 1: \\u needs"),
    ("properties", "a=\\ud83dx\n", "line 1: \\u needs"),
    ("properties", "a=1\n#---\nb=2\n", "line 2: a second document begins: select one with --document N"),
    ("properties", "a=1\r\n!--- \r\na", "from 1 to 2; if this line is only a comment, write # ---"),
    *((name, f'title = "Shop"\n{header}', "line 2: this is a section header, but TOML and INI are not supported")
      for name in ("env", "properties")
      for header in ("[db]", "[db]\r\nhost=a", " \t[a.b] \n", "[[db]]\n", '[remote "a"]\n', "[db] # c", "[db];c")),
    ("properties", "=1\n", "line 1: the key is empty"),
    ("consul", json.dumps([{"key": f"k{i}", "value": "MQ=="} for i in range(600)] + [{"key": "z", "value": "1"}]),
     "not valid base64"),
]


def complaints(errors):
    """Leaves out the line with which a successful import says how to undo it."""
    return re.sub(r".* to undo .*\n", "", errors, count=1)


class Case(unittest.TestCase):
    flags = []

    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(BUILD, *STABLE_LEADER, *cls.flags, has_etcd=False))

    def shell(self, *words, text=""):
        """Returns the exit code, the output and the errors."""
        done = subprocess.run([BUILD / "conure-repl", "--server", self.node.url, "--timeout", "60s", *words],
                              cwd=self.node.folder,
                              input=text.encode() if isinstance(text, str) else text, capture_output=True,
                              env={"PATH": os.defpath})
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    def take_keys(self):
        """Returns all keys with their values, and deletes them."""
        entries = [json.loads(line) for line in self.node.ask("GET", "/kv?prefix=").split("\n")[:-2]]
        if entries:
            self.node.ask("POST", "/txn",
                          json.dumps({"then": [{"delete": {"key": entry["key"]}} for entry in entries]}))
        return {entry["key"]: entry["value"] for entry in entries}

    def check(self, words, keys, text="", message="", code=0):
        """Without a message, the command must print no error and no warning."""
        result, _, errors = self.shell("import", *words, text=text)
        self.assertEqual((result, self.take_keys()), (code, keys), f"{words} {text[:2000]!r}: {errors}")
        self.assertTrue(message in errors if message else not complaints(errors),
                        f"{words} {text[:200]!r}: {errors}")

    def write(self, name, text):
        Path(self.node.folder, name).write_text(text)
        return name


class Formats(Case):
    flags = ["--key-bytes-max=100"]

    def test_accepted_files(self):
        for name, text, keys in ACCEPTED:
            self.check(["--format", name], keys, text)
            self.check(["--format", name, "--prefix", "p"], {"p/" + key: keys[key] for key in keys},
                       "\ufeff" + text.replace("\n", "\r\n"))

    def test_refused_files_write_nothing(self):
        self.node.expect_limits("request_size")
        for name, text, message in REFUSED:
            self.check(["--format", name], {}, text, message, 1)

    def test_the_prefix_counts_towards_the_limit(self):
        self.node.expect_limits("request_size")
        self.check(["--format=env", "--prefix=p/"], {"p/" + "K" * 98: "v"}, "K" * 98 + "=v\n")
        self.check(["--format=env", "--prefix=p/"], {}, MANY["env"] + "K" * 99 + "=v\n", "line 601: ", 1)
        for part in "line 601: p/K", "K: the key is too long":
            self.check(["--format=env", "--prefix=p/"], {}, MANY["env"] + "K" * 1023 + "=v\n", part, 1)

    def test_other_encodings_must_be_named(self):
        self.check(["--format", "properties"], {}, b"a=1\n\xe9=\xfc\n", "line 2: this is not UTF-8", 1)
        for name, text in (("properties", "é=ü€\r\n"), ("csv", "é,ü€\n"), ("json", '{"é": "ü€"}'), ("yaml", "é: ü€")):
            for encoding in "ISO-8859-15", "windows-1252", "UTF-16", "UTF-16BE", "UTF-8":
                self.check(["--format", name, "--encoding", encoding], {"é": "ü€"}, text.encode(encoding))
        self.check(["--format=env", "--encoding=ascii"], {}, b"A=1\nB=\xe9\n", "line 2: this is not ascii", 1)
        self.check(["--format=env", "--encoding=UTF-16LE"], {}, b"A\0=\x001", "line 1: this is not UTF-16LE", 1)
        self.check(["--format=env", "--encoding=latin1"], {}, b"", "there is nothing in it", 1)
        self.check(["--format=csv", "--encoding=latin1"], {}, b"#" * ((64 << 20) + 1), "up to 64 MiB", 1)
        for encoding, text in ("latin1", "\ufeffA=ä".encode()), ("UTF-16BE", "\ufeffA=1".encode("utf-16le")):
            self.check(["--format=properties", "--encoding", encoding], {}, text, "byte order mark", 1)
        self.check(["--format=env", "--encoding=utf8"], {"A": "ä"}, "\ufeffA=ä")
        self.check(["--format=env"], {}, "A=1".encode("utf-16"), "add --encoding UTF-16", 1)
        for encoding in "klingon", "", "ascii//IGNORE":
            self.check(["--format=env", "--encoding", encoding], {}, "A=1", "is not known", 1)

    def test_each_way_to_write_a_prefix(self):
        text = "key,value\na,1\n"
        file = self.write("keys", text)
        Path(self.node.folder, "app").mkdir()
        for words in (["--prefix", "app/", file], [file, "--prefix", "app"], ["--prefix=app/", file],
                      ["--prefix", "app"], ["-", "--prefix", "app/"]):
            self.check(words, {"app/a": "1"}, text)
        self.check(["--prefix", ""], {"a": "1"}, text)
        self.check(["--prefix=keys"], {"keys/a": "1"}, text)
        self.check(["--prefix", "keys", "--format", "csv"], {"keys/a": "1"}, text)
        self.assertEqual(self.shell("--prefix=app", "import", file)[0], 0)
        self.assertEqual(self.shell(text="import --prefix 'a b' keys\nimport keys\n")[0], 0)
        self.assertEqual(self.shell("delete", "--prefix=a", "a")[::2], (2, "conure-repl: --prefix: takes no value\n"))
        self.assertEqual(self.take_keys(), {"app/a": "1", "a b/a": "1", "a": "1"})

    def test_prefix_needs_a_value(self):
        file = self.write("keys", "key,value\na,1\n")
        for words in [file, "--prefix"], ["--prefix", "--if-absent", file]:
            self.check(words, {}, "", "it needs a value", 2)
        self.check(["--prefix", file], {}, "", "standard input: there is nothing in it", 1)

    def test_variables_come_back_through_env(self):
        def variables(*options):
            code, output, errors = self.shell("env", "app", *options, "--", "env", "-0")
            self.assertEqual((code, errors), (0, ""))
            self.take_keys()
            return dict(line.split("=", 1) for line in output.split("\0")[:-1] if not line.startswith("PATH="))
        for text, keys in ((text, keys) for name, text, keys in ACCEPTED if name == "env"):
            code, _, errors = self.shell("import", "--format=env", "--prefix", "app", text=text)
            self.assertEqual((code, complaints(errors)), (0, ""))
            self.assertEqual(variables(), keys)
        errors = self.shell("import", "--format=env", "--prefix", "app", text='A=1\nTF_VAR_x=1\nb=2\nC="3\\n"')[2]
        self.assertIn("env would change 3 of these variables, first TF_VAR_x in line 2", errors)
        self.assertEqual(variables("--allow", "TF_VAR_x"),
                         {"A": "1", "TF_VAR_x": "1", "TF_VAR_X": "1", "B": "2", "C": "3"})
        errors = self.shell("import", "--format=env", "--dry-run", text="JAVA_OPTS=-ea")[2]
        self.assertIn("env would change 1 of these variables, first JAVA_OPTS", errors)
        self.shell("import", "--format=env", "--prefix", "app", text="http_proxy=p")
        self.assertEqual(variables("--allow", "http_proxy"), {"http_proxy": "p"})


class Documents(Case):
    def test_empty_documents_do_not_count(self):
        for name, separator in ("yaml", "---\n"), ("properties", "#---\n"), ("properties", "!--- \r\n"):
            for before, between, after in itertools.product(("", separator, "# Licence\n" + separator),
                                                            (separator, separator + "\n# c\n" + separator),
                                                            ("", separator)):
                text = before + between.join(f"a: {i}\nk{i}: v\n" for i in (1, 2, 3)) + after
                line = (before + "\n\n" + between).count("\n")
                self.check(["--format", name], {}, text,
                           f"line {line}: a second document begins: select one with --document N, from 1 to 3", 1)
                for i in 1, 2, 3:
                    self.check(["--format", name, f"--document={i}"], {"a": str(i), f"k{i}": "v"}, text)
                self.check(["--format", name, "--document=4"], {}, text, "--document 4: the file has 3 documents", 1)

    def test_one_document_or_none(self):
        for name in "yaml", "properties":
            self.check(["--format", name, "--document=1"], {"a": "1"}, "a: 1")
            self.check(["--format", name, "--document=2"], {}, "a: 1", "the file has 1 document,", 1)
            self.check(["--format", name, "--document=1"], {}, "# a: 1", "the file has 0 documents", 1)

    def test_separators_within_a_value(self):
        self.check(["--format=yaml", "--document=1"], {"a": "---\n"}, "%YAML 1.1\n---\na: |\n  ---\n...\n--- {b: 1}")
        self.check(["--format=properties", "--document=1"], {"a": "#---"}, "a=\\\n#---\n#---\nb=1")

    def test_only_the_selected_document_is_checked(self):
        for name, separator, other, message in (
                ("yaml", "---", "a: !vault x", "this tag"), ("yaml", "---", "{a: 1, a: 2}", "the key of line"),
                ("yaml", "---", "{a: &x 1, b: &x 2}", "this anchor"), ("yaml", "---", "a: *x", "invalid YAML"),
                ("yaml", "---", "- a", "expected a mapping"), ("yaml", "---", "null", "expected a mapping"),
                ("properties", "#---", "a=C:\\users", "\\u needs"), ("properties", "#---", "=1", "the key is empty")):
            text = f"{other}\n{separator}\na: &x 1\n{separator}\n{other}\n"
            self.check(["--format", name, "--document=2"], {"a": "1" if name == "yaml" else "&x 1"}, text)
            self.check(["--format", name, "--document=1"], {}, text, f"line 1: {message}", 1)
            self.check(["--format", name, "--document=3"], {}, text, f"line 5: {message}", 1)

    def test_the_whole_file_must_have_the_format(self):
        for name, text, message in (("yaml", "a: 1\n---\nb: 'x", "line 3: invalid YAML"),
                                    ("yaml", "a: 1\n---\n" + "[" * 600, "line 3: mappings and lists are nested"),
                                    ("properties", "a=1\n#---\n[db]", "line 3: this is a section header")):
            self.check(["--format", name, "--document=1"], {}, text, message, 1)


class Costs(Case):
    """A parser reads each file to its end, or to a limit, in a tenth of the CPU time that it is allowed. A search
    from the beginning for each reference takes minutes. The mistake in the last line keeps the server out of it."""

    def refuse(self, name, text, message):
        def limit():
            resource.setrlimit(resource.RLIMIT_CPU, (20, 20))
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            if not is_sanitized:  # AddressSanitizer reserves terabytes
                resource.setrlimit(resource.RLIMIT_DATA, (256 << 20, 256 << 20))
        is_sanitized = b"__asan_init" in (BUILD / "conure-repl").read_bytes()
        done = subprocess.run([BUILD / "conure-repl", "--server", self.node.url, "import", "--format", name],
                              input=text, text=True, capture_output=True, env={}, preexec_fn=limit)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(message, done.stderr)

    def test_references(self):
        text = "".join(f"H{i}=h\nU{i}=${{H{i}}}${{H{i}}}\n" for i in range(200_000))
        self.refuse("env", text + "H0=", "line 400001: the key of line 1 ")

    def test_a_password_without_quotes_is_not_printed(self):
        for text in "a: *hunter2", "a: !hunter2", "a: &hunter2\nb: &hunter2":
            code, output, errors = self.shell("import", "--format=yaml", text=text)
            self.assertEqual((code, "hunter2" in output + errors), (1, False))

    def test_anchors(self):
        text = "a:\n" + "".join(f"- &a{i} v\n- *a{i}\n" for i in range(200_000))
        self.refuse("yaml", text + "a:", "line 400002: the key of line 1 ")

    def test_yaml_beyond_the_limits(self):
        for level in "[", "{a: ", "- ", "{<<: ":
            self.refuse("yaml", "a:\n " + level * 1_000_000, "line 2: mappings and lists are nested")
        for item in "1,", "[],", "*a,":
            self.refuse("yaml", "a: &a [" + item * 10_000_000 + "]", "line 1: the keys and values exceed 64 MiB")

    def test_comments_and_continued_lines(self):
        self.refuse("json", '{"a": 1,' + "/**/ //\n" * 1_000_000 + '"a": 1}', "line 1000001: the key of line 1 ")
        self.refuse("json", "{" + "/* " * 1_000_000, "line 1: invalid JSON")
        self.refuse("properties", "a=" + "\\u00e9\\\n" * 1_000_000 + "\na", "line 1000002: the key of line 1 ")
        self.refuse("env", "A=\n" + "# c\n" * 1_000_000 + "A=", "line 1000002: the key of line 1 ")


def flatten(tree, path=""):
    if not isinstance(tree, (dict, list)):
        return {path[:-1]: tree if isinstance(tree, str) else "" if tree is None else json.dumps(tree)}
    members = tree.items() if isinstance(tree, dict) else enumerate(tree)
    return {key: value for name, member in members for key, value in flatten(member, f"{path}{name}/").items()}


class TextLoader(yaml.SafeLoader):
    """Resolves nulls and merges, and keeps the text of all other scalars."""
    yaml_constructors = yaml.SafeLoader.yaml_constructors | {
        f"tag:yaml.org,2002:{name}": yaml.SafeLoader.construct_scalar for name in ("bool", "int", "float")}


class Parsers(Case):
    PIECES = [*"ab \t\n\\\"'#=:,!-[{&*é😀", "no", "007", "1.10", "null", "\\n", "\\u00e9", "\\\n"]

    def setUp(self):
        seed = int(os.environ.get("CONURE_TEST_SEED", "1"))
        print(f"CONURE_TEST_SEED={seed}")
        self.random = random.Random(seed)
        self.files = range(int(os.environ.get("CONURE_FILES", "15")))

    def text(self, without=""):
        return "".join(self.random.choices([piece for piece in self.PIECES if not set(piece) & set(without)],
                                           k=self.random.randrange(7)))

    def tree(self, depth=0):
        members = [self.tree(depth + 1) if depth < 3 and self.random.random() < 0.3 else
                   self.random.choice([self.text(), self.text(), self.random.choice([None, True, -7, 1e100])])
                   for _ in range(self.random.randrange(6))]
        members += members[:1]  # YAML gets an alias
        if depth and self.random.random() < 0.4:
            return members
        return {f"{self.text()}{i}": member for i, member in enumerate(members)}

    def test_json(self):
        for _ in self.files:
            text = json.dumps(self.tree(), ensure_ascii=self.random.random() < 0.5,
                              indent=self.random.choice([None, 2, "\t"]))
            self.check(["--format=json"], flatten(json.loads(text, parse_int=str, parse_float=str)), text)

    def test_yaml(self):
        for _ in self.files:
            text = yaml.dump(self.tree(), allow_unicode=self.random.random() < 0.5, width=self.random.choice([10, 80]),
                             default_flow_style=self.random.choice([None, True, False]),
                             default_style=self.random.choice([None, *"'\"|>"]))
            self.check(["--format=yaml"], flatten(yaml.load(text, TextLoader)), text)

    def test_yaml_merges(self):
        pick = self.random.choice
        for _ in self.files:
            text = "m0: &m0 {a: 0}\n"
            for i in range(1, 7):
                aliases = [f"*m{self.random.randrange(i)}" for _ in range(3)]
                members = [f"{name}: {pick([i, '~', f'[{i}]', aliases[0]])}" for name in self.random.sample("abcd", 2)]
                merged = pick([aliases[1], f"[{aliases[1]}, {aliases[2]}]", f"{{d: x, <<: {aliases[1]}}}"])
                members.insert(self.random.randrange(3), f"{pick(['', '!!merge '])}<<: {merged}")
                text += f"m{i}: &m{i} {{{', '.join(members)}}}\n"
            self.check(["--format=yaml"], flatten(yaml.load(text, TextLoader)), text)

    def test_env(self):
        """Leaves out the backslashes about which the parsers disagree."""
        values = [lambda: "x" + self.text("\n").rstrip("\\ \t"), lambda: "'" + self.text("'\\") + "x'",
                  lambda: '"${K}' + self.text('"\\') + '\\t\\"\\\\x"']
        pick = self.random.choice
        for _ in self.files:
            text = "K=k\n" + "".join(f"{pick(['', ' ', 'export '])}K{i}{pick(['=', ' = '])}"
                                     f"{pick(values)()}{pick(['', ' ', ' # c'])}\n"
                                     for i in range(20))
            self.check(["--format=env"], dotenv.dotenv_values(stream=io.StringIO(text)), text)

    def test_properties(self):
        for _ in self.files:
            text = "".join(f"{self.random.choice(['', ' ', '#', '!'])}k{i}.{self.text()}"
                           f"{self.random.choice('=: ')}{self.text()}\n"
                           for i in range(4))
            if re.search(r"^[ \t]*\\\n[ \t]*[#!]", text, re.MULTILINE):
                continue  # Java sees a comment after a line with only a backslash, but javaproperties sees a key.
            pairs = javaproperties.loads(text, object_pairs_hook=list)
            is_valid = len(dict(pairs)) == len(pairs) and "" not in dict(pairs)
            self.check(["--format=properties"], dict(pairs) if is_valid else {}, text, "" if is_valid else "the key ",
                       int(not is_valid))


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:])
