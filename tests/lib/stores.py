"""For tests that run on one node of ConureDB or of etcd. `address` is that of etcd's API."""
import contextlib
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "bench"))
import servers  # noqa: E402

LOG_LINES = 20


class Conure(servers.Conure):
    def __init__(self, folder, build, *flags):
        address = f"127.0.0.1:{servers.free_ports(1)[0]}"
        self.flags = ["--etcd-addr", address, *flags]
        super().__init__(folder, 1, build)
        self.address = address


class Etcd(servers.Etcd):
    name = "etcd"

    def __init__(self, folder):
        super().__init__(folder, 1, None)


@contextlib.contextmanager
def running(server):
    """Stops the server at the end, and prints the end of its log after a failure."""
    try:
        yield server
    except BaseException:
        lines = pathlib.Path(server.folder, "log0").read_text(errors="replace").splitlines()
        print(f"---- the log of {server.name}:", *lines[-LOG_LINES:], sep="\n", flush=True)
        raise
    finally:
        server.stop()
