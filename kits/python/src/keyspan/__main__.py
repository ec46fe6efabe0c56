"""The `keyspan` and `cloudhsm-cli` commands."""

import os
import signal
import sys

from keyspan._engine import find_command


def main(*words: str) -> None:
    """Replaces this process with Keyspan's command."""
    # Python ignores these, and the commands that Keyspan runs would inherit that
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    command = find_command()
    os.execvp(command, [command, *words, *sys.argv[1:]])


def cloudhsm_cli() -> None:
    main("cloudhsm-cli")


if __name__ == "__main__":
    main()
