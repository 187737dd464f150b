#!/usr/bin/python3
"""OpenStack tooz runs its own coordination tests, with its JSON driver and its gRPC driver."""
import importlib.metadata
import unittest

from etcd_compat.programs import harness, install

NO_STORE = "test_connection_error_bad_host"  # connects to a fixed port instead
WAITS = "test_get_lock_concurrency_locking_same_lock"  # python-etcd3 cannot wait with Debian's version of tenacity
LEFT_OUT = {"etcd3+http": {NO_STORE}, "etcd3": {NO_STORE, WAITS}}


def test(store, _):
    import etcd3gw  # they are installed by now
    from tooz.tests.test_coordination import TestAPI

    etcd3gw.client = etcd3gw.Etcd3Client  # in Debian 12, this function lacks an argument that tooz passes
    # Later versions of tooz have no gRPC driver.
    drivers = ["etcd3+http", *importlib.metadata.entry_points(group="tooz.backends", name="etcd3").names]
    for driver in drivers:
        names = sorted(set(unittest.defaultTestLoader.getTestCaseNames(TestAPI)) - LEFT_OUT[driver])
        TestAPI.url = f"{driver}://{store.addresses[store.leader() - 1]}?api_version=v3"  # a follower
        result = unittest.TextTestRunner(warnings="ignore").run(unittest.TestSuite(map(TestAPI, names)))
        passed = result.testsRun - len(result.skipped)
        assert result.wasSuccessful() and passed, f"tests failed with {driver}"
        yield f"{driver}: {passed} tests passed, and tooz skipped {len(result.skipped)}"


harness.main(test, install.debian)
