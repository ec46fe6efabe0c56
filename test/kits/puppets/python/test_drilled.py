"""A suite for a drill. Each test notes that it has run, and in which process."""

import contextlib
import os
from pathlib import Path

import botocore.exceptions
import pytest


@pytest.fixture(autouse=True)
def note_run(request, worker_id):
    with Path(os.environ["EXECUTIONS"]).open("a") as file:
        file.write(f"{request.node.name} {worker_id}\n")


def test_without_keyspan():
    pass


def test_passes_errors_on(keyspan):
    keyspan.client("kms").generate_random(NumberOfBytes=1)


def test_hides_errors(keyspan):
    key = None
    with contextlib.suppress(botocore.exceptions.ClientError):
        key = keyspan.client("kms").create_key()
    assert key
