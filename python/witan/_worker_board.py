"""Board: the memory that `python -m witan worker` shares with the child that runs its functions.

Each field has one writer and is one machine word, so no lock is needed, and no process can block the other. The parent
reads `last_attempt`, which is longer, only after the end of the child.
"""

import enum
import math
import mmap

from witan._codec import text

_WORDS = 8
_BYTES = 16 << 10
BEAT_S = 0.25  # both processes look at the board this often


class Phase(enum.IntEnum):
    IMPORTING = 0
    WORKING = 1
    HANGS = 2  # the worker has left the queue, but a function has not returned
    HANGS_AFTER_ERROR = 3  # the same, and the worker has failed


class _Word:
    """A field of the board."""

    def __init__(self, index: int) -> None:
        self._index = index

    def __get__(self, board: Board, _owner: object = None) -> float:
        return board.words[self._index]

    def __set__(self, board: Board, value: float) -> None:
        board.words[self._index] = value


class Board:
    # Written by the child
    phase = _Word(0)
    deadline = _Word(1)  # by time.monotonic(): if the child has not moved it by then, the child is stuck
    stops = _Word(2)  # a signal has asked the worker to stop
    has_left = _Word(3)  # the answer to must_leave
    stops_at_hangup = _Word(4)  # SIGHUP has the same handler as SIGTERM
    exits = _Word(5)  # the worker has ended, so the end of the process is no crash
    _attempt_size = _Word(6)
    # Written by the parent
    must_leave = _Word(7)  # the child must stop its worker and end its sessions, because it will be killed

    def __init__(self, stops_at_hangup: float = False, crashed_attempt: str = "") -> None:
        memory = memoryview(mmap.mmap(-1, _BYTES))
        self.words, self._attempt = memory[: 8 * _WORDS].cast("d"), memory[8 * _WORDS :]
        self.crashed_attempt = crashed_attempt  # `last_attempt` of an earlier child that has crashed; not shared
        self.deadline = math.inf
        self.stops_at_hangup = stops_at_hangup  # the value of the previous child holds during the import

    @property
    def last_attempt(self) -> str:
        """Task.key of the child's latest call of a function; empty without a call, or if the key is too long."""
        return text(self._attempt[: int(self._attempt_size)].tobytes())

    @last_attempt.setter
    def last_attempt(self, key: str) -> None:
        self._attempt_size = 0  # a crash in another thread must not leave a mixture of two keys
        if len(encoded := key.encode("utf-8", "surrogateescape")) <= len(self._attempt):
            self._attempt[: len(encoded)] = encoded
            self._attempt_size = len(encoded)
