"""The command `witan`. It is a package of its own, so that a start does not import the library."""

import os
import signal
import sys

PROGRAM = os.path.join(os.path.dirname(__file__), "witan")


def restore_locale() -> None:
    """Python sets LC_CTYPE at its start in the locale C (PEP 538). The kernel still has the original variables."""
    try:
        with open("/proc/self/environ", "rb") as file:
            variables = file.read().split(b"\0")
    except OSError:
        return
    os.environ.pop("LC_CTYPE", None)
    for name, _, value in (variable.partition(b"=") for variable in variables):
        if name == b"LC_CTYPE":
            os.environb[name] = value


def main() -> None:
    """Replaces this process by the program, which must not inherit the signals that Python ignores."""
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    restore_locale()
    os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
