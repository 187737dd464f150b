"""The JSON gateway of etcd 3.4 can truncate a large response, which leaves nothing to compare with.

The gateway is a gRPC client of its own server. If its flow control window grows while it opens a stream, the stream
keeps the old window, and the gateway resets it: https://github.com/grpc/grpc-go/pull/5494. The request may have taken
effect, so the whole sequence is repeated. The same error from ConureDB is a difference.
"""
import collections

REPEATS = 2


class Truncated(Exception):
    pass


def check(result_of_etcd):
    if "unexpected EOF" in str(result_of_etcd.get("error")):
        raise Truncated(f"etcd has truncated a response: {result_of_etcd['error']}")


def repeat_if_truncated(compare, counts):
    """Returns compare(counts). An abandoned attempt does not count as coverage."""
    for _ in range(REPEATS):
        try:
            found = compare(counted := collections.Counter())
        except Truncated:
            counts["repeated sequences"] += 1
        else:
            counts.update(counted)
            return found
    return compare(counts)
