"""Waits for other processes, which offer no event to wait for."""

import time

# Many attempts start a program, and would keep a core busy during a long wait. So the pause grows with the wait, up to
# a limit that is well below the timeouts of elections and leases.
PAUSE_SHARE = 0.2
LONGEST_GROWN_PAUSE_S = 0.2


def eventually(attempt, timeout_s=20, complaint="the condition stayed false", ignoring=(), pause_s=0.03):
    """Returns the first true result of `attempt`. The exceptions of `ignoring` count as false."""
    begun = time.monotonic()
    while True:
        try:
            if found := attempt():
                return found
        except ignoring as error:
            found = error
        waited_s = time.monotonic() - begun
        assert waited_s < timeout_s, f"{complaint} (after {timeout_s} s; last: {found})"
        time.sleep(max(pause_s, min(waited_s * PAUSE_SHARE, LONGEST_GROWN_PAUSE_S)))


def wait_for(process, text, count=1):
    """Returns the line of the output that is the `count`th one with this text."""
    while len(found := [line for line in process.lines if text in line]) < count:
        assert process.line(30) is not None, process.lines
    return found[count - 1]
