"""The package's log. A fork waits for the lines that other threads are writing.

A buffered file such as sys.stderr has a lock that Python does not reset in a child. If a thread of the package held
that lock at the fork, the child would hang at its first output, or at its exit.
"""

import logging
import os
import threading
import time
from typing import Any

_PATIENCE_S = 1  # a handler of the log may block for ever, or may need a lock of the forking thread
_POLL_S = 0.001
# Thread ids. append() and remove() are atomic, and a lock could deadlock with those of the log's handlers.
_writers: list[int] = []
_forkers: list[int] = []


def _has_others(threads: list[int]) -> bool:
    return bool(set(threads) - {threading.get_ident()})


def _before_fork() -> None:
    _forkers.append(threading.get_ident())
    deadline = time.monotonic() + _PATIENCE_S
    while _has_others(_writers) and time.monotonic() < deadline:
        time.sleep(_POLL_S)


def _after_fork_in_parent() -> None:
    if threading.get_ident() in _forkers:  # another thread may have imported this module during the fork
        _forkers.remove(threading.get_ident())


def _after_fork_in_child() -> None:
    _forkers.clear()
    _writers[:] = [thread for thread in _writers if thread == threading.get_ident()]


os.register_at_fork(before=_before_fork, after_in_parent=_after_fork_in_parent, after_in_child=_after_fork_in_child)


class _BetweenForks(logging.LoggerAdapter[logging.Logger]):
    def log(self, level: int, msg: object, *args: object, **named: Any) -> None:
        """Enters `_writers` before the look at `_forkers`, so that the writer or the fork sees the other."""
        deadline = time.monotonic() + _PATIENCE_S
        while self.isEnabledFor(level):
            _writers.append(threading.get_ident())
            try:
                if not _has_others(_forkers) or time.monotonic() >= deadline:
                    return self.logger.log(level, msg, *args, stacklevel=2, **named)
            finally:
                _writers.remove(threading.get_ident())
            time.sleep(_POLL_S)


log = _BetweenForks(logging.getLogger("witan"))
