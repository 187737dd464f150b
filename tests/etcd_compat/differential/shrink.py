"""Removes steps and fields from a sequence as long as it shows the same kind of difference."""
import time

REQUIRED = {"key", "ID", "TTL", "target", "name", "role", "user", "perm"}


def simpler(item):
    """Yields copies of a request that lack one field or one element of a list."""
    if isinstance(item, list):
        for i in range(len(item)):
            yield item[:i] + item[i + 1:]
        for i, element in enumerate(item):
            yield from (item[:i] + [other] + item[i + 1:] for other in simpler(element))
    elif isinstance(item, dict):
        for name in item:
            if name not in REQUIRED and not name.startswith("request_"):
                yield {k: v for k, v in item.items() if k != name}
        for name, value in item.items():
            yield from ({**item, name: other} for other in simpler(value))


def with_simpler_request(steps):
    for i, (method, request) in enumerate(steps):
        yield from (steps[:i] + [(method, other)] + steps[i + 1:] for other in simpler(request))


def without_method(steps):
    for method in sorted({method for method, _ in steps}):
        yield [step for step in steps if step[0] != method]


def without_block(size):
    return lambda steps: (steps[:i] + steps[i + size:] for i in range(0, len(steps), size))


def shrink(compare, kind, difference, seconds):
    deadline = time.monotonic() + seconds
    before = None
    while difference is not before:
        before = difference
        for variants_of in [without_method, *map(without_block, (16, 4, 1)), with_simpler_request]:
            position = 0
            while position < len(variants := list(variants_of(difference.steps))) and time.monotonic() < deadline:
                found = compare(variants[position])
                if kind in found:
                    difference = found[kind]
                else:
                    position += 1
    return difference
