"""Tells `keyspan drill` when fixtures run, so that no failure hits their changes."""

import contextlib
from collections.abc import Generator, Iterator
from typing import Any, Literal

import pytest

from keyspan._engine import START_LISTENERS, Engine, KeyspanError

type _Phase = Literal["set-up", "test", "tear-down"]


class Phases:
    """Everything but a test's own function is set-up or tear-down."""

    def __init__(self) -> None:
        self._engines: list[Engine] = []
        self._phase: _Phase = "set-up"
        START_LISTENERS.append(self._report_to)

    def _report_to(self, engine: Engine) -> None:
        if engine.started.get("drill"):
            self._engines.append(engine)
            self._mark(self._phase)

    def _mark(self, phase: _Phase) -> None:
        self._phase = phase
        self._engines = [engine for engine in self._engines if not engine.is_closed]
        for engine in self._engines:
            engine.call("phase", setUp=phase != "test", tearDown=phase == "tear-down")

    def _try_to_mark(self, phase: _Phase) -> None:
        """The test's own failure and its tear-down matter more than a failure of Keyspan."""
        with contextlib.suppress(KeyspanError):
            self._mark(phase)

    @contextlib.contextmanager
    def _enter(self, phase: _Phase) -> Iterator[None]:
        previous = self._phase
        if phase == previous:
            yield
            return
        self._mark(phase)
        try:
            yield
        finally:
            self._try_to_mark(previous)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Generator[None, Any, Any]:
        with self._enter("test"):
            return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self) -> Generator[None, Any, Any]:
        """A test can ask for a fixture by itself, with getfixturevalue."""
        with self._enter("set-up"):
            return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self) -> Generator[None, Any, Any]:
        self._try_to_mark("tear-down")
        try:
            return (yield)
        finally:
            self._try_to_mark("set-up")
