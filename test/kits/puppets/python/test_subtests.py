"""A skipped subtest does not excuse a test's faults."""

import pytest


@pytest.mark.parametrize("fires", [True, False])
def test_skips_a_subtest(keyspan, subtests, fires):
    keyspan.fault(action="kms:ListKeys", delay=1)
    with subtests.test():
        pytest.skip()
    if fires:
        keyspan.client("kms").list_keys()
