"""Tells `keyspan drill` when fixtures run, so that no failure hits their changes."""

import contextlib
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from keyspan._engine import START_LISTENERS, Engine, KeyspanError


class Phases:
    """Everything but a test's own function is set-up or tear-down."""

    def __init__(self) -> None:
        self._engines: list[Engine] = []
        self._is_set_up = True
        START_LISTENERS.append(self._report_to)

    def _report_to(self, engine: Engine) -> None:
        if engine.started.get("drill"):
            self._engines.append(engine)
            self._mark(set_up=self._is_set_up)

    def _mark(self, *, set_up: bool) -> None:
        self._is_set_up = set_up
        self._engines = [engine for engine in self._engines if not engine.is_closed]
        for engine in self._engines:
            engine.call("phase", setUp=set_up)

    @contextlib.contextmanager
    def _enter(self, *, set_up: bool) -> Iterator[None]:
        if set_up == self._is_set_up:
            yield
            return
        self._mark(set_up=set_up)
        try:
            yield
        finally:
            # the test's own failure matters more than one of Keyspan
            with contextlib.suppress(KeyspanError):
                self._mark(set_up=not set_up)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Generator[None, Any, Any]:
        with self._enter(set_up=False):
            return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self) -> Generator[None, Any, Any]:
        """A test can ask for a fixture by itself, with getfixturevalue."""
        with self._enter(set_up=True):
            return (yield)
