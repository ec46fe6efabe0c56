"""pytest-rerunfailures repeats these tests (test/kits/failed-attempts.ts)."""

import pytest
from botocore.exceptions import ClientError


def test_passes_the_error_on_in_a_subtest(keyspan, subtests):
    with subtests.test():
        keyspan.client("kms").list_keys()


def test_hides_the_error(keyspan):
    try:
        keyspan.client("kms").list_aliases()
    except ClientError:
        raise LookupError("no aliases") from None


@pytest.mark.xfail
def test_retries_and_fails_as_expected(keyspan, subtests):
    kms = keyspan.client("kms")
    try:
        kms.generate_random(NumberOfBytes=1)
    except ClientError:
        kms.generate_random(NumberOfBytes=1)
        with subtests.test():
            pytest.skip()
        pytest.fail("as expected")
