"""Steps that prepare the store for a case. An action can also be such a step."""
from collections.abc import Callable

from bench.breadth.data import Keys, Pairs, to_base64
from bench.breadth.scene import Scene

Step = Callable[[Scene], object]


def use(keys: Keys) -> Step:
    """Selects the keys for `each`, without storing them."""
    return lambda scene: setattr(scene, "pairs", keys.pairs(scene.size))


def put(keys: Keys) -> Step:
    """Stores the keys in large transactions, and selects them for `each`."""
    def step(scene: Scene) -> None:
        use(keys)(scene)
        scene.write(scene.pairs)
    return step


def mark(scene: Scene) -> None:
    """{old} is the current revision, and {next} the one after it."""
    scene.fields["old"] = scene.revision()
    scene.fields["next"] = scene.fields["old"] + 1


def by_store(ours: Step, peer: Step) -> Step:
    return lambda scene: (peer if scene.is_peer else ours)(scene)


def expiring(scene: Scene) -> None:
    """Stores each selected key with a TTL of its own. In etcd, that takes a lease."""
    if scene.is_peer:
        return leased(scene)
    with scene.connection(scene.node.http) as ask:
        for key, value in scene.pairs.items():
            ask("PUT", f"/kv/{key}?ttl=1h", value)


def leased(scene: Scene) -> None:
    """Stores each selected key with a lease of its own, which is {lease}."""
    for key, value in scene.pairs.items():
        scene.leases.append(int(scene.v3("lease/grant", TTL=3600)["ID"]))
        scene.v3("kv/put", key=to_base64(key), value=to_base64(value), lease=scene.leases[-1])


def one_lease(scene: Scene) -> None:
    """Stores all selected keys with one lease, which is {id}."""
    scene.fields["id"] = scene.v3("lease/grant", TTL=3600)["ID"]
    scene.write(scene.pairs, lease=scene.fields["id"])


def administrator(scene: Scene) -> None:
    """Turns authentication on in ConureDB. All later requests have a token."""
    if not scene.is_peer:
        scene.token = scene.node.shell("token", "create", "admin", "--all")


def file(name: str, keys: Keys, text_of: Callable[[Pairs], str]) -> Step:
    return lambda scene: (scene.folder / name).write_text(text_of(keys.pairs(scene.size)))


def folder(name: str, keys: Keys) -> Step:
    def step(scene: Scene) -> None:
        for key, value in keys.pairs(scene.size).items():
            path = scene.folder / name / key.removeprefix(keys.prefix)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(value)
    return step
