"""What a test can do with an installation."""

import contextlib
import functools
import os
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Literal, Self

from keyspan._botocore_data import share_botocore_data
from keyspan._engine import FAILURE_CHARS_MAX, Engine


@dataclass(frozen=True)
class Token:
    """What a PKCS #11 application needs. The module's path alone leads to the installation."""

    module: str
    label: str
    slot: int
    pin: str = field(repr=False)


@dataclass(frozen=True)
class Fault:
    """An injected fault: how many calls it has seen, and how often it has fired."""

    operation: str
    seen: int
    fired: int


@dataclass(frozen=True)
class Request:
    """An AWS or WebSocket request that a test has sent."""

    #: such as "kms:Decrypt"
    action: str
    #: the key's ARN, or what the request has named if there is no such key
    key: str | None
    encryption_context: dict[str, str]
    #: the ARN of the sender, unless its credentials were refused
    caller: str | None
    #: such as "AccessDeniedException"
    error: str | None


def _read_request(sent: Mapping[str, Any]) -> Request:
    key, caller, error = map(sent.get, ("key", "caller", "error"))
    return Request(sent["action"], key, sent["encryptionContext"], caller, error)


def _read_token(token: Mapping[str, Any]) -> Token:
    return Token(token["module"], token["label"], token["slot"], token["pin"])


@functools.cache
def _boto3_session() -> Any:
    """One session for all clients, because each session parses the services' models again."""
    import boto3

    return boto3.Session()


class Account:
    """An AWS account, with the access key of its root, or of the role that `acting_as` named."""

    def __init__(self, described: Mapping[str, Any], engine: Engine) -> None:
        self._engine = engine
        aws = described["aws"]
        self.id: str = described["id"]
        #: the arguments for `boto3.client("kms", **aws)`
        self.aws: dict[str, str] = {
            "endpoint_url": aws["endpoint"],
            "region_name": aws["region"],
            "aws_access_key_id": aws["accessKeyId"],
            "aws_secret_access_key": aws["secretAccessKey"],
        }
        #: the variables for programs that use this account
        self.env: dict[str, str] = described["env"]
        if "AWS_CA_BUNDLE" in self.env:
            self.aws["verify"] = self.env["AWS_CA_BUNDLE"]
        self._unset: list[str] = described["unset"]

    def client(self, service: str, **options: Any) -> Any:
        """Returns a boto3 client. `options` go to `boto3.client`."""
        return _boto3_session().client(service, **{**self.aws, **options})

    def acting_as(self, who: str) -> Account:
        """Has exactly the permissions of "role/NAME" or a user in this account, or of an ARN."""
        return Account(self._engine.call("as", who=who, account=self.id), self._engine)

    @contextlib.contextmanager
    def environment(self) -> Iterator[None]:
        """Sets `os.environ`, so that the clients which your code creates use this account."""
        wanted = {**dict.fromkeys(self._unset), **self.env}
        before = {name: os.environ.get(name) for name in wanted}
        _set_variables(wanted)
        try:
            with share_botocore_data():
                yield
        finally:
            # a fixture that outlives this may have set values of its own
            unchanged = [name for name in wanted if os.environ.get(name) == wanted[name]]
            _set_variables({name: before[name] for name in unchanged})


def _set_variables(variables: Mapping[str, str | None]) -> None:
    for name, value in variables.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
    # boto3's default session keeps the first credentials that it has found
    if boto3 := sys.modules.get("boto3"):
        vars(boto3)["DEFAULT_SESSION"] = None


class Hsm:
    """One HSM of the cluster. It is back in service when the test has ended."""

    def __init__(self, call: Callable[..., Any], name: str) -> None:
        self._call = functools.partial(call, "hsm", name=name)

    def state(self) -> str:
        """Returns ACTIVE, KILLED, PAUSED or another state of `keyspan hsm list`."""
        return str(self._call()["state"])

    def kill(self) -> None:
        """Kills its process. It stays down until `start`."""
        self._call(action="kill")

    def stop(self) -> None:
        """Stops it cleanly."""
        self._call(action="stop")

    def pause(self) -> None:
        """Suspends it, like a machine that hangs."""
        self._call(action="pause")

    def crash(self) -> None:
        """Kills its process, which then restarts by itself."""
        self._call(action="crash")

    def start(self) -> None:
        """Starts or resumes it, and returns when it is in service."""
        self._call(action="start")


class Clock:
    """The simulated clock, which governs deletion, rotation and dates in policies."""

    def __init__(self, call: Callable[..., Any]) -> None:
        self._call = call

    def now(self) -> datetime:
        return self._time("now")

    def advance(self, by: str | timedelta) -> datetime:
        """Moves it by a duration such as "30d", and processes all that has become due."""
        if isinstance(by, timedelta):
            return self._time("advance", by=by // timedelta(milliseconds=1))
        if not isinstance(by, str):
            raise TypeError(f'advance takes a timedelta or a duration such as "30d", not {by!r}')
        return self._time("advance", by=by)

    def set(self, time: datetime) -> datetime:
        return self._time("setClock", time=round(time.timestamp() * 1000))

    def reset(self) -> datetime:
        return self._time("resetClock")

    def _time(self, method: str, **params: object) -> datetime:
        return datetime.fromtimestamp(self._call(method, **params)["time"] / 1000, UTC)


class Keyspan:
    """A running installation, as a whole or as one test sees it."""

    def __init__(self, engine: Engine, test: int | None = None) -> None:
        self._engine = engine
        self._test = test
        self._call = functools.partial(engine.call, test=test)
        #: the installation's own account, which has the keys of a seed
        self.root = Account(engine.started["account"], engine)
        self.account_id, self.aws, self.env = self.root.id, self.root.aws, self.root.env
        #: the directory for `keyspan --home`
        self.home = Path(engine.started["home"])
        self.pkcs11 = _read_token(engine.started["pkcs11"])
        self.clock = Clock(self._call)

    def client(self, service: str, **options: Any) -> Any:
        """Returns a boto3 client for the root of the installation's account."""
        return self.root.client(service, **options)

    def account(self) -> Account:
        """Creates an empty account. No other account can see its keys."""
        return Account(self._call("account"), self._engine)

    def acting_as(self, who: str) -> Account:
        """Has exactly the permissions of "role/NAME", a user or an ARN."""
        return self.root.acting_as(who)

    def token(self) -> Token:
        """Creates an empty token, or in CloudHSM's profiles a crypto user who has no keys."""
        return _read_token(self._call("token"))

    def seed(self, seed: str | os.PathLike[str] | Mapping[str, Any]) -> None:
        """Applies a seed, given as a path or as its content."""
        self._call("seed", seed=dict(seed) if isinstance(seed, Mapping) else os.path.abspath(seed))

    def snapshot(self) -> str:
        """Saves keys, policies, users, tokens and the clock for `restore`."""
        return str(self._call("snapshot")["snapshot"])

    def restore(self, snapshot: str) -> None:
        self._call("restore", snapshot=snapshot)

    def restore_after_test(self) -> None:
        """When the test ends, undoes all that it does from now on."""
        self._call("restoreAfterTest")

    def hsm(self, name: str) -> Hsm:
        """Selects an HSM by its zone, such as "a", or by its id."""
        return Hsm(self._call, name)

    def fault(
        self,
        *,
        call: str | None = None,
        action: str | None = None,
        hsm: str | None = None,
        operation: str | None = None,
        when: Literal["before", "after"] = "before",
        nth: int = 1,
        times: int = 1,
        error: str | None = None,
        delay: int | str | None = None,
        drop: bool = False,
        crash: bool = False,
        optional: bool = False,
    ) -> None:
        """Injects a fault, with the options of `keyspan fault add`.

        `delay` is in milliseconds, or a duration such as "5s".
        The test fails if the fault never fires, unless it is `optional` or has been cleared.
        """
        place = {"call": call, "action": action, "hsm": hsm, "operation": operation}
        effect = {"error": error, "delay": delay, "drop": drop, "crash": crash}
        self._call("fault", when=when, nth=nth, times=times, optional=optional, **place, **effect)

    def faults(self) -> list[Fault]:
        faults = self._call("faults")["faults"]
        return [Fault(fault["operation"], fault["seen"], fault["fired"]) for fault in faults]

    def clear_faults(self) -> None:
        self._call("clearFaults")

    def refusals(self) -> str:
        """Says what Keyspan has refused during the test, and why. It is empty if nothing was."""
        return str(self._call("refusals")["text"])

    def requests(self) -> list[Request]:
        """Lists the test's AWS and WebSocket requests, oldest first.

        With several workers, the test needs an `account`, and only its accounts' requests count.
        """
        return [_read_request(sent) for sent in self._call("requests")["requests"]]

    def begin_test(self, name: str) -> Keyspan:
        """Returns the installation for one test. Closing that undoes its kills and faults."""
        return self._begin(name=name)

    def _begin(self, **params: object) -> Keyspan:
        return Keyspan(self._engine, self._engine.call("begin", **params)["test"])

    def take_closing_line(self) -> str:
        """Says how many requests AWS would have refused, if any. Otherwise `close` prints that."""
        return str(self._engine.call("closingLine")["text"])

    def close(self, *, passed: bool = True, failure: str | None = None) -> None:
        """Ends the test, or else leaves the installation, which stops if nothing else uses it.

        If the test has `passed`, this raises KeyspanError for a fault that never fired, and for
        made-up credentials that have bypassed the test's account. Pass the errors of a failed
        test as `failure`, so that a drill sees them even if the runner repeats the test.
        """
        __tracebackhide__ = True
        if self._test is None:
            self._engine.close()
        elif failure is None:
            self._call("end", passed=passed)
        else:
            self._call("end", passed=False, failure=failure[:FAILURE_CHARS_MAX])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        self.close(passed=kind is None)


def start(*options: str) -> Keyspan:
    """Starts an installation with the options of `keyspan run`, or joins a surrounding one."""
    __tracebackhide__ = True
    return Keyspan(Engine(options))
