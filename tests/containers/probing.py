"""Plain HTTP requests, and waiting for a condition."""
import contextlib
import http.client
import time


def request(address, line, token=None, body=None):
    """`line` is the method and the target. Returns the status and the body; the status 0: no response."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        try:
            connection.request(*line.split(), body, {"Authorization": f"Bearer {token}"} if token else {})
            response = connection.getresponse()
            return response.status, response.read()
        except OSError:
            return 0, b""


def wait_for(what, condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"timed out: {what}"
        time.sleep(0.02)
