"""The suite of `scripts/bench drill-suite`: correct tests of 50 ms, which share a few keys."""

import os
import time

import pytest

KEYS = int(os.environ["BENCH_KEYS"])
TEST_SECONDS = 0.05


@pytest.mark.parametrize("number", range(int(os.environ["BENCH_TESTS"])))
def test_encrypts(keyspan, number):
    end = time.monotonic() + TEST_SECONDS
    keyspan.client("kms").encrypt(KeyId=f"alias/key{number % KEYS}", Plaintext=b"letter")
    time.sleep(max(0, end - time.monotonic()))
