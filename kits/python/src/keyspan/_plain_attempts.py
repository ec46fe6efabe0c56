"""Tells `keyspan drill` about the attempts of tests that ask for none of Keyspan's fixtures."""

import contextlib
from collections.abc import Generator
from typing import Any

import pytest

from keyspan._engine import Engine, KeyspanError
from keyspan._outcome import Outcome


def uses_fixtures(item: pytest.Item) -> bool:
    return "keyspan_session" in getattr(item, "fixturenames", ())


class PlainAttempts:
    """Nothing else changes for such tests, because their fixtures may be the program's own code."""

    def __init__(self) -> None:
        self._engine: Engine | None = None
        self._outcome: Outcome | None = None

    def _report(self, name: str | None) -> None:
        """Ends the running attempt, and begins one of the named test."""
        failure = self._outcome.failure if self._outcome else None
        self._outcome = None
        self._engine = self._engine or Engine(["--attempts"])
        self._engine.call("attempt", name=name, failure=failure)
        if name is not None:
            self._outcome = Outcome()

    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if uses_fixtures(item):
            return
        try:
            self._report(item.nodeid)
        except KeyspanError as error:
            problem = f"Keyspan's plugin cannot tell the drill about this test: {error}"
            raise pytest.fail.Exception(problem, pytrace=False) from None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[Any]) -> Generator[None, Any, Any]:
        report = yield
        if self._outcome:
            self._outcome.add(report, call)
            if report.when == "teardown":
                self._report(None)
        return report

    def pytest_sessionfinish(self) -> None:
        if self._engine:
            with contextlib.suppress(KeyspanError):
                self._engine.close()
