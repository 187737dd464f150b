"""Real nodes, clusters and clients for all tests and benchmarks in Python. See README.md."""
