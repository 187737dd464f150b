"""What a case expects of the output of its action, and of the store afterwards. The same check serves both stores."""
import re
from collections.abc import Callable

from bench.breadth.actions import fill_in
from bench.breadth.data import NAME, STAMP, Keys
from bench.breadth.scene import Scene

Check = Callable[[Scene, str], None]


def compare_stamps(text: str, versions: tuple[Keys, ...], size: int) -> None:
    expected = [STAMP.search(value)[0] for keys in versions for value in keys.pairs(size).values()]
    found = STAMP.findall(text)
    assert sorted(found) == sorted(expected), f"{len(found)} values differ from the {len(expected)}: {text[:200]!r}"


def values(*versions: Keys) -> Check:
    """The output has each of these values once, and no other."""
    return lambda scene, output: compare_stamps(output, versions, scene.size)


def names(scene: Scene, output: str) -> None:
    """The output names all keys."""
    found = len(set(NAME.findall(output)))
    assert found == scene.size, f"the output names {found} of {scene.size} keys: {output[:200]!r}"


def matches(pattern: str, count: Callable[[int], int] = lambda size: 1) -> Check:
    """The output has so many matches of a regular expression, which may have placeholders."""
    def check(scene: Scene, output: str) -> None:
        found = len(re.findall(fill_in(pattern, scene.fields), output))
        assert found == count(scene.size), f"{pattern} occurs {found} times, not {count(scene.size)}: {output[:200]!r}"
    return check


def each_matches(pattern: str) -> Check:
    return matches(pattern, lambda size: size)


def stored(keys: Keys) -> Check:
    """The store has exactly these keys and values under their prefix."""
    def check(scene: Scene, _: str) -> None:
        assert scene.read(keys.prefix) == keys.pairs(scene.size), f"the keys under {keys.prefix} differ"
    return check


def stored_values(keys: Keys) -> Check:
    """The store has each of these values once, whatever the names of their keys."""
    return lambda scene, _: compare_stamps("".join(scene.read(keys.prefix).values()), (keys,), scene.size)


def stored_value(key: str, value: str) -> Check:
    def check(scene: Scene, _: str) -> None:
        assert (found := scene.read(key).get(key)) == fill_in(value, scene.fields), f"{key} is {found!r}"
    return check


def no_keys(scene: Scene, _: str) -> None:
    assert not scene.read("app/"), "keys are left"


def no_history(scene: Scene, _: str) -> None:
    try:
        scene.v3("kv/range", key="AA==", revision=scene.fields["old"])
    except OSError as error:
        assert "compacted" in str(error), error
    else:
        raise AssertionError("the old revision is still readable")


def in_folder(name: str, keys: Keys) -> Check:
    def check(scene: Scene, _: str) -> None:
        files = {keys.prefix + str(path.relative_to(scene.folder / name)): path.read_text()
                 for path in (scene.folder / name).glob("team_*/*")}
        assert files == keys.pairs(scene.size), f"the files in {name} differ"
    return check


def restored(keys: Keys) -> Check:
    """A node that starts with the data directory `restored` has the keys."""
    def check(scene: Scene, output: str) -> None:
        scene.node.kill()
        scene.node.data = scene.folder / "restored"
        scene.node.start()
        stored(keys)(scene, output)
    return check


def accounts(scene: Scene, _: str) -> None:
    """There is a token, or a user of etcd, for each key."""
    listed = str(scene.v3("auth/user/list")) if scene.is_peer else scene.node.admin_get("/tokens")
    each_matches(r"job\d+")(scene, listed)
