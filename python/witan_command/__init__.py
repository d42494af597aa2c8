"""The command `witan`. It is a package of its own, so that a start does not import the library."""

import os
import signal
import sys

PROGRAM = os.path.join(os.path.dirname(__file__), "witan")


def main() -> None:
    """Replaces this process by the program, which must not inherit the signals that Python ignores."""
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
