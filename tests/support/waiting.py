"""Waits for other processes, which offer no event to wait for."""

import time


def eventually(attempt, timeout_s=20, complaint="the condition stayed false", ignoring=(), pause_s=0.03):
    """Returns the first true result of `attempt`. The exceptions of `ignoring` count as false."""
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            if found := attempt():
                return found
        except ignoring as error:
            found = error
        assert time.monotonic() < deadline, f"{complaint} (after {timeout_s} s; last: {found})"
        time.sleep(pause_s)


def wait_for(process, text, count=1):
    """Returns the line of the output that is the `count`th one with this text."""
    while len(found := [line for line in process.lines if text in line]) < count:
        assert process.line(30) is not None, process.lines
    return found[count - 1]
