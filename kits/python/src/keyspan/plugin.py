"""The pytest plugin. It starts nothing until a test asks for one of its fixtures."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from keyspan import Account, Keyspan, KeyspanError, start

_RUNNING = pytest.StashKey[Keyspan]()


def pytest_addoption(parser: pytest.Parser) -> None:
    about = "options of `keyspan run` for the installation, such as --hsms 2"
    parser.addini("keyspan_options", about)
    parser.addoption("--keyspan-options", default="", metavar="OPTIONS", help=f"further {about}")


@pytest.fixture(scope="session")
def keyspan_session(pytestconfig: pytest.Config) -> Iterator[Keyspan]:
    """The installation, for fixtures that outlive a test. Nothing done with it is undone."""
    given = [pytestconfig.getini("keyspan_options"), pytestconfig.getoption("keyspan_options")]
    options = shlex.split(" ".join(given))
    if worker := getattr(pytestconfig, "workerinput", None):
        options += ["--share", worker["testrunuid"]]
    try:
        installation = start(*options)
    except KeyspanError as error:
        raise pytest.fail.Exception(f"Keyspan did not start: {error}", pytrace=False) from None
    with installation:
        yield installation


@pytest.fixture
def keyspan(keyspan_session: Keyspan, request: pytest.FixtureRequest) -> Iterator[Keyspan]:
    """The installation, which os.environ names too. Kills, faults and time end with the test."""
    with keyspan_session.begin_test(request.node.nodeid) as test, test.root.environment():
        request.node.stash[_RUNNING] = test
        yield test
        del request.node.stash[_RUNNING]


@pytest.fixture
def keyspan_account(keyspan: Keyspan) -> Iterator[Account]:
    """An empty AWS account, which os.environ names too."""
    account = keyspan.account()
    with account.environment():
        yield account


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    if report.failed and _RUNNING in item.stash:
        # the test's own failure matters more than one of Keyspan
        with contextlib.suppress(KeyspanError):
            if refusals := item.stash[_RUNNING].refusals():
                report.sections.append(("Keyspan", refusals))
                # JUnit reports and --show-capture=no leave out the report's sections
                if hasattr(report.longrepr, "addsection"):
                    report.longrepr.addsection(*report.sections.pop())
