"""Real nodes, clusters and clients for all tests and benchmarks in Python. See README.md."""
from support.lib import grpc_workaround

grpc_workaround.disable_deadlock_detector()
