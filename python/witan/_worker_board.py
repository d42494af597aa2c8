"""Board: the memory that `python -m witan worker` shares with the child that runs its functions.

Each field has one writer and is one machine word, so no lock is needed, and no process can block the other.
"""

import enum
import math
import mmap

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
    # Written by the parent
    must_leave = _Word(5)  # the child must stop its worker and end its sessions, because it will be killed

    def __init__(self, stops_at_hangup: float = False) -> None:
        self.words = memoryview(mmap.mmap(-1, mmap.PAGESIZE)).cast("d")
        self.deadline = math.inf
        self.stops_at_hangup = stops_at_hangup  # the value of the previous child holds during the import
