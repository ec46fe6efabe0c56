"""Leaves out the tests that a run of `keyspan drill` does not need."""

import json
import os
from pathlib import Path

import pytest


def read_chosen_tests() -> frozenset[str] | None:
    """Returns None if all tests are to run, as they do if this process cannot read the file."""
    try:
        return frozenset(json.loads(Path(os.environ["KEYSPAN_DRILL_TESTS"]).read_bytes())["tests"])
    except KeyError, OSError:
        return None


class ChosenTests:
    def __init__(self, tests: frozenset[str], root: Path) -> None:
        self._tests = tests
        files = {root / test.partition("::")[0] for test in tests}
        # the id of a test outside pytest's root folder does not say where its file is
        self._files = files if all(map(Path.is_file, files)) else None

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        """Importing the other modules can take longer than the chosen tests do."""
        is_module = collection_path.suffix == ".py" and collection_path.name != "__init__.py"
        if self._files and is_module and collection_path not in self._files:
            return True
        return None

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(
        self, config: pytest.Config, items: list[pytest.Item]
    ) -> None:
        others = [item for item in items if item.nodeid not in self._tests]
        items[:] = [item for item in items if item.nodeid in self._tests]
        config.hook.pytest_deselected(items=others)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        # the drill's command may start pytest several times, for different tests
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK
