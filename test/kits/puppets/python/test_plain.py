"""Like test_retried.py, but no test asks for a fixture of the kit."""

import os

import boto3
import pytest
from botocore.exceptions import ClientError

VARIABLES = dict(os.environ)


@pytest.fixture
def kms():
    return boto3.client("kms")


@pytest.fixture
def keys(kms):
    return kms.list_keys()


def test_passes_the_error_on_in_a_fixture(keys):
    changed = {name for name, _ in os.environ.items() ^ VARIABLES.items()}
    assert changed == {"PYTEST_CURRENT_TEST"}


def test_hides_the_error(kms):
    try:
        kms.list_aliases()
    except ClientError:
        raise LookupError("no aliases") from None


def test_retries(kms):
    try:
        kms.generate_random(NumberOfBytes=1)
    except ClientError:
        kms.generate_random(NumberOfBytes=1)
