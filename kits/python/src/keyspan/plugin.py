"""The pytest plugin. It starts no installation until a test asks for one of its fixtures."""

import contextlib
import os
import shlex
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

from keyspan import Account, Keyspan, KeyspanError
from keyspan._chosen_tests import ChosenTests, read_chosen_tests
from keyspan._engine import Engine
from keyspan._outcome import Outcome
from keyspan._phases import Phases
from keyspan._plain_attempts import PlainAttempts, uses_fixtures
from keyspan._user_endpoints import GUARD, watch_new_clients

_PATH_OPTIONS = ("--module", "--reports", "--seed")
_SETTINGS_FILE = "keyspan.config.yaml"
# a conftest.py may call keyspan.start before pytest is configured
_PHASES = Phases()
# it may create clients too
watch_new_clients()


def _read_options(config: pytest.Config) -> list[str]:
    """A path in pytest's configuration file is relative to that file."""
    started_in = config.invocation_params.dir
    ini_folder = config.inipath.parent if config.inipath else started_in
    options = [
        *_split_options(config.getini("keyspan_options"), [ini_folder, started_in]),
        *_split_options(config.getoption("keyspan_options"), [started_in]),
    ]
    if worker := getattr(config, "workerinput", None):
        options += ["--share", worker["testrunuid"]]
    return options


def _split_options(text: str, folders: list[Path]) -> Iterator[str]:
    """Splits the text into words, and resolves each path in the first folder that has it."""
    words = iter(shlex.split(text))
    for word in words:
        option, equals, value = word.partition("=")
        if option in _PATH_OPTIONS and (name := value if equals else next(words, "")):
            paths = [folder / Path(name).expanduser() for folder in folders]
            yield f"{option}={next(filter(Path.exists, paths), paths[0])}"
        else:
            yield word


def _find_project_folder(config: pytest.Config) -> Path:
    """Keyspan searches for its settings from this folder, and not from wherever pytest started."""
    started_in, root = config.invocation_params.dir, config.rootpath
    innermost = started_in if started_in.is_relative_to(root) else root
    for folder in (innermost, *innermost.parents):
        is_near = folder.is_relative_to(root) or folder.is_relative_to(started_in)
        if is_near and (folder / _SETTINGS_FILE).exists():
            return folder
    return started_in


class _Run:
    """Begins a test before its first fixture of any scope, and ends it after its last."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._started: Keyspan | KeyspanError | None = None
        self._ending = contextlib.ExitStack()
        self._name = self._refused = ""
        self._outcome = Outcome()
        #: why the test must fail, although its code has passed
        self._idle_faults = ""
        self._closing_lines: list[str] = []
        self.test: Keyspan | None = None

    def start(self) -> Keyspan:
        if self._started is None:
            try:
                engine = Engine(_read_options(self._config), _find_project_folder(self._config))
                self._started = Keyspan(engine)
            except KeyspanError as error:
                self._started = error
        if isinstance(self._started, KeyspanError):
            pytest.fail(f"Keyspan did not start: {self._started}", pytrace=False)
        return self._started

    def begin(self, installation: Keyspan, *, continues: bool = False) -> Keyspan:
        self._refused = self._list_refusals()
        try:
            self._ending.close()
        finally:
            self._ending.enter_context(installation.root.environment())
            self._ending.enter_context(GUARD.protect(installation.aws["endpoint_url"]))
        workers = getattr(self._config, "workerinput", {}).get("workercount", 1) > 1
        self.test = installation._begin(name=self._name, continues=continues, workers=workers)
        self._ending.callback(self._end, self.test)
        return self.test

    def _end(self, test: Keyspan) -> None:
        self.test = None
        try:
            test.close(passed=self._outcome.passed, failure=self._outcome.failure)
        except KeyspanError as error:
            if error.code not in ("KeyspanFaultNotFired", "KeyspanAccountBypassed"):
                raise
            # wider fixtures may still have to be torn down
            self._idle_faults = str(error)

    def _list_refusals(self) -> str:
        # the test's own failure matters more than one of Keyspan
        with contextlib.suppress(KeyspanError):
            if self.test:
                return f"{self._refused}\n{self.test.refusals()}".strip()
        return self._refused

    def _list_reasons(self) -> str:
        return f"{GUARD.take_failure()}\n{self._list_refusals()}".strip()

    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        self._name, self._refused = item.nodeid, ""
        self._outcome, self._idle_faults = Outcome(), ""
        if uses_fixtures(item):
            self.begin(self.start())

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Generator[None, Any, Any]:
        if request.scope == "function":
            return (yield)
        # its teardown follows some later test, and runs between these two finalizers
        teardown = contextlib.ExitStack()
        request.addfinalizer(teardown.close)
        try:
            return (yield)
        finally:
            if self.test:
                # it needs Keyspan without that test's faults
                request.addfinalizer(lambda: self.begin(self.start(), continues=bool(self.test)))
            else:
                # it may remove what a test without Keyspan has created in the user's account
                request.addfinalizer(lambda: teardown.enter_context(GUARD.pause()))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Generator[None]:
        yield
        # the program may have caught the error
        if stopped := GUARD.take_failure():
            pytest.fail(stopped, pytrace=False)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_teardown(self) -> None:
        self._ending.close()
        if failure := GUARD.take_failure() or self._idle_faults:
            pytest.fail(failure, pytrace=False)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[Any]) -> Generator[None, Any, Any]:
        report = yield
        self._outcome.add(report, call)
        if report.failed and (reasons := self._list_reasons()):
            report.sections.append(("Keyspan", reasons))
            # JUnit reports and --show-capture=no leave out the report's sections
            if hasattr(report.longrepr, "addsection"):
                report.longrepr.addsection(*report.sections.pop())
        if report.when == "teardown":
            # an error in a fixture's teardown skips the hook above
            with contextlib.suppress(KeyspanError):
                self._ending.close()
        return report

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self) -> None:
        with contextlib.suppress(KeyspanError):
            self._ending.close()
        if isinstance(self._started, Keyspan):
            with contextlib.suppress(KeyspanError), self._started:
                self._closing_lines.append(self._started.take_closing_line())
        # a worker of pytest-xdist has no terminal, and sends this to its controller
        getattr(self._config, "workeroutput", {})["keyspan"] = self._closing_lines

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: object) -> None:
        self._closing_lines += getattr(node, "workeroutput", {}).get("keyspan", [])

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        for line in filter(None, self._closing_lines):
            terminalreporter.write_line(line, yellow=True)


_RUN = pytest.StashKey[_Run]()


def pytest_addoption(parser: pytest.Parser) -> None:
    about = "options of `keyspan run` for the installation, such as --hsms 2"
    parser.addini("keyspan_options", about)
    parser.addoption("--keyspan-options", default="", metavar="OPTIONS", help=f"further {about}")


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, Any, Any]:
    # A drill's few tests must follow each other in one process, where a failure can harm the next.
    # This is the option -n of pytest-xdist.
    if hasattr(config.option, "numprocesses") and read_chosen_tests() is not None:
        config.option.numprocesses = 0
    return (yield)


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_RUN] = _Run(config)
    config.pluginmanager.register(config.stash[_RUN])
    config.pluginmanager.register(_PHASES)
    if "KEYSPAN_DRILL_RUN" in os.environ:
        config.pluginmanager.register(PlainAttempts())
    if (tests := read_chosen_tests()) is not None:
        config.pluginmanager.register(ChosenTests(tests, config.rootpath))


@pytest.fixture(scope="session")
def keyspan_session(pytestconfig: pytest.Config) -> Keyspan:
    """The installation, for fixtures that outlive a test. Nothing done with it is undone."""
    return pytestconfig.stash[_RUN].start()


@pytest.fixture
def keyspan(keyspan_session: Keyspan, pytestconfig: pytest.Config) -> Iterator[Keyspan]:
    """The installation, which os.environ names too. Kills, faults and time end with the test."""
    run = pytestconfig.stash[_RUN]
    # the test has not begun if it has used getfixturevalue, or a keyspan_session of its own
    test = run.test if run.test and run.test.home == keyspan_session.home else None
    test = test or run.begin(keyspan_session)
    # an earlier fixture may have set dummy credentials
    with test.root.environment():
        yield test


@pytest.fixture
def keyspan_account(keyspan: Keyspan) -> Iterator[Account]:
    """An empty AWS account, which os.environ names too."""
    account = keyspan.account()
    keyspan._call("defaultAccount", account=account.id)
    with account.environment():
        yield account
    # the test may have stopped the installation
    with contextlib.suppress(KeyspanError):
        keyspan._call("defaultAccount")
