"""Real nodes, clusters and clients for all tests and benchmarks in Python. See README.md."""
from support.lib import grpc_workaround, servers

grpc_workaround.disable_deadlock_detector()
servers.add_to_path()
