"""The connection to `keyspan kit`, which has all the logic."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from keyspan._pipes import NoProgress, Pipes

BUNDLED_COMMAND = Path(__file__).parent / "archive" / "bin" / "keyspan"
FAILURE_CHARS_MAX = 32_768
_DEFAULT_TIMEOUT_SECONDS = 1800


class KeyspanError(Exception):
    """Keyspan could not start, or refused a request. `code` is one of its error codes."""

    def __init__(self, message: str, code: str = "KeyspanConnection") -> None:
        super().__init__(message)
        self.code = code


def _find_command() -> str:
    default = str(BUNDLED_COMMAND) if BUNDLED_COMMAND.exists() else "keyspan"
    command = os.environ.get("KEYSPAN_COMMAND") or default
    # the process may start in another folder
    return os.path.abspath(command) if os.sep in command else command


def _read_timeout() -> int:
    # Keyspan itself reports an invalid factor
    with contextlib.suppress(ValueError):
        factor = float(os.environ.get("KEYSPAN_TIMEOUT_FACTOR", "1"))
        if 0.01 <= factor <= 100:
            return round(_DEFAULT_TIMEOUT_SECONDS * factor)
    return _DEFAULT_TIMEOUT_SECONDS


class Engine:
    """One process, which ends when this one does."""

    def __init__(self, options: Sequence[str], folder: Path | None = None) -> None:
        self._timeout = _read_timeout()
        command = [_find_command(), "kit", "--protocol", "1", *options]
        try:
            self._process = subprocess.Popen(
                command,
                bufsize=0,
                cwd=folder,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                # it must outlive a killed process group, to clean up
                start_new_session=True,
            )
        except OSError as error:
            message = f"Cannot run {command[0]}: {error.strerror}."
            raise KeyspanError(message, "KeyspanConfig") from None
        assert self._process.stdin and self._process.stdout
        self._pipes = Pipes(
            to_process=self._process.stdin, from_process=self._process.stdout, timeout=self._timeout
        )
        self._lock = threading.Lock()
        self._id = 0
        try:
            with self._deadline():
                self.started = self._receive()
        except BaseException:
            self._disconnect()
            raise
        for listener in START_LISTENERS:
            listener(self)

    def call(self, method: str, **params: object) -> Any:
        __tracebackhide__ = True
        given = {name: value for name, value in params.items() if value is not None}
        with self._lock, self._deadline():
            if self._pipes.is_closed:
                raise KeyspanError("Keyspan has been closed.", "KeyspanNotRunning")
            self._id += 1
            # if the process has gone, its last words say why
            with contextlib.suppress(BrokenPipeError):
                request = json.dumps({"id": self._id, "method": method, "params": given})
                self._pipes.write_line(request)
            return self._receive()

    @property
    def is_closed(self) -> bool:
        return self._pipes.is_closed

    def close(self) -> None:
        if self._pipes.is_closed:
            return
        try:
            self.call("close")
        finally:
            self._disconnect()

    @contextlib.contextmanager
    def _deadline(self) -> Iterator[None]:
        """Kills a process that does not answer."""
        __tracebackhide__ = True
        try:
            yield
        except NoProgress:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            message = f"Keyspan did not answer within {self._timeout} s."
            advice = "To wait longer, set KEYSPAN_TIMEOUT_FACTOR."
            raise KeyspanError(f"{message} {advice}", "KeyspanDeadlineExceeded") from None

    def _receive(self) -> Any:
        __tracebackhide__ = True
        notes = ""
        while line := self._pipes.read_line():
            if not line.startswith('{"id"'):
                notes += line
                continue
            reply = json.loads(line)
            # the reply to an interrupted call comes late, and that to an unreadable one has no id
            if reply["id"] not in (self._id, None):
                continue
            sys.stderr.write(notes)
            if "error" in reply:
                raise KeyspanError(reply["error"]["message"], reply["error"]["code"])
            return reply["result"]
        raise KeyspanError(notes.strip() or "Keyspan's process has ended.")

    def _disconnect(self) -> None:
        self._pipes.close()
        # it stays for as long as other workers use its installation
        threading.Thread(target=self._process.wait, daemon=True).start()


#: these are told of each engine that has started
START_LISTENERS: list[Callable[[Engine], None]] = []
