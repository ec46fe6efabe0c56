"""For `scripts/bench pytest`: tests that do nothing, with and without the kit's fixture.

The last test writes the milliseconds for each test to the file BENCH_RESULT. The time runs from the
first test, so it includes neither pytest's start nor Keyspan's.
"""

import os
import time
from pathlib import Path

import pytest

TESTS = int(os.environ["BENCH_TESTS"])
many = pytest.mark.parametrize("number", range(TESTS))
times = []


def note_time():
    times.append(time.perf_counter())
    if len(times) == TESTS:
        milliseconds = (times[-1] - times[0]) * 1000 / (TESTS - 1)
        Path(os.environ["BENCH_RESULT"]).write_text(str(milliseconds))


@many
def test_without_kit(number):
    note_time()


@many
def test_with_kit(keyspan, number):
    note_time()
