"""Sums up pytest's reports on one attempt of a test, including those on its subtests."""

import traceback
from collections.abc import Iterator
from typing import Any

import pytest

from keyspan._engine import FAILURE_CHARS_MAX


def _describe(error: BaseException | None) -> Iterator[str]:
    """Leaves the tracebacks out, because their source code may name an error that never came."""
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield from traceback.format_exception_only(error, show_group=True)
        error = error.__cause__ or (None if error.__suppress_context__ else error.__context__)


class Outcome:
    def __init__(self) -> None:
        self._has_call_passed = False
        self._failures: list[str] = []

    def add(self, report: pytest.TestReport, call: pytest.CallInfo[Any]) -> None:
        # the test's own report follows those of its subtests, any of which may be skipped
        if report.when == "call":
            self._has_call_passed = report.passed
        if report.failed:
            errors = _describe(call.excinfo.value if call.excinfo else None)
            self._failures.append("".join([*errors, *(text for _, text in report.sections)]))

    @property
    def passed(self) -> bool:
        return self._has_call_passed and not self._failures

    @property
    def failure(self) -> str | None:
        """None if the test has passed, was skipped, or has failed as expected."""
        return "\n".join(self._failures)[:FAILURE_CHARS_MAX] if self._failures else None
