"""The `keyspan` and `cloudhsm-cli` commands."""

import os
import signal
import sys

from keyspan._engine import BUNDLED_COMMAND


def main(*words: str) -> None:
    """Replaces this process with Keyspan's command."""
    # Python ignores these, and the commands that Keyspan runs would inherit that
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    # KEYSPAN_COMMAND and the PATH may both lead back to this script
    try:
        os.execv(BUNDLED_COMMAND, [str(BUNDLED_COMMAND), *words, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"Cannot run {BUNDLED_COMMAND}: {error.strerror}. Install Keyspan's wheel again.")


def cloudhsm_cli() -> None:
    main("cloudhsm-cli")


if __name__ == "__main__":
    main()
