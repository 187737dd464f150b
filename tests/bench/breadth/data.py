"""The keys, values and files of the cases. They are invented, but have the quotes, line breaks and non-ASCII text of
real configuration, because repeated letters would hide the cost of escaping."""
import base64
import csv
import dataclasses
import functools
import io
import json
import random
import re
from collections.abc import Callable

# Each key has a name and each value a stamp. No output format escapes them, so one check can read all formats.
NAME = re.compile(r"svc_\d{7}")
STAMP = re.compile(r"r\dx\d{7}")
WORDS = "billing checkout search catalog gateway ledger mailer profile reports session storage tracking".split()
OWNERS = ["Ana Pérez", "Jörg Weiß", "Kim O'Neill", "Li Wei (李伟)", "Sam Miller"]

Pairs = dict[str, str]


def flag(chance: random.Random, stamp: str) -> str:
    """About 40 bytes."""
    return f'{{"release":"{stamp}","percent":{chance.randrange(100)}}}'


def settings(chance: random.Random, stamp: str, upstreams: int) -> str:
    entries = ",\n".join(f'''    {{
      "url": "https://{chance.choice(WORDS)}-{chance.randrange(99)}.internal.example:8443/v2/",
      "timeout": {chance.randrange(50, 5000)},
      "match": "^/api/\\\\d+/{chance.choice(WORDS)}$",
      "checksum": "{chance.randbytes(12).hex()}"
    }}''' for _ in range(upstreams))
    return f'{{\n  "release": "{stamp}",\n  "owner": "{chance.choice(OWNERS)}",\n  "upstreams": [\n{entries}\n  ]\n}}\n'


def manifest(chance: random.Random, stamp: str, containers: int) -> str:
    entries = "".join(f'''    - name: {chance.choice(WORDS)}
      image: "registry.example/{chance.choice(WORDS)}@sha256:{chance.randbytes(12).hex()}"
      args: ["--port={chance.randrange(1024, 9999)}", "--log=json"]
      limits: {{memory: {chance.randrange(64, 999)}Mi}}
''' for _ in range(containers))
    return f"# Ask {chance.choice(OWNERS)} first.\nkind: Service\nrelease: {stamp}\nspec:\n  containers:\n{entries}"


def document(chance: random.Random, stamp: str) -> str:
    """JSON or YAML, with 800 bytes on average."""
    return chance.choice((settings, manifest))(chance, stamp, chance.randint(1, 7))


def large_document(chance: random.Random, stamp: str) -> str:
    """JSON or YAML, with the 5 KB of a pod on average."""
    return chance.choice((settings, manifest))(chance, stamp, chance.randint(15, 40))


@dataclasses.dataclass(frozen=True)
class Keys:
    """As many keys as the size of a case says, in folders of 100. Each version has other values."""
    value: Callable[[random.Random, str], str]
    version: int = 0
    prefix: str = "app/"

    def pairs(self, count: int) -> Pairs:
        return generate(self, count)

    def under(self, prefix: str) -> "Keys":
        return dataclasses.replace(self, prefix=prefix)


@functools.lru_cache(maxsize=8)
def generate(keys: Keys, count: int) -> Pairs:
    chance = random.Random(keys.version)
    return {f"{keys.prefix}team_{i // 100:04}/svc_{i:07}": keys.value(chance, f"r{keys.version}x{i:07}")
            for i in range(count)}


def to_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


# ---- files for `import` ----

def folders(pairs: Pairs) -> dict[str, Pairs]:
    tree: dict[str, Pairs] = {}
    for key, value in pairs.items():
        folder, name = key.rsplit("/", 1)
        tree.setdefault(folder, {})[name] = value
    return tree


def as_json(pairs: Pairs) -> str:
    return json.dumps(folders(pairs), indent=2, ensure_ascii=False)


def block(value: str) -> str:
    """A literal scalar of YAML, for a value that ends with a line break."""
    return "|\n" + "".join(f"    {line}" for line in value.splitlines(keepends=True))


def as_yaml(pairs: Pairs) -> str:
    return "".join(f"{folder}:\n" + "".join(f"  {name}: {block(value)}" for name, value in names.items())
                   for folder, names in folders(pairs).items())


def as_yaml_with_anchors(pairs: Pairs) -> str:
    anchors = "".join(f"defaults/{i}: &a{i} {block(value)}" for i, value in enumerate(pairs.values()))
    return anchors + "".join(f"{key}: *a{i}\n" for i, key in enumerate(pairs))


def as_env(pairs: Pairs) -> str:
    return "HOST=db.example\n" + "".join(f"{NAME.search(key)[0].upper()}='{value}'\nURL_{i}=https://${{HOST}}/{i}\n"
                                         for i, (key, value) in enumerate(pairs.items()))


def as_properties(pairs: Pairs) -> str:
    return "".join(f"{key.replace('/', '.')} = {json.dumps(value)[1:-1]}\n" for key, value in pairs.items())


def as_csv(pairs: Pairs) -> str:
    csv.writer(text := io.StringIO()).writerows([("key", "value"), *pairs.items()])
    return text.getvalue()


def as_consul(pairs: Pairs) -> str:
    return json.dumps([{"key": key, "flags": 0, "value": to_base64(value)} for key, value in pairs.items()], indent=1)


def as_etcd(pairs: Pairs) -> str:
    entries = [{"key": to_base64(key), "create_revision": 2, "mod_revision": 2, "version": 1,
                "value": to_base64(value)} for key, value in pairs.items()]
    header = {"cluster_id": 14841639068965178418, "member_id": 10276657743932975437, "revision": 2, "raft_term": 2}
    return json.dumps({"header": header, "kvs": entries, "count": len(entries)})
