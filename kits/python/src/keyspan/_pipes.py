"""Exchanges lines with a process, and gives up if the process hangs."""

from __future__ import annotations

import os
import selectors
from typing import IO

_READ_BYTES = 65536


class NoProgress(Exception):
    """The process has written nothing, or has read nothing, within the timeout."""


class Pipes:
    """Needs no thread, which a test that forks must not find, and no clock, which it may mock."""

    def __init__(self, *, to_process: IO[bytes], from_process: IO[bytes], timeout: float) -> None:
        self._input = to_process
        self._output = from_process
        self._timeout = timeout
        # these keep the lines whole if a signal handler raises an exception during an exchange
        self._unsent = bytearray()
        self._unread = bytearray()
        os.set_blocking(self._input.fileno(), False)

    @property
    def is_closed(self) -> bool:
        return self._input.closed

    def write_line(self, line: str) -> None:
        self._unsent += f"{line}\n".encode()
        while self._unsent:
            try:
                del self._unsent[: os.write(self._input.fileno(), self._unsent)]
            except BlockingIOError:
                self._wait(self._input, selectors.EVENT_WRITE)

    def read_line(self) -> str:
        """Returns an empty string when the process has closed its output."""
        while b"\n" not in self._unread and self._read_more():
            pass
        line, newline, self._unread = self._unread.partition(b"\n")
        return (line + newline).decode(errors="replace")

    def close(self) -> None:
        self._input.close()
        self._output.close()

    def _read_more(self) -> bool:
        self._wait(self._output, selectors.EVENT_READ)
        data = os.read(self._output.fileno(), _READ_BYTES)
        self._unread += data
        return bool(data)

    def _wait(self, pipe: IO[bytes], event: int) -> None:
        with selectors.DefaultSelector() as selector:
            selector.register(pipe, event)
            if not selector.select(self._timeout):
                raise NoProgress
