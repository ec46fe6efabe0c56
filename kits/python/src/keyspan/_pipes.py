"""Exchanges lines with a process, and gives up if the process hangs."""

import os
from selectors import EVENT_READ, EVENT_WRITE, DefaultSelector
from typing import IO

_READ_BYTES = 65536


class NoProgress(Exception):
    """The process has written nothing, or has read nothing, within the timeout."""


class Pipes:
    """Needs no thread, which a test that forks must not find, and no clock, which it may mock.

    The pipes must be unbuffered. It calls their own methods, because pyfakefs replaces `os.read`
    and `os.write` even in a module that has imported them by name.
    """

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
            # a full pipe returns None
            if written := self._input.write(self._unsent):
                del self._unsent[:written]
            else:
                self._wait(self._input, EVENT_WRITE)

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
        self._wait(self._output, EVENT_READ)
        data = self._output.read(_READ_BYTES)
        self._unread += data
        return bool(data)

    def _wait(self, pipe: IO[bytes], event: int) -> None:
        with DefaultSelector() as selector:
            selector.register(pipe, event)
            if not selector.select(self._timeout):
                raise NoProgress
