"""Requests and responses are nested dicts and lists, with the field names of etcd."""


def mapped(change, item, name=""):
    """A copy with change(name, value) in place of each value, innermost first. List elements have the list's name."""
    if isinstance(item, list):
        return [mapped(change, element, name) for element in item]
    if isinstance(item, dict):
        item = {field: mapped(change, value, field) for field, value in item.items()}
    return change(name, item)


def payload_bytes(item):
    if isinstance(item, (dict, list)):
        return sum(map(payload_bytes, item.values() if isinstance(item, dict) else item))
    return len(item) if isinstance(item, bytes) else 0


def covers(request, key):
    start, end = request["key"] or b"\0", request.get("range_end")
    return start <= key and (end == b"\0" or key < end) if end else key == start


def abridged(item):
    def change(_, value):
        return f"{value[:4]}..{len(value)}" if isinstance(value, bytes) and len(value) > 20 else value
    return mapped(change, item)
